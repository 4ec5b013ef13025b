import {
  create,
  NodeRole,
  NodeSpecSchema,
  NodeSpec_Membership,
  NodeStatus_State,
  TaskState,
  taskState,
  timestampFromMs,
  TaskStatusSchema,
  type Cluster,
  type ListNodesRequest,
  type Node,
  type NodeSpec,
  type Task,
  type Version,
  noteRead,
  seenAt,
} from '../../api/index.js';
import { Code, Pace, refusal, SwarmError } from '../../base/index.js';
import { managerStatusOf, type GroupMember } from '../../consensus/group/index.js';
import { recordLostNode, withLostNode } from '../../specs/lost-nodes.js';
import { by, isTooLarge, type ReadTransaction, type WriteTransaction } from '../../store/index.js';
import { admitNode } from './admission.js';
import { withRemoved } from './blacklist.js';
import { commit, required, written, type ControlContext, type Handlers } from './deps.js';
import { missing, notFound } from './errors.js';
import { choice, firstChoice, hasLabels, oneOf, passing, startsWithAny } from './filters.js';
import { checkKnownValues } from './known-values.js';
import { CLUSTER_NAME } from './validate-cluster.js';

/**
 * Maximum number of tasks orphaned in the transaction that removes their node. If there are more, or if they are too
 * large for one transaction, they are orphaned in batches first.
 */
const ORPHANS_PER_REMOVAL_MAX = 50;

/** Maximum number of attempts to remove a node that keeps getting new tasks. */
const REMOVALS_MAX = 10;

/** Clients show this text. Source: SwarmKit. */
const ORPHANED_MESSAGE = 'Task belonged to a node that has been deleted';

export function nodeHandlers(control: ControlContext): Handlers<'getNode' | 'listNodes' | 'updateNode' | 'removeNode'> {
  return {
    getNode: async ({ nodeId }) => {
      if (nodeId === '') throw missing('node_id');
      const node = noteRead(control.store.view((tx) => required(tx, 'node', nodeId)));
      return { node: withManagerStatus(control, [node])[0] as Node };
    },
    listNodes: async ({ filters }, { signal }) => {
      const candidates = control.store.view((tx) => tx.find('node', nodeFinder(filters)));
      const nodes = await passing(control, signal, candidates, nodeChecks(filters));
      return { nodes: withManagerStatus(control, nodes.map(noteRead)) };
    },
    updateNode: async ({ nodeId, nodeVersion, spec }, call) => {
      if (nodeId === '' || nodeVersion === undefined || spec === undefined) {
        throw missing('node_id', 'node_version', 'spec');
      }
      checkKnownValues(NodeSpecSchema, spec);
      return await commit(control, call, (tx) => {
        const old = required(tx, 'node', nodeId);
        if (old.spec?.desiredRole === NodeRole.MANAGER && spec.desiredRole === NodeRole.WORKER) {
          checkDemotion(control, tx, old);
        }
        admitNode(tx, old, { ...old, spec });
        tx.update('node', withSpec(old, spec, nodeVersion));
        return { node: written(tx, 'node', nodeId) };
      });
    },
    removeNode: async ({ nodeId, force, lose }, call) => {
      if (nodeId === '') throw missing('node_id');
      const node = control.store.view((tx) => required(tx, 'node', nodeId));
      checkRemoval(control, node, force);
      await control.gate?.checkNodeRemoval(node, lose, call.signal);
      for (let attempt = 0; attempt < REMOVALS_MAX; attempt++) {
        if (await isRemoved(commit(control, call, (tx) => removeNode(control, tx, nodeId, force)))) return {};
        await orphanTasks(control, nodeId, force, call.signal);
      }
      throw refusal(`node ${nodeId} keeps getting new tasks: drain it before you remove it`);
    },
  };
}

function withSpec(old: Node, spec: NodeSpec, version: Version): Node {
  return { ...old, meta: seenAt(old, version), spec };
}

/** Nodes with their current status in the Raft group. Drops the stored manager status of nodes that are not members. */
function withManagerStatus({ raft }: ControlContext, nodes: readonly Node[]): Node[] {
  if (raft === undefined) return [...nodes];
  const members = new Map(raft.status().members.map((member) => [member.nodeId, member]));
  return nodes.map((node) => {
    const member = members.get(node.id);
    if (member !== undefined) return { ...node, managerStatus: managerStatusOf(member) };
    if (node.managerStatus === undefined) return node;
    const { managerStatus: _stale, ...rest } = node;
    return rest;
  });
}

function memberOf({ raft }: ControlContext, nodeId: string): GroupMember | undefined {
  return raft?.status().members.find((member) => member.nodeId === nodeId);
}

type NodeFilters = ListNodesRequest['filters'];

function nodeFinder(filters: NodeFilters): ReturnType<typeof firstChoice> {
  return firstChoice([
    choice(filters?.names, by.name),
    choice(filters?.namePrefixes, by.namePrefix),
    choice(filters?.idPrefixes, by.idPrefix),
    choice(filters?.roles, by.role),
    choice(filters?.memberships, by.membership),
  ]);
}

/** Filters by name compare hostnames, not the names in the annotations. */
function nodeChecks(filters: NodeFilters): Parameters<typeof passing<Node>>[3] {
  return [
    oneOf(filters?.names, (node: Node) => node.description?.hostname),
    startsWithAny(filters?.namePrefixes, (node: Node) => node.description?.hostname),
    startsWithAny(filters?.idPrefixes, (node: Node) => node.id),
    hasLabels(filters?.labels, (node: Node) => node.description?.engine?.labels),
    hasLabels(filters?.nodeLabels, (node: Node) => node.spec?.annotations?.labels),
    oneOf(filters?.roles, (node: Node) => node.role),
    oneOf(filters?.memberships, (node: Node) => node.spec?.membership ?? NodeSpec_Membership.PENDING),
  ];
}

function checkDemotion(control: ControlContext, tx: ReadTransaction, node: Node): void {
  const staysManager = (other: Node): boolean => other.id !== node.id && other.spec?.desiredRole === NodeRole.MANAGER;
  if (!tx.find('node', by.role(NodeRole.MANAGER)).some(staysManager)) {
    throw refusal('attempting to demote the last manager of the swarm');
  }
  if (control.raft === undefined) throw notFound("can't find manager in raft memberlist");
  const member = memberOf(control, node.id);
  // A promoted node that has not joined the Raft group can always be demoted: that only cancels the promotion.
  if (member !== undefined && !control.raft.canRemoveMember(member.raftId)) {
    throw refusal("can't remove member from the raft: this would result in a loss of quorum");
  }
}

function checkRemoval(control: ControlContext, node: Node, force: boolean): void {
  if (node.spec?.desiredRole === NodeRole.MANAGER && control.raft === undefined) {
    throw refusal(`node ${node.id} is a manager but cannot access node information from the raft memberlist`);
  }
  // A demoted node stays a Raft member for a while, whatever its desired role.
  if (memberOf(control, node.id) !== undefined) {
    throw refusal(
      `node ${node.id} is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal`,
    );
  }
  if (!force && node.status?.state === NodeStatus_State.READY) {
    throw refusal(`node ${node.id} is not down and can't be removed`);
  }
}

/** False if the node has too many tasks for one transaction, or too large ones. */
async function isRemoved(removal: Promise<boolean>): Promise<boolean> {
  try {
    return await removal;
  } catch (error) {
    if (isTooLarge(error)) return false;
    throw error;
  }
}

/** Returns false if the node has too many tasks. */
function removeNode(control: ControlContext, tx: WriteTransaction, nodeId: string, force: boolean): boolean {
  const node = required(tx, 'node', nodeId);
  checkRemoval(control, node, force);
  const tasks = unfinishedTasks(tx, nodeId);
  if (tasks.length > ORPHANS_PER_REMOVAL_MAX) return false;
  const nowMs = control.clock.nowMs();
  tx.update('cluster', withLostNode(withRemoved(onlyCluster(tx), node, nowMs), node, tasks, nowMs));
  for (const task of tasks) tx.update('task', orphaned(task, nowMs));
  tx.remove('node', nodeId);
  return true;
}

function onlyCluster(tx: ReadTransaction): Cluster {
  const [cluster, ...others] = tx.find('cluster', by.name(CLUSTER_NAME));
  if (cluster === undefined || others.length > 0) {
    throw new SwarmError(Code.INTERNAL, 'could not fetch cluster object');
  }
  return cluster;
}

function unfinishedTasks(tx: ReadTransaction, nodeId: string): readonly Task[] {
  return tx.find('task', by.node(nodeId)).filter((task) => taskState(task) < TaskState.COMPLETE);
}

function orphaned(task: Task, nowMs: number): Task {
  return {
    ...task,
    status: create(TaskStatusSchema, {
      timestamp: timestampFromMs(nowMs),
      state: TaskState.ORPHANED,
      message: ORPHANED_MESSAGE,
    }),
  };
}

/** Orphans the tasks of a removable node in batches. */
async function orphanTasks(
  control: ControlContext,
  nodeId: string,
  force: boolean,
  signal: AbortSignal,
): Promise<void> {
  const tasks = control.store.view((tx) => {
    checkRemoval(control, required(tx, 'node', nodeId), force);
    return unfinishedTasks(tx, nodeId);
  });
  await control.store.batch(async (batch) => {
    const pace = new Pace(control.clock, signal);
    batch.update((tx) => recordLostNode(tx, nodeId, tasks));
    for (const { id } of tasks) {
      if (pace.isDue()) await pace.rest();
      batch.update((tx) => {
        const task = tx.get('task', id);
        if (task === undefined || taskState(task) >= TaskState.COMPLETE) return;
        tx.update('task', orphaned(task, control.clock.nowMs()));
      });
    }
  });
}
