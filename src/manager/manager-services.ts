import { NodeRole } from '../api/index.js';
import type { Component } from '../base/index.js';
import {
  CaServer,
  DesiredRoot,
  generateJoinToken,
  generateUnlockKey,
  isFipsCluster,
  type HttpsClient,
  type WebCrypto,
} from '../ca/index.js';
import type { RaftGroup, RaftReceiver } from '../consensus/group/index.js';
import type { RaftNode } from '../consensus/member/index.js';
import { membershipService, raftServices, withSecondMember, type PeerTransport } from '../consensus/transport/index.js';
import { auditedService } from '../features/audit/manager/index.js';
import type { ActKind } from '../features/automation/manager/index.js';
import { holdsSwarmKeys } from '../features/backups/model/index.js';
import { clearTextObstacle } from '../features/encryption/model/index.js';
import { PullLogins } from '../features/logins/model/index.js';
import type { BoundService, RpcNetwork } from '../rpc/index.js';
import { runOf, runsOf } from '../specs/job-kinds.js';
import { by } from '../store/index.js';
import { AgentRequests } from './agent-requests/index.js';
import { Allocator } from './allocator/index.js';
import { controlService } from './control-api/index.js';
import { Dispatcher } from './dispatcher/index.js';
import { createFeatures, type FeatureDeps, type Features } from './feature-parts.js';
import type { HealthServer } from './health/index.js';
import { servicesFor, withReadBarrier, type CallOrigin } from './leader-proxy/index.js';
import { LogBroker } from './log-broker/index.js';
import { managersOf } from './managers-source.js';
import type { ManagerMetrics } from './metrics/index.js';
import { resourceAllocatorService } from './resource-api/index.js';
import { WatchServer, type WatchServerDeps } from './watch-api/index.js';

export interface ServicesDeps extends FeatureDeps {
  readonly group: RaftGroup &
    RaftReceiver &
    WatchServerDeps['log'] &
    Pick<RaftNode, 'nodeOf' | 'secondMember' | 'stateBytes'>;
  readonly transport: PeerTransport;
  readonly network: RpcNetwork;
  readonly crypto: WebCrypto;
  /** Connects to external CAs. If undefined, none can be reached. */
  readonly https?: HttpsClient;
  readonly health: HealthServer;
  readonly advertiseAddr: () => string;
  /** Never forwarded to the leader: every manager answers for itself. */
  readonly operator: BoundService;
  /** Measures calls and tasks. */
  readonly metrics: ManagerMetrics;
}

/** Services offered to other machines (`remote`) and to this one (`local`). */
export interface ManagerServices {
  readonly remote: readonly BoundService[];
  readonly local: readonly BoundService[];
  /** The local ones for the control socket, whose changes are audited. */
  readonly socket: readonly BoundService[];
  readonly features: Features;
  /** Components behind the services; only the leader runs them. */
  readonly components: readonly Component[];
  readonly networkProblems: Dispatcher['networkProblems'];
  readonly nodeCopies: Dispatcher['copies'];
  /** Numbers of open agent sessions and watches, and of this manager's automatic actions. */
  readonly figures: () => {
    readonly sessions: number;
    readonly watchers: number;
    readonly acts: ReadonlyMap<ActKind, number>;
  };
}

/** Builds the services. Most run on the leader, and followers forward their calls. */
export function createServices(deps: ServicesDeps): ManagerServices {
  const { store, clock, random, log, group, network, security, metrics } = deps;
  const { nodeId, clusterId } = security.peer;
  const base = { store, clock, random, log };
  const agents = new AgentRequests();
  const features: Features = createFeatures(deps, {
    agents,
    local: () => local,
    networkProblemsOf: (id) => dispatcher.networkProblemsOf(id),
  });
  const dispatcher: Dispatcher = new Dispatcher(
    { nodeId },
    {
      ...base,
      managers: managersOf(group),
      securityRoot: () => security.rootCa.bundle,
      taskEditor: (recheck) => new PullLogins(features.logins, recheck, deps.supervisor),
      isForTasks: holdsSwarmKeys,
      selfAddr: deps.advertiseAddr,
      ...secretDriversOf(deps),
      observeSchedulingDelay: (delayMs) => metrics.schedulingDelay.observe(delayMs),
    },
  );
  const joinObstacle = (dataHost: string): string | undefined =>
    store.view((tx) => clearTextObstacle(dataHost, tx.get('cluster', clusterId), tx.find('network', by.all())));
  const ca = new CaServer({ clusterId }, { ...base, ...certificateDeps(deps), joinObstacle });
  const logBroker = new LogBroker({}, { ...base, cron: { runOf, runsOf } });
  const isWanted = (id: string): boolean =>
    store.view((tx) => tx.get('node', id))?.spec?.desiredRole === NodeRole.MANAGER;
  const stateBytes = (): number => group.stateBytes();
  const membership = membershipService(group, { network, identity: security, clock, log, isWanted, stateBytes });
  const raft = raftServices(() => group, { clock, log, transport: deps.transport, nodeOf: (id) => group.nodeOf(id) });
  const allocator = new Allocator({ store, clock, log });
  const watch = new WatchServer({}, { store, log: group });
  const services = [
    createControl(deps, allocator, features),
    ...ca.services(),
    ...logBroker.services(),
    dispatcher.service(),
    dispatcher.heartbeats(),
    dispatcher.taskReports(),
    dispatcher.problemReports(),
    deps.health.service(),
    deps.operator,
    watch.service(),
    resourceAllocatorService(base),
    agents.service(),
    membership,
    ...raft,
    ...features.services,
  ].map((service) => withReadBarrier(service, group));
  const proxy = { leader: deps.leader, clock };
  const offered = (origin: CallOrigin): readonly BoundService[] =>
    servicesFor(origin, services, proxy)
      .map((bound) => withSecondMember(bound, group))
      .map((bound) => metrics.rpc.measured(bound));
  const local: readonly BoundService[] = offered('local');
  return {
    remote: offered('remote'),
    local,
    socket: local.map((bound) => auditedService(bound, features.users.audit, store)),
    features,
    components: [allocator, ca, dispatcher, logBroker, ...features.onLeader, metrics.collector({ store, log })],
    networkProblems: () => dispatcher.networkProblems(),
    nodeCopies: () => dispatcher.copies(),
    figures: () => ({
      sessions: dispatcher.sessionCount,
      watchers: watch.watchers,
      acts: features.automation.acts.counts(),
    }),
  };
}

function secretDriversOf({ secretDrivers }: ServicesDeps): Pick<ServicesDeps, 'secretDrivers'> {
  return secretDrivers === undefined ? {} : { secretDrivers };
}

function certificateDeps({ crypto, https, security }: ServicesDeps) {
  return { crypto, ...(https === undefined ? {} : { external: { https, identity: security } }) };
}

function createControl(
  deps: ServicesDeps,
  allocator: Allocator,
  { planning, automation, existingVolumes, gate }: Features,
): BoundService {
  const { store, clock, random, log, security, group, checkTemplate } = deps;
  const desiredRoot = new DesiredRoot({ clock, random, log, ...certificateDeps(deps) });
  const { clusterId } = security.peer;
  return controlService({
    store,
    clock,
    random,
    log,
    security: {
      newJoinToken: ({ rootCa }) =>
        generateJoinToken(rootCa?.caCertHash ?? '', random, { fips: isFipsCluster(clusterId) }),
      newUnlockKey: () => generateUnlockKey(random),
      desiredRootCa: (config, rootCa, signal) => desiredRoot.decide(config, rootCa, signal),
    },
    raft: group,
    checkTemplate,
    heapBytes: deps.heapBytes,
    plan: (change, signal) => planning.explain.planText(change, signal),
    recordExistingVolumes: (change, signal) => existingVolumes.record(change, signal),
    gate,
    automation,
    addressUsage: (networkId) => allocator.usageOf(networkId),
    ...secretDriversOf(deps),
  });
}
