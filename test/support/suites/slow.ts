/**
 * Marks the tests that are left out where a tier runs only a part of their suite, to stay within its
 * time. All tests run if their suite or file is named.
 */

/** Options for a test of node:test: it is skipped under `QUICK=1` if it is slow. */
export const slowIf = (isSlow: boolean): { readonly skip: string | false } => ({
	skip: isSlow && process.env['QUICK'] === '1' && 'slow: it runs without QUICK=1',
});

export const slow = slowIf(true);
