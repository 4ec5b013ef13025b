import type { ExternalCA, NodeSpec_Availability, RootCA } from '../api/index.js';
import {
  Code,
  contained,
  featureLog,
  runTogether,
  SwarmError,
  type Clock,
  type Component,
  type Logger,
  type Random,
  type Supervisor,
} from '../base/index.js';
import { generateUnlockKey, type SecurityConfig } from '../ca/index.js';
import type { RaftGroup } from '../consensus/group/index.js';
import { firstNodeOf } from '../features/data/model/index.js';
import { updateHoldOf } from '../features/deployments/manager/index.js';
import { withPortWait } from '../features/proxy/model/port-wait.js';
import { startGate } from '../features/start-order/manager/start-order.js';
import { migrate } from '../migrations/index.js';
import { NO_CSI_PLUGINS, type CsiPlugins } from '../rpc/index.js';
import type { MemoryStore } from '../store/index.js';
import { ensureOwnNode, ensurePredefinedNetworks, newCluster, newIngressNetwork } from './cluster-objects.js';
import { CsiManager } from './csi/index.js';
import { shedExcessTasks } from './excess-tasks.js';
import { KeyManager } from './key-manager/index.js';
import { NO_CLUSTER } from './no-cluster.js';
import { createOrchestrators, type FirstNodeRule, type HoldRule, type PortWaitRule } from './orchestrator/index.js';
import { RoleManager } from './role-manager/index.js';

/** Settings that the first manager gives a new cluster. */
export interface NewClusterOptions {
  readonly rootCa: RootCA;
  readonly autoLock: boolean;
  readonly defaultAddressPool: readonly string[];
  readonly subnetSize: number;
  readonly dataPathPort: number;
  readonly externalCas?: readonly ExternalCA[];
  readonly encrypt?: boolean | undefined;
}

export interface LeaderDeps {
  readonly store: MemoryStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly supervisor?: Supervisor | undefined;
  readonly heapBytes: number | undefined;
  readonly group: RaftGroup;
  readonly security: SecurityConfig;
  /** Address at which other managers reach this one. */
  readonly advertiseAddr: () => string;
  readonly availability: NodeSpec_Availability;
  /** For a new cluster only. */
  readonly newCluster: NewClusterOptions | undefined;
  /** CSI plugins of this machine; undefined if it has none. */
  readonly csiPlugins: CsiPlugins | undefined;
  /** Components behind services that every manager offers; only the leader runs them. */
  readonly services: readonly Component[];
  /** Called once the stored objects have today's form. */
  readonly onMigrated: () => void;
  /** Called once the cluster object exists. */
  readonly onStarted: () => void;
}

/** Runs everything that only the leader does, until the signal aborts or a component fails. */
export async function runLeader(deps: LeaderDeps, signal: AbortSignal): Promise<void> {
  const { store, clock, random, log, group, supervisor } = deps;
  await migrate({ store, random, log: featureLog(supervisor, 'migrations', log) });
  await shedExcessTasks(deps, signal);
  signal.throwIfAborted();
  deps.onMigrated();
  await ensureCluster(deps);
  deps.onStarted();
  const base = { store, clock, random, log };
  const portWaitRule: PortWaitRule = (tx, task) => contained(supervisor, 'proxy', () => withPortWait(tx, task)) ?? task;
  const firstNodeRule: FirstNodeRule = (tx, service) => contained(supervisor, 'data', () => firstNodeOf(tx, service));
  const holdRule: HoldRule = (tx, service) => contained(supervisor, 'deployments', () => updateHoldOf(tx, service));
  const components: readonly Component[] = [
    ...createOrchestrators({
      ...base,
      heapBytes: deps.heapBytes,
      supervisor,
      startGate,
      portWaitRule,
      firstNodeRule,
      holdRule,
    }),
    new KeyManager(base),
    new RoleManager({ ...base, group }),
    new CsiManager({ store, clock, log, plugins: deps.csiPlugins ?? NO_CSI_PLUGINS }),
    ...deps.services,
  ];
  await runTogether(
    signal,
    components.map((component) => (inner: AbortSignal) => component.run(inner)),
  );
}

/** Creates the cluster and this manager's own node where they are missing. */
async function ensureCluster(deps: LeaderDeps): Promise<void> {
  const { store, security, random, newCluster: fresh, group } = deps;
  const { nodeId, clusterId } = security.peer;
  await store.update((tx) => {
    if (tx.get('cluster', clusterId) === undefined) {
      if (fresh === undefined) throw noCluster();
      const unlockKey = fresh.autoLock ? generateUnlockKey(random) : undefined;
      tx.create('cluster', newCluster({ ...fresh, clusterId, unlockKey }));
      tx.create('network', newIngressNetwork(random, fresh.encrypt));
    }
    ensurePredefinedNetworks(tx, random);
    ensureOwnNode(tx, {
      nodeId,
      certificatePem: security.current().certificatePem,
      availability: deps.availability,
      raftId: group.status().memberId,
      addr: deps.advertiseAddr(),
      dataPathPort: tx.get('cluster', clusterId)?.VXLANUDPPort ?? 0,
    });
  });
}

/** Neither this manager's log nor another manager has the cluster. */
export function noCluster(): SwarmError {
  const details = { kind: NO_CLUSTER };
  return new SwarmError(Code.DATA_LOSS, 'the log holds no cluster: it was never completely created', { details });
}
