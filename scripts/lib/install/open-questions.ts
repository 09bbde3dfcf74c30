/**
 * Masakari is notified only if a host's old VMs cannot write, and no disk is lost. Only the operator
 * can say how hostmonitor may know either. Until then it holds failed hosts, so `validate` warns of an
 * open question, and a first installation that is to act stops at one.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ConfigError } from '#core/base/errors.ts';
import { loadFencing } from '#core/io/config/load-config.ts';
import { holdsForQueues } from '#core/model/settings.ts';
import type { Config } from '#core/schema/files/config.ts';
import { secretFileName } from './secrets.ts';

/** `ask` needs Keystone, without which no VM can be listed. */
export const disksChoice = ({ masakari }: Config): string =>
	`write vm_disks: shared if all hosts keep them in one Ceph pool or NFS export, ${masakari.auth === 'keystone' ? 'vm_disks: ask to decide for each failed host, ' : ''}or vm_disks: local to accept losing them. See docs/storage.md`;

const disksQuestion = (config: Config) =>
	`vm_disks is not set, so a failed host waits for you unless Nova shows that all its disks are volumes. An evacuation erases other disks if they are local: ${disksChoice(config)}`;

const fencingQuestion = (file: string) =>
	`${file} is missing or has no hosts, so every failed host waits until you confirm that it is off. List the BMCs: see docs/fencing.md. Only if you accept that two copies of a VM can write to one disk, write fencing: { mode: none }`;

const queuesQuestion =
	'rabbitmq is not set or is empty, so a failed host waits for you unless Nova shows that all its VMs run. A dead host keeps its queue in RabbitMQ, and at its boot can start a VM that runs elsewhere. Give hostmonitor a login to delete that queue: see docs/openstack-settings.md#rabbitmq. Only if you accept that risk, write rabbitmq: none';

/** Returns a text for each of the three questions that the files leave open, with its choices. */
export function openQuestions(config: Config): string[] {
	const { declared, fencingFile, vmDisks } = config;
	// The author of `off` may have meant `none`.
	const isUnanswered = declared.fencing.mode === undefined || declared.fencing.mode === 'off';
	const isFencingOpen = isUnanswered && fencingFile && loadFencing(fencingFile).size === 0;
	return [
		...(isFencingOpen ? [fencingQuestion(fencingFile)] : []),
		...(vmDisks === undefined ? [disksQuestion(config)] : []),
		...(holdsForQueues(config.settings) ? [queuesQuestion] : []),
	];
}

/** Returns the files of which an earlier installation has left at least one in its keys directory. */
export const tracesInKeys = ({ settings }: Config, keysDirectory: string): string[] => [
	join(keysDirectory, secretFileName),
	join(keysDirectory, settings.hub, 'ca.pem'),
];

/**
 * Throws a ConfigError if a first installation would act with an open question. An installation is the
 * first if none of the files `traces` exists. A later one goes on, because the cloud depends on it.
 */
export function requireAnswersAtFirstInstallation(config: Config, traces: readonly string[]): void {
	const { file, settings } = config;
	if (settings.mode !== 'act' || traces.some((path) => existsSync(path))) return;
	const questions = openQuestions(config);
	if (questions.length === 0) return;
	throw new ConfigError(
		[
			`${file}: with mode: act, a first installation needs your decision. Nothing was changed.`,
			...questions,
			'To decide later, write mode: observe.',
		].join('\n'),
	);
}
