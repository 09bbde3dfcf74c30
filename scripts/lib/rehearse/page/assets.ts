/** The page's own files. The build replaces this module by their texts. */

import { readFileSync } from 'node:fs';

const read = (name: string) => readFileSync(new URL(name, import.meta.url), 'utf8');

export const readAssets = () => ({
	body: read('body.html'),
	style: read('style.css') + read('diagram.css'),
	script: read('draw.js'),
});
