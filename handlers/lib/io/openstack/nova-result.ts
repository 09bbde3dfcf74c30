/** What a call to Nova returns. */

/**
 * The result of a call. `status` is the HTTP status of a refusal, or 0 if the catalog has no
 * endpoint for Nova. `isSlow`: Nova took the request, and may have answered with more time.
 */
export type NovaResult<T> =
	| { readonly ok: true; readonly value: T }
	| {
			readonly ok: false;
			readonly error: string;
			readonly status?: number;
			readonly isSlow?: true;
	  };

export type NovaFailure = Extract<NovaResult<unknown>, { ok: false }>;
