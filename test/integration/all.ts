/** Runs all integration tests in one process, so that they share their real clusters. */

import { loadTests } from '#test/support/suites/load.ts';

loadTests(import.meta.dirname);
