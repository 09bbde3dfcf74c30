#!/usr/bin/env tsx
/**
 * `npm run test:simulation [-- WORD]`: plays what happens to clouds, in virtual time and with other dice each time. Each
 * line is a scene: how many expected reports were made, and the shortest, median and longest time from the cut to the
 * report. Only scenes with this WORD in their names are played, RUNS times each (20). Exits 1 if a run is wrong.
 */
import { spawnSync } from 'node:child_process';
import { bundlePlayer } from '../fixtures/simulator/bundle.ts';

const { file, remove } = await bundlePlayer('simulation/check-scenarios.ts');
// In a process without tsx, and with room for the garbage of many looks.
const args = ['--max-semi-space-size=32', file, ...process.argv.slice(2)];
process.exitCode = spawnSync(process.execPath, args, { stdio: 'inherit' }).status ?? 1;
await remove();
