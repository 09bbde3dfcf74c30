/** The part of the package that `run.ts` uses. Its published types are those of version 1. */

declare module 'istanbul-lib-instrument' {
	/** A place where the code chooses: an `if`, a `?:`, a chain of `&&`, `||` or `??`, a `switch`, or a default. */
	interface Choice {
		readonly type: string;
		readonly line: number;
		/** One for each branch. That of an `else` which is not written has no position. */
		readonly locations: readonly {
			readonly start: { readonly line?: number; readonly column?: number };
		}[];
	}

	export function createInstrumenter(options: { esModules: boolean; parserPlugins: string[] }): {
		instrumentSync(code: string, file: string): string;
		lastFileCoverage(): { readonly branchMap: Readonly<Record<string, Choice>> };
	};
}
