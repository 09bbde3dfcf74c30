/** Runs the Nova contract tests against the real Nova. They leave their hosts in service. */

import { describeNovaContract } from '#test/support/contract/nova.ts';
import { shutDownAtNextStart } from '#test/support/openstack/real-nova.ts';
import { computeHosts } from '#test/support/openstack/with-consul.ts';
import { hostsWithoutConsul, openTestbed } from './testbed.ts';
import { createMemberUser } from './tokens.ts';

describeNovaContract('the real Nova', async () => {
	const { openstack, nova } = await openTestbed();
	const { novaUrl: url, rest, issueToken } = openstack;
	const [, , host] = computeHosts;
	const [downHost = ''] = hostsWithoutConsul;
	const compute = openstack.service(`nova-compute-${host}`);
	await createMemberUser(openstack, 'bystander');
	await rest('POST', `${url}/os-aggregates`, { aggregate: { name: 'contract' } });
	const group = { server_group: { name: 'contract', policy: 'affinity' } };
	await rest('POST', `${url}/os-server-groups`, group, { 'openstack-api-version': 'compute 2.64' });
	const strandedVm = await nova.bootVm('stranded', host);
	const crashedVm = await nova.bootVm('crashed', host);
	return {
		url,
		tokens: {
			admin: await issueToken('monitor', 'service'),
			member: await issueToken('bystander', 'service'),
		},
		host,
		downHost,
		strandedVm,
		crashedVm,
		olderVm: await nova.bootVm('older', host, nova.localDisk),
		newerVm: await nova.bootVm('newer', host, nova.localDisk),
		killCompute: () => compute.kill(),
		bootHost: async () => {
			shutDownAtNextStart(openstack.site, host, [strandedVm, crashedVm]);
			await compute.start();
		},
		failVm: async (id) => {
			await rest('POST', `${url}/servers/${id}/action`, { 'os-resetState': { state: 'error' } });
		},
		deleteVm: async (id) => void (await rest('DELETE', `${url}/servers/${id}`)),
		close: async () => {},
	};
});
