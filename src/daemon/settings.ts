import type { AccessFlags } from './engine-access.js';
import type { RaftFlags } from './raft-timing.js';
import type { UserFlags } from './users.js';

/** What decides how a node is put together. The fields have the names of swarmd's flags. */
export interface DaemonSettings extends RaftFlags, AccessFlags, UserFlags {
  /** Absolute. */
  readonly stateDir: string;
  readonly hostname?: string;
  readonly defaultAdvertiseAddr?: string;
  /** `custom` is the executor of a program that embeds the node. */
  readonly executor: 'process' | 'docker' | 'custom';
  readonly engineAddr: string;
  readonly genericNodeResources?: string;
  readonly allowDevice?: readonly string[];
  readonly allowGpus?: boolean;
  readonly allowPrivileged?: boolean;
  /** Each is `key=value`. */
  readonly label: readonly string[];
  readonly csiPlugin: readonly string[];
  readonly unlockKeyFile?: string;
  /** An embedded node on loopback leaves the gossip's port alone: no engine of another machine could reach it. */
  readonly gossipRelay: boolean | 'unless on loopback';
  readonly exec: boolean;
  /** False: a swarm that this node creates is not encrypted, even at a public address. */
  readonly encrypt?: boolean | undefined;
  readonly overlayNetworks: boolean;
}
