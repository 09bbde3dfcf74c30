#!/usr/bin/env tsx
/**
 * `npm run test:simulation [-- TEXT]` runs the scenarios in virtual time, each with RUNS different
 * seeds (default 20). With TEXT it runs only those that have it in their names.
 *
 * It prints a line for each scenario: how many of the expected reports were made, and the shortest,
 * median and longest time from the failure to the report. It exits with 1 if any run is wrong.
 */

import { spawnSync } from 'node:child_process';
import { bundleRunner } from '../fixtures/simulator/bundle.ts';

const { file, remove } = await bundleRunner('simulation/check-scenarios.ts');
// A process without tsx, and with a larger young heap for the garbage of many cycles.
const args = ['--max-semi-space-size=32', file, ...process.argv.slice(2)];
process.exitCode = spawnSync(process.execPath, args, { stdio: 'inherit' }).status ?? 1;
await remove();
