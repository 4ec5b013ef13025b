import { describe, expect, it } from 'vitest';

import { AsyncQueue, SILENT_LOGGER } from '../../../../base/index.js';
import { SimClock } from '../../../../sim/index.js';
import type { ByteStream } from '../types.js';
import { getData } from './operations.js';
import { frame, RecordReader, RecordWriter } from './records.js';
import { ZooKeeperSession } from './session.js';

const TIMEOUT_MS = 9_000;
const { signal } = new AbortController();

/** A server that accepts sessions, answers each request with its path, and can stop responding. */
class TinyServer {
  /** Session ids that clients asked for, and the types of their later requests. */
  readonly greetings: bigint[] = [];
  readonly types: number[] = [];
  isSilent = false;
  isRefusing = false;
  /** The server closes the connection of a client that has seen a later transaction. */
  lastChange = 100n;
  /** Sessions that have expired. */
  readonly ended = new Set<bigint>();
  #sessions = 0n;
  #client: AsyncQueue<Uint8Array> | undefined;

  readonly dial = (): Promise<ByteStream> => {
    if (this.isRefusing) return Promise.reject(new Error('connection refused'));
    const client = new AsyncQueue<Uint8Array>(1_000);
    this.#client = client;
    let isGreeted = false;
    return Promise.resolve({
      write: (bytes) => {
        const record = new RecordReader(bytes.subarray(4));
        if (isGreeted) this.#answer(record, client);
        else this.#greet(record, client);
        isGreeted = true;
      },
      received: client.iterate(signal),
      close: () => client.close(),
    });
  };

  /** Ends the connection. */
  cut(): void {
    this.#client?.close();
  }

  tell(record: Uint8Array): void {
    this.#client?.push(frame(record));
  }

  #greet(record: RecordReader, client: AsyncQueue<Uint8Array>): void {
    record.int();
    if (record.long() > this.lastChange) return client.close();
    const timeoutMs = record.int();
    const asked = record.long();
    this.greetings.push(asked);
    const id = asked === 0n ? ++this.#sessions : asked;
    const isEnded = this.ended.has(id);
    const answer = new RecordWriter()
      .int(0)
      .int(isEnded ? 0 : timeoutMs)
      .long(isEnded ? 0n : id);
    client.push(frame(answer.bytes(new Uint8Array(16)).bool(false).finish()));
  }

  #answer(record: RecordReader, client: AsyncQueue<Uint8Array>): void {
    const id = record.int();
    this.types.push(record.int());
    if (this.isSilent) return;
    const header = new RecordWriter().int(id).long(this.lastChange).int(0);
    client.push(frame(id < 0 ? header.finish() : header.text(`data of ${record.text()}`).finish()));
  }
}

function world() {
  const clock = new SimClock();
  const server = new TinyServer();
  const begun: number[] = [];
  const options = { servers: ['zk:2181'], timeoutMs: TIMEOUT_MS };
  const session = new ZooKeeperSession(options, { dial: server.dial, clock, log: SILENT_LOGGER }, async () => {
    begun.push(clock.monotonicMs());
  });
  return { clock, server, session, begun, ask: () => session.perform(getData('/a'), signal) };
}

describe('a session with ZooKeeper', () => {
  it('answers questions, and is kept by pings', async () => {
    const { clock, server, ask, begun } = world();
    await expect(ask()).resolves.toBe('data of /a');
    await clock.advance(60_000);
    await expect(ask()).resolves.toBe('data of /a');
    expect(server.greetings).toEqual([0n]);
    expect(server.types.filter((type) => type === 11).length).toBeGreaterThan(15);
    expect(begun).toHaveLength(1);
  });

  it('continues over a new connection', async () => {
    const { clock, server, session, ask, begun } = world();
    await ask();
    const waiting = session.changedSince(session.changes, signal);
    server.cut();
    await waiting;
    await clock.advance(1_000);
    await expect(ask()).resolves.toBe('data of /a');
    expect(server.greetings).toEqual([0n, 1n]);
    expect(begun).toHaveLength(1);
  });

  it('starts over where the servers have ended it', async () => {
    const { clock, server, ask, begun } = world();
    await ask();
    server.ended.add(1n);
    server.cut();
    await clock.advance(1_000);
    await expect(ask()).resolves.toBe('data of /a');
    expect(server.greetings).toEqual([0n, 1n, 0n]);
    expect(begun).toHaveLength(2);
  });

  it('avoids a server that is behind, but after the timeout accepts that it has lost its data', async () => {
    const { clock, server, ask, begun } = world();
    await ask();
    server.lastChange = 1n;
    server.ended.add(1n);
    server.cut();
    await clock.advance(TIMEOUT_MS - 1_000);
    await expect(ask()).rejects.toThrow('closed the connection');
    await clock.advance(2_000);
    await expect(ask()).resolves.toBe('data of /a');
    expect(begun).toHaveLength(2);
  });

  it('continues after a long outage if the servers have kept it', async () => {
    const { clock, server, ask } = world();
    await ask();
    server.isRefusing = true;
    server.cut();
    await clock.advance(3 * TIMEOUT_MS);
    server.isRefusing = false;
    await clock.advance(1_000);
    expect(server.greetings).toEqual([0n, 1n]);
  });

  it('replaces a connection that gets no answers', async () => {
    const { clock, server, ask } = world();
    await ask();
    server.isSilent = true;
    const lost = expect(ask()).rejects.toThrow('the connection to zookeeper at zk:2181 was lost');
    await clock.advance(TIMEOUT_MS);
    server.isSilent = false;
    await lost;
    await clock.advance(1_000);
    await expect(ask()).resolves.toBe('data of /a');
  });

  it('reports why no server answers, and reconnects when one is back', async () => {
    const { clock, server, ask } = world();
    server.isRefusing = true;
    await expect(ask()).rejects.toThrow('cannot reach zookeeper at zk:2181: connection refused');
    server.isRefusing = false;
    await clock.advance(1_000);
    await expect(ask()).resolves.toBe('data of /a');
  });

  it('wakes those who wait for an event', async () => {
    const { server, session, ask } = world();
    await ask();
    const waiting = session.changedSince(session.changes, signal);
    expect(await Promise.race([waiting, ask()])).toBe('data of /a');
    server.tell(new RecordWriter().int(-1).long(-1n).int(0).int(4).int(3).text('/a').finish());
    await waiting;
  });
});
