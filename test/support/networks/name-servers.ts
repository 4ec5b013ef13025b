import { createRequire } from 'node:module';

import { scriptIn, startScript } from './datagrams.js';
import type { Lab } from '../lab/lab.js';

export interface TestNameServer {
  readonly address: string;
  /** The addresses of each name. */
  readonly names?: Readonly<Record<string, readonly string[]>>;
  /** The answer for all other names. */
  readonly otherwise: 'SERVFAIL' | 'NXDOMAIN' | 'REFUSED';
}

const SERVE = `
  const { decode, encode, streamDecode, streamEncode, RECURSION_AVAILABLE, TRUNCATED_RESPONSE } = require(process.argv[1]);
  const { once } = require('node:events');
  const listening = JSON.parse(process.argv[2]).flatMap(({ address, names = {}, otherwise }) => {
    const answer = ({ id, questions }) => {
      const [{ name, type }] = questions;
      const code = name in names ? 0 : { SERVFAIL: 2, NXDOMAIN: 3, REFUSED: 5 }[otherwise];
      const answers = code === 0 && type === 'A' ? names[name].map((data) => ({ type, name, ttl: 1, data })) : [];
      return { type: 'response', id, flags: RECURSION_AVAILABLE | code, questions, answers };
    };
    const udp = require('node:dgram').createSocket('udp4', (question, from) => {
      const whole = answer(decode(question));
      const cut = { ...whole, flags: whole.flags | TRUNCATED_RESPONSE, answers: [] };
      udp.send(encode(encode(whole).length > 512 ? cut : whole), from.port, from.address);
    });
    const tcp = require('node:net').createServer((socket) => {
      let received = Buffer.alloc(0);
      socket.on('error', () => undefined).on('data', (piece) => {
        received = Buffer.concat([received, piece]);
        const question = received.length > 2 && streamDecode(received);
        if (question) socket.end(streamEncode(answer(question)));
      });
    });
    return [udp.bind(53, address), tcp.listen(53, address)].map((server) => once(server, 'listening'));
  });
  Promise.all(listening).then(() => console.log('ready'));
`;

const COUNT = `
  const resolver = new (require('node:dns').Resolver)({ timeout: 5000, tries: 1 });
  resolver.setServers(['127.0.0.11']);
  resolver.resolve4(process.argv[1], (error, found) => console.log(error?.code ?? found.length + ' addresses'));
`;

/** Runs name servers in a network namespace. They give answers of more than 512 bytes only over TCP. */
export async function serveNames(lab: Lab, netns: string, servers: readonly TestNameServer[]): Promise<void> {
  const library = createRequire(import.meta.url).resolve('dns-packet');
  const program = lab.keepKilled(scriptIn('name servers', netns, SERVE, library, JSON.stringify(servers)));
  program.start();
  await program.waitForOutput(/^ready$/m);
}

/** Asks a container's resolver. Unlike busybox, it asks again over TCP after a truncated answer. */
export async function countAddresses(netns: string, name: string): Promise<string> {
  const [line] = await startScript(`look-up of ${name}`, netns, COUNT, name).waitForOutput(/.+(?=\n)/);
  return line;
}
