/** Reads the files that are part of the command. `scripts/dev/build.ts` puts them into its bundle. */

import { readRepositoryFile } from '../repository.ts';

export const readEmbeddedFiles = () => ({
	installerSteps: readRepositoryFile('scripts/lib/install/installer-steps.sh'),
	/** The systemd template unit of the agents. The instance name is the network. */
	agentUnit: readRepositoryFile('consul.d/systemd/consul@.service'),
});
