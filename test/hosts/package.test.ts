/** What `npm run package` makes, on real Debian hosts: it installs, upgrades and goes. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { execa } from 'execa';
import { changeText, journal as words } from '../../handlers/lib/report/journal.ts';
import manifest from '../../package.json' with { type: 'json' };
import { consulBinary } from '../harness/consul/agent.ts';
import { eventually } from '../harness/eventually.ts';
import { inTurn } from '../partition/partition.ts';
import { type Hosts, startHosts } from './hosts.ts';

const packages = mkdtempSync(join(tmpdir(), 'hostmonitor-packages-'));
const next = '99.0.0';

before(async () => {
	const script = resolve(import.meta.dirname, '../../scripts/package.ts');
	const make = (...args: readonly string[]) =>
		execa(process.execPath, ['--import', 'tsx', script, '--fast', '--out', packages, ...args]);
	await make('--version', '1.0.0');
	await make('--version', next);
});
after(() => rmSync(packages, { recursive: true, force: true }));

const deb = (version: string) => join(packages, `hostmonitor_${version}_amd64.deb`);
const rpm = (version: string) => join(packages, `hostmonitor-${version}-1.x86_64.rpm`);

/** Where package managers and systemd keep notes of their own, and where these tests do. */
const notes =
	'/proc /sys /run /tmp /srv /root/.rpmdb /var/log /var/cache/apt /var/cache/debconf /var/cache/ldconfig ' +
	'/var/lib/apt /var/lib/dpkg /var/lib/rpm /var/lib/systemd';

/** Everything else on a host's disk, and its users. */
const everything = `find / -xdev \\( -path ${notes.replaceAll(' ', ' -o -path ')} \\) -prune -o -print | sort
	cat /etc/passwd /etc/group`;

/** One controller of a cloud with one cable; its agent is that of the packaged unit. */
const configuration = `
networks:
  management: { http_addr: "unix:///run/consul/management.sock" }
  storage: { same_as: management }
masakari: { endpoint: "http://10.77.0.1:15868/v1", auth: none }
confirm: 3s
metrics_dir: /srv/metrics
agents: { controllers: 1, tls: false, networks: { management: { interface: host0 } } }
`;

/** Runs the installed command all the time, and says how often each answer came, errors included. */
const sampling = `while [ ! -e /tmp/enough ]; do hostmonitor --version 2>&1 || echo "ended with $?"; done |
	uniq -c >/tmp/answers`;

for (const [turn, suite] of (['bookworm', 'trixie'] as const).entries()) {
	describe(`on Debian ${suite}`, inTurn(turn, 2), () => {
		let hosts: Hosts;
		let clean: string;
		const sh = (text: string) => hosts.sh('h1', text);
		const install = async (version: string) => {
			await hosts.copy('h1', deb(version), '/srv/hostmonitor.deb');
			return await sh(
				'DEBIAN_FRONTEND=noninteractive apt-get install -y /srv/hostmonitor.deb 2>&1',
			);
		};
		const assertClean = async () =>
			assert.deepEqual((await sh(everything)).split('\n'), clean.split('\n'));
		const mainPid = () => sh('systemctl show -P MainPID consul@management');

		before(async () => {
			hosts = await startHosts(2, suite);
			hosts.beside('masakari-beside-hosts.ts');
			clean = await sh(everything);
		});
		after(() => hosts?.close());

		test('the .deb installs without a user consul, and starts nothing', async () => {
			await install('1.0.0');
			const paths = '/etc/hostmonitor /etc/hostmonitor/hostmonitor.yaml /var/cache/hostmonitor';
			assert.deepEqual((await sh(`stat -c '%a %U:%G' ${paths}`)).split('\n'), [
				'750 root:consul',
				'640 root:consul',
				'700 consul:consul',
			]);
			assert.equal(await sh("systemctl list-units --all --plain --no-legend 'consul*'"), '');
			await assert.rejects(sh('hostmonitor status'), /management/, 'no agent answers yet');
		});

		test("the packaged unit's agent runs the checks, with the Node that the package brings", async () => {
			await hosts.copy('h1', consulBinary(), '/usr/bin/consul');
			await hosts.sh('h1', 'chmod 755 /usr/bin/consul; cat >/etc/hostmonitor/hostmonitor.yaml', {
				input: configuration,
			});
			// As consul.d/monitoring/README.md has it for node_exporter's directory.
			await sh('mkdir /srv/metrics; chgrp consul /srv/metrics; chmod g+w /srv/metrics');
			await sh(`hostmonitor render --role controller --out /etc/consul.d
				chgrp -R consul /etc/consul.d
				systemctl enable --now consul@management`);
			const controllers = async () =>
				Object.keys(JSON.parse(await sh('hostmonitor status --json')).controllers).length;
			await eventually(controllers, { timeoutMs: 60_000, what: "the controller's view in KV" });
			const told = () => sh('cat /srv/metrics/hostmonitor-pipeline.prom');
			const isTold = async () => (await told()).includes('\nhostmonitor_build_info{');
			await eventually(isTold, { timeoutMs: 60_000, what: 'numbers for node_exporter' });
		});

		test('the journal says what is decided and done, once, and nothing while all is well', async () => {
			const agent = '-node h2 -datacenter management -bind 10.77.0.3 -retry-join 10.77.0.2';
			await hosts.copy('h2', consulBinary(), '/usr/bin/consul');
			await hosts.sh(
				'h2',
				`chmod 755 /usr/bin/consul
				systemd-run -q /usr/bin/consul agent ${agent} -data-dir /srv/consul`,
			);
			const status = () => sh('hostmonitor status');
			const isWell = async () => (await status()).startsWith('1 of 1 hosts are protected.');
			await eventually(isWell, { timeoutMs: 60_000, what: 'a protected host' });
			const since = await sh('date +%s');
			const journal = () => sh(`journalctl -t hostmonitor -o cat --since @${since}`);

			await hosts.powerOff('h2');
			const isOver = async () => (await journal()).includes(words.recovery('finished'));
			await eventually(isOver, { timeoutMs: 120_000, what: 'the end of a recovery' });
			const lines = (await journal())
				.replaceAll(/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g, 'UUID')
				.split('\n');
			// Whoever looks in time sees it run, too.
			assert.deepEqual(
				lines.filter((line) => !line.startsWith(words.recovery('running'))),
				[
					`${changeText({ level: 'warn', kind: 'dead', host: 'h2', networks: ['management'] })} host=h2`,
					`${words.attempted('h2', 1, 'accepted')} host=h2 notification=UUID request=req-UUID`,
					`${words.recovery('finished')} host=h2 notification=UUID`,
				],
			);
		});

		test('an upgrade replaces the command at once, and it works all the time', async () => {
			const pid = await mainPid();
			const command = '/usr/lib/hostmonitor/scripts/hostmonitor.code.js';
			await sh(`sed -i 's/"${manifest.version}"/"0.0.0"/' ${command}`);
			await sh(`rm -f /tmp/enough; systemd-run -q --unit=sampling sh -c '${sampling}'`);
			await install(next);
			await sh(
				'hostmonitor --version; touch /tmp/enough; while systemctl -q is-active sampling; do sleep 0.1; done',
			);
			const answers = (await sh('cat /tmp/answers'))
				.split('\n')
				.map((line) => line.trim().split(' ')[1]);
			assert.deepEqual(answers, ['0.0.0', manifest.version]);
			assert.equal(await mainPid(), pid, 'the agent was not restarted');
			assert.equal(await sh('cat /etc/hostmonitor/hostmonitor.yaml'), configuration.trimEnd());
		});

		test('whoever removes it hears which agents still try to run it', async () => {
			const said = await sh('apt-get remove -y hostmonitor 2>&1');
			assert.match(
				said,
				/dead hosts are not recovered any more.*\s+\/etc\/consul\.d\/management\/hostmonitor\.json/,
			);
		});

		test('after a purge nothing is left, not even the user', async () => {
			await sh(`systemctl disable --now consul@management 2>&1
				rm -rf /etc/consul.d /var/lib/consul /usr/bin/consul
				apt-get purge -y hostmonitor`);
			await assertClean();
		});

		test('the .rpm installs, upgrades and goes as well', async () => {
			await hosts.copy('h1', rpm('1.0.0'), '/srv/old.rpm');
			await hosts.copy('h1', rpm(next), '/srv/next.rpm');
			// Debian's rpm knows nothing of what dpkg has installed.
			await sh('rpm --nodeps -i /srv/old.rpm');
			assert.equal(await sh('stat -c %U:%G /etc/hostmonitor'), 'root:consul');
			await sh('echo "# ours" >>/etc/hostmonitor/hostmonitor.yaml');
			await sh('rpm --nodeps -U /srv/next.rpm');
			assert.equal(await sh('hostmonitor --version'), manifest.version);
			assert.equal(await sh('tail -n 1 /etc/hostmonitor/hostmonitor.yaml'), '# ours');
			await sh(`cp /usr/lib/hostmonitor/hostmonitor.yaml /etc/hostmonitor/hostmonitor.yaml
				rpm -e hostmonitor`);
			await assertClean();
		});
	});
}
