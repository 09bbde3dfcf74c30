// The least that a watch's handler can do: it notes in the hub's KV which nodes are critical.
const { request } = require('node:http');

let text = '';
process.stdin.on('data', (chunk) => {
	text += chunk;
});
process.stdin.on('end', () => {
	const nodes = JSON.parse(text).map(({ Node }) => Node);
	request(process.argv[2], { method: 'PUT' }).end(JSON.stringify(nodes));
});
