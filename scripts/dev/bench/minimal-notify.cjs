// The benchmark's baseline for notifying: a minimal handler for a key watch. It notifies Masakari
// of each node that minimal-snapshot.cjs has written to that key.

const { request } = require('node:http');

let text = '';
process.stdin.on('data', (chunk) => {
	text += chunk;
});
process.stdin.on('end', () => {
	const value = JSON.parse(text)?.Value ?? 'W10=';
	for (const hostname of JSON.parse(Buffer.from(value, 'base64'))) {
		const payload = { event: 'STOPPED', cluster_status: 'OFFLINE', host_status: 'NORMAL' };
		const generated_time = new Date().toISOString().slice(0, 19);
		const notification = { type: 'COMPUTE_HOST', hostname, generated_time, payload };
		const headers = { 'Content-Type': 'application/json' };
		request(process.argv[2], { method: 'POST', headers }).end(JSON.stringify({ notification }));
	}
});
