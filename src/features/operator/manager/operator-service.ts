import {
  create,
  ExamineResponseSchema,
  msFromDuration,
  Operator,
  type CreateDashboardLinkRequest,
  type Examination,
  type ExamineResponse,
  type ListFindingsResponse,
  type LostAddress,
  type NodeCopy,
  type ProblemReport,
} from '../../../api/index.js';
import { DAY_MS, invalid, refusal } from '../../../base/index.js';
import { bindService, type BoundService } from '../../../rpc/index.js';
import type { ReplicatedStore } from '../../../store/index.js';
import { askMember, type AskDeps } from './ask-members.js';
import { backupPieces, type BackupSourceDeps } from './backup-source.js';
import { countNodes, examination, type ManagerFigures, type SecurityFacts } from './examine.js';
import { listProblems } from './network-problems.js';
import { listCopiedNodes } from './node-copies.js';

/** Maximum number of members that are asked at once. In practice, a group has at most seven. */
const MEMBERS_MAX = 32;

export interface OperatorDeps extends AskDeps, BackupSourceDeps {
  readonly store: Pick<ReplicatedStore, 'save' | 'version' | 'view'>;
  readonly security: () => SecurityFacts;
  readonly figures: () => Promise<ManagerFigures>;
  /** By node id. */
  readonly networkProblems?: () => ReadonlyMap<string, ProblemReport>;
  readonly lostAddress?: (() => LostAddress | undefined) | undefined;
  readonly nodeCopies?: () => readonly NodeCopy[];
  readonly pathFindings?: () => Examination['pathFindings'];
  readonly portFindings?: () => Examination['portFindings'];
  readonly listFindings?: (fresh: boolean, signal: AbortSignal) => Promise<ListFindingsResponse>;
  /** Creates links to the dashboard; undefined if it is not served. */
  readonly dashboardLink?: DashboardLink;
}

const LINK_ROLES = ['view', 'operate', 'admin'] as const;

/** Creates a link to the dashboard for a person. */
export type DashboardLink = (
  grant: {
    readonly name: string;
    readonly role: (typeof LINK_ROLES)[number];
    readonly forMs: number;
  },
  isRoleGiven: boolean,
) => string;

/** Maximum duration of a dashboard session: a year. */
const SESSION_MS_MAX = 366 * DAY_MS;

/**
 * The Operator service. Every manager answers for itself, with or without a leader, so its calls must not be forwarded
 * to the leader.
 */
export function operatorService(deps: OperatorDeps): BoundService {
  const { listFindings } = deps;
  return bindService(Operator, {
    examine: async ({ askMembers }, { signal }) =>
      askMembers ? examineAll(deps, signal) : { self: await examineSelf(deps), members: [] },
    ...(listFindings && { listFindings: ({ fresh }, { signal }) => listFindings(fresh, signal) }),
    backup: (_request, { signal }) => backupPieces(deps, signal),
    createDashboardLink: async (request) => ({ url: linkFor(request, deps) }),
  });
}

/** Examines this manager and asks the others. */
export async function examineAll(deps: OperatorDeps, signal: AbortSignal): Promise<ExamineResponse> {
  const { memberId, members } = deps.group.status();
  const others = members.filter(({ raftId }) => raftId !== memberId).slice(0, MEMBERS_MAX);
  const answers = await Promise.all(others.map((member) => askMember(member, deps, signal)));
  // Examine this manager last, so that its data is not older than that of the others.
  return create(ExamineResponseSchema, { self: await examineSelf(deps), members: answers });
}

function linkFor(
  { name, operate, session, role: given }: CreateDashboardLinkRequest,
  { dashboardLink }: OperatorDeps,
): string {
  if (dashboardLink === undefined) {
    const remedy = 'start swarmd with --listen-dashboard, or run swarmctl dashboard';
    throw refusal(`this manager serves no dashboard: ${remedy}`);
  }
  if (name === '') throw invalid('name: must say who gets the link');
  const forMs = msFromDuration(session) ?? 0;
  if (forMs <= 0 || forMs > SESSION_MS_MAX) {
    throw invalid('session: must be a time of up to a year');
  }
  const role = LINK_ROLES.find((each) => each === given);
  if (role === undefined && given !== '') throw invalid(`role: must be one of ${LINK_ROLES.join(', ')}`);
  return dashboardLink({ name, role: role ?? (operate ? 'operate' : 'view'), forMs }, operate || role !== undefined);
}

async function examineSelf(deps: OperatorDeps): Promise<Examination> {
  const figures = await deps.figures();
  const { nodeId, clusterId } = deps.identity.current().peer;
  const security = deps.security();
  const { clock, version, group } = deps;
  const status = group.status();
  const { cluster, nodes, memberNodes } = deps.store.view((tx) => {
    const cluster = tx.get('cluster', clusterId);
    const memberNodes = new Map(status.members.map(({ nodeId }) => [nodeId, tx.get('node', nodeId)]));
    return { cluster, nodes: countNodes(tx, cluster, security.issuerOf), memberNodes };
  });
  const observed = examination({
    nowMs: clock.nowMs(),
    nodeId,
    clusterId,
    version,
    status,
    security,
    figures,
    cluster,
    nodes,
    networkProblems: deps.store.view((tx) => listProblems(tx, deps.networkProblems?.() ?? new Map())),
    copiedNodes: deps.store.view((tx) => listCopiedNodes(tx, deps.nodeCopies?.() ?? [])),
    pathFindings: deps.pathFindings?.() ?? [],
    portFindings: deps.portFindings?.() ?? [],
    memberNodes,
    lostAddress: deps.lostAddress?.(),
  });
  return deps.listeners === undefined ? observed : { ...observed, listeners: deps.listeners };
}
