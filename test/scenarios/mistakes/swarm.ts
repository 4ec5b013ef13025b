import type { Control, Finding } from '../../../src/api/index.js';
import type { RpcChannel, RpcClient } from '../../../src/rpc/index.js';
import type { SimClock } from '../../../src/sim/clock.js';
import type { SimScripts } from '../../../src/sim/executor.js';
import type { StoreWatcher } from '../../../src/sim/observer.js';
import type { Store } from '../../../src/store/index.js';

export interface SwarmOptions {
  readonly seed: number;
  readonly script: SimScripts;
  readonly watcher: StoreWatcher;
  /** Whether transactions have a size limit also without Raft. That costs the time to encode them. */
  readonly hasLimits?: boolean;
}

export interface Worker {
  /** Cuts its power. */
  lose(): Promise<void>;
  start(): void;
}

/** The product, as far as the user and the rules reach it. */
export interface Swarm {
  readonly clock: SimClock;
  start(): Promise<void>;
  addWorker(): Promise<Worker>;
  /** Advances the time. */
  pass(ms: number): Promise<void>;
  /** Advances the time until the leader has answered. */
  call<T>(ask: (control: RpcClient<typeof Control>) => Promise<T>): Promise<T>;
  /** The leader's. */
  store(): Store;
  /** The way to the socket of one of the managers, for one call. */
  channel(seat: number): RpcChannel;
  findings(): Promise<readonly Finding[]>;
  /** Ends the leader, and returns when the next one leads: after `gapMs` at the earliest. */
  changeLeader(gapMs: number): Promise<void>;
}
