import { runCommand } from '../engines/docker-cli.js';
import { startScript } from './datagrams.js';

/** Returns all that arrives at a port, by TCP and UDP. */
const ECHO = `
  const port = Number(process.argv[1]);
  const socket = require('node:dgram').createSocket('udp4');
  socket.on('message', (datagram, from) => socket.send(datagram, from.port, from.address));
  const server = require('node:net').createServer((one) => one.on('error', () => undefined).pipe(one));
  socket.bind(port, () => server.listen(port, '0.0.0.0', () => console.log('listens')));
`;

/**
 * Sends one request of each size to each target, and prints those that do not come back whole. Datagrams are repeated,
 * because a sender learns the size of a path by losing one.
 */
const ASK = `
  const [targets, sizes] = JSON.parse(process.argv[1]);
  const ask = (target, size) => new Promise((resolve) => {
    const [protocol, host, port] = target.split(' ');
    const socket = protocol === 'tcp' ? require('node:net').connect(port, host) : require('node:dgram').createSocket('udp4');
    const fail = () => resolve(target + ': ' + size);
    let left = size;
    socket.on(protocol === 'tcp' ? 'data' : 'message', ({ length }) => (left -= length) === 0 && resolve([])).on('error', fail);
    if (protocol === 'tcp') socket.write(Buffer.alloc(size));
    else setInterval(() => socket.send(Buffer.alloc(size), Number(port), host), 200);
    setTimeout(fail, 15000);
  });
  Promise.all(targets.flatMap((target) => sizes.map((size) => ask(target, size)))).then((lost) => {
    console.log(JSON.stringify(lost.flat()));
    process.exit();
  });
`;

/** Runs an echo server in a network namespace until the test ends. */
export async function startEcho(netns: string, port: number): Promise<void> {
  await startScript('echo', netns, ECHO, port).waitForOutput(/listens/);
}

/**
 * The requests from a network namespace that get no whole echo.
 * @param targets each as `PROTOCOL HOST PORT`.
 */
export async function lostEchoes(
  netns: string,
  targets: readonly string[],
  sizes: readonly number[],
): Promise<readonly string[]> {
  const script = [process.execPath, '--eval', ASK, JSON.stringify([targets, sizes])];
  return JSON.parse((await runCommand('nsenter', [`--net=${netns}`, ...script])).stdout) as string[];
}
