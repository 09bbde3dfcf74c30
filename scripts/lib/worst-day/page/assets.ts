/** The page's own files. The build replaces this module by their texts. */

import { readFileSync } from 'node:fs';

const read = (name: string) => readFileSync(new URL(name, import.meta.url), 'utf8');

export const body = read('body.html');
export const style = read('style.css') + read('stage.css');
export const script = read('draw.js');
