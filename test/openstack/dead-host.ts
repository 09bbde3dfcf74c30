/** The way of a dead host, and its forecast: what is played on every release of Masakari. */
import './story.test.ts';
import './capacity.test.ts';
