/** Runs the tests of this folder in one process, which loads the simulator only once. */

import { loadTests } from '#test/support/suites/load.ts';

loadTests(import.meta.dirname);
