import {
  create,
  msFromTimestamp,
  NodeProblemsSchema,
  stepsOf,
  type Examination,
  type NodeProblem,
  type NodeProblems,
  type ProblemReport,
} from '../../../api/index.js';
import { counted, remedy } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import type { Diagnosis } from './diagnosis.js';

/** Maximum number of problems in an examination: enough to act on. */
const LISTED_MAX = 50;

/** Lists the first problem of every node before the second of any, so that one node cannot hide the others. */
export function listProblems(tx: ReadTransaction, all: ReadonlyMap<string, ProblemReport>): NodeProblems {
  const reports = withRemovedNodesOnce(all);
  const listed = [...reports.keys()]
    .sort()
    .slice(0, LISTED_MAX)
    .flatMap((nodeId) => reports.get(nodeId)?.problems.map((problem, rank) => ({ nodeId, problem, rank })) ?? [])
    .sort((a, b) => a.rank - b.rank)
    .slice(0, LISTED_MAX)
    .map(({ nodeId, problem: { reason, remedy, steps, since, taskIds, removedNodeName } }) => {
      const hostname = tx.get('node', nodeId)?.description?.hostname ?? '';
      const removed = removedNodeName === undefined ? {} : { removedNodeName };
      return { nodeId, hostname, reason, remedy, steps, since, tasks: taskIds.length, ...removed };
    });
  const total = [...reports.values()].reduce((sum, report) => sum + report.total, 0);
  return create(NodeProblemsSchema, { listed, total: BigInt(total), nodes: reports.size });
}

/** Every node reports a removed one that still takes part. Only the first of these reports is kept. */
function withRemovedNodesOnce(reports: ReadonlyMap<string, ProblemReport>): ReadonlyMap<string, ProblemReport> {
  const named = new Set<string | undefined>();
  const kept = new Map<string, ProblemReport>();
  for (const [nodeId, report] of reports) {
    const problems = report.problems.filter(({ removedNodeName: name }) => name === undefined || !named.has(name));
    for (const { removedNodeName } of problems) named.add(removedNodeName);
    const total = report.total - (report.problems.length - problems.length);
    if (total > 0) kept.set(nodeId, { problems, total });
  }
  return kept;
}

export function diagnoseNetworks(leader: Examination | undefined): readonly Diagnosis[] {
  if (leader?.networkProblems === undefined) return [];
  const { listed, total, nodes } = leader.networkProblems;
  const findings = listed.map(findingOf);
  if (total > listed.length) {
    findings.push({
      severity: 'warning',
      code: 'more-network-problems',
      subject: '',
      what: `${nodes === 1 ? '1 node has' : `${nodes} nodes have`} ${total} network problems in all`,
      why: `only ${listed.length} of them are listed`,
      ...remedy("fix those first; the leader's metric swarm_node_network_problems names every node"),
    });
  }
  return findings;
}

function findingOf(problem: NodeProblem): Diagnosis {
  const { nodeId, hostname, reason, since, tasks, removedNodeName } = problem;
  if (removedNodeName !== undefined) {
    return {
      severity: 'warning',
      code: 'removed-node-active',
      subject: removedNodeName,
      what: `node ${removedNodeName} was removed from the swarm, and may still run its tasks`,
      why: reason,
      ...remedy({ steps: stepsOf(problem) }),
      sinceMs: msFromTimestamp(since),
    };
  }
  const name = hostname || nodeId;
  const affected = tasks === 0 ? '' : ` that affects ${counted(tasks, 'task')}`;
  return {
    severity: 'warning',
    code: 'network-problem',
    subject: name,
    what: `node ${name} has a network problem${affected}`,
    why: reason,
    ...remedy({ steps: stepsOf(problem) }),
    nodeId,
    sinceMs: msFromTimestamp(since),
    detail: msFromTimestamp(since).toFixed(0),
  };
}
