import { create, type MessageInitShape } from '@bufbuild/protobuf';
import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';

import {
  SecretSchema,
  StoreSnapshotSchema,
  Watch,
  WatchActionKind,
  type StoreAction,
  type WatchMessage,
  type WatchRequestSchema,
} from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { createClient, LocalChannel } from '../../rpc/index.js';
import { MemoryStore, type TableName } from '../../store/index.js';
import { FakeLog, fakeClock } from '../../store/log.test-helper.js';
import { sampleObject } from '../../store/objects.test-helper.js';
import { WatchServer, type LoggedTransaction } from './index.js';

const ALL = { entries: (['secret', 'task'] as const).map((kind) => ({ kind, action: 7 })) };

/** The log of a cluster, with a leader that writes. Its replicas apply as much of it as the test lets them. */
class Cluster {
  readonly log = new FakeLog();
  readonly leader = new MemoryStore({}, { clock: fakeClock(), proposer: this.log });
  readonly entries: { readonly index: bigint; readonly actions: readonly StoreAction[] }[] = [];

  /** Commits one transaction. */
  write(change: Parameters<MemoryStore['update']>[0]): bigint {
    void this.leader.update(change);
    const { request, index } = this.log.commit();
    this.entries.push({ index, actions: request.action });
    return index;
  }

  create(table: TableName, id: string): bigint {
    return this.write((tx) => tx.create(table, sampleObject[table](id, id)));
  }

  /** A replica that has applied nothing. */
  replica(options: ConstructorParameters<typeof WatchServer>[0] = {}): Replica {
    return new Replica(this, options);
  }
}

class Replica {
  readonly #cluster: Cluster;
  readonly store = new MemoryStore({}, { clock: fakeClock() });
  readonly server: WatchServer;
  compactedTo = 0n;
  memberId = 1n;
  #applied = 0;

  constructor(cluster: Cluster, options: ConstructorParameters<typeof WatchServer>[0]) {
    this.#cluster = cluster;
    const log = {
      status: () => ({ memberId: this.memberId, committedIndex: this.store.version }),
      changesSince: (index: bigint) => (index < this.compactedTo ? undefined : this.changesSince(index)),
    };
    this.server = new WatchServer(options, { store: this.store, log });
  }

  /** The log may have committed transactions that this replica has not applied yet. */
  async *changesSince(from: bigint): AsyncGenerator<LoggedTransaction, void, undefined> {
    for (const entry of this.#cluster.entries) {
      if (entry.index < this.compactedTo) throw new SwarmError(Code.OUT_OF_RANGE, 'gone');
      if (entry.index > from) yield entry;
    }
  }

  /** Applies up to this many more transactions. */
  apply(count = Number.POSITIVE_INFINITY): void {
    for (; count > 0 && this.#applied < this.#cluster.entries.length; count--, this.#applied++) {
      const { actions, index } = this.#cluster.entries[this.#applied]!;
      this.store.applyActions(actions, index);
    }
  }

  async watch(request: MessageInitShape<typeof WatchRequestSchema>): Promise<Reader> {
    const channel = new LocalChannel([this.server.service()], () => undefined);
    const controller = new AbortController();
    const messages = createClient(Watch, channel).watch(request, { signal: controller.signal });
    const reader = new Reader(messages[Symbol.asyncIterator](), controller);
    expect(await reader.next()).toMatchObject({ events: [] });
    return reader;
  }
}

class Reader {
  constructor(
    readonly iterator: AsyncIterator<WatchMessage>,
    readonly controller: AbortController,
  ) {}

  async next(): Promise<WatchMessage> {
    const { value } = (await this.iterator.next()) as { value: WatchMessage };
    return value;
  }

  async take(count: number): Promise<readonly string[]> {
    const texts: string[] = [];
    while (texts.length < count) texts.push(...textsOf(await this.next()));
    return texts;
  }

  async end(): Promise<void> {
    this.controller.abort(new SwarmError(Code.CANCELED, 'enough'));
    await this.iterator.next().catch(() => undefined);
  }
}

/** The events as `version action id`. */
function textsOf({ events, version }: WatchMessage): readonly string[] {
  return events.map(({ action, object }) => `${version?.index} ${action} ${object?.Object.value?.id}`);
}

function textsOfEntries(cluster: Cluster): readonly string[] {
  return cluster.entries.flatMap(({ index, actions }) =>
    actions
      .filter(({ target }) => target.case === 'secret' || target.case === 'task')
      .map(({ action, target }) => `${index} ${[0, 1, 2, 4][action]} ${target.value?.id}`),
  );
}

async function failure(promise: Promise<unknown>): Promise<unknown> {
  try {
    await promise;
    return undefined;
  } catch (error) {
    return error instanceof SwarmError ? [error.code, error.message] : error;
  }
}

describe('watching', () => {
  it('begins with an empty message, then tells each transaction with its version', async () => {
    const cluster = new Cluster();
    const replica = cluster.replica();
    cluster.create('secret', 'before');
    replica.apply();
    const reader = await replica.watch(ALL);
    const first = cluster.write((tx) => {
      tx.create('secret', sampleObject.secret('s', 'a'));
      tx.create('config', sampleObject.config('c', 'a'));
      tx.create('task', sampleObject.task('t', 'a'));
    });
    cluster.create('config', 'unwatched');
    const second = cluster.write((tx) => tx.remove('secret', 's'));
    replica.apply();
    const message = await reader.next();
    expect(message.version?.index).toBe(first);
    expect(textsOf(message)).toEqual([`${first} 1 s`, `${first} 1 t`]);
    const { events, version } = await reader.next();
    expect(version?.index).toBe(second);
    expect(events).toMatchObject([{ action: 4, object: { Object: { case: 'secret', value: { id: 's' } } } }]);
    await reader.end();
  });

  it('tells what an object was before an update where that was asked for', async () => {
    const cluster = new Cluster();
    const replica = cluster.replica();
    cluster.create('task', 's');
    replica.apply();
    const [plain, old] = [await replica.watch(ALL), await replica.watch({ ...ALL, includeOldObject: true })];
    cluster.write((tx) => {
      const task = tx.get('task', 's')!;
      tx.update('task', { ...task, slot: 77n });
    });
    cluster.write((tx) => tx.remove('task', 's'));
    replica.apply();
    expect((await plain.next()).events[0]?.oldObject).toBeUndefined();
    const [event] = (await old.next()).events;
    expect(event?.object?.Object.value).toMatchObject({ slot: 77n });
    expect(event?.oldObject?.Object.value).toMatchObject({ slot: sampleObject.task('s', 's').slot });
    expect((await old.next()).events[0]?.oldObject).toBeUndefined();
    for (const reader of [plain, old]) await reader.end();
  });

  it('splits what a snapshot brings, and gives a version at the end only', async () => {
    const cluster = new Cluster();
    const replica = cluster.replica();
    const reader = await replica.watch(ALL);
    const secrets = Array.from({ length: 450 }, (_, at) => sampleObject.secret(`s${at}`, `${at}`));
    replica.store.restore(create(StoreSnapshotSchema, { secrets }), 99n);
    const messages = [await reader.next(), await reader.next(), await reader.next()];
    expect(messages.map(({ events, version }) => [events.length, version?.index])).toEqual([
      [200, undefined],
      [200, undefined],
      [50, 99n],
    ]);
    await reader.end();
  });

  it('ends the stream of a reader that is too slow, and no other', async () => {
    const cluster = new Cluster();
    const replica = cluster.replica({ queueMax: 10 });
    const [slow, fast] = [await replica.watch(ALL), await replica.watch(ALL)];
    for (let at = 0; at < 12; at++) {
      cluster.create('secret', `s${at}`);
      replica.apply();
      await fast.take(1);
    }
    expect(await failure(slow.next())).toEqual([
      Code.RESOURCE_EXHAUSTED,
      'the stream was not read fast enough and was ended: resume from the version of the last message',
    ]);
    expect(replica.server.watchers).toBe(1);
    await fast.end();
    await vi.waitFor(() => expect(replica.server.watchers).toBe(0));
  });

  it('ends the stream of a reader for which few but large changes wait', async () => {
    const cluster = new Cluster();
    const replica = cluster.replica();
    const slow = await replica.watch(ALL);
    const data = new Uint8Array(2 ** 20);
    for (let at = 0; at < 34; at++) {
      const spec = { annotations: { name: `s${at}` }, data };
      cluster.write((tx) => tx.create('secret', create(SecretSchema, { id: `s${at}`, spec })));
      replica.apply();
    }
    expect(await failure(slow.next())).toEqual([Code.RESOURCE_EXHAUSTED, expect.stringContaining('not read fast')]);
  });

  it('is refused above the maximum number of streams', async () => {
    const replica = new Cluster().replica({ watchersMax: 1 });
    const reader = await replica.watch(ALL);
    expect(await failure(replica.watch(ALL))).toEqual([
      Code.RESOURCE_EXHAUSTED,
      'more than 1 watch streams on this manager',
    ]);
    await reader.end();
    await (await replica.watch(ALL)).end();
  });

  it('is refused while the log is being opened, and for what cannot be selected', async () => {
    const replica = new Cluster().replica();
    const wrong = replica.watch({ entries: [{ kind: '', action: WatchActionKind.WATCH_ACTION_CREATE }] });
    expect(await failure(wrong)).toEqual([Code.INVALID_ARGUMENT, 'no kind of object specified']);
    replica.memberId = 0n;
    expect(await failure(replica.watch(ALL))).toEqual([Code.UNAVAILABLE, 'broker is not running']);
    expect(replica.server.watchers).toBe(0);
  });
});

describe('resuming', () => {
  it('tells the changes after the version, and continues with what happens', async () => {
    const cluster = new Cluster();
    const replica = cluster.replica();
    const versions = ['a', 'b', 'c'].map((id) => cluster.create('secret', id));
    replica.apply();
    const reader = await replica.watch({ ...ALL, resumeFrom: { index: versions[0]! }, includeOldObject: true });
    const last = cluster.create('secret', 'd');
    replica.apply();
    expect(await reader.take(3)).toEqual([`${versions[1]} 1 b`, `${versions[2]} 1 c`, `${last} 1 d`]);
    await reader.end();
  });

  it('is refused from a version that the log no longer has, and from one that is still to come', async () => {
    const cluster = new Cluster();
    const replica = cluster.replica();
    const version = cluster.create('secret', 'a');
    replica.apply();
    const resume = (index: bigint) => replica.watch({ ...ALL, resumeFrom: { index } });
    expect(await failure(resume(version + 1n))).toEqual([Code.OUT_OF_RANGE, 'versions are out of order']);
    replica.compactedTo = version;
    expect(await failure(resume(version - 1n))).toEqual([
      Code.OUT_OF_RANGE,
      'requested index is unavailable due to compaction',
    ]);
    await (await resume(version)).end();
    expect(replica.server.watchers).toBe(0);
  });

  it('ends when the log is compacted while it is read', async () => {
    const cluster = new Cluster();
    const replica = cluster.replica();
    for (const id of ['a', 'b']) cluster.create('secret', id);
    replica.apply();
    const reader = await replica.watch({ ...ALL, resumeFrom: { index: 0n } });
    expect(await reader.take(1)).toHaveLength(1);
    replica.compactedTo = 100n;
    expect(await failure(reader.next())).toEqual([
      Code.OUT_OF_RANGE,
      'requested index is unavailable due to compaction',
    ]);
  });

  it('sends every change once and in order, on any replica and from any version', async () => {
    const step = fc.record({
      kind: fc.constantFrom('write', 'write', 'write', 'apply', 'read', 'resume'),
      size: fc.nat(3),
      replica: fc.nat(2),
    });
    await fc.assert(
      fc.asyncProperty(fc.array(step, { maxLength: 60 }), async (steps) => {
        const cluster = new Cluster();
        const replicas = [cluster.replica(), cluster.replica(), cluster.replica()];
        let at = 0;
        let reader = await replicas[0]!.watch(ALL);
        const seen: string[] = [];
        let version = 0n;
        let pending = reader.next();
        const read = async (): Promise<boolean> => {
          const message = await Promise.race([pending, settled()]);
          if (message === undefined) return false;
          seen.push(...textsOf(message));
          version = message.version?.index ?? version;
          pending = reader.next();
          return true;
        };
        for (const { kind, size, replica } of steps) {
          if (kind === 'write') writeSome(cluster, at++, size);
          if (kind === 'apply') replicas[replica]!.apply(size);
          if (kind === 'read') await read();
          if (kind === 'resume') {
            // A replica that does not know the version yet would refuse the reader, so it catches up first.
            if (replicas[replica]!.store.version < version) replicas[replica]!.apply();
            await left(reader, pending);
            reader = await replicas[replica]!.watch({ ...ALL, resumeFrom: { index: version } });
            pending = reader.next();
          }
        }
        for (const replica of replicas) replica.apply();
        while (await read());
        expect(seen).toEqual(textsOfEntries(cluster));
        await left(reader, pending);
      }),
      { numRuns: 200 },
    );
  });
});

/** Resolves once everything that needs no time has happened. */
async function settled(): Promise<undefined> {
  for (let turn = 0; turn < 60; turn++) await Promise.resolve();
  return undefined;
}

async function left(reader: Reader, pending: Promise<unknown>): Promise<void> {
  reader.controller.abort(new SwarmError(Code.CANCELED, 'enough'));
  await pending.catch(() => undefined);
}

/** Creates, updates and removes watched and unwatched objects. */
function writeSome(cluster: Cluster, at: number, size: number): void {
  cluster.write((tx) => {
    tx.create(at % 3 === 0 ? 'config' : 'secret', sampleObject[at % 3 === 0 ? 'config' : 'secret'](`o${at}`, `${at}`));
    for (let number = 0; number < size; number++) {
      tx.create('task', sampleObject.task(`t${at}-${number}`, `${at}-${number}`));
    }
    const [task] = tx.find('task', { kind: 'all' });
    if (task !== undefined && at % 2 === 0) tx.update('task', { ...task, slot: BigInt(at) });
    else if (task !== undefined) tx.remove('task', task.id);
  });
}
