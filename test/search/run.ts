/** `npm run search` bundles `search.ts`, which then runs much faster. Its header has the options. */

import { runBundled } from '../fixtures/simulator/bundle.ts';

process.exitCode = await runBundled('search/search.ts', process.argv.slice(2));
