/** fast-check with a fixed seed, so that a property gets the same input in every run. */

// biome-ignore lint/style/noRestrictedImports: all other files import it from here
import * as fc from 'fast-check';

fc.configureGlobal({ seed: 1 });

export { fc };
