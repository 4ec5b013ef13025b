import {
  Logs,
  Operator,
  type DeclaredStack,
  type Finding,
  type SecretDrivers,
  type Service,
  type TaskSpec,
} from '../api/index.js';
import {
  featureLog,
  relayUnchanged,
  reportBug,
  supervised,
  type Clock,
  type Component,
  type FeatureLog,
  type FeatureName,
  type Logger,
  type Random,
  type Supervisor,
} from '../base/index.js';
import type { SecurityConfig, WebCrypto } from '../ca/index.js';
import { isLostLeadership, type RaftGroup } from '../consensus/group/index.js';
import { TakeoverServer } from '../features/adoption/manager/takeover-server.js';
import { adoptedVolumes } from '../features/adoption/manager/adopted-volumes.js';
import { handbackService } from '../features/adoption/manager/handback-service.js';
import { alertReadings, managerAlerts } from '../features/alerts/manager/index.js';
import { RestoreServer, SwarmBackupServer } from '../features/backups/manager/index.js';
import { lastBackups, usesSwarmKeys } from '../features/backups/model/index.js';
import { scratchIn } from '../features/backups/model/pipe.js';
import { coordinationParts } from '../features/coordination/manager/service.js';
import { PreviewExpiry } from '../features/previews/manager/expiry.js';
import { isPreview } from '../features/previews/model/records.js';
import { rememberedServices } from '../features/stacks/model/index.js';
import { askForChanges, checkFoldersBeforeRestart, DataServer } from '../features/data/manager/index.js';
import { DeploymentServer, NodeLosses, RELEASES, type DeploymentDeps } from '../features/deployments/manager/index.js';
import { CleanupServer } from '../features/disks/manager/index.js';
import type { ExplainDeps } from '../features/explain/manager/index.js';
import type { FindingRule } from '../features/findings/manager/index.js';
import { FolderKeeper, folderServices } from '../features/folders/manager/index.js';
import { HistoryKeeper, type HistoryMachine } from '../features/history/manager/index.js';
import { ImageServer } from '../features/images/manager/index.js';
import { InventoryServer, PortWatch } from '../features/inventory/manager/index.js';
import { LoginKeeper, registryServices } from '../features/logins/manager/index.js';
import { LogServer } from '../features/logs/manager/log-server.js';
import type { BackupCrypto } from '../features/operator/manager/index.js';
import { PathChecks } from '../features/paths/manager/index.js';
import {
  CertificateKeeper,
  certificateService,
  DnsOrders,
  NO_WEB,
  ProxyServer,
  type OutsideWeb,
} from '../features/proxy/manager/index.js';
import { StopOrder } from '../features/stops/manager/stop-order.js';
import { containerNamesService, TunnelServer } from '../features/tunnels/manager/index.js';
import { usageReadings, UsageServer } from '../features/usage/manager/index.js';
import {
  judgeEntry,
  ManagerUsers,
  permitsOf,
  UsersOneOffs,
  type ManagerUsersDeps,
} from '../features/users/manager/index.js';
import { variablesService } from '../features/variables/manager/service.js';
import { createClient, LocalChannel, mapHandlers, type BoundService } from '../rpc/index.js';
import type { MemoryStore } from '../store/index.js';
import type { AgentRequests } from './agent-requests/index.js';
import { Automation } from './automation.js';
import type { LeaderConnection } from './leader-proxy/index.js';
import { createLossGate } from './loss-gate.js';
import type { Reading } from './metrics/index.js';
import { createPlanning } from './planning.js';
import { rehearse } from './rehearsal.js';
import { StackChanges } from './stack-changes.js';

export type FeatureDeps = Omit<Parameters<typeof managerAlerts>[0], 'log' | 'isPreview'> &
  Parameters<typeof registryServices>[0] &
  Omit<ManagerUsersDeps, 'connect' | 'offered'> & {
    readonly store: MemoryStore;
    readonly clock: Clock;
    readonly random: Random;
    readonly log: Logger;
    readonly group: RaftGroup;
    readonly leader: LeaderConnection;
    readonly security: SecurityConfig;
    readonly checkTemplate: (spec: TaskSpec) => string | undefined;
    readonly heapBytes?: number | undefined;
    readonly secretDrivers?: SecretDrivers;
    readonly crypto: WebCrypto;
    readonly outsideWeb?: OutsideWeb;
    readonly supervisor?: Supervisor | undefined;
    readonly backupCrypto?: BackupCrypto;
    readonly history?: HistoryMachine | undefined;
    readonly latestFindings: () => readonly Finding[] | undefined;
  };

/** What features need of SwarmKit's parts. The functions may be called once all parts are built. */
interface Core extends Pick<ExplainDeps, 'networkProblemsOf'> {
  readonly agents: AgentRequests;
  readonly local: () => readonly BoundService[];
}

/** What a feature adds to a manager. */
interface FeaturePart {
  readonly name: FeatureName;
  readonly services: readonly BoundService[];
  readonly onLeader?: readonly Component[];
  readonly onEveryManager?: Component;
  readonly findings?: FindingRule;
  readonly readings?: () => readonly Reading[];
}

/** Builds the features' parts on a manager. Those that SwarmKit's parts call are also returned by name. */
export function createFeatures(deps: FeatureDeps, { agents, local, networkProblemsOf }: Core) {
  const { store, clock, random, log, group, security, checkTemplate, secretDrivers } = deps;
  const baseOf = (feature: FeatureName) => ({ store, clock, random, log: featureLog(deps.supervisor, feature, log) });
  const logins = new LoginKeeper({ ...deps, ...baseOf('logins') });
  const automation = new Automation(baseOf('automation'), judgeEntry);
  const planning = createPlanning({
    ...deps,
    automation,
    networkProblemsOf,
  });
  const deployments = createDeployments({
    ...baseOf('deployments'),
    ...(secretDrivers && { secretDrivers }),
    checkTemplate,
    heapBytes: deps.heapBytes,
    automation,
    readBarrier: (signal) => group.readBarrier(signal),
    around: async (request, deploy, signal) => {
      await data.externalVolumes.survey(servicesDeclaredIn(request.declared), signal);
      return takeovers.around(request, deploy, signal);
    },
    lossesOnNodes: (...rollback) => nodeLosses.ofRollback(...rollback),
    checkRestart: (services, signal) => checkFoldersBeforeRestart(services, { ...folders, lastBackups }, signal),
    askForChanges: (questions, signal) => askForChanges(questions, { store, clock, tunnels: tunnels.opener }, signal),
    checkUrls: (...wait) => proxy.sites.waits.check(...wait),
    traffic: () => proxy.sites.releases,
  });
  const inventory = new InventoryServer({ store, clock, agents });
  const ports = new PortWatch({ store, clock, agents, inventory });
  const tunnels = createTunnels(baseOf('tunnels'), agents);
  const loginFor = logins.authFor.bind(logins);
  const data: DataServer = new DataServer({
    ...baseOf('data'),
    lastBackups,
    adopted: adoptedVolumes,
    tunnels: tunnels.opener,
    ...planning.placement,
    loginFor,
    beforeMove: (signal) => restores.tester.giveWay('a move', signal),
  });
  const folders = { ...baseOf('folders'), tunnels: tunnels.opener };
  const nodeLosses = new NodeLosses({ ...folders, inventory });
  const images = new ImageServer({ ...baseOf('images'), agents, tunnels: tunnels.opener, companionOf: scratchIn });
  const usage = new UsageServer({ ...baseOf('usage'), agents, leader: deps.leader });
  const logs = new LogServer({ ...baseOf('logs'), agents, isRestricted: usesSwarmKeys });
  const paths = new PathChecks({ ...baseOf('paths'), agents });
  const cleanup = new CleanupServer({ ...baseOf('disks'), agents, remembered: rememberedServices });
  const proxy = new ProxyServer({
    ...baseOf('proxy'),
    checkTemplate,
    automation,
    agents,
    inventory,
    loginFor,
    changes: new StackChanges(clock),
    releases: RELEASES,
    connectLogs: () => createClient(Logs, connect()),
  });
  const alerts = managerAlerts({ ...deps, ...baseOf('alerts'), isPreview }, local);
  const connect = (): LocalChannel => new LocalChannel(local(), () => security.peer, { clock });
  const takeovers = new TakeoverServer({ ...baseOf('adoption'), agents, connect, tunnels: tunnels.opener, loginFor });
  const restores = new RestoreServer({
    ...baseOf('restores'),
    judgeEntry,
    nodeId: security.peer.nodeId,
    tunnels: tunnels.opener,
    replacer: data.replacer,
    usageOf: (nodeId) => usage.look().get(nodeId)?.usage,
    connectLogs: () => createClient(Logs, connect()),
  });
  const history =
    deps.history &&
    new HistoryKeeper({
      ...deps,
      ...deps.history,
      ...baseOf('history'),
      nodeId: security.peer.nodeId,
      identity: security,
      usage,
      requests: () => proxy.sites.readings(),
      alert: (problem) => alerts.report(problem),
    });
  const users = new ManagerUsers({
    ...deps,
    ...baseOf('users'),
    connect,
    offered: local,
    onBegin: history?.begin.bind(history),
  });
  const swarmBackups = new SwarmBackupServer({
    ...baseOf('backups'),
    ...security.peer,
    backupCrypto: deps.backupCrypto,
    tunnels: tunnels.opener,
    pieces: (signal) => createClient(Operator, connect()).backup({}, { signal }),
  });
  const [scheduler, rebalancer] = planning.components;
  const parts: readonly FeaturePart[] = [
    { name: 'explain', services: [planning.explain.service()] },
    { name: 'rebalance', services: [], onLeader: [rebalancer] },
    { name: 'jobs', services: [], onLeader: automation.jobs(baseOf('jobs').log) },
    { name: 'secret-versions', services: [], onLeader: [automation.rollout(baseOf('secret-versions').log)] },
    { name: 'adoption', services: [takeovers.service(), handbackService(data.shared)], onLeader: [takeovers] },
    { name: 'coordination', ...coordinationParts(baseOf('coordination')) },
    { name: 'variables', services: [variablesService(deps)] },
    {
      name: 'previews',
      services: [],
      onLeader: [new PreviewExpiry({ ...data.shared.deps, ...baseOf('previews'), connect })],
    },
    { name: 'stops', services: [], onLeader: [new StopOrder(baseOf('stops'))] },
    {
      name: 'deployments',
      services: [deployments.service()],
      onLeader: [deployments.history, deployments, deployments.releases],
    },
    { name: 'inventory', services: [inventory.service()], onLeader: [ports] },
    {
      name: 'data',
      services: [data.service(), data.checks()],
      onLeader: [data],
      readings: () => standbyReadings(data),
    },
    { name: 'folders', services: folderServices(folders), onLeader: [new FolderKeeper(folders)] },
    { name: 'restores', services: [restores.service()], onLeader: [restores] },
    { name: 'backups', services: [swarmBackups.service()], onLeader: [swarmBackups] },
    { name: 'logins', services: registryServices(deps), onLeader: [logins] },
    { name: 'logs', services: [logs.service()], onLeader: [logs] },
    { name: 'tunnels', services: [tunnels.service(), containerNamesService(store)] },
    { name: 'images', services: [images.service()] },
    {
      name: 'usage',
      services: [usage.service()],
      onEveryManager: usage,
      readings: () => usageReadings(usage.look(), store),
    },
    {
      name: 'alerts',
      services: alerts.services(),
      onEveryManager: alerts,
      findings: { reads: 'memory', find: () => alerts.findings() },
      readings: () => alertReadings(alerts),
    },
    {
      name: 'users',
      services: users.services(),
      onLeader: [new UsersOneOffs(baseOf('users'))],
      onEveryManager: users,
      findings: { reads: 'memory', find: () => users.findings() },
    },
    {
      name: 'paths',
      services: [paths.service()],
      onLeader: [paths],
      findings: { reads: 'memory', find: () => paths.findings },
    },
    {
      name: 'history',
      services: history ? [history.service()] : [],
      ...(history && { onEveryManager: history, findings: { reads: 'memory', find: () => history.findings() } }),
    },
    { name: 'disks', services: cleanup.services(), onLeader: [cleanup] },
    {
      name: 'certificates',
      services: [certificateService(deps)],
      onLeader: [
        new CertificateKeeper({
          ...deps,
          ...baseOf('certificates'),
          web: deps.outsideWeb ?? NO_WEB,
          answersChallenges: (name) => proxy.answersChallenges(name),
        }),
        new DnsOrders({
          ...baseOf('certificates'),
          crypto: deps.crypto,
          web: deps.outsideWeb ?? NO_WEB,
          nodeId: security.peer.nodeId,
          connectLogs: () => createClient(Logs, connect()),
        }),
      ],
    },
    { name: 'proxy', services: [proxy.service()], onLeader: [proxy] },
    { name: 'sites', services: [], onLeader: [proxy.sites], readings: () => proxy.sites.readings() },
  ];
  const ofFeatures = parts.flatMap(({ name, onLeader = [] }) =>
    onLeader.map((part) => ({
      run: supervised(deps.supervisor, name, (signal) => part.run(signal), isLostLeadership),
    })),
  );
  const services = parts.flatMap((part) => part.services.map((one) => reportingBugs(one, baseOf(part.name).log)));
  return {
    parts,
    services,
    onLeader: [scheduler, ...ofFeatures],
    logins,
    automation,
    planning,
    existingVolumes: data.existingVolumes,
    gate: createLossGate(planning.explain, data, nodeLosses),
    usage,
    paths,
    ports,
    users,
  };
}

export type Features = ReturnType<typeof createFeatures>;

/** Reports the unexpected errors of a service as bugs. The caller gets them too, but a node would only retry. */
export function reportingBugs(service: BoundService, log: FeatureLog): BoundService {
  if (!log.hasSupervisor) return service;
  const report = (error: unknown): never => {
    reportBug(log, error);
    throw error;
  };
  return mapHandlers(service, (handler, { methodKind }) => {
    if (methodKind === 'unary' || methodKind === 'client_streaming')
      return (request, context) => (async () => handler(request, context))().catch(report);
    return (request, context) =>
      relayUnchanged({
        open: () => handler(request, context) as AsyncIterable<unknown>,
        ended: (end) => typeof end === 'object' && report(end.error),
      });
  });
}

function servicesDeclaredIn(declared: DeclaredStack | undefined): readonly Pick<Service, 'id' | 'spec'>[] {
  return (
    declared?.items.flatMap(({ object }) => (object.case === 'service' ? { id: '', spec: object.value } : [])) ?? []
  );
}

export function createDeployments(deps: Omit<DeploymentDeps, 'rehearse' | 'permitsOf'>): DeploymentServer {
  return new DeploymentServer({
    ...deps,
    permitsOf,
    rehearse: (swarm, successorOf, signal) => rehearse(swarm, { ...deps, successorOf }, signal),
  });
}

export function createTunnels(
  { store, clock, random, log }: Pick<FeatureDeps, 'store' | 'clock' | 'random'> & { readonly log: FeatureLog },
  agents: AgentRequests,
): TunnelServer {
  return new TunnelServer({
    clock,
    random,
    log,
    node: (id) => store.view((tx) => tx.get('node', id)),
    task: (id) => store.view((tx) => tx.get('task', id)),
    offer: (nodeId, value) =>
      agents.listener(nodeId, 'takesTunnels')?.requests.push({ request: { case: 'tunnelOffer', value } }) === true,
  });
}

function standbyReadings(data: DataServer): readonly Reading[] {
  const help = 'How old the standby copy of a volume is. Infinite if it should have one, and has none.';
  return [...data.standbyAges()].map(([volume, ms]) => ({
    name: 'swarm_standby_age_seconds',
    help,
    labels: { volume },
    value: ms / 1_000,
  }));
}
