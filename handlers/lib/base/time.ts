/**
 * The types of times. hostmonitor has two clocks, and to compare a time of one with a time of the
 * other would be a serious bug, so each clock has a type. A plain number fits all these types, but
 * the compiler refuses to assign one of them to another.
 *
 * A duration in milliseconds is a plain number whose name ends in `Ms`.
 */

declare const unit: unique symbol;

/**
 * A point in time, in seconds since one controller booted. Nobody can set this clock, so waits are
 * measured with it. It means nothing on another controller, or after a reboot.
 */
export type UptimeSeconds = number & { readonly [unit]?: 'seconds since boot' };

/**
 * A point in time by the wall clock, in milliseconds since 1970. Controllers, operators and Masakari
 * can share it, but their clocks differ a little, and each clock can jump.
 */
export type EpochMs = number & { readonly [unit]?: 'milliseconds since 1970' };

/** A duration in seconds. */
export type Seconds = number & { readonly [unit]?: 'seconds' };
