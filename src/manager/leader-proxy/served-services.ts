import type { DescMethod, DescService } from '@bufbuild/protobuf';

import {
  AgentRequests,
  CA,
  Control,
  Dispatcher,
  Heartbeats,
  LogBroker,
  Logs,
  NodeCA,
  ProblemReports,
  Raft,
  RaftMembership,
  RaftStream,
  ResourceAllocator,
  TaskReports,
} from '../../api/index.js';
import type { LeaderService } from '../../features/feature.js';
import { featureServices } from '../../features/index.js';

/** Where a call comes from: another machine, or the control socket and this process. */
export type CallOrigin = 'remote' | 'local';

/** What nodes ask and report does no harm if it happens twice. Source: SwarmKit, whose followers repeat it too. */
const OF_NODES = [
  AgentRequests,
  Dispatcher,
  Heartbeats,
  LogBroker,
  Logs,
  NodeCA,
  ProblemReports,
  RaftMembership,
  ResourceAllocator,
  TaskReports,
];

const SERVICES: readonly LeaderService[] = [
  { service: Control, reads: Control.methods.filter(({ localName }) => /^(get|list)/.test(localName)) },
  { service: CA, reads: [CA.method.getUnlockKey], repeatable: CA.methods },
  ...OF_NODES.map((service) => ({ service, repeatable: service.methods })),
  ...featureServices(),
];

/**
 * The services whose calls a follower forwards to the leader. It handles all others itself. That includes Control for
 * remote callers: SwarmKit's followers answer its reads from their own state, and its writes fail there. Source:
 * SwarmKit, `manager/manager.go`.
 */
export const LEADER_SERVICES: Readonly<Record<CallOrigin, readonly DescService[]>> = {
  remote: servicesBut(Control, Logs),
  local: servicesBut(RaftMembership),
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
export const LINEARIZABLE: ReadonlySet<DescMethod> = new Set(
  SERVICES.flatMap(({ reads = [], freshChanges = [] }) => [...reads, ...freshChanges]),
);

const REPEATABLE = new Set(SERVICES.flatMap(({ reads = [], repeatable = [] }) => [...reads, ...repeatable]));

/**
 * Whether to repeat a call that the leader may have carried out already. Only listed methods are: the second attempt of
 * a change would fail because of the first, or would redo what somebody has undone since.
 */
export function isRepeatable(method: DescMethod): boolean {
  return REPEATABLE.has(method);
}

function servicesBut(...left: readonly DescService[]): readonly DescService[] {
  return SERVICES.map(({ service }) => service).filter((service) => !left.includes(service));
}
