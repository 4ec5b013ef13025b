// Asks mirror.mjs at each `PROTOCOL HOST PORT`, and prints the different answers as JSON.
// `once` asks all from one source port, and keeps the connections open. A number repeats until SIGTERM, with UDP
// source ports that rise from it: a port that is used again continues its flow, which loses a datagram if its task
// ends.
import { createSocket } from 'node:dgram';
import { connect } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';

const [mode, ...targets] = process.argv.slice(2);
const TIMEOUT_MS = mode === 'once' ? 3_000 : 30_000;
const answers = new Set();
let localPort = 0;
let udpPort = Number(mode);
let isDone = mode === 'once';
process.on('SIGTERM', () => (isDone = true));

function tcp(host, port, resolve) {
  const localAddress = host.includes(':') ? '::' : '0.0.0.0';
  const socket = connect({ host, port, localAddress, localPort }, () => {
    if (mode === 'once') ({ localPort } = socket);
  });
  let text = '';
  socket.on('data', (chunk) => (text += chunk).endsWith('\n') && resolve(text));
  return socket.on('end', () => resolve('closed'));
}

function udp(host, port, resolve) {
  const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4').bind(mode === 'once' ? 0 : udpPort++);
  socket.connect(port, host, () => socket.send(Buffer.alloc(3_000)));
  return socket.on('message', resolve);
}

async function ask(target) {
  const [protocol, host, port] = target.split(' ');
  const { promise, resolve } = Promise.withResolvers();
  const socket = { tcp, udp }[protocol](host, Number(port), resolve).on('error', ({ code }) => resolve(code));
  answers.add(String(await Promise.race([promise, delay(TIMEOUT_MS, `nothing from ${target}`)])).trim());
  if (protocol === 'udp') socket.close();
  else if (mode !== 'once') socket.end();
}

for (let round = 0; ; round++) {
  for (const target of targets) await ask(target);
  if (isDone) break;
  if (round === 0) process.stdout.write('asking\n');
  await delay(20);
}
process.stdout.write(`${JSON.stringify([...answers])}\n`, () => process.exit());
