/** Runs all stories in one process, so that they share one lab. */

import './power-off.test.ts';
import './restart.test.ts';
import './no-fencing.test.ts';
import './block.test.ts';
import './dark-rack.test.ts';
import './rack-switch.test.ts';
import './stray-guest.test.ts';
import './old-request.test.ts';
// Last, because the services that it starts would slow the others down.
import './customers.test.ts';
