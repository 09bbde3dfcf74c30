/**
 * What `validate` objects to in files that do load: input that would be taken for something else
 * than its author meant. Compat 0.3.0: that release accepted such files, so loading must, too.
 */

import { dirname, resolve } from 'node:path';
import { faultyHostEntries } from '../../../handlers/lib/decide/network/host-entries.ts';
import { loadFencing } from '../../../handlers/lib/io/load-config.ts';
import { contentProblemOf, findTypographicQuotes } from '../../../handlers/lib/io/text-damage.ts';
import { parseYaml, readOperatorText } from '../../../handlers/lib/io/yaml.ts';
import { entryFaultText } from '../../../handlers/lib/messages/controllers.ts';
import type { Config } from '../../../handlers/lib/schema/files/config.ts';
import { configYamlOptions } from '../../../handlers/lib/schema/files/config-file.ts';
import { configError, pathText } from '../../../handlers/lib/schema/files/operator-file.ts';
import { pointerTo, quote, valueAt } from '../../../handlers/lib/schema/validate.ts';

const parseConfig = (file: string) => parseYaml(file, readOperatorText(file), configYamlOptions);

/** Throws a ConfigError with the position of each entry of `hosts` that can match no host. */
export function rejectFaultyHostEntries({ file, settings }: Config): void {
	const faulty = faultyHostEntries(settings.hosts);
	if (faulty.length === 0) return;
	const source = parseConfig(file);
	const diagnostics = faulty.map(({ list, index, entry, fault }) => {
		const path = pointerTo('hosts', list, index);
		const message = `${pathText(path)}: ${quote(entry)} can match no host. ${entryFaultText(fault)}`;
		return { ...source.positionOf(path), message };
	});
	throw configError(file, diagnostics);
}

function emptyMatrixWarnings(file: string): string[] {
	const name = valueAt(parseConfig(file).value, '/matrix_file');
	if (typeof name !== 'string') return [];
	const path = resolve(dirname(file), name);
	const problem = contentProblemOf(readOperatorText(path));
	return problem ? [`${path}: ${problem}, so the default matrix applies`] : [];
}

/** Warns of typographic quotes, of a fencing file without hosts, and of an empty matrix file. */
export function misreadInputWarnings({ file, fencingFile }: Config): string[] {
	const warnings = [file, ...(fencingFile ? [fencingFile] : [])].flatMap((path) => {
		const quotes = findTypographicQuotes(readOperatorText(path));
		return quotes.length > 0 ? configError(path, quotes).message.split('\n') : [];
	});
	if (fencingFile && loadFencing(fencingFile).size === 0) {
		warnings.push(
			`${fencingFile}: is empty, or has no hosts. No host can be fenced, so every failed host is held. Add the hosts: see docs/fencing.md`,
		);
	}
	return [...warnings, ...emptyMatrixWarnings(file)];
}
