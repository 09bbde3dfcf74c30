/** Runs the stories about failed evacuations on the real Nova and Masakari, side by side. */

import { describe, test } from 'node:test';
import { testFailedEvacuations } from './failed-evacuations.ts';
import { openLab } from './real-lab.ts';

describe('a failed evacuation', { concurrency: true }, () =>
	testFailedEvacuations(openLab, (title, story) => void test(title, story)),
);
