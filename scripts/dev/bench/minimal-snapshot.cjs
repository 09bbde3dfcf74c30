// The benchmark's baseline for a snapshot: a minimal watch handler that writes the names of the
// critical nodes to the hub's KV.

const { request } = require('node:http');

let text = '';
process.stdin.on('data', (chunk) => {
	text += chunk;
});
process.stdin.on('end', () => {
	const nodes = JSON.parse(text).map(({ Node }) => Node);
	request(process.argv[2], { method: 'PUT' }).end(JSON.stringify(nodes));
});
