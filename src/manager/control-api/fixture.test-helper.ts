import { create, type DescMessage, type MessageInitShape, type MessageShape } from '@bufbuild/protobuf';

import {
  ClusterSchema,
  Control,
  NetworkSchema,
  NodeSchema,
  ServiceSpecSchema,
  TaskSchema,
  type Network,
  type NetworkSpecSchema,
  type Node,
  type ServiceSpec,
  type Task,
} from '../../api/index.js';
import { SILENT_LOGGER, SwarmError, type Clock, type Code, type Random } from '../../base/index.js';
import { createClient, LocalChannel, type RpcClient } from '../../rpc/index.js';
import {
  MemoryStore,
  type By,
  type Objects,
  type ReadTransaction,
  type TableName,
  type WriteTransaction,
} from '../../store/index.js';
import { FakeLog } from '../../store/log.test-helper.js';
import { controlService } from './control-service.js';
import type { ControlContext } from './deps.js';

/** Fields to create a message from; excludes a complete message. */
export type Init<S extends DescMessage> = Exclude<MessageInitShape<S>, MessageShape<S>>;

/** Options of every call in tests. */
export const CALL: { readonly signal: AbortSignal } = { signal: new AbortController().signal };

/** Current time in tests: 2026-01-01. */
export const NOW_MS = 1_767_225_600_000;

/** A search that a handler made. */
export interface Lookup {
  readonly table: TableName;
  readonly by: By;
}

/** A Control service with a store in memory. */
export interface Fixture {
  readonly control: RpcClient<typeof Control>;
  readonly store: MemoryStore;
  /** Every search made through {@link control}. */
  readonly lookups: Lookup[];
  /** How often handlers yielded to the event loop. */
  readonly yields: () => number;
  /** Creates an object as other components of a manager would. */
  readonly put: <T extends TableName>(table: T, object: Objects[T]) => Promise<Objects[T]>;
  readonly get: <T extends TableName>(table: T, id: string) => Objects[T] | undefined;
}

/** A fresh fixture with an empty store. Each time a handler reads the clock, `msPerRead` passes. */
export function fixture(overrides: Partial<ControlContext> = {}, msPerRead = 0): Fixture {
  const store = new MemoryStore(
    {},
    { clock: testClock(() => undefined), proposer: new FakeLog({ automatic: true, head: 0n }) },
  );
  const lookups: Lookup[] = [];
  let yields = 0;
  const service = controlService({
    store: recording(store, lookups),
    clock: testClock(() => yields++, msPerRead),
    random: testRandom(),
    log: SILENT_LOGGER,
    security: testSecurity(),
    ...overrides,
  });
  return {
    control: createClient(Control, new LocalChannel([service], () => undefined)),
    store,
    lookups,
    yields: () => yields,
    put: (table, object) =>
      store.update((tx) => {
        tx.create(table, object);
        return tx.get(table, object.id) ?? object;
      }),
    get: (table, id) => store.view((tx) => tx.get(table, id)),
  };
}

/** Code and message of the error that the promise rejects with; undefined when it resolves. */
export async function failure(
  promise: Promise<unknown>,
): Promise<{ readonly code: Code; readonly message: string } | undefined> {
  try {
    await promise;
    return undefined;
  } catch (error) {
    if (!(error instanceof SwarmError)) throw error;
    return { code: error.code, message: error.message };
  }
}

/** A valid spec of a replicated service `web`, with changes. */
export function serviceSpec(changes: Init<typeof ServiceSpecSchema> = {}): ServiceSpec {
  return create(ServiceSpecSchema, {
    annotations: { name: 'web' },
    task: { runtime: { case: 'container', value: { image: 'nginx:1' } } },
    mode: { case: 'replicated', value: { replicas: 2n } },
    ...changes,
  });
}

export function task(id: string, fields: Init<typeof TaskSchema> = {}): Task {
  return create(TaskSchema, { id, ...fields });
}

export function node(id: string, fields: Init<typeof NodeSchema> = {}): Node {
  return create(NodeSchema, { id, spec: {}, description: { hostname: `host-${id}` }, status: {}, ...fields });
}

export function network(id: string, spec: Init<typeof NetworkSpecSchema>): Network {
  return create(NetworkSchema, { id, spec });
}

/** The cluster object `c1`. */
export function cluster(fields: Init<typeof ClusterSchema> = {}): Objects['cluster'] {
  return create(ClusterSchema, {
    id: 'c1',
    spec: { annotations: { name: 'default' } },
    rootCa: { caKey: bytes('root key'), caCert: bytes('root certificate'), joinTokens: { worker: 'w', manager: 'm' } },
    ...fields,
  });
}

export function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function testClock(onYield: () => void, msPerRead = 0): Clock {
  let monotonicMs = 0;
  return {
    nowMs: () => NOW_MS,
    monotonicMs: () => (monotonicMs += msPerRead),
    setTimer: (_delayMs, callback) => {
      queueMicrotask(() => {
        onYield();
        callback();
      });
      return { cancel: () => undefined };
    },
  };
}

/** Never returns the same bytes twice, and returns the same ones in every run. */
function testRandom(): Random {
  let calls = 0;
  return {
    bytes: (count) => {
      calls++;
      return Uint8Array.from({ length: count }, (_, at) => (calls >>> (8 * (at % 4))) & 0xff);
    },
    float: () => 0.5,
  };
}

/** Creates key material that tests can tell apart. */
export function testSecurity(): ControlContext['security'] {
  let made = 0;
  return {
    newJoinToken: (object) => `token-${object.id}-${++made}`,
    newUnlockKey: () => bytes(`unlock-${++made}`),
    desiredRootCa: async (_config, rootCa) => rootCa,
  };
}

function recording(store: MemoryStore, lookups: Lookup[]): ControlContext['store'] {
  const watched = <T extends ReadTransaction>(tx: T): T =>
    Object.assign(Object.create(tx) as T, {
      get: tx.get.bind(tx),
      count: tx.count.bind(tx),
      sum: tx.sum.bind(tx),
      find: (table: TableName, by: By) => {
        lookups.push({ table, by });
        return tx.find(table, by);
      },
    });
  const writing = (tx: WriteTransaction): WriteTransaction =>
    Object.assign(watched(tx), {
      create: tx.create.bind(tx),
      update: tx.update.bind(tx),
      remove: tx.remove.bind(tx),
    });
  return {
    view: (read) => store.view((tx) => read(watched(tx))),
    update: (change) => store.update((tx) => change(writing(tx))),
    batch: (fill) => store.batch(fill),
    watch: (watchOptions) => store.watch(watchOptions),
    viewAndWatch: (read, watchOptions) => store.viewAndWatch(read, watchOptions),
    get version() {
      return store.version;
    },
  };
}
