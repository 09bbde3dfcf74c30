/**
 * Keeps a message from becoming markup in a chat. Any tenant can name a VM, and that name also appears
 * in Nova's faults, and in shortened forms. So the whole message is treated, and not only known names.
 * A chat may still turn a bare domain name into a link.
 */

const markup = [
	// Slack's `<!channel>` and `<URL|label>`, and HTML. Apprise even makes a mention of `!channel>`.
	/[<>]/g,
	// A mention, but not the unit `consul@storage`. Discord also finds its two within a word, and
	// Apprise makes a mention of `@NUMBER` and `@&NUMBER` anywhere.
	/(?<![a-z\d])@|@(?=everyone|here|[&\d])/gi,
	// Markdown's `[label](URL)`, but not a range of hosts such as `n[1:4]`.
	/\](?=\s*\()/g,
	// Markdown decodes `&#64;` to `@`.
	/&(?=#?\w+;)/g,
	/(?<=\bwww)\./gi,
];

/**
 * Replaces each character that would begin a mention or a link by `_`, so the length stays the same.
 * A URL is kept only if it is part of `fix`, the command that an operator may copy.
 */
export const chatText = (text: string, fix: string | null): string =>
	markup
		.reduce((result, pattern) => result.replace(pattern, '_'), text)
		.replace(/(https?|ftp|mailto):\S+/gi, (url) =>
			fix?.includes(url) ? url : url.replace(/(?<=https?|ftp|mailto):/gi, '_'),
		);
