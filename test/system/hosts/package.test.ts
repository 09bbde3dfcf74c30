/**
 * Tests on real Debian hosts that the packages of `npm run package` install, upgrade and uninstall.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { changeText, journalTexts } from '#core/messages/journal.ts';
import manifest from '#package.json' with { type: 'json' };
import { consulBinary } from '#test/support/consul/agent.ts';
import { eventually } from '#test/support/eventually.ts';
import { providePackages } from '#test/support/package.ts';
import { slowIf } from '#test/support/suites/slow.ts';
import { type Hosts, listSystemState, startHosts } from './hosts.ts';

const packagesDir = mkdtempSync(join(tmpdir(), 'hostmonitor-packages-'));
const nextVersion = '99.0.0';

before(async () => {
	await providePackages(packagesDir, '1.0.0');
	await providePackages(packagesDir, nextVersion);
});
after(() => rmSync(packagesDir, { recursive: true, force: true }));

const deb = (version: string) => join(packagesDir, `hostmonitor_${version}_amd64.deb`);
const rpm = (version: string) => join(packagesDir, `hostmonitor-${version}-1.x86_64.rpm`);

/** A single controller with a single network interface. Its agent runs in the packaged unit. */
const configuration = `
networks:
  management: { http_addr: "unix:///run/consul/management.sock" }
  storage: { same_as: management }
masakari: { endpoint: "http://10.77.0.1:15868/v1", auth: none }
confirm: 3s
metrics_dir: /srv/metrics
agents: { controllers: 1, tls: false, networks: { management: { interface: host0 } } }
`;

/** A shell loop that keeps running the installed command, and records its outputs and errors. */
const versionLoop = `while [ ! -e /tmp/enough ]; do hostmonitor --version 2>&1 || echo "ended with $?"; done >/tmp/answers`;

for (const [index, suite] of (['bookworm', 'trixie'] as const).entries()) {
	describe(`on Debian ${suite}`, slowIf(index > 0), () => {
		let hosts: Hosts;
		let initialState: string;
		const sh = (text: string) => hosts.sh('h1', text);
		const install = async (version: string) => {
			await hosts.copy('h1', deb(version), '/srv/hostmonitor.deb');
			return await sh(
				'DEBIAN_FRONTEND=noninteractive apt-get install -y /srv/hostmonitor.deb 2>&1',
			);
		};
		const assertClean = async () =>
			assert.deepEqual((await sh(listSystemState)).split('\n'), initialState.split('\n'));
		const mainPid = () => sh('systemctl show -P MainPID consul@management');

		before(async () => {
			hosts = await startHosts(2, suite);
			hosts.startOnBridge('masakari-beside-hosts.ts');
			initialState = await sh(listSystemState);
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

		test("the agent of the packaged unit runs the checks with the package's own Node", async () => {
			await hosts.copy('h1', consulBinary(), '/usr/bin/consul');
			await hosts.sh('h1', 'chmod 755 /usr/bin/consul; cat >/etc/hostmonitor/hostmonitor.yaml', {
				input: configuration,
			});
			// These are the permissions that docs/events.md#prometheus gives node_exporter's
			// directory.
			await sh('mkdir -m 755 /srv/metrics; chgrp consul /srv/metrics; chmod g+w /srv/metrics');
			await sh(`hostmonitor render --role controller --out /etc/consul.d
				chgrp -R consul /etc/consul.d
				systemctl enable --now consul@management`);
			const hasView = async () =>
				'h1' in JSON.parse(await sh('hostmonitor status --json')).controllers;
			await eventually(hasView, { what: "the controller's view in KV" });
			const readMetrics = () => sh('cat /srv/metrics/hostmonitor-pipeline.prom');
			const hasMetrics = async () => (await readMetrics()).includes('\nhostmonitor_build_info{');
			await eventually(hasMetrics, { what: 'metrics for node_exporter' });
		});

		test('the check of links may send pings from within the unit, as the user consul', async () => {
			const agent = '-node h2 -datacenter management -bind 10.77.0.3 -retry-join 10.77.0.2';
			await hosts.copy('h2', consulBinary(), '/usr/bin/consul');
			await hosts.sh(
				'h2',
				`chmod 755 /usr/bin/consul
				systemd-run -q /usr/bin/consul agent ${agent} -data-dir /srv/consul`,
			);
			const status = () => sh('hostmonitor status');
			const isProtected = async () => (await status()).startsWith('1 of 1 host is protected.');
			await eventually(isProtected, { what: 'a protected host' });
			const hasPinged = () =>
				sh('grep ^hostmonitor_network_round_trip_seconds /srv/metrics/hostmonitor-links.prom');
			await eventually(hasPinged, {
				what: 'a round trip to h2',
				everyMs: 2000,
				timeoutMs: 180_000,
			});
		});

		test('the journal has each decision and action once, and nothing while all hosts are healthy', async () => {
			const since = await sh('date +%s');
			const journal = () => sh(`journalctl -t hostmonitor -o cat --since @${since}`);

			await hosts.powerOff('h2');
			const hasRecoveryFinished = async () =>
				(await journal()).includes(journalTexts.recoveryStatus('finished'));
			await eventually(hasRecoveryFinished, { what: 'the end of a recovery' });
			const lines = (await journal())
				.replaceAll(/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g, 'UUID')
				.split('\n');
			// The status `running` is logged only if a cycle happens to see it.
			assert.deepEqual(
				lines.filter((line) => !line.startsWith(journalTexts.recoveryStatus('running'))),
				[
					`${changeText({ level: 'warn', kind: 'dead', host: 'h2', networks: ['management'] })} host=h2`,
					`${journalTexts.attempted('h2', 1, 'accepted')} host=h2 notification=UUID request=req-UUID`,
					`${journalTexts.recoveryStatus('finished')} host=h2 notification=UUID`,
				],
			);
		});

		test('an upgrade replaces the command atomically, so that it works throughout', async () => {
			const pid = await mainPid();
			const command = '/usr/lib/hostmonitor/scripts/hostmonitor.code.js';
			await sh(`sed -i 's/"${manifest.version}"/"0.0.0"/' ${command}`);
			await sh(`rm -f /tmp/enough; systemd-run -q --unit=sampling sh -c '${versionLoop}'`);
			const untilPrinted = (version: string) =>
				eventually(() => sh(`grep -Fx ${version} /tmp/answers`), { what: `a run of ${version}` });
			await untilPrinted('0.0.0');
			await install(nextVersion);
			await untilPrinted(manifest.version);
			await sh('touch /tmp/enough; while systemctl -q is-active sampling; do sleep 0.1; done');
			assert.deepEqual((await sh('uniq /tmp/answers')).split('\n'), ['0.0.0', manifest.version]);
			assert.equal(await mainPid(), pid, 'the agent was not restarted');
			assert.equal(await sh('cat /etc/hostmonitor/hostmonitor.yaml'), configuration.trimEnd());
		});

		test('the package warns if it cannot tell whether a host is blocked in Ceph, and stays if one is', async (t) => {
			const config = '/etc/hostmonitor/hostmonitor.yaml';
			const onBlock = (verb: string) =>
				`consul kv ${verb} -http-addr unix:///run/consul/management.sock hostmonitor/blocked/h2/`;
			t.after(() => sh(`cat /srv/valid.yaml >${config}; ${onBlock('delete')}`));
			// Without a fencing mode, this makes the configuration invalid.
			await sh(`cp ${config} /srv/valid.yaml; echo 'fencing: { block: storage }' >>${config}`);
			const preremove = '/var/lib/dpkg/info/hostmonitor.prerm remove';
			assert.match(await sh(`${preremove} 2>&1`), /warning: cannot tell whether a host is blocked/);
			const block = { version: 1, address: '10.77.0.3', since: 1, opened_at: 1 };
			await sh(`${onBlock('put')} '${JSON.stringify(block)}'`);
			await assert.rejects(sh(`HOSTMONITOR_CONFIG=/srv/valid.yaml ${preremove}`), {
				stderr: /^blocked in Ceph: h2 \(10\.77\.0\.3\)\nhostmonitor: not removed/,
			});
		});

		test('removing the package lists the agent files that still refer to it', async () => {
			const output = await sh('apt-get remove -y hostmonitor 2>&1');
			assert.match(
				output,
				/no longer reports failed hosts.*\s+\/etc\/consul\.d\/management\/hostmonitor\.json/,
			);
		});

		test('after a purge nothing is left, not even the user', async () => {
			await sh(`systemctl disable --now consul@management 2>&1
				rm -rf /etc/consul.d /var/lib/consul /usr/bin/consul
				apt-get purge -y hostmonitor`);
			await assertClean();
		});

		test('the .rpm installs, upgrades and uninstalls as well', async () => {
			await hosts.copy('h1', rpm('1.0.0'), '/srv/old.rpm');
			await hosts.copy('h1', rpm(nextVersion), '/srv/next.rpm');
			// On Debian, rpm cannot see the dependencies that dpkg has installed.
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
