import {
  create,
  CertificateSchema,
  ClusterSchema,
  durationFromMs,
  ENCRYPTED_OPTION,
  EncryptionKeySchema,
  IssuanceStatus_State,
  DEFAULT_VXLAN_PORT,
  DriverSchema,
  IPAMOptionsSchema,
  ManagerStatusSchema,
  NetworkSchema,
  NodeRole,
  NodeSchema,
  type NodeSpec_Availability,
  NodeSpec_Membership,
  OVERLAY_DRIVER,
  PREDEFINED_NETWORK_LABEL,
  PREDEFINED_NETWORKS,
  RaftMemberStatus_Reachability,
  type Cluster,
  type ExternalCA,
  type ManagerStatus,
  type Network,
  type Node,
  type RootCA,
} from '../api/index.js';
import { newId, type Random } from '../base/index.js';
import { KEEP_IMAGES_DEFAULT, KEEP_IMAGES_LABEL } from '../features/disks/model/index.js';
import { NETWORK_OPTIONS_LABEL } from '../features/encryption/model/labels.js';
import { by, type WriteTransaction } from '../store/index.js';

/** Settings of a new cluster. Source: SwarmKit. */
const DEFAULTS = {
  taskHistoryRetentionLimit: 5n,
  snapshotInterval: 10_000n,
  keepOldSnapshots: 0n,
  logEntriesForSlowFollowers: 500n,
  heartbeatTick: 1,
  electionTick: 10,
  heartbeatPeriodMs: 5_000,
  nodeCertExpiryMs: 2160 * 3_600_000,
} as const;

/** Name of the only cluster object. */
export const CLUSTER_NAME = 'default';

/** Subsystem of the key that unlocks managers. */
export const MANAGER_SUBSYSTEM = 'swarm-manager';

/** Facts that the first manager sets for a new cluster. */
export interface NewClusterFacts {
  readonly clusterId: string;
  readonly rootCa: RootCA;
  readonly defaultAddressPool: readonly string[];
  readonly subnetSize: number;
  readonly dataPathPort: number;
  /** Encrypts the managers' files at rest. If undefined, autolock is off. */
  readonly unlockKey: Uint8Array | undefined;
  readonly externalCas?: readonly ExternalCA[];
  /** Whether its networks are encrypted. Undefined: they are not, but nobody has chosen that. */
  readonly encrypt?: boolean | undefined;
}

export function newCluster(facts: NewClusterFacts): Cluster {
  const networkOptions = facts.encrypt === true ? { [NETWORK_OPTIONS_LABEL]: ENCRYPTED_OPTION } : undefined;
  return create(ClusterSchema, {
    id: facts.clusterId,
    rootCa: facts.rootCa,
    defaultAddressPool: [...facts.defaultAddressPool],
    subnetSize: facts.subnetSize,
    VXLANUDPPort: facts.dataPathPort === 0 ? DEFAULT_VXLAN_PORT : facts.dataPathPort,
    acceptsClearText: facts.encrypt === false,
    unlockKeys:
      facts.unlockKey === undefined
        ? []
        : [create(EncryptionKeySchema, { subsystem: MANAGER_SUBSYSTEM, key: facts.unlockKey })],
    spec: {
      annotations: { name: CLUSTER_NAME, labels: { [KEEP_IMAGES_LABEL]: KEEP_IMAGES_DEFAULT, ...networkOptions } },
      orchestration: { taskHistoryRetentionLimit: DEFAULTS.taskHistoryRetentionLimit },
      raft: {
        snapshotInterval: DEFAULTS.snapshotInterval,
        keepOldSnapshots: DEFAULTS.keepOldSnapshots,
        logEntriesForSlowFollowers: DEFAULTS.logEntriesForSlowFollowers,
        heartbeatTick: DEFAULTS.heartbeatTick,
        electionTick: DEFAULTS.electionTick,
      },
      dispatcher: { heartbeatPeriod: durationFromMs(DEFAULTS.heartbeatPeriodMs) },
      caConfig: {
        nodeCertExpiry: durationFromMs(DEFAULTS.nodeCertExpiryMs),
        externalCas: [...(facts.externalCas ?? [])],
      },
      encryptionConfig: { autoLockManagers: facts.unlockKey !== undefined },
    },
  });
}

/** Name of the network for ports published in ingress mode. Source: SwarmKit. */
const INGRESS_NAME = 'ingress';

/** Network for ports published in ingress mode. The allocator fills in its drivers and addresses. */
export function newIngressNetwork(random: Random, isEncrypted = false): Network {
  return create(NetworkSchema, {
    id: newId(random),
    spec: {
      annotations: { name: INGRESS_NAME },
      ingress: true,
      driverConfig: create(
        DriverSchema,
        isEncrypted ? { name: OVERLAY_DRIVER, options: { [ENCRYPTED_OPTION]: '' } } : {},
      ),
      ipam: create(IPAMOptionsSchema, { driver: create(DriverSchema) }),
    },
  });
}

/** Creates the swarm's objects for the engines' predefined networks where they are missing. */
export function ensurePredefinedNetworks(tx: WriteTransaction, random: Random): void {
  for (const { name, driver } of PREDEFINED_NETWORKS) {
    if (tx.find('network', by.name(name)).length > 0) continue;
    const spec = {
      annotations: { name, labels: { [PREDEFINED_NETWORK_LABEL]: 'true' } },
      driverConfig: create(DriverSchema, { name: driver }),
    };
    tx.create('network', create(NetworkSchema, { id: newId(random), spec }));
  }
}

export interface OwnNodeFacts {
  readonly nodeId: string;
  readonly certificatePem: string;
  readonly availability: NodeSpec_Availability;
  readonly raftId: bigint;
  readonly addr: string;
  /** VXLAN port of the cluster; 0 means the default port. */
  readonly dataPathPort: number;
}

/** Creates this manager's own node in a new cluster, or updates its manager status. */
export function ensureOwnNode(tx: WriteTransaction, facts: OwnNodeFacts): void {
  const managerStatus = create(ManagerStatusSchema, {
    raftId: facts.raftId,
    addr: facts.addr,
    leader: true,
    reachability: RaftMemberStatus_Reachability.REACHABLE,
  });
  const known = tx.get('node', facts.nodeId);
  if (known === undefined) tx.create('node', newManagerNode(facts, managerStatus));
  else if (!sameStatus(known.managerStatus, managerStatus)) tx.update('node', { ...known, managerStatus });
}

function newManagerNode(facts: OwnNodeFacts, managerStatus: ManagerStatus): Node {
  return create(NodeSchema, {
    id: facts.nodeId,
    role: NodeRole.MANAGER,
    VXLANUDPPort: facts.dataPathPort === 0 ? DEFAULT_VXLAN_PORT : facts.dataPathPort,
    spec: {
      desiredRole: NodeRole.MANAGER,
      membership: NodeSpec_Membership.ACCEPTED,
      availability: facts.availability,
    },
    certificate: create(CertificateSchema, {
      cn: facts.nodeId,
      role: NodeRole.MANAGER,
      certificate: new TextEncoder().encode(facts.certificatePem),
      status: { state: IssuanceStatus_State.ISSUED },
    }),
    managerStatus,
  });
}

function sameStatus(a: ManagerStatus | undefined, b: ManagerStatus): boolean {
  return a?.raftId === b.raftId && a.addr === b.addr && a.leader === b.leader && a.reachability === b.reachability;
}
