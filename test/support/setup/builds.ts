/**
 * Builds `packages` or the `previous-release` into `.cache/`. The tests would do that themselves, but it
 * takes minutes of CPU time, which the suites beside them would lack.
 */

import { buildRelease } from '#test/system/releases/earlier-cloud.ts';
import { previousRelease } from '#test/system/releases/upgrade-sources.ts';
import { buildPackages } from '../package.ts';

await (process.argv[2] === 'packages' ? buildPackages() : buildRelease(previousRelease));
