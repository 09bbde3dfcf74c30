/** Runs the stories about interrupted migrations on the real Nova and Masakari, side by side. */

import { describe, test } from 'node:test';
import { testMigrations } from './migrations.ts';
import { openLab } from './real-lab.ts';

describe('a host that dies during a migration', { concurrency: true }, () =>
	testMigrations(openLab, (title, story, isInGate) => {
		if (isInGate || !process.env['QUICK']) void test(title, story);
	}),
);
