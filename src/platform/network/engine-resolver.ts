import { readFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';

import type { Question } from '../../overlay/index.js';
import type { DnsForwarder } from './dns-forwarder.js';
import { withLength } from './name-clients.js';
import { OWN_NODE, runTool } from './tools.js';

/** Address of the engine's resolver in containers. It listens there on random ports. Source: Docker Engine. */
export const RESOLVER = '127.0.0.11';
/** A listening socket at that address, as the kernel lists it. */
const LISTENER = /: (?:0B00007F|7F00000B):(\w{4}) 00000000:0000/;

/** After this long without an answer, the port is looked up again: a restarted engine has another. */
const DOUBT_MS = 200;
/** Queries of one container that wait for a connection, and the pause after each. Its limits do not cover them. */
const CONNECTIONS_WAITING_MAX = 16;
const CONNECTION_PAUSE_MS = 200;

/** Asks over TCP, from the namespace where it runs. Input and output are in hex. */
const CONNECTOR = `
const socket = require('node:net').connect(process.argv[1], '${RESOLVER}');
socket.end(require('node:fs').readFileSync(0, 'utf8'), 'hex').setEncoding('hex').pipe(process.stdout);
socket.on('data', () => socket.bytesRead > 65537 && process.exit(1));
`;

type Answer = Buffer | 'away' | undefined;

/** The engine's resolver in one container. */
export class EngineResolver {
  #port: number | undefined;
  #search: Promise<number | undefined> | undefined;
  #lastConnection: Promise<unknown> = Promise.resolve();
  #waiting = 0;

  /** A connection costs a process, so queries that came over TCP are first tried in a datagram too. */
  async ask(namespace: string, forwarder: DnsForwarder, question: Question): Promise<Answer> {
    const answer = await this.#byDatagram(namespace, forwarder, question);
    if (question.way === 'udp' || answer === 'away' || (answer !== undefined && isFinal(answer))) return answer;
    return (await this.#onConnection(namespace, question.message)) ?? answer;
  }

  async #byDatagram(
    namespace: string,
    forwarder: DnsForwarder,
    { asker: host, message, way }: Question,
  ): Promise<Answer> {
    const askAt = async (port: number | undefined): Promise<Answer> =>
      port === undefined ? 'away' : forwarder.ask({ host, port }, message, way);
    const known = this.#port ?? (await this.#findPort(namespace));
    const first = askAt(known);
    const doubt = Promise.withResolvers<'late'>();
    using _ = setTimeout(doubt.resolve, DOUBT_MS, 'late');
    if ((await Promise.race([first, doubt.promise])) !== 'late') return first;
    const current = await this.#findPort(namespace);
    return current === known ? first : askAt(current);
  }

  async #findPort(namespace: string): Promise<number | undefined> {
    this.#search ??= portOf(namespace, 'udp').finally(() => (this.#search = undefined));
    this.#port = await this.#search;
    return this.#port;
  }

  async #onConnection(namespace: string, message: Buffer): Promise<Buffer | undefined> {
    if (this.#waiting >= CONNECTIONS_WAITING_MAX) return undefined;
    this.#waiting++;
    const ask = async (): Promise<string> => {
      const command = [OWN_NODE, '-e', CONNECTOR, `${await portOf(namespace, 'tcp')}`];
      return runTool(namespace, command, withLength(message).toString('hex'));
    };
    const asking = this.#lastConnection.then(ask).catch(() => '');
    this.#lastConnection = asking.then(() => delay(CONNECTION_PAUSE_MS));
    const answer = Buffer.from(await asking, 'hex');
    this.#waiting--;
    return answer.length > 2 ? answer.subarray(2, 2 + answer.readUInt16BE(0)) : undefined;
  }
}

/** Neither truncated nor SERVFAIL. Source: RFC 1035. */
function isFinal([, , flags = 0, code = 0]: Buffer): boolean {
  return (flags & 0x02) === 0 && (code & 0x0f) !== 2;
}

async function portOf(namespace: string, protocol: 'udp' | 'tcp'): Promise<number | undefined> {
  const listed = namespace.endsWith('/ns/net')
    ? await readFile(namespace.replace(/ns\/net$/, `net/${protocol}`), 'utf8')
    : await runTool(namespace, ['cat', `/proc/net/${protocol}`]);
  const port = LISTENER.exec(listed)?.[1];
  return port === undefined ? undefined : Number.parseInt(port, 16);
}
