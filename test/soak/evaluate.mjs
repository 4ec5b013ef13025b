// `evaluate.mjs PID CODE` runs the code in a Node.js process. Start it in that process's network namespace.
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';

const [pid, code] = process.argv.slice(2);
const inspector = () =>
  fetch('http://127.0.0.1:9229/json')
    .then(async (answer) => (await answer.json())[0].webSocketDebuggerUrl)
    .catch(() => undefined);

process.kill(Number(pid), 'SIGUSR1');
while ((await inspector()) === undefined) await delay(200);
const socket = new WebSocket(await inspector());
await once(socket, 'open');
// The next process needs the inspector's port. Closing the inspector while a session ends can crash Node.js.
const expression = `process.once('SIGUSR2', () => {
  ${code};
  process.getBuiltinModule('inspector').close();
}), 0`;
socket.send(JSON.stringify({ id: 1, method: 'Runtime.evaluate', params: { expression } }));
await once(socket, 'message');
socket.close();
await once(socket, 'close');
await inspector();
process.kill(Number(pid), 'SIGUSR2');
while ((await inspector()) !== undefined) await delay(200);
