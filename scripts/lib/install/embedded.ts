/** Reads the files that are part of the command. `scripts/dev/build.ts` puts them into its bundle. */

import { readFileSync } from 'node:fs';

const read = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8');

export const readEmbeddedFiles = () => ({
	installerSteps: read('installer-steps.sh'),
	/** The systemd template unit of the agents. The instance name is the network. */
	agentUnit: read('../../../consul.d/systemd/consul@.service'),
});
