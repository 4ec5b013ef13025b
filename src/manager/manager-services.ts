import { NodeRole, type SecretDrivers, type TaskSpec } from '../api/index.js';
import type { Clock, Component, Logger, Random } from '../base/index.js';
import {
  CaServer,
  DesiredRoot,
  generateJoinToken,
  generateUnlockKey,
  isFipsCluster,
  type HttpsClient,
  type SecurityConfig,
  type WebCrypto,
} from '../ca/index.js';
import type { RaftGroup, RaftReceiver } from '../consensus/group/index.js';
import type { RaftNode } from '../consensus/member/index.js';
import { membershipService, raftServices, withSecondMember, type PeerTransport } from '../consensus/transport/index.js';
import { managerAlerts, type Alerts, type AlertsDeps } from '../features/alerts/manager/index.js';
import { auditedService } from '../features/audit/manager/index.js';
import { Automation, rememberedServices, runOf, runsOf, type ActKind } from '../features/automation/manager/index.js';
import { DataServer } from '../features/data/manager/index.js';
import { DeploymentServer, type DeploymentDeps } from '../features/deployments/manager/index.js';
import { CleanupServer } from '../features/disks/manager/index.js';
import { ImageServer } from '../features/images/manager/index.js';
import { LoginKeeper, registryServices } from '../features/logins/manager/index.js';
import type { CredentialHelpers } from '../features/logins/model/index.js';
import { PathChecks } from '../features/paths/manager/index.js';
import { TunnelServer } from '../features/tunnels/manager/index.js';
import { UsageServer } from '../features/usage/manager/index.js';
import { ManagerUsers, permitsOf, type ManagerUsersDeps } from '../features/users/manager/index.js';
import { LocalChannel, type BoundService, type RpcNetwork } from '../rpc/index.js';
import type { MemoryStore } from '../store/index.js';
import { AgentRequests } from './agent-requests/index.js';
import { Allocator } from './allocator/index.js';
import { checkStored, controlService } from './control-api/index.js';
import { Dispatcher } from './dispatcher/index.js';
import type { HealthServer } from './health/index.js';
import { servicesFor, withReadBarrier, type CallOrigin, type LeaderConnection } from './leader-proxy/index.js';
import { LogBroker } from './log-broker/index.js';
import { managersOf } from './managers-source.js';
import type { ManagerMetrics } from './metrics/index.js';
import { createPlanning, type Planning } from './planning.js';
import { rehearse } from './rehearsal.js';
import { resourceAllocatorService } from './resource-api/index.js';
import { WatchServer, type WatchServerDeps } from './watch-api/index.js';

export interface ServicesDeps
  extends Pick<AlertsDeps, 'findings' | 'poster'>,
    Pick<ManagerUsersDeps, 'stateDir' | 'disk' | 'usersAddr'> {
  readonly store: MemoryStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly group: RaftGroup & RaftReceiver & WatchServerDeps['log'] & Pick<RaftNode, 'nodeOf' | 'secondMember'>;
  readonly transport: PeerTransport;
  readonly leader: LeaderConnection;
  readonly network: RpcNetwork;
  readonly crypto: WebCrypto;
  /** Connects to external CAs. If undefined, none can be reached. */
  readonly https?: HttpsClient;
  readonly security: SecurityConfig;
  readonly health: HealthServer;
  readonly advertiseAddr: () => string;
  readonly checkTemplate: (spec: TaskSpec) => string | undefined;
  readonly secretDrivers?: SecretDrivers;
  readonly credentialHelpers?: CredentialHelpers;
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
  readonly users: ManagerUsers;
  /** Components behind the services; only the leader runs them. */
  readonly components: readonly Component[];
  /** Resource usage of nodes and tasks, now and in the last hour. */
  readonly usage: UsageServer;
  readonly alerts: Alerts;
  readonly logins: LoginKeeper;
  readonly paths: PathChecks;
  readonly networkProblems: Dispatcher['networkProblems'];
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
  const logins = new LoginKeeper(deps);
  const dispatcher = new Dispatcher(
    { nodeId },
    {
      ...base,
      managers: managersOf(group),
      securityRoot: () => security.rootCa.bundle,
      logins,
      selfAddr: deps.advertiseAddr,
      ...secretDriversOf(deps),
      observeSchedulingDelay: (delayMs) => metrics.schedulingDelay.observe(delayMs),
    },
  );
  const ca = new CaServer({ clusterId }, { ...base, ...certificateDeps(deps) });
  const logBroker = new LogBroker({}, { ...base, cron: { runOf, runsOf } });
  const isWanted = (id: string): boolean =>
    store.view((tx) => tx.get('node', id))?.spec?.desiredRole === NodeRole.MANAGER;
  const membership = membershipService(group, { network, identity: security, clock, log, isWanted });
  const raft = raftServices(() => group, { clock, log, transport: deps.transport, nodeOf: (id) => group.nodeOf(id) });
  const automation = new Automation({ ...base, check: checkStored });
  const networkProblemsOf = dispatcher.networkProblemsOf.bind(dispatcher);
  const planning = createPlanning({ ...base, checkTemplate: deps.checkTemplate, automation, networkProblemsOf });
  const deployments = createDeployments({
    ...base,
    ...secretDriversOf(deps),
    checkTemplate: deps.checkTemplate,
    automation,
    readBarrier: (signal) => group.readBarrier(signal),
  });
  const allocator = new Allocator({ store, clock, log });
  const watch = new WatchServer({}, { store, log: group });
  const agents = new AgentRequests();
  const tunnels = createTunnels(deps, agents);
  const data = new DataServer({
    ...base,
    tunnels: tunnels.opener,
    obstacleOn: planning.obstacleOn,
    loginFor: logins.authFor.bind(logins),
  });
  const usage = new UsageServer({ ...base, agents, leader: deps.leader });
  const paths = new PathChecks({ ...base, agents });
  const cleanup = new CleanupServer({ ...base, agents, remembered: rememberedServices });
  const alerts: Alerts = managerAlerts(deps, () => local);
  const users: ManagerUsers = new ManagerUsers({
    ...deps,
    connect: () => new LocalChannel(local, () => security.peer, { clock }),
    offered: () => local,
  });
  const services = [
    ...[createControl(deps, { planning, allocator, automation }), planning.explain.service(), ...ca.services()].map(
      (service) => withReadBarrier(service, group),
    ),
    ...alerts.services().map((service) => withReadBarrier(service, group)),
    ...registryServices(deps).map((service) => withReadBarrier(service, group)),
    deployments.service(),
    ...users.services(),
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
    usage.service(),
    paths.service(),
    ...cleanup.services().map((service) => withReadBarrier(service, group)),
    new ImageServer({ clock, random, agents, store, tunnels: tunnels.opener }).service(),
    tunnels.service(),
    withReadBarrier(data.service(), group),
    withReadBarrier(data.checks(), group),
    membership,
    ...raft,
  ];
  const proxy = { leader: deps.leader, clock };
  const offered = (origin: CallOrigin): readonly BoundService[] =>
    servicesFor(origin, services, proxy)
      .map((bound) => withSecondMember(bound, group))
      .map((bound) => metrics.rpc.measured(bound));
  const [remote, local] = [offered('remote'), offered('local')];
  return {
    remote,
    local,
    socket: local.map((bound) => auditedService(bound, users.audit, store)),
    users,
    components: [
      allocator,
      ...planning.components,
      ...automation.components,
      deployments,
      ca,
      data,
      dispatcher,
      logins,
      logBroker,
      paths,
      cleanup,
      metrics.collector({ store, log }),
    ],
    usage,
    alerts,
    logins,
    paths,
    networkProblems: () => dispatcher.networkProblems(),
    figures: () => ({ sessions: dispatcher.sessionCount, watchers: watch.watchers, acts: automation.counts() }),
  };
}

export function createDeployments(deps: Omit<DeploymentDeps, 'rehearse' | 'permitsOf'>): DeploymentServer {
  return new DeploymentServer({
    ...deps,
    permitsOf,
    rehearse: (swarm, successorOf, signal) => rehearse(swarm, { ...deps, successorOf }, signal),
  });
}

export function createTunnels(
  { store, clock, random }: Pick<ServicesDeps, 'store' | 'clock' | 'random'>,
  agents: AgentRequests,
): TunnelServer {
  return new TunnelServer({
    clock,
    random,
    node: (id) => store.view((tx) => tx.get('node', id)),
    task: (id) => store.view((tx) => tx.get('task', id)),
    offer: (nodeId, value) =>
      agents.listener(nodeId, 'takesTunnels')?.requests.push({ request: { case: 'tunnelOffer', value } }) === true,
  });
}

function secretDriversOf({ secretDrivers }: ServicesDeps): Pick<ServicesDeps, 'secretDrivers'> {
  return secretDrivers === undefined ? {} : { secretDrivers };
}

function certificateDeps({ crypto, https, security }: ServicesDeps) {
  return { crypto, ...(https === undefined ? {} : { external: { https, identity: security } }) };
}

function createControl(
  deps: ServicesDeps,
  parts: { readonly planning: Planning; readonly allocator: Allocator; readonly automation: Automation },
): BoundService {
  const { planning, allocator, automation } = parts;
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
    plan: (change, signal) => planning.explain.planText(change, signal),
    automation,
    addressUsage: (networkId) => allocator.usageOf(networkId),
    ...secretDriversOf(deps),
  });
}
