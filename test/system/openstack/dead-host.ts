/** The evacuation of a dead host, and its forecast. */

import './evacuation.test.ts';
import './capacity.test.ts';
