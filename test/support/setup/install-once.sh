# shellcheck shell=sh
# Sourced by the set-ups that install packages from PyPI into a folder of .cache/.

# Whether the folder .cache/$1 has the packages $2.
is_installed() {
	[ "$(cat ".cache/$1/done" 2>/dev/null)" = "$2" ]
}

# Has the caller's function `install` put the packages $2 into .cache/$1. A failure leaves nothing behind.
install_anew() {
	echo "setup/$1: installing $2 in .cache/ (first run only)" >&2
	rm -rf ".cache/$1"
	mkdir -p .cache
	if ! install >".cache/$1.log" 2>&1; then
		cat ".cache/$1.log" >&2
		echo "setup/$1: $2 could not be installed. See the output above" >&2
		rm -rf ".cache/$1"
		exit 1
	fi
	echo "$2" >".cache/$1/done"
}
