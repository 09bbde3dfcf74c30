/** Runs the Nova contract tests against the stand-in. */

import { describeNovaContract } from '#test/support/contract/nova.ts';
import { newServer } from '#test/support/stand-in/nova/state.ts';
import { monitorUser, startStandIn } from '#test/support/stand-in/openstack.ts';

describeNovaContract("the stand-in's Nova", async () => {
	const [host, downHost] = ['n1', 'n2'];
	const downHosts = new Set([downHost]);
	const [stranded, crashed] = [newServer(1, host), newServer(2, host)];
	const [older, newer] = [newServer(3, host), newServer(4, host)];
	const { nova, novaUrl, keystone, close } = await startStandIn({
		hosts: [host, downHost, 'n3'],
		servers: [stranded, crashed, older, newer],
		users: [monitorUser, { name: 'tenant', password: 'winter', role: 'member' }],
		sendsHeartbeats: (name) => !downHosts.has(name),
	});
	nova.groups = [{ policy: 'affinity', members: [], rules: {} }];
	nova.aggregates = [{ availability_zone: null, hosts: [], metadata: {} }];
	return {
		url: novaUrl,
		tokens: { admin: keystone.issueToken(monitorUser.name), member: keystone.issueToken('tenant') },
		host,
		downHost,
		strandedVm: stranded.id,
		crashedVm: crashed.id,
		olderVm: older.id,
		newerVm: newer.id,
		killCompute: async () => void downHosts.add(host),
		bootHost: async () => {
			downHosts.delete(host);
			nova.bootHost(host);
		},
		failVm: async (id) => {
			for (const server of nova.servers) if (server.id === id) server.status = 'ERROR';
		},
		deleteVm: async (id) => {
			for (const server of nova.servers) if (server.id === id) server.status = 'DELETED';
		},
		close,
	};
});
