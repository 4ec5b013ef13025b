import {
  containerOfSpec,
  hasHealthCheck,
  isRunnable,
  isTerminal,
  msFromTimestamp,
  taskNetworks,
  TaskState,
  taskState,
  UpdateStatus_UpdateState,
  VolumePublishStatus_State,
  type ReportedProblem,
  type Service,
  type Task,
} from '../../../api/index.js';
import { movedFrom } from '../../../specs/labels.js';
import { updateWait } from '../../../specs/waits.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { automaticChange } from '../../automation/model/index.js';
import { endedReasons } from './ended.js';
import type { Reason, TaskFacts } from './facts.js';
import { earlierFailures } from './failures.js';
import { heldReasons } from './held.js';
import { awaitedLogin } from './logins.js';
import { stoppingReasons } from './stopping.js';
import { contactWords, momentWords, nodeWords, sinceWords, statusWords } from './words.js';

/** Whether a node suits a task, as the scheduler sees it. Without a refusal, it does. */
export interface Verdict {
  readonly nodeId: string;
  readonly hostname: string;
  readonly refusal: { readonly filter: string; readonly detail: string } | undefined;
}

export interface SchedulerView {
  /** Verdicts of all nodes on a task that has no node yet; undefined when the scheduler does not know the task. */
  verdicts(taskId: string): readonly Verdict[] | undefined;
}

/** Why a task is in its current state. */
export interface Explanation {
  readonly summary: string;
  readonly reasons: readonly Reason[];
  readonly verdicts: readonly Verdict[];
}

/** Explains a task in any state, from what the store and the scheduler know, and its node's network problems. */
export function explainTask(
  tx: ReadTransaction,
  scheduler: SchedulerView,
  task: Task,
  nowMs: number,
  problems: readonly ReportedProblem[] = [],
): Explanation {
  const facts: TaskFacts = {
    task,
    service: task.serviceId === '' ? undefined : tx.get('service', task.serviceId),
    node: task.nodeId === '' ? undefined : tx.get('node', task.nodeId),
    siblings: siblingsOf(tx, task),
    tx,
    nowMs,
  };
  const verdicts = waitsForNode(task) ? (scheduler.verdicts(task.id) ?? []).toSorted(fittingFirst) : [];
  const network = networkReasons(facts, problems);
  const reasons = [...reasonsOf(facts, verdicts, network), ...automaticReasons(facts)];
  return { summary: summaryOf(task, reasons), reasons, verdicts };
}

function networkReasons({ task, node, nowMs }: TaskFacts, problems: readonly ReportedProblem[]): readonly Reason[] {
  const where = nodeWords(node, task.nodeId);
  return problems
    .filter(({ taskIds }) => taskIds.includes(task.id))
    .map(({ reason, remedy, since }) => {
      const began = momentWords(msFromTimestamp(since), nowMs);
      const text = `${where} has had a network problem since ${began}: ${reason}. What to do: ${remedy}`;
      return { kind: 'network-problem', text };
    });
}

/** The automatic change by a manager that led to this task, if there was one. */
function automaticReasons({ task, service }: TaskFacts): readonly Reason[] {
  const change = service === undefined ? undefined : automaticChange(service);
  if (change === undefined || (task.specVersion?.index ?? 0n) !== change.specVersion) return [];
  return [{ kind: 'automatic', text: change.reason }];
}

function waitsForNode(task: Task): boolean {
  return taskState(task) === TaskState.PENDING && isRunnable(task);
}

function siblingsOf(tx: ReadTransaction, task: Task): readonly Task[] {
  if (task.serviceId === '') return [];
  const all =
    task.slot === 0n ? tx.find('task', by.node(task.nodeId)) : tx.find('task', by.slot(task.serviceId, task.slot));
  return all.filter((sibling) => sibling.id !== task.id && sibling.serviceId === task.serviceId);
}

function fittingFirst(a: Verdict, b: Verdict): number {
  const fits = Number(a.refusal !== undefined) - Number(b.refusal !== undefined);
  if (fits !== 0) return fits;
  if (a.hostname === b.hostname) return a.nodeId < b.nodeId ? -1 : 1;
  return a.hostname < b.hostname ? -1 : 1;
}

function summaryOf(task: Task, reasons: readonly Reason[]): string {
  const state = TaskState[taskState(task)] ?? 'in an unknown state';
  const [first] = reasons;
  return first === undefined ? `The task is ${state}.` : `The task is ${state}: ${first.text}.`;
}

function reasonsOf(facts: TaskFacts, verdicts: readonly Verdict[], network: readonly Reason[]): readonly Reason[] {
  const state = taskState(facts.task);
  if (isTerminal(state)) return [...endedReasons(facts), ...network];
  if (!isRunnable(facts.task)) return [...stoppingReasons(facts), ...network];
  return [
    ...network,
    ...stateReasons(facts, verdicts),
    ...heldReasons(facts),
    ...updateReasons(facts),
    ...earlierFailures(facts),
  ];
}

function stateReasons(facts: TaskFacts, verdicts: readonly Verdict[]): readonly Reason[] {
  const { task, node, nowMs } = facts;
  const state = taskState(task);
  if (state < TaskState.PENDING) return allocatorReasons(facts);
  if (state === TaskState.PENDING) return schedulingReasons(facts, verdicts);
  const lost = contactWords(node, task.nodeId, nowMs);
  const contact = lost === undefined ? [] : [{ kind: 'agent-contact', text: lost }];
  return [...contact, ...dependencyReasons(facts), ...awaitedLogin(facts), ...agentReasons(facts)];
}

function allocatorReasons({ task, service, tx }: TaskFacts): readonly Reason[] {
  const err = task.status?.err ?? '';
  const missing = taskNetworks(task, service)
    .filter(({ target }) => tx.get('network', target)?.driverState === undefined)
    .map(({ target }) => tx.get('network', target)?.spec?.annotations?.name ?? target);
  const texts = [
    ...(err === '' ? [] : [`the allocator says: ${err}`]),
    ...missing.map((name) => `network ${name} is not allocated`),
    ...(hasUnallocatedPorts(service) ? ['the ports of its service are not allocated'] : []),
  ];
  if (texts.length === 0) texts.push('the allocator has not given it its networks and ports yet');
  return texts.map((text) => ({ kind: 'allocator', text }));
}

function hasUnallocatedPorts(service: Service | undefined): boolean {
  return (service?.spec?.endpoint?.ports.length ?? 0) > 0 && service?.endpoint === undefined;
}

function schedulingReasons({ task, node, nowMs }: TaskFacts, verdicts: readonly Verdict[]): readonly Reason[] {
  if (task.nodeId !== '') {
    const refusal = verdicts.find(({ nodeId }) => nodeId === task.nodeId)?.refusal;
    const lost = contactWords(node, task.nodeId, nowMs);
    const why = refusal?.detail ?? lost ?? 'the scheduler is about to confirm it';
    return [{ kind: 'own-node', text: `it can only run on ${nodeWords(node, task.nodeId)}: ${why}` }];
  }
  if (verdicts.length === 0) return [{ kind: 'no-node', text: 'the scheduler knows no node' }];
  const willing = verdicts.filter(({ refusal }) => refusal === undefined);
  if (willing.length > 0) {
    const many = willing.length === 1 ? '1 node takes' : `${willing.length} nodes take`;
    return [{ kind: 'scheduling', text: `${many} it: the scheduler is about to choose` }];
  }
  const err = task.status?.err ?? '';
  return [{ kind: 'no-node', text: err === '' ? 'no node takes it' : err }];
}

function dependencyReasons({ task, tx }: TaskFacts): readonly Reason[] {
  const container = containerOfSpec(task.spec);
  if (taskState(task) >= TaskState.STARTING || container === undefined) return [];
  const missing = [
    ...container.secrets
      .filter(({ secretId }) => tx.get('secret', secretId) === undefined)
      .map(({ secretName }) => `secret ${secretName} does not exist`),
    ...container.configs
      .filter(({ configId }) => tx.get('config', configId) === undefined)
      .map(({ configName }) => `config ${configName} does not exist`),
    ...task.volumes.flatMap(({ id, source }) => volumeWords(tx, id, source, task.nodeId)),
  ];
  return missing.map((text) => ({ kind: 'dependency', text }));
}

function volumeWords(tx: ReadTransaction, id: string, source: string, nodeId: string): readonly string[] {
  const volume = tx.get('volume', id);
  if (volume === undefined) return [`volume ${source} does not exist`];
  const published = volume.publishStatus.find((status) => status.nodeId === nodeId);
  const isThere = published?.state === VolumePublishStatus_State.PUBLISHED;
  return isThere ? [] : [`volume ${volume.spec?.annotations?.name ?? source} is not published on the node yet`];
}

function agentReasons({ task, node, nowMs }: TaskFacts): readonly Reason[] {
  const where = nodeWords(node, task.nodeId);
  const details = `${sinceWords(task, nowMs)}${statusWords(task)}`;
  const state = taskState(task);
  if (state === TaskState.RUNNING) return [{ kind: 'running', text: `it has been running on ${where}${details}` }];
  if (state === TaskState.ASSIGNED) {
    return [{ kind: 'agent', text: `the agent of ${where} has not accepted it${sinceWords(task, nowMs)}` }];
  }
  if (state === TaskState.ACCEPTED) return [{ kind: 'agent', text: `${where} has accepted it${details}` }];
  if (state === TaskState.PREPARING) {
    const container = containerOfSpec(task.spec);
    const what = container === undefined || container.image === '' ? '' : ` (image ${container.image})`;
    return [{ kind: 'image', text: `${where} has been preparing it${what}${details}` }];
  }
  if (state === TaskState.READY) {
    if (task.desiredState <= TaskState.READY) return [];
    return [{ kind: 'starting', text: `${where} is about to start it${details}` }];
  }
  return hasHealthCheck(task.spec)
    ? [{ kind: 'health', text: `it was started on ${where} and is not healthy yet${details}` }]
    : [{ kind: 'starting', text: `${where} has been starting it${details}` }];
}

function updateReasons({ task, service }: TaskFacts): readonly Reason[] {
  const from = movedFrom(task);
  const move = from === undefined ? [] : [{ kind: 'move', text: `it replaces task ${from}` }];
  const wait = service && updateWait(service);
  if (wait !== undefined)
    return [...move, { kind: 'start-order', text: `it keeps the old spec: the update ${wait.text}` }];
  const status = service?.updateStatus;
  const paused =
    status?.state === UpdateStatus_UpdateState.PAUSED || status?.state === UpdateStatus_UpdateState.ROLLBACK_PAUSED;
  return paused ? [...move, { kind: 'update-paused', text: `${status.message}: its service is left as it is` }] : move;
}
