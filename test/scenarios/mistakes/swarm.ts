import type { Control, Finding } from '../../../src/api/index.js';
import type { Clock } from '../../../src/base/index.js';
import type { RpcClient } from '../../../src/rpc/index.js';
import type { SimScripts } from '../../../src/sim/executor.js';
import type { StoreWatcher } from '../../../src/sim/observer.js';

export interface SwarmOptions {
  readonly seed: number;
  readonly script: SimScripts;
  readonly watcher: StoreWatcher;
}

export interface Worker {
  /** Cuts its power. */
  lose(): Promise<void>;
  start(): void;
}

/** The product, as far as the user and the rules reach it. */
export interface Swarm {
  readonly clock: Clock;
  start(): Promise<void>;
  addWorker(): Promise<Worker>;
  /** Advances the time. */
  pass(ms: number): Promise<void>;
  /** Advances the time until the leader has answered. */
  call<T>(ask: (control: RpcClient<typeof Control>) => Promise<T>): Promise<T>;
  findings(): Promise<readonly Finding[]>;
  /** Ends the leader, and returns when the next one leads: after `gapMs` at the earliest. */
  changeLeader(gapMs: number): Promise<void>;
}
