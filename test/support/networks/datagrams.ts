import { createSocket } from 'node:dgram';

import { decode, encode } from 'dns-packet';
import { onTestFinished } from 'vitest';

import { Program } from '../lab/program.js';

/** Answers every datagram at a port with a text. */
const ANSWER = `
  const [, port, text] = process.argv;
  const socket = require('node:dgram').createSocket('udp4');
  socket.on('message', (_, from) => socket.send(text, from.port, from.address)).bind(Number(port));
`;

/**
 * Sends requests from one port and prints the answers. The interval is short, so that the kernel keeps the connection
 * entry.
 */
const ASK = `
  const [, port, host] = process.argv;
  const socket = require('node:dgram').createSocket('udp4');
  socket.on('message', (answer) => console.log(String(answer))).on('error', () => undefined);
  socket.bind(45454, () => setInterval(() => socket.send('?', Number(port), host, () => undefined), 50));
`;

/** Answers datagrams in a network namespace until the test ends. `netns` is the path of the namespace. */
export function answerDatagrams(netns: string, port: number, text: string): void {
  startScript(`answers "${text}"`, netns, ANSWER, port, text);
}

/** Runs a DNS server until the test ends. It only knows names below example.com. */
export function answerNames(address: string, data: string): void {
  const server = createSocket('udp4');
  server.on('message', (question, from) => {
    const { id = 0, questions = [] } = decode(question);
    const [{ name, type } = { name: '', type: 'A' }] = questions;
    const isKnown = name.endsWith('.example.com');
    const answers = isKnown && type === 'A' ? [{ type: 'A' as const, name, ttl: 1, data }] : [];
    const noSuchName = 3;
    server.send(
      encode({ type: 'response', id, flags: isKnown ? 0 : noSuchName, questions, answers }),
      from.port,
      from.address,
    );
  });
  server.bind({ address, port: 53 });
  onTestFinished(() => void server.close());
}

/** Sends requests from one port in a network namespace until the test ends. The program's output has the answers. */
export function askByDatagrams(netns: string, port: number, host: string): Program {
  return startScript(`questions to ${host}:${port}`, netns, ASK, port, host);
}

/** Runs JavaScript in a network namespace until the test ends. */
export function startScript(
  name: string,
  netns: string,
  script: string,
  ...args: readonly (string | number)[]
): Program {
  const program = scriptIn(name, netns, script, ...args);
  program.start();
  onTestFinished(() => program.kill());
  return program;
}

/** JavaScript as a program in a network namespace. The caller starts and stops it. */
export function scriptIn(name: string, netns: string, script: string, ...args: readonly (string | number)[]): Program {
  const command = [`--net=${netns}`, process.execPath, '--eval', script, ...args.map(String)];
  return new Program({ name, command: 'nsenter', args: command });
}
