/** Draws the report in a browser. It shows what was recorded last before the chosen second, and knows no rule. */

const $ = (id) => document.getElementById(id);
const report = JSON.parse($('report').textContent);
const { cloud, failures } = report;

/** An element. Strings among its children are text, and never markup. */
function h(tag, properties, ...children) {
	const element = Object.assign(document.createElement(tag), properties);
	element.append(...children.flat());
	return element;
}

const fill = (id, ...children) => $(id).replaceChildren(...children.flat(2));
const button = (onclick, ...children) => h('button', { type: 'button', onclick }, ...children);
const items = (texts) => texts.map((text) => h('li', {}, text));

const signs = {
	reported: '✓',
	needless: '!!',
	waits: '!',
	repair: '‖',
	alone: '–',
	back: '↺',
	held: '‖',
	unproven: '!',
	suspect: '?',
	fencing: '↓',
	struck: '×',
	aside: '–',
};
/** By state, its word on a host, and what that means. */
const looks = {
	struck: ['cut off', 'cut off or down'],
	suspect: ['dead?', 'taken for dead'],
	held: ['held', 'held: VMs stay'],
	waits: ['waits', 'dead, and held'],
	fencing: ['fencing', 'fencing'],
	unproven: ['no proof', 'not proven off'],
	reported: ['reported', 'reported: VMs move'],
	aside: ['', 'in maintenance, or not well today'],
};
const tag = ({ kind, text }) =>
	h(
		'span',
		{ className: `tag ${kind}` },
		h('b', { ariaHidden: 'true' }, signs[kind] ?? ''),
		` ${text}`,
	);

function timeText(seconds) {
	if (seconds < 100) return `${seconds} s`;
	return `${Math.floor(seconds / 60)} min${seconds % 60 ? ` ${seconds % 60} s` : ''}`;
}

/** What is shown: a failure, with which settings, and at which second. */
const shown = { row: failures[0], variant: 'now', at: 0, timer: 0 };
const story = () => shown.row[shown.variant];

// The line of time

/** The seconds at which something happens, and their places from 0 to 1000. A long wait takes little more room than a short one. */
function scale() {
	const { lines, comes } = story();
	const times = [...new Set([0, comes, ...lines.map(({ at }) => at)])].sort((a, b) => a - b);
	let sum = 0;
	const sums = times.map((at, i) => {
		sum += Math.log1p(at - (times[i - 1] ?? 0));
		return sum;
	});
	return { times, places: sums.map((one) => (one / sum) * 1000) };
}

function interpolate(value, from, to) {
	const i = from.findIndex((one) => one >= value);
	if (i <= 0) return to.at(i);
	return to[i - 1] + ((to[i] - to[i - 1]) * (value - from[i - 1])) / (from[i] - from[i - 1]);
}

const placeOf = (at, { times, places } = scale()) => interpolate(at, times, places);
const timeAt = (place, { times, places } = scale()) =>
	Math.round(interpolate(place, places, times));

function drawMarks() {
	const { checks } = story();
	const percent = (at) => placeOf(at) / 10;
	const stripes = checks.flatMap(({ at, level }, i) => {
		if (level < 2 || checks[i - 1]?.level === 2) return [];
		const end = checks.find((one) => one.at > at && one.level < 2)?.at ?? Infinity;
		return h('b', { style: `left:${percent(at)}%;right:${100 - percent(end)}%` });
	});
	const room = 6500 / $('marks').clientWidth;
	let last = { left: -Infinity };
	const ticks = scale().times.map((at) => {
		const left = percent(at);
		const tick = h('i', { style: `left:${left}%` });
		const text = timeText(at < 100 ? at : Math.round(at / 60) * 60);
		if (left - last.left < room || text === last.text) return tick;
		last = { left, text };
		const style = `left:${left}%;translate:-${left === 0 || left > 95 ? left : 50}%`;
		return [tick, h('small', { style }, text)];
	});
	fill('marks', stripes, ticks);
}

// One moment

/** By host, what was recorded last. */
const latest = (changes, until) =>
	new Map(
		changes.flatMap(({ at, is, hosts }) => (at <= until ? hosts.map((host) => [host, is]) : [])),
	);

const shortName = (host) => host.split('.')[0];
const longest = Math.max(
	...cloud.racks.flatMap(({ hosts }) => hosts.map((host) => shortName(host).length)),
);
/** How wide a rack has to be for its names and links, in pixels. */
const rackWidth = Math.min(290, 45 + longest * 7.5 + cloud.networks.length * 11);

function drawRacks() {
	const room = $('racks').clientWidth;
	const hasWords = Math.max(2, cloud.racks.length) * (rackWidth + 73) <= room;
	$('racks').style.setProperty(
		'--rack',
		`${Math.max(140, room / Math.max(3, cloud.racks.length) - 8, rackWidth + (hasWords ? 65 : 0))}px`,
	);
	const [links, states] = [latest(story().links, shown.at), latest(story().states, shown.at)];
	const aside = new Set([...cloud.unwell, ...cloud.maintained]);
	const waiting = new Set(
		story().fates.flatMap(({ host, kind }) => (kind === 'waits' ? host : [])),
	);
	const drawHost = (host, isDense) => {
		const [lost, state] = [links.get(host) ?? [], states.get(host)];
		const quiet = aside.has(host) ? 'aside' : 'well';
		const isWaiting =
			state === 'held' && waiting.has(host) && lost.length === cloud.networks.length;
		const kind = isWaiting ? 'waits' : looks[state] ? state : lost.length > 0 ? 'struck' : quiet;
		const [word = '', meaning = 'well'] = looks[kind] ?? [];
		const title = `${host}: ${meaning}${lost.length > 0 ? `; without ${lost.join(', ')}` : ''}`;
		const tile = { className: `host ${kind}`, title, role: 'img' };
		if (isDense) return h('div', tile, signs[kind] ?? '');
		const ports = cloud.networks.map((network) => h('i', {}, lost.includes(network) ? '×' : '●'));
		const said = h('b', {}, signs[kind] ?? '', hasWords ? ` ${word}` : '');
		return h(
			'div',
			tile,
			h('span', {}, shortName(host)),
			said,
			cloud.unwell.includes(host) ? '' : ports,
		);
	};
	const drawRack = ({ name, hosts }, form) =>
		h(
			'div',
			{ className: `rack ${form}` },
			h('b', {}, name),
			hosts.map((host) => drawHost(host, form === 'dense')),
		);
	// Where room is short, the racks that are struck come first, and only two of them name their hosts.
	const touched = latest(story().links, Infinity);
	const struck = cloud.racks.filter(({ hosts }) => hosts.some((host) => touched.has(host)));
	const isTall = cloud.racks.some(({ hosts }) => hosts.length > 16);
	const isShort = isTall || cloud.racks.length * Math.max(148, rackWidth + 8) > room;
	const named = isShort ? struck.slice(0, 2) : cloud.racks;
	const others = cloud.racks.filter((rack) => !named.includes(rack));
	fill(
		'racks',
		drawRack({ name: 'controllers', hosts: cloud.controllers }, 'wide'),
		named.map((rack) => drawRack(rack, isTall ? 'tall' : '')),
		h(
			'div',
			{
				className: `rest ${isTall || others.length > 6 ? 'wide' : ''}`,
				hidden: others.length === 0,
			},
			others.map((rack) => drawRack(rack, 'dense')),
		),
	);
}

function drawMoment(at) {
	shown.at = at;
	const { lines, checks } = story();
	const last = lines.findLast((line) => line.at <= at);
	const check = checks.findLast((one) => one.at <= at);
	const level = ['passing', 'warning', 'critical'][check.level];
	drawRacks();
	fill('clock', timeText(at));
	fill('level', tag({ kind: level, text: `check: ${level}` }));
	fill('check', check.lines.join('\n') || 'It has found nothing.');
	$('time').ariaValueText = `${timeText(at)}. ${last.text}`;
	for (const [i, line] of [...$('lines').querySelectorAll('button')].entries()) {
		line.className = lines[i].at > at ? 'future' : '';
		line.ariaCurrent = lines[i].at === last.at;
	}
}

/** Ends the playing. The address names what is shown, so that it can be sent to somebody. */
function rest() {
	clearInterval(shown.timer);
	shown.timer = 0;
	fill('play', 'Play');
	history.replaceState(
		null,
		'',
		`#${shown.row.id}${shown.variant === 'now' ? '' : '+'}@${shown.at}`,
	);
}

function seek(at) {
	$('time').value = placeOf(at);
	drawMoment(at);
	rest();
}

function step(by) {
	const { times } = scale();
	const next = by > 0 ? times.find((at) => at > shown.at) : times.findLast((at) => at < shown.at);
	seek(next ?? shown.at);
}

/** The last event before a person acts: the moment that the result speaks of. */
const outcomeAt = ({ lines, checks, comes }) =>
	Math.max(...[...lines, ...checks].map(({ at }) => (at < comes ? at : 0)));

function play() {
	if (shown.timer) return rest();
	if (shown.at >= outcomeAt(story())) seek(0);
	fill('play', 'Pause');
	shown.timer = setInterval(() => {
		$('time').valueAsNumber += 50 / Math.min(20, scale().times.length);
		drawMoment(timeAt($('time').valueAsNumber));
		if ($('time').valueAsNumber >= 1000) rest();
	}, 60);
}

// One failure

function drawHelp({ attempts, comes }) {
	const steps = attempts.map(({ action, command, result }) => [
		h('p', {}, action, command ? ':' : '.'),
		command ? h('pre', {}, command) : '',
		h('p', {}, 'Then: ', h('b', {}, result), '.'),
	]);
	fill(
		'help',
		steps.length > 0 ? h('h3', {}, `What you do, played here after ${timeText(comes)}`) : '',
		steps,
	);
}

function choose(row, variant = shown.variant, at = outcomeAt(row[variant])) {
	Object.assign(shown, { row, variant });
	const { result, why, lines, states, alarm } = story();
	for (const [i, one] of [...$('failures').children].entries()) {
		one.ariaCurrent = failures[i] === row;
		one.tabIndex = failures[i] === row ? 0 : -1;
	}
	for (const one of $('variants').children) one.ariaCurrent = one.value === variant;
	fill('name', row.name);
	const meaningOf = (part) => report.legend.find(({ kind }) => kind === part.kind).meaning;
	fill(
		'result',
		result.map((part) => h('p', {}, tag(part), ` ${meaningOf(part)}`)),
	);
	fill('why', why.join(' '), alarm ? ` The check is critical ${alarm.text}.` : '');
	const hasAside = cloud.unwell.length + cloud.maintained.length > 0;
	const kinds = new Set(['struck', ...states.map(({ is }) => is), hasAside && 'aside']);
	if (kinds.has('held') && result.some(({ kind }) => kind === 'waits')) kinds.add('waits');
	const key = Object.entries(looks).flatMap(([kind, [, text]]) =>
		kinds.has(kind) ? tag({ kind, text }) : [],
	);
	fill('key', key, `Links (● up, × down): ${cloud.networks.join(', ')}`);
	const drawLine = ({ at, by, text }) =>
		button(
			() => seek(at),
			h('time', {}, timeText(at)),
			h('small', {}, by),
			h(['cloud', 'you'].includes(by) ? 'b' : 'span', {}, text),
		);
	fill('lines', items(lines.map(drawLine)));
	drawHelp(story());
	drawMarks();
	seek(Math.min(at, scale().times.at(-1)));
}

/** `#switch@60` is that failure after 60 s, and `#switch+@60` the same with the settings of `--set`. */
function followAddress() {
	const [, id, plus, at] = /^#([\w-]+)(\+)?(?:@(\d+))?$/.exec(location.hash) ?? [];
	const row = failures.find((one) => one.id === id) ?? failures[0];
	choose(row, plus && row.changed ? 'changed' : 'now', at && Number(at));
}

// The page

function jumpTo(part, focus) {
	part.scrollIntoView();
	focus.focus({ preventScroll: true });
}

function drawChoice(row) {
	const { name, now, changed } = row;
	const differs = changed && JSON.stringify(changed.result) !== JSON.stringify(now.result);
	const open = () => {
		choose(row);
		// On a phone the failure stands below the list.
		if ($('to-list').offsetParent) jumpTo($('stage'), $('name'));
		else $('name').scrollIntoView({ block: 'nearest' });
	};
	const other = differs
		? h('div', {}, h('small', {}, 'with the change: '), changed.result.map(tag))
		: '';
	return button(open, h('div', {}, name), now.result.map(tag), other);
}

function drawPage() {
	const { summary, today, advice, legend, assumed, set } = report;
	const needing = failures.filter(({ now }) => now.needs_person).length;
	const count = (number, text) => h('div', {}, h('b', {}, number), text);
	const toAdvice = button(
		() => jumpTo($('sleep'), $('sleep').firstElementChild),
		`Before you sleep well: ${advice.length} to do ↓`,
	);
	fill('summary', summary.join(' '));
	fill('today', items(today));
	fill(
		'tally',
		count(failures.length, 'failures played'),
		count(needing, 'wait for you or a repair'),
		advice.length > 0 ? toAdvice : '',
	);
	fill('failures', failures.map(drawChoice));
	const variants =
		set.length > 0 ? { now: 'Settings of today', changed: `With ${set.join(', ')}` } : {};
	fill(
		'variants',
		Object.entries(variants).map(([value, text]) =>
			h('button', { value, onclick: () => choose(shown.row, value) }, text),
		),
	);
	fill('advice', items(advice.map(({ what, why }) => [h('b', {}, what), ` ${why}`])));
	const words = [
		...legend.map(({ kind, word, meaning }) => [tag({ kind, text: word }), meaning]),
		...report.words.map(({ word, meaning }) => [word, meaning]),
	];
	fill(
		'legend',
		words.map(([word, meaning]) => [h('dt', {}, word), h('dd', {}, meaning)]),
	);
	fill('not-played', items(report.not_played));
	fill(
		'assumed',
		assumed.map(({ what, seconds, source }) =>
			h(
				'tr',
				{},
				[what, `${seconds} s`, h('small', {}, source)].map((cell) => h('td', {}, cell)),
			),
		),
	);
	fill(
		'origin',
		`Played by hostmonitor rehearse at ${report.at}, in virtual time, by the code that runs on the controllers. Nothing was touched.`,
	);
	$('sleep').hidden = advice.length === 0;
	$('page').hidden = false;
}

const chosenButton = () => $('failures').children[failures.indexOf(shown.row)];

function onKey(event) {
	if (event.altKey || event.ctrlKey || event.metaKey || event.shiftKey) return;
	const inTime = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
	const inList = $('failures').contains(event.target) && { ArrowUp: -1, ArrowDown: 1 }[event.key];
	if (inTime || inList) event.preventDefault();
	if (inTime) step(inTime);
	if (!inList) return;
	choose(failures[failures.indexOf(shown.row) + inList] ?? shown.row);
	chosenButton().focus();
}

drawPage();
followAddress();
$('play').onclick = play;
$('back').onclick = () => step(-1);
$('on').onclick = () => step(1);
$('to-list').onclick = () => jumpTo($('choose'), chosenButton());
$('time').oninput = () => drawMoment(timeAt($('time').valueAsNumber));
$('time').onpointerdown = rest;
$('time').onchange = rest;
addEventListener('keydown', onKey);
addEventListener('hashchange', followAddress);
addEventListener('resize', () => {
	drawMarks();
	drawRacks();
});
