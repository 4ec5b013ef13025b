import type { MessageInitShape } from '@bufbuild/protobuf';

import {
  create,
  durationFromMs,
  ExaminationSchema,
  IssuanceStatus_State,
  NodeCountsSchema,
  nodeName,
  NodeStatus_State,
  timestampFromMs,
  type Cluster,
  type Examination,
  type LostAddress,
  type Node,
  type NodeCounts,
  type NodeProblems,
} from '../../../api/index.js';
import type { GroupStatus } from '../../../consensus/group/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { LOG_FAULT_LABEL } from '../model/labels.js';

/** Maximum number of names of one kind in a response: enough to act on. */
const NAMES_MAX = 20;

/** States of a certificate that was requested but not issued. */
const UNSIGNED: ReadonlySet<IssuanceStatus_State | undefined> = new Set([
  IssuanceStatus_State.PENDING,
  IssuanceStatus_State.RENEW,
  IssuanceStatus_State.FAILED,
]);

/** Facts about a manager's certificates and keys. Times are those of `Clock.nowMs`. */
export interface SecurityFacts {
  readonly certificateBeginsMs: number;
  readonly certificateExpiresMs: number;
  readonly rootExpiresMs: number;
  /** Whether the node key is encrypted with an unlock key. */
  readonly lockedAtRest: boolean;
  /** Subject and public key of the first certificate in a bundle, as DER. */
  readonly issuerOf: (bundle: Uint8Array) => { readonly subject: Uint8Array; readonly publicKey: Uint8Array };
}

/** Measurements of a manager on its machine. */
export interface ManagerFigures {
  /** Newest measurements of disk syncs. If `count` is 0, there are none yet. */
  readonly sync: { readonly count: number; readonly medianMs: number; readonly maxMs: number };
  readonly freeBytes: bigint;
  /** Longest time for which the event loop was recently blocked. */
  readonly loopDelayMaxMs: number;
}

/** All inputs of an examination. */
export interface Observed {
  readonly nowMs: number;
  readonly nodeId: string;
  readonly clusterId: string;
  readonly version: string;
  readonly status: GroupStatus;
  readonly security: SecurityFacts;
  readonly figures: ManagerFigures;
  readonly cluster: Cluster | undefined;
  readonly nodes: NodeCounts;
  readonly networkProblems: NodeProblems;
  readonly copiedNodes: Examination['copiedNodes'];
  readonly pathFindings: Examination['pathFindings'];
  readonly portFindings: Examination['portFindings'];
  /** By node id. */
  readonly memberNodes: ReadonlyMap<string, Node | undefined>;
  readonly lostAddress: LostAddress | undefined;
}

/** A manager's report about itself. */
export function examination(observed: Observed): Examination {
  const { status, security, figures, cluster } = observed;
  const self = status.members.find(({ raftId }) => raftId === status.memberId);
  return create(ExaminationSchema, {
    nodeId: observed.nodeId,
    clusterId: observed.clusterId,
    addr: self?.addr ?? '',
    version: observed.version,
    now: timestampFromMs(observed.nowMs),
    ...raftState(status, observed.memberNodes),
    ...(observed.lostAddress && { lostAddress: observed.lostAddress }),
    certificateBegins: timestampFromMs(security.certificateBeginsMs),
    certificateExpires: timestampFromMs(security.certificateExpiresMs),
    rootExpires: timestampFromMs(security.rootExpiresMs),
    lockedAtRest: security.lockedAtRest,
    autolock: cluster?.spec?.encryptionConfig?.autoLockManagers ?? false,
    rootRotation: cluster?.rootCa?.rootRotation !== undefined,
    diskSyncs: BigInt(figures.sync.count),
    diskSyncMedian: durationFromMs(figures.sync.medianMs),
    diskSyncMax: durationFromMs(figures.sync.maxMs),
    diskFreeBytes: figures.freeBytes,
    loopDelayMax: durationFromMs(figures.loopDelayMaxMs),
    nodes: observed.nodes,
    networkProblems: observed.networkProblems,
    copiedNodes: observed.copiedNodes,
    pathFindings: observed.pathFindings,
    portFindings: observed.portFindings,
  });
}

function raftState(
  status: GroupStatus,
  nodes: Observed['memberNodes'],
): MessageInitShape<typeof ExaminationSchema> & object {
  const { memberId, role, leaderId, term, committedIndex, appliedIndex, lastIndex, snapshotIndex } = status;
  return {
    raftId: memberId,
    role,
    leaderId,
    term,
    committedIndex,
    appliedIndex,
    lastIndex,
    snapshotIndex,
    lostQuorum: status.hasLostQuorum,
    outsiders: [...(status.outsiders ?? [])],
    seen: status.members.map(({ raftId, nodeId, addr, reachable, program, matchIndex, replicationFault }) => ({
      raftId,
      nodeId,
      addr,
      reachable,
      program,
      matchIndex: matchIndex ?? 0n,
      replicationFault: replicationFault ?? '',
      hostname: nodes.get(nodeId)?.description?.hostname ?? '',
      logFault: nodes.get(nodeId)?.description?.engine?.labels[LOG_FAULT_LABEL] ?? '',
    })),
  };
}

/** Counts nodes by their condition, as far as the store knows. */
export function countNodes(
  tx: ReadTransaction,
  cluster: Cluster | undefined,
  issuerOf: SecurityFacts['issuerOf'],
): NodeCounts {
  const nodes = tx.find('node', by.all());
  const notReady = nodes.filter(({ status }) => status?.state !== NodeStatus_State.READY);
  const awaiting = nodesAwaitingRotation(nodes, cluster, issuerOf);
  const unsigned = nodes.filter(({ certificate }) => UNSIGNED.has(certificate?.status?.state));
  return create(NodeCountsSchema, {
    total: nodes.length,
    notReady: notReady.length,
    notReadyNames: namesOf(notReady),
    awaitingRotation: awaiting.length,
    awaitingRotationNames: namesOf(awaiting),
    awaitingCertificate: unsigned.length,
    awaitingCertificateNames: namesOf(unsigned),
  });
}

function nodesAwaitingRotation(
  nodes: readonly Node[],
  cluster: Cluster | undefined,
  issuerOf: SecurityFacts['issuerOf'],
): readonly Node[] {
  const rotation = cluster?.rootCa?.rootRotation;
  if (rotation === undefined) return [];
  const issuer = issuerOf(rotation.caCert);
  return nodes.filter(({ description }) => {
    const tlsInfo = description?.tlsInfo;
    return !(
      tlsInfo !== undefined &&
      Buffer.compare(tlsInfo.certIssuerPublicKey, issuer.publicKey) === 0 &&
      Buffer.compare(tlsInfo.certIssuerSubject, issuer.subject) === 0
    );
  });
}

function namesOf(nodes: readonly Node[]): string[] {
  return nodes.slice(0, NAMES_MAX).map(nodeName).sort();
}
