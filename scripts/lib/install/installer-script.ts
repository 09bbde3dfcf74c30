/** A shell script that installs the agents of one host: pure, the same input gives the same bytes. */

/** One file on that host. */
export interface InstalledFile {
	/** Absolute. */
	readonly path: string;
	readonly content: string;
	/** The network whose agent reads it. */
	readonly network?: string;
}

/** What a host gets. */
export interface Installation {
	readonly host: string;
	readonly files: readonly InstalledFile[];
	/** Where the agent of each network answers. */
	readonly agents: Readonly<Record<string, string>>;
	/** On controllers: Consul's management token, by which the script looks after the other servers. */
	readonly management?: string;
}

/** What an agent reads again when it is reloaded; for everything else it has to be restarted. */
const reloaded = /\/hostmonitor\.json$|\.pem$/;

const functions = String.raw`
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# What the agents have to do, NETWORK by NETWORK. An interrupted run is continued by the next one.
todo=/run/hostmonitor
[ -z "$CHECK" ] || todo=$work/todo

# MODE PATH [NETWORK restart|reload]: writes stdin there, whole or not at all.
put() {
	cat >"$work/new"
	! cmp -s "$work/new" "$2" || return 0
	[ $# = 2 ] || echo "$4" >>"$todo-$3"
	if [ "$CHECK" ]; then
		echo "differs: $2"
		return 0
	fi
	# What nobody but the agent may read is its own.
	owner=root
	[ "$1" != 0600 ] || owner=consul
	install -D -m "$1" -o "$owner" -g consul "$work/new" "$2.new"
	mv "$2.new" "$2"
	echo "written: $2"
}

has_leader() { consul operator raft list-peers >"$work/peers" 2>/dev/null; }

# All servers that vote are alive, so that this one can be missed.
is_whole() {
	has_leader && [ "$(consul members -status=alive | awk '$4 == "server"' | wc -l)" -ge \
		"$(awk '$5 == "true"' "$work/peers" | wc -l)" ]
}

# CONDITION MESSAGE: waits for a minute.
expect() {
	for _ in $(seq 60); do
		! "$1" || return 0
		sleep 1
	done
	echo "$2" >&2
	exit 1
}

# NETWORK ADDRESS: starts the agent, or has it read what has changed.
apply() {
	unit=consul@$1
	export CONSUL_HTTP_ADDR="$2"
	if systemctl -q is-active "$unit"; then
		# Its program was replaced: it runs the old one.
		case $(readlink "/proc/$(systemctl show -p MainPID --value "$unit")/exe") in
		*' (deleted)') echo restart >>"$todo-$1" ;;
		esac
		[ -e "$todo-$1" ] || return 0
		what=$(grep -m 1 restart "$todo-$1") || what=reload
	else
		what=start
	fi
	echo "$what: $unit"
	if [ "$CHECK" ]; then return 0; fi
	echo '{ "data_dir": "/tmp" }' >"$work/data.json"
	if ! consul validate "/etc/consul.d/$1" "$work/data.json" >"$work/said" 2>&1; then
		cat "$work/said" >&2
		exit 1
	fi
	alone="$unit does not find the controllers: see journalctl -u $unit"
	if [ "$what" != restart ]; then
		systemctl -q enable "$unit"
		systemctl "$what" "$unit"
		# The first servers have to wait for each other.
		[ "$SERVER" ] || expect has_leader "$alone"
	elif [ "$SERVER" ] && has_leader; then
		expect is_whole "$unit was not restarted, since a server of $1 is away: see consul members"
		systemctl restart "$unit"
		expect is_whole "$alone"
	else
		systemctl restart "$unit"
		[ "$SERVER" ] || expect has_leader "$alone"
	fi
	rm -f "$todo-$1"
}
`;

/** The consul that runs the agents may come from anywhere, so its user may be missing. */
const user = `getent group consul >/dev/null || [ "$CHECK" ] || groupadd --system consul
getent passwd consul >/dev/null || [ "$CHECK" ] ||
	useradd --system --gid consul --home-dir /var/lib/consul --no-create-home --shell /usr/sbin/nologin consul`;

const end = 'END-OF-FILE';

/** `local.json` of a controller holds the management token, which the group `consul` must not have. */
function modeOf(path: string): string {
	if (path.endsWith('/local.json')) return '0600';
	return /\.(service|pem)$/.test(path) && !path.endsWith('-key.pem') ? '0644' : '0640';
}

function putText({ path, content, network }: InstalledFile): string {
	const mode = modeOf(path);
	const how = network ? [network, reloaded.test(path) ? 'reload' : 'restart'] : [];
	const text = content.endsWith('\n') ? content : `${content}\n`;
	return `${['put', mode, path, ...how].join(' ')} <<'${end}'\n${text}${end}`;
}

/** The script. It needs nothing but root, systemd and `consul`, and says what it changes. */
export function installerText({ host, files, agents, management }: Installation): string {
	return [
		'#!/bin/sh',
		`# Installs the Consul agents of ${host}. A second run changes nothing. With CHECK=yes it only says what it would do.`,
		'set -eu',
		'umask 022',
		`CHECK=\${CHECK:-} SERVER=${management ? 'yes' : ''}`,
		...(management ? [`export CONSUL_HTTP_TOKEN=${management}`] : []),
		functions,
		user,
		...files.map(putText),
		'[ "$CHECK" ] || systemctl daemon-reload',
		...Object.entries(agents).map(([network, address]) => `apply ${network} '${address}'`),
		'',
	].join('\n');
}
