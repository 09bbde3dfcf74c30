/** Runs the stories about `evacuate_vms: auto` on the real Nova and Masakari, side by side. */

import { describe, test } from 'node:test';
import { testAutoEvacuations } from './auto-evacuations.ts';
import { openLab } from './real-lab.ts';

describe('with evacuate_vms: auto', { concurrency: true }, () =>
	testAutoEvacuations(openLab, (title, story) => void test(title, story)),
);
