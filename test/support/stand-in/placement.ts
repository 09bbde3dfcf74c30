/** The stand-in's Placement. It derives each host's usage from the VMs that Nova has there. */

import type { ApiRequest, ApiResponse } from './http.ts';
import { hostOf, type Nova } from './nova/state.ts';

const cpuAllocationRatio = 4;
const nothingUsed = { ram: 0, vcpus: 0 };

function usageByHost({ servers }: Nova) {
	const usage = new Map<string, typeof nothingUsed>();
	for (const server of servers.filter(({ status }) => status !== 'DELETED')) {
		const [host, { flavor }] = [hostOf(server), server];
		const { ram, vcpus } = usage.get(host) ?? nothingUsed;
		usage.set(host, { ram: ram + flavor.ram, vcpus: vcpus + flavor.vcpus });
	}
	return usage;
}

/** Answers the only question that hostmonitor asks: which hosts have any free memory. */
export function handlePlacement(nova: Nova, { path }: ApiRequest): ApiResponse {
	if (path !== '/allocation_candidates') return { status: 404, json: { errors: [] } };
	const usage = usageByHost(nova);
	const summaries = nova.services.flatMap(({ hypervisorId, host, memoryMb, vcpus }) => {
		const used = usage.get(host) ?? nothingUsed;
		const resources = {
			MEMORY_MB: { capacity: memoryMb, used: used.ram },
			VCPU: { capacity: vcpus * cpuAllocationRatio, used: used.vcpus },
		};
		return used.ram < memoryMb ? [[hypervisorId, { resources, traits: [] }]] : [];
	});
	return { json: { provider_summaries: Object.fromEntries(summaries) } };
}
