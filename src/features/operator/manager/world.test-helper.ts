import { create } from '@bufbuild/protobuf';

import { ClusterSchema, ExtensionSchema, type BackupPiece } from '../../../api/index.js';
import { Code, SILENT_LOGGER, SwarmError } from '../../../base/index.js';
import {
  LONE_LEADER_STATUS,
  type GroupMember,
  type GroupStatus,
  type RaftGroup,
} from '../../../consensus/group/index.js';
import {
  LocalChannel,
  type BoundService,
  type Credentials,
  type PeerIdentity,
  type RpcChannel,
  type TlsIdentity,
} from '../../../rpc/index.js';
import { SIM_BACKUP_CRYPTO } from '../../../sim/backup-crypto.js';
import { SeededRandom, SimClock, SimDisk } from '../../../sim/index.js';
import { MemoryStore, TABLE_NAMES } from '../../../store/index.js';
import { sampleObject } from '../../../store/objects.test-helper.js';
import type { BackupSourceDeps } from './backup-source.js';

export const NEVER = new AbortController().signal;
export const CLUSTER_ID = 'cluster-1';
export const SECRET = new TextEncoder().encode('correct horse battery');

/** The lowest cost that scrypt allows. */
export const CHEAP = { log2N: 1, r: 1, p: 1 };

/** A healthy member, with changes. */
export function member(raftId: bigint, changes: Partial<GroupMember> = {}): GroupMember {
  const addr = `10.0.0.${raftId}:2377`;
  const common = { raftId, nodeId: `node-${raftId}`, addr, leader: raftId === 1n };
  return { ...common, reachable: true, program: 'ours', matchIndex: undefined, ...changes };
}

/** A group whose status tests set. */
export class FakeGroup implements RaftGroup {
  current: GroupStatus = { ...LONE_LEADER_STATUS, term: 3n, members: [member(1n)] };
  /** What {@link readBarrier} does. */
  barrier: (signal: AbortSignal) => Promise<void> = async () => undefined;
  readonly #listeners = new Set<() => void>();

  set(changes: Partial<GroupStatus>): void {
    this.current = { ...this.current, ...changes };
    for (const listener of this.#listeners) listener();
  }

  get isLeading(): boolean {
    return this.current.isLeading;
  }

  status(): GroupStatus {
    return this.current;
  }

  subscribe(listener: () => void): Disposable {
    this.#listeners.add(listener);
    return { [Symbol.dispose]: () => void this.#listeners.delete(listener) };
  }

  get listenerCount(): number {
    return this.#listeners.size;
  }

  readBarrier(signal: AbortSignal): Promise<void> {
    return this.barrier(signal);
  }

  addMember(): Promise<GroupMember> {
    return Promise.reject(new Error('not here'));
  }

  canRemoveMember(): boolean {
    return false;
  }

  removeMember(): Promise<void> {
    return Promise.reject(new Error('not here'));
  }

  transferLeadership(): Promise<void> {
    return Promise.reject(new Error('not here'));
  }
}

/** Services by address. No other address answers. */
export class FakeNetwork {
  readonly servers = new Map<string, readonly BoundService[]>();
  /** Number of open channels. */
  open = 0;

  dial(addr: string, credentials: Credentials): RpcChannel {
    const services = this.servers.get(addr);
    const self = (): PeerIdentity | undefined =>
      credentials.kind === 'mutual' ? credentials.identity.current().peer : undefined;
    const channel = new LocalChannel(services ?? [], self);
    this.open++;
    const close = (): void => {
      this.open--;
      channel.close();
    };
    const unreachable = (): never => {
      throw new Error('nobody streams from there');
    };
    const gone = (): Promise<never> => Promise.reject(new SwarmError(Code.UNAVAILABLE, `${addr}: connection refused`));
    if (services === undefined) {
      return { unary: gone, serverStream: unreachable, clientStream: gone, bidiStream: unreachable, close };
    }
    return {
      unary: (method, request, options) => channel.unary(method, request, options),
      serverStream: (method, request, options) => channel.serverStream(method, request, options),
      clientStream: (method, requests, options) => channel.clientStream(method, requests, options),
      bidiStream: (method, requests, options) => channel.bidiStream(method, requests, options),
      close,
    };
  }
}

/** The TLS identity of a manager. */
export function identityOf(nodeId: string): { current(): TlsIdentity; subscribe(): Disposable } {
  const peer: PeerIdentity = { nodeId, role: 'swarm-manager', clusterId: CLUSTER_ID };
  return {
    current: () => ({ certificatePem: '', privateKeyPem: '', rootPem: '', peer }),
    subscribe: () => ({ [Symbol.dispose]: () => undefined }),
  };
}

/** The dependencies of a manager, with a store that has one object of each table and some tasks. */
export async function operatorWorld(tasks = 0) {
  const clock = new SimClock();
  const random = new SeededRandom(7);
  const disk = new SimDisk();
  const store = new MemoryStore({}, { clock });
  const group = new FakeGroup();
  const network = new FakeNetwork();
  await store.update((tx) => {
    tx.create('cluster', create(ClusterSchema, { id: CLUSTER_ID, rootCa: { caCertHash: 'sha256:01' } }));
    tx.create('extension', create(ExtensionSchema, { id: 'extension-1', annotations: { name: 'kind-a' } }));
    for (const table of TABLE_NAMES) {
      if (table === 'cluster' || table === 'extension') continue;
      tx.create(table, sampleObject[table](`${table}-1`, 'a'));
    }
  });
  await store.batch((batch) => {
    for (let at = 0; at < tasks; at++) {
      batch.update((tx) => tx.create('task', sampleObject.task(`task-x${at}`, 'b')));
    }
  });
  const deps: BackupSourceDeps = {
    group,
    store,
    network,
    identity: identityOf('node-1'),
    clock,
    log: SILENT_LOGGER,
    version: '1.2.3',
  };
  const files = { disk, random, crypto: SIM_BACKUP_CRYPTO };
  /** Lets the clock run until the promise settles. */
  const wait = async <T>(promise: Promise<T>): Promise<T> => {
    let settled = false;
    const over = promise.then(
      () => (settled = true),
      () => (settled = true),
    );
    await clock.runUntil(() => settled, 600_000);
    await over;
    return promise;
  };
  return { clock, random, disk, store, group, network, deps, files, wait };
}

export async function collect(pieces: AsyncIterable<BackupPiece>): Promise<BackupPiece[]> {
  const all: BackupPiece[] = [];
  for await (const piece of pieces) all.push(piece);
  return all;
}

export async function* replay(pieces: readonly BackupPiece[]): AsyncGenerator<BackupPiece, void, undefined> {
  yield* pieces;
}
