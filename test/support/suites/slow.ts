/**
 * Marks the tests that CI skips to stay within its time. They run nightly, and whenever run by
 * hand.
 */

/** Options for a test of node:test: it is skipped under `QUICK=1` if it is slow. */
export const slowIf = (isSlow: boolean): { readonly skip: string | false } => ({
	skip: isSlow && process.env['QUICK'] === '1' && 'slow: it runs without QUICK=1',
});

export const slow = slowIf(true);
