/** What a host's BMC or PDU answers when it is asked for the power state, or told to power off. */

/** Which of a host's devices has answered. It is recorded only for hosts that have a fallback. */
export type PowerSource = 'primary' | 'fallback';

/** The power state that a BMC reported for its host. */
export type PowerReading =
	| { readonly kind: 'on'; readonly source?: PowerSource }
	| { readonly kind: 'off'; readonly source?: PowerSource }
	/** `isDeviceBusy`: the BMC or PDU was in use until the timeout, so it was not queried. */
	| {
			readonly kind: 'error';
			readonly error: string;
			readonly isDeviceBusy?: true;
			/** Only in the fencing check: the BMC has said "on", and it is the fallback that has failed. */
			readonly source?: 'fallback';
			/** The BMC has answered, and its entry in the fencing file has to change. */
			readonly isInEntry?: true;
	  };

/** The result of a power-off command. Success is no proof that the host is off: only readings are. */
export type PowerOffResult = { readonly ok: true } | { readonly ok: false; readonly error: string };
