#!/usr/bin/env tsx
/**
 * `npm run night -- NIGHT`: a small cloud on this machine goes wrong, and you are on call. You get what your pager would
 * say, the runbook, and a shell. When you leave the shell, it says whether all is repaired.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { runDemo } from '../test/harness/demo/terminal.ts';
import { nights, pagerText } from '../test/harness/night/nights.ts';
import { openShell, switchName } from '../test/harness/night/shell.ts';
import { filesOf, openStage, type Stage } from '../test/harness/night/testbed.ts';

/** How long a recovery that was begun may take until its VMs run again. */
const patienceMs = 60_000;

/** What is not repaired yet, once nothing changes that any more. */
async function lastProblems(stage: Stage): Promise<string[]> {
	const until = performance.now() + patienceMs;
	for (;;) {
		const problems = await stage.problems();
		if (problems.length === 0 || performance.now() > until) return problems;
		await sleep(2000);
	}
}

async function main(): Promise<number> {
	const [name = ''] = process.argv.slice(2);
	const night = Object.hasOwn(nights, name) ? nights[name] : undefined;
	if (night === undefined) {
		console.error(`usage: npm run night -- ${Object.keys(nights).join(' | ')}`);
		return 64;
	}
	console.log('You are asleep. This takes a minute or two.');
	const stage = await openStage();
	const shell = await openShell(stage);
	await night.stage(stage);
	const [first, ...others] = [...stage.cloud.controllers, ...stage.cloud.computes];
	if (!first) throw new Error('a cloud without controllers');
	const { environment } = filesOf(first);
	console.log(`
Your pager:
${pagerText(night.alert, stage.rack[0]?.name ?? '')}

You are root on ${first.name}. From there, ssh goes to ${others.map((host) => host.name).join(', ')} and ${switchName}.
Your shell has an administrator's credentials for openstack.
The BMC of compute-1 is compute-1-bmc, its user admin, its password admin, and so on.
Another terminal becomes ${first.name}, too, by: . ${environment}
When you have repaired it, or want to go to sleep again: exit
`);
	const env = { ...process.env, ...shell.env };
	const typing = spawn('bash', ['--rcfile', environment, '-i'], {
		cwd: first.dir,
		env,
		stdio: 'inherit',
	});
	await once(typing, 'exit');
	console.log('Is it repaired? The checks run once more.');
	const problems = await lastProblems(stage);
	console.log(problems.length === 0 ? 'Yes. Good night.' : `No:\n${problems.join('\n')}`);
	await shell.close();
	await stage.close();
	return problems.length === 0 ? 0 : 1;
}

runDemo('night', main);
