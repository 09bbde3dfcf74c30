/** Runs the contracts of Nova and Masakari in one process, so that they share one stack. */

import './nova-contract.test.ts';
import './contract.test.ts';
