import {
  hasEnded,
  isDown,
  msFromTimestamp,
  nodeFindingId,
  nodeName,
  NodeRole,
  NodeStatus_State,
  shortenReported,
  TaskState,
  taskState,
  updatedMs,
  type Finding,
  type Node,
  type Task,
} from '../../../api/index.js';
import { argv, listOf, remedy, type Pace } from '../../../base/index.js';
import { CRON_OF_LABEL } from '../../../specs/labels.js';
import { lossesOf } from '../../labels/model/label-losses.js';
import { stockManagers, stockManagersWords } from '../../../specs/node-programs.js';
import { by, type ReadTransaction, type Store } from '../../../store/index.js';
import { HOLD_LABEL } from '../../automation/model/index.js';
import { lastBackups } from '../../backups/model/index.js';
import { remedyForNode, removalRemedy } from '../../data/manager/index.js';
import { loginLosses } from '../../logins/model/index.js';
import { stoppedManagerRemedy } from '../../operator/manager/index.js';
import { JOIN_FAILURE_LABEL } from '../../operator/model/labels.js';

/** After an election, the state of every node is unknown until it has found the new leader. */
const UNKNOWN_MS = 10_000;

export function holdFindings(tx: ReadTransaction): readonly Finding[] {
  const [cluster] = tx.find('cluster', by.all());
  const since = cluster?.spec?.annotations?.labels[HOLD_LABEL];
  if (since === undefined) return [];
  return [
    {
      id: 'hold',
      severity: 'warning',
      code: 'on-hold',
      subject: '',
      what: 'automation is on hold',
      why: 'no cron job starts, no new secret or config is rolled out, no stack rolls back, and old images stay',
      ...remedy(argv`swarmctl cluster release`),
      sinceMs: Date.parse(since) || msFromTimestamp(cluster?.meta?.updatedAt),
    },
  ];
}

export function stockManagerFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  const managers = stockManagers(tx.find('node', by.all())).map(nodeName).sort();
  if (managers.length === 0) return [];
  const all = tx
    .find('service', by.all())
    .filter(({ spec }) => spec?.annotations?.labels[CRON_OF_LABEL] === undefined)
    .map(({ spec }) => ({ name: spec?.annotations?.name ?? '', losses: lossesOf(spec, loginLosses(tx, spec)) }));
  const losses = all.flatMap(({ name, losses: own }) => own.map((loss) => ({ loss, name })));
  if (losses.length === 0) return [];
  const lines = [...Map.groupBy(losses, ({ loss }) => loss)].map(([loss, services]) => {
    return `for ${listOf(services.map(({ name }) => name))}, ${loss}`;
  });
  return [
    {
      id: 'older-managers',
      severity: 'warning',
      code: 'older-managers',
      subject: '',
      what: stockManagersWords(managers),
      why: `while such a manager leads: ${lines.sort().join('; ')}`,
      ...remedy('run swarmd there, or:', argv`swarmctl node demote ${managers}`),
      sinceMs: nowMs,
    },
  ];
}

export async function nodeFindings(
  store: Pick<Store, 'view'>,
  node: Node,
  { nowMs, pace }: { readonly nowMs: number; readonly pace: Pace },
): Promise<readonly Finding[]> {
  const state = node.status?.state ?? NodeStatus_State.UNKNOWN;
  if (state === NodeStatus_State.READY) return joinFindings(node);
  if (state === NodeStatus_State.UNKNOWN && nowMs - updatedMs(node) < UNKNOWN_MS) return [];
  const why = await whereTasksWent(store, node, pace);
  return [store.view((tx) => notReadyFinding(tx, node, why))];
}

function notReadyFinding(tx: ReadTransaction, node: Node, why: string): Finding {
  const leader = tx.find('node', by.role(NodeRole.MANAGER)).find((one) => one.managerStatus?.leader)?.managerStatus;
  const subject = nodeName(node);
  return {
    id: nodeFindingId(node.id),
    severity: 'warning',
    code: 'nodes-not-ready',
    subject,
    what: `node ${subject} is ${node.status?.state === NodeStatus_State.DOWN ? 'down' : 'not ready'}`,
    why,
    ...remedy(
      'check that its daemon runs, has disk space, and reaches its engine and a manager',
      leader &&
        node.managerStatus === undefined &&
        remedy(
          'if all managers have new addresses, set those first, and then run on this node:',
          argv`swarmd set-address --manager ${leader.addr}`,
        ),
      node.managerStatus !== undefined && stoppedManagerRemedy(hasAutolock(tx)),
      isDown(node) ? remedyForNode(tx, node.id, lastBackups(tx)) : removalRemedy(tx, node),
    ),
    sinceMs: updatedMs(node),
    nodeId: node.id,
  };
}

function hasAutolock(tx: ReadTransaction): boolean {
  return tx.find('cluster', by.all())[0]?.spec?.encryptionConfig?.autoLockManagers === true;
}

function joinFindings(node: Node): readonly Finding[] {
  const failure = node.description?.engine?.labels[JOIN_FAILURE_LABEL];
  if (failure === undefined || node.spec?.desiredRole !== NodeRole.MANAGER) return [];
  const subject = nodeName(node);
  return [
    {
      id: `join:${node.id}`,
      severity: 'warning',
      code: 'manager-cannot-join',
      subject,
      what: `node ${subject} should be a manager, but cannot join the other managers`,
      why: shortenReported(failure),
      ...remedy(
        'it joins by itself once its disk has free space and the managers reach its advertised address, by default on TCP port 2377',
        'or keep it as a worker:',
        argv`swarmctl node demote ${node.id}`,
      ),
      sinceMs: updatedMs(node),
      nodeId: node.id,
    },
  ];
}

async function whereTasksWent(store: Pick<Store, 'view'>, node: Node, pace: Pace): Promise<string> {
  const left = store.view((tx) => tx.find('task', by.node(node.id))).filter((task) => !hasEnded(task));
  if (left.length === 0) return 'it has no tasks, and gets none';
  const runsElsewhere = (task: Task): boolean => task.nodeId !== node.id && taskState(task) === TaskState.RUNNING;
  const hasMoved = (tx: ReadTransaction, { serviceId, slot }: Task): boolean =>
    slot > 0n && tx.find('task', by.slot(serviceId, slot)).some(runsElsewhere);
  let moved = 0;
  await pace.inParts(left, (part) => (moved += store.view((tx) => part.filter((task) => hasMoved(tx, task)).length)));
  if (left.length === 1) return `its task ${moved === 1 ? 'runs' : 'does not run'} elsewhere`;
  return `${moved} of its ${left.length} tasks ${moved === 1 ? 'runs' : 'run'} elsewhere`;
}
