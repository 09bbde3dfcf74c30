# Sourced by the set-up scripts that unpack Debian packages without installing them.

# Runs apt in the folder $work, with the machine's sources and keys, but with private lists and cache.
private_apt() {
	mkdir -p "$work/lists/partial" "$work/cache/archives/partial"
	(cd "$work" && apt-get -qq \
		-o Dir::State::lists="$PWD/lists" -o Dir::Cache="$PWD/cache" -o Debug::NoLocking=1 \
		-o APT::Sandbox::User="$(id -un)" -o Acquire::Languages=none -o Acquire::Retries=3 \
		-o APT::Get::List-Cleanup=false "$@" </dev/null)
}
