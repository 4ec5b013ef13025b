import type { DescMethod, DescService } from '@bufbuild/protobuf';

import {
  AgentRequests,
  CA,
  Cleanup,
  Control,
  Data,
  Deployments,
  Dispatcher,
  Explain,
  Heartbeats,
  Images,
  LogBroker,
  Logs,
  NodeCA,
  Paths,
  ProblemReports,
  Prunes,
  Raft,
  RaftMembership,
  RaftStream,
  Registries,
  ResourceAllocator,
  Settings,
  TaskReports,
  Tunnels,
  Usage,
  Users,
  VolumeChecks,
} from '../../api/index.js';

/** Where a call comes from: another machine, or the control socket and this process. */
export type CallOrigin = 'remote' | 'local';

const FOR_THE_LEADER: readonly DescService[] = [
  AgentRequests,
  CA,
  Data,
  Cleanup,
  Deployments,
  Dispatcher,
  Explain,
  Heartbeats,
  Images,
  LogBroker,
  NodeCA,
  Paths,
  ProblemReports,
  Prunes,
  Registries,
  ResourceAllocator,
  Settings,
  TaskReports,
  Tunnels,
  Usage,
  Users,
  VolumeChecks,
];

/**
 * The services whose calls a follower forwards to the leader. It handles all others itself. That includes Control for
 * remote callers: SwarmKit's followers answer its reads from their own state, and its writes fail there. Source:
 * SwarmKit, `manager/manager.go`.
 */
export const LEADER_SERVICES: Readonly<Record<CallOrigin, readonly DescService[]>> = {
  remote: [...FOR_THE_LEADER, RaftMembership],
  local: [...FOR_THE_LEADER, Control, Logs],
};

/** Services that are not offered at all. Source: as above; the Raft stream belongs to Raft. */
export const ABSENT_SERVICES: Readonly<Record<CallOrigin, readonly DescService[]>> = {
  remote: [],
  local: [Raft, RaftMembership, RaftStream],
};

/**
 * Methods whose results must include everything acknowledged before the call. All others are changes, or streams that
 * correct themselves later.
 */
export const LINEARIZABLE_READS: ReadonlyMap<DescService, (method: string) => boolean> = new Map<
  DescService,
  (method: string) => boolean
>([
  [Control, (method) => /^(get|list)/.test(method)],
  [CA, (method) => method === 'getUnlockKey'],
  [Cleanup, (method) => method === 'listKept'],
  [Prunes, () => true],
  [Registries, (method) => method.startsWith('list')],
  [Settings, (method) => method.startsWith('list')],
  // Only the leader's components have the data for these.
  [Data, (method) => method === 'listData'],
  [Explain, () => true],
  [VolumeChecks, () => true],
]);

/**
 * What does no harm if it happens twice, besides the linearizable reads: what nodes ask and report, and other reads.
 * Source for SwarmKit's services: its followers repeat these too.
 */
const REPEATABLE = new Set<DescMethod>([
  ...[AgentRequests, CA, Dispatcher, Heartbeats, LogBroker, Logs, NodeCA].flatMap(({ methods }) => methods),
  ...[ProblemReports, RaftMembership, ResourceAllocator, TaskReports, Usage].flatMap(({ methods }) => methods),
  ...Paths.methods,
  Cleanup.method.reportPruned,
  Explain.method.explainTask,
  Explain.method.planService,
  Explain.method.compareSecret,
  Images.method.offerImage,
  Images.method.fetchImage,
  Images.method.listenOffers,
  Images.method.reportImage,
]);

/**
 * Whether to repeat a call that the leader may have carried out already. Only listed methods are: the second attempt of
 * a change would fail because of the first, or would redo what somebody has undone since.
 */
export function isRepeatable(method: DescMethod): boolean {
  const { parent, localName } = method;
  // All of Explain waits for the latest state, but it also moves tasks.
  return REPEATABLE.has(method) || (parent !== Explain && LINEARIZABLE_READS.get(parent)?.(localName) === true);
}
