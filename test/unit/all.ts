/**
 * Runs all unit and contract tests in one process, which saves starting Node and tsx for each file.
 */

import { loadTests } from '#test/support/suites/load.ts';

loadTests(import.meta.dirname);
