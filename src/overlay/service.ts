import type { JoinedEndpoints, NetworkProblem, Probe, ProbeAnswer } from '../agent/exec/index.js';
import type { NodeSpec } from './node-spec.js';

/** What the network process offers to swarmd. Arguments and results are plain JSON. */
export interface NetworkService {
  /** What swarmd has wanted last, also in an earlier run. */
  spec(): Promise<NodeSpec>;
  want(spec: NodeSpec): Promise<void>;
  /**
   * Resolves when the task's networks are set up, and its container too if it runs. Rejects with FailedPrecondition and
   * the reason if that keeps failing.
   */
  untilConnected(taskId: string): Promise<void>;
  /** Call it before a task stops. After a partition, that order may arrive before the news of its replacement. */
  catchUp(taskId: string): Promise<void>;
  /** Resolves when all nodes act on the task's current state, or after {@link SPREAD_MAX_MS}. */
  untilAnnounced(taskId: string): Promise<void>;
  /** Resolves as soon as the problems differ from the known ones. */
  problems(known: readonly NetworkProblem[]): Promise<readonly NetworkProblem[]>;
  endpoints(networkId: string): Promise<JoinedEndpoints>;
  /** Takes one step in a check of the paths between nodes. */
  probe(step: string, probes: readonly Probe[]): Promise<ProbeAnswer>;
  /** Removes all networks from the machine. Then the process ends. */
  clear(): Promise<void>;
}

/** The longest wait for other nodes to learn of a change. Source: Docker Engine, which always waits this long. */
export const SPREAD_MAX_MS = 2_000;

/** The id of the problem that a running container has lost a device. Only a new start brings it back. */
export function disconnectedId(taskId: string): string {
  return `unplugged ${taskId}`;
}
