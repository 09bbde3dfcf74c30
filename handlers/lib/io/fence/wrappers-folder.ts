/** The folder of the scripts that fence agents run. In a bundle, `scripts/dev/build.ts` replaces this file. */

import { join } from 'node:path';

export const wrappersFolder: string = join(import.meta.dirname, 'wrappers');
