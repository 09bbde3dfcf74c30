/**
 * What `validate` objects to in files that do load: input that would be taken for something else
 * than its author meant. Compat 0.3.0: that release accepted such files, so loading must, too.
 */

import { dirname, resolve } from 'node:path';
import { faultyHostEntries } from '../../../handlers/lib/decide/network/host-entries.ts';
import { loadFencing } from '../../../handlers/lib/io/load-config.ts';
import {
	contentProblemOf,
	findTruncation,
	findTypographicQuotes,
} from '../../../handlers/lib/io/yaml/text-damage.ts';
import { parseYaml, readOperatorText } from '../../../handlers/lib/io/yaml/yaml.ts';
import { entryFaultText } from '../../../handlers/lib/messages/controllers.ts';
import type { Config } from '../../../handlers/lib/schema/files/config.ts';
import { configYamlOptions } from '../../../handlers/lib/schema/files/config-file.ts';
import { configError, pathText } from '../../../handlers/lib/schema/files/operator-file.ts';
import { pointerTo, quote, valueAt } from '../../../handlers/lib/schema/validate.ts';

const readConfigYaml = (file: string) => parseYaml(file, readOperatorText(file), configYamlOptions);

/** Throws a ConfigError with the position of each entry of `hosts` that can match no host. */
export function rejectFaultyHostEntries({ file, settings }: Config): void {
	const faulty = faultyHostEntries(settings.hosts);
	if (faulty.length === 0) return;
	const source = readConfigYaml(file);
	const diagnostics = faulty.map(({ list, index, entry, fault }) => {
		const path = pointerTo('hosts', list, index);
		const message = `${pathText(path)}: ${quote(entry)} can match no host. ${entryFaultText(fault)}`;
		return { ...source.positionOf(path), message };
	});
	throw configError(file, diagnostics);
}

function matrixFileOf(file: string): string | undefined {
	const name = valueAt(readConfigYaml(file).value, '/matrix_file');
	return typeof name === 'string' ? resolve(dirname(file), name) : undefined;
}

/** Warns of typographic quotes, and of a file that may be truncated although it can be parsed. */
function damageWarnings(path: string): string[] {
	const text = readOperatorText(path);
	const truncation = findTruncation(text).map((sign) => ({
		...sign,
		message: `${sign.message}. If nothing is missing, end it with a line break`,
	}));
	const signs = [...findTypographicQuotes(text), ...truncation];
	return signs.length > 0 ? configError(path, signs).message.split('\n') : [];
}

/** Warns of damaged files, of a fencing file without hosts, and of an empty matrix file. */
export function misreadInputWarnings({ file, fencingFile }: Config): string[] {
	const matrixFile = matrixFileOf(file);
	const warnings = [file, fencingFile, matrixFile].flatMap((path) =>
		path ? damageWarnings(path) : [],
	);
	if (fencingFile && loadFencing(fencingFile).size === 0) {
		warnings.push(
			`${fencingFile}: is empty, or has no hosts. No host can be fenced, so every failed host is held. Add the hosts: see docs/fencing.md`,
		);
	}
	const matrixProblem = matrixFile && contentProblemOf(readOperatorText(matrixFile));
	if (matrixProblem)
		warnings.push(`${matrixFile}: ${matrixProblem}, so the default matrix applies`);
	return warnings;
}
