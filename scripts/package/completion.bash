# Made from the commands of hostmonitor %VERSION%.
_hostmonitor() {
	local current=${COMP_WORDS[COMP_CWORD]} previous='' word command='' config=()
	local options='%OPTIONS%' offer='%COMMANDS%'
	local -A values=([--config]=@files)
	# Bash splits --option=value into three words.
	[[ $current == = ]] && current=''
	for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
		[[ $word == = ]] && continue
		if [[ $previous == --config ]]; then
			config=(--config "${word/#\~/$HOME}")
		elif [[ -z $command && " $offer " == *" $word "* ]]; then
			command=$word
		fi
		previous=$word
	done
	case $command in
%CASES%
	esac
	if [[ $previous == --* && ${values[$previous]+set} ]]; then
		offer=${values[$previous]}
	elif [[ $current == -* || -z $offer ]]; then
		offer=$options
	fi
	case $offer in
	@files)
		compopt -o filenames -o default 2>/dev/null
		mapfile -t COMPREPLY < <(compgen -f -- "$current")
		;;
	@directories)
		compopt -o filenames -o dirnames 2>/dev/null
		mapfile -t COMPREPLY < <(compgen -d -- "$current")
		;;
	@*)
		offer=$(timeout --foreground 3 "$1" names "${offer#@}" "${config[@]}" 2>/dev/null)
		;&
	*) mapfile -t COMPREPLY < <(compgen -W "$offer" -- "$current") ;;
	esac
}
complete -F _hostmonitor hostmonitor
