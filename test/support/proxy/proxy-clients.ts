import { once } from 'node:events';
import {
  Agent as PlainAgent,
  request as plainRequest,
  type IncomingMessage,
  type OutgoingHttpHeaders,
} from 'node:http';
import { Agent, request, type RequestOptions } from 'node:https';
import type { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

import { TIMEOUT_MS } from '../runner/time-limits.js';

const PAUSE_MS = 50;
const BODY = 'order=1';
/** A masked frame with the text "Hello". Source: RFC 6455. */
const FRAME = Buffer.from('818537fa213d7f9f4d5158', 'hex');

/** Where a client connects, whatever name its URL has, and the only root that it trusts. */
export interface Door {
  readonly address: string;
  readonly ca: string;
}

export function open({ address, ca }: Door, url: string, options: RequestOptions = {}) {
  const { protocol, hostname, port, pathname } = new URL(url);
  const headers = { host: hostname, ...(options.headers as OutgoingHttpHeaders | undefined) };
  const all = { agent: false, ...options, host: address, port, path: pathname, servername: hostname, ca, headers };
  return (protocol === 'https:' ? request : plainRequest)(all);
}

export async function ask(door: Door, url: string, options: RequestOptions = {}) {
  const sent = open(door, url, { signal: AbortSignal.timeout(TIMEOUT_MS), ...options });
  const [answer] = (await once(sent.end(options.method === 'POST' ? BODY : undefined), 'response')) as [
    IncomingMessage,
  ];
  return { status: answer.statusCode, location: answer.headers.location, body: await text(answer) };
}

/** What site.mjs has received. */
export async function seenBy(door: Door, url: string, options?: RequestOptions): Promise<Record<string, unknown>> {
  const { status, body } = await ask(door, url, options);
  if (status !== 200) throw new Error(`${url} at ${door.address}: ${status} ${body}`);
  return JSON.parse(body) as Record<string, unknown>;
}

export interface Post {
  readonly address: string;
  readonly isKept: boolean;
  readonly sentMs: number;
  readonly answeredMs?: number;
  readonly error?: string;
}

/** Sends POSTs through each door at a steady rate, on new and on kept connections, until the result is called. */
export function keepPosting(doors: readonly Door[], url: string): () => Promise<readonly Post[]> {
  const posts: Promise<Post>[] = [];
  const agent = keepingAgent(url);
  const post = async (door: Door, isKept: boolean): Promise<Post> => {
    const sent = { address: door.address, isKept, sentMs: Date.now() };
    return seenBy(door, url, { method: 'POST', agent: isKept && agent }).then(
      ({ bytes }) =>
        bytes === BODY.length ? { ...sent, answeredMs: Date.now() } : { ...sent, error: 'the body was lost' },
      (error: unknown) => ({ ...sent, error: String(error) }),
    );
  };
  let turn = 0;
  const timer = setInterval(() => {
    for (const door of doors) posts.push(post(door, turn % 4 !== 0));
    turn++;
  }, PAUSE_MS);
  return async () => {
    await sleep(10 * PAUSE_MS);
    clearInterval(timer);
    return Promise.all(posts).finally(() => agent.destroy());
  };
}

/** Posts through these doors during the work, and returns the failures. */
export async function failedPosts(
  what: string,
  doors: readonly Door[],
  url: string,
  work: () => Promise<unknown>,
): Promise<readonly Post[]> {
  const stop = keepPosting(doors, url);
  const failure = await work().then(
    () => undefined,
    (error: unknown) => ({ error }),
  );
  const posts = await stop();
  if (failure !== undefined) throw failure.error;
  const failed = posts.filter(({ error }) => error !== undefined);
  process.stderr.write(`${what}: ${failed.length} of ${posts.length} POSTs failed\n`);
  return failed;
}

/** Sends one request after the other over one connection, and so to one proxy. Returns the share of each task. */
export async function sharesOfTasks(
  door: Door,
  url: string,
  requests: number,
  pauseMs = 0,
): Promise<readonly number[]> {
  const [agent, tasks] = [keepingAgent(url), [] as unknown[]];
  try {
    for (; tasks.length < requests; await sleep(pauseMs)) tasks.push((await seenBy(door, url, { agent }))['task']);
  } finally {
    agent.destroy();
  }
  return [...Map.groupBy(tasks, (task) => task).values()].map(({ length }) => length / requests);
}

function keepingAgent(url: string): PlainAgent {
  return new (url.startsWith('https:') ? Agent : PlainAgent)({ keepAlive: true });
}

/** An open WebSocket to site.mjs. */
export class Echo {
  private constructor(
    /** The hostname of the task at its other end. */
    readonly task: string,
    private readonly socket: Duplex,
  ) {}

  static async open(door: Door, url: string): Promise<Echo> {
    const key = { 'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==', 'sec-websocket-version': '13' };
    const sent = open(door, url, { headers: { connection: 'Upgrade', upgrade: 'websocket', ...key } }).end();
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const [{ headers }, socket] = (await once(sent, 'upgrade', { signal })) as [IncomingMessage, Duplex];
    return new Echo(String(headers['task']), socket.on('error', () => undefined).resume());
  }

  answers(): Promise<boolean> {
    if (!this.socket.writable) return Promise.resolve(false);
    this.socket.write(FRAME);
    return new Promise((resolve) => this.socket.once('data', () => resolve(true)).once('close', () => resolve(false)));
  }

  close(): void {
    this.socket.destroy();
  }
}
