/** The parts from which the tables make the suites' shell commands and lists of paths. */

export const tsx = 'node --import tsx';

/** The playbook's tests can take an hour. */
export const nodeTest = (files: string, concurrency = 1) =>
	`${tsx} --test --test-reporter=spec --test-concurrency=${concurrency} --test-timeout=5400000 ${files}`;

/** Skips the tests that are marked `slow`. */
export const quick = (command: string) => `QUICK=1 ${command}`;

export const below = (folder: string, ...paths: string[]) => paths.map((path) => folder + path);
export const core = (...paths: string[]) => below('handlers/lib/', ...paths);
export const checks = (...paths: string[]) => below('checks/lib/', ...paths);
export const cli = (...paths: string[]) => below('scripts/lib/', ...paths);
export const support = (...paths: string[]) => below('test/support/', ...paths);
