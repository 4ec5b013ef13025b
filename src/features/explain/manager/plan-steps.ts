import {
  acceptsTasks,
  effectiveUpdate,
  isDrained,
  TaskState,
  isStandingBy,
  type Node,
  type Service,
  type Task,
} from '../../../api/index.js';
import { inOrderOfKeeping } from '../../../manager/orchestrator/slot-order.js';
import { groupTasks, type Slot } from '../../../manager/orchestrator/slot.js';
import { isUp } from '../../../manager/orchestrator/task.js';
import { memberOf } from '../../../specs/members.js';
import { DirtyCheck } from '../../../specs/task-dirty.js';
import { startsFirst } from '../../../specs/update-order.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { firstNodeOf } from '../../data/model/index.js';

/** The most new tasks that a plan places. It only counts further ones, because a user may type a million. */
const NEW_TASKS_MAX = 5_000;

/** What happens to one slot, or to the node of a global service. */
export interface PlanStep {
  /** Number of the slot, or the id of the node. */
  readonly key: string;
  /** Node of the new task; empty when the scheduler chooses it. */
  readonly nodeId: string;
  readonly stops: readonly Task[];
  readonly starts: boolean;
  /** Its wave in the update, from 1; 0 for tasks that are new or only stop. */
  readonly wave: number;
}

/** What the orchestrator would do for a service. */
export interface Steps {
  readonly steps: readonly PlanStep[];
  /** Number of slots that do not change. */
  readonly kept: number;
  /** Number of new tasks that have no step. */
  readonly unlisted?: number;
  readonly startFirst: boolean;
  readonly order: string;
}

/** Steps by which the orchestrator would get from the current tasks to the declared service. */
export function stepsFor(tx: ReadTransaction, service: Service, nowMs: number): Steps {
  const mode = service.spec?.mode;
  const tasks = tx.find('task', by.service(service.id)).filter((task) => task.desiredState <= TaskState.COMPLETE);
  switch (mode?.case) {
    case 'replicated':
      return replicatedSteps(tx, service, tasks.filter(isMeantToRun), Number(mode.value.replicas), nowMs);
    case 'global':
      return globalSteps(tx, service, tasks.filter(isMeantToRun));
    case 'replicatedJob': {
      const total = Number(mode.value.totalCompletions);
      const atOnce = mode.value.maxConcurrent === 0n ? total : Math.min(total, Number(mode.value.maxConcurrent));
      const places = Array.from({ length: Math.min(atOnce, NEW_TASKS_MAX) }, (_, at) => ({
        key: String(at),
        nodeId: '',
      }));
      return { ...jobSteps(tasks, (task) => String(task.slot), places), unlisted: atOnce - places.length };
    }
    case 'globalJob':
      return jobSteps(
        tasks,
        (task) => task.nodeId,
        eligibleNodes(tx, service).map(({ id }) => ({ key: id, nodeId: id })),
      );
    case undefined:
      return { steps: [], kept: 0, startFirst: false, order: '' };
  }
}

function isMeantToRun(task: Task): boolean {
  return task.desiredState <= TaskState.RUNNING;
}

function replicatedSteps(
  tx: ReadTransaction,
  service: Service,
  tasks: readonly Task[],
  replicas: number,
  nowMs: number,
): Steps {
  const slots = groupTasks(tasks, (task) => String(task.slot));
  const nodeOf = (id: string) => tx.get('node', id);
  const firstNode = () => firstNodeOf(tx, service);
  const scaled = { service, tasks: tx.find('task', by.service(service.id)), nodeOf, firstNode, nowMs };
  const ordered = replicas < slots.size ? inOrderOfKeeping(slots.values(), scaled) : [...slots.values()];
  const removed = ordered
    .slice(replicas)
    .map((slot) => ({ key: String(slot[0].slot), nodeId: '', stops: slot, starts: false, wave: 0 }));
  const missing = Math.max(0, replicas - slots.size);
  const created = freeNumbers(slots, Math.min(missing, NEW_TASKS_MAX)).map((key) => newStep(key, ''));
  const updated = updateSteps(tx, service, ordered.slice(0, replicas), () => '');
  return { ...updated, steps: [...removed, ...created, ...updated.steps], unlisted: missing - created.length };
}

function freeNumbers(used: ReadonlyMap<string, Slot>, count: number): readonly string[] {
  const free: string[] = [];
  for (let number = 1; free.length < count; number += 1) if (!used.has(String(number))) free.push(String(number));
  return free;
}

function globalSteps(tx: ReadTransaction, service: Service, tasks: readonly Task[]): Steps {
  const slots = groupTasks(tasks, (task) => task.nodeId);
  const nodes = new Map(eligibleNodes(tx, service).map((node) => [node.id, node]));
  const removed = [...slots]
    .filter(([nodeId]) => !nodes.has(nodeId) && isUnfit(tx.get('node', nodeId), service))
    .map(([key, stops]) => ({ key, nodeId: key, stops, starts: false, wave: 0 }));
  const created = [...nodes.keys()].filter((id) => !slots.has(id)).map((id) => newStep(id, id));
  const staying = [...slots].filter(([nodeId]) => nodes.has(nodeId)).map(([, slot]) => slot);
  const updated = updateSteps(tx, service, staying, (slot) => slot[0].nodeId);
  return { ...updated, steps: [...removed, ...created, ...updated.steps] };
}

/** Whether a node must lose its tasks. A paused node keeps them. */
function isUnfit(node: Node | undefined, service: Service): boolean {
  return node === undefined || isDrained(node) || !fits(node, service);
}

function eligibleNodes(tx: ReadTransaction, service: Service): readonly Node[] {
  return tx.find('node', by.all()).filter((node) => acceptsTasks(node) && fits(node, service));
}

function fits(node: Node, service: Service): boolean {
  return new DirtyCheck().fits(service, node);
}

/** An update of a job stops its tasks and starts a new run. */
function jobSteps(
  tasks: readonly Task[],
  keyOf: (task: Task) => string,
  places: readonly { readonly key: string; readonly nodeId: string }[],
): Steps {
  const removed = tasks.map((task) => ({
    key: keyOf(task),
    nodeId: '',
    stops: [task],
    starts: false,
    wave: 0,
  }));
  const created = places.map(({ key, nodeId }) => newStep(key, nodeId));
  return { steps: [...removed, ...created], kept: 0, startFirst: false, order: '' };
}

function newStep(key: string, nodeId: string): PlanStep {
  return { key, nodeId, stops: [], starts: true, wave: 0 };
}

function updateSteps(
  tx: ReadTransaction,
  service: Service,
  slots: readonly Slot[],
  nodeOf: (slot: Slot) => string,
): Steps {
  const check = new DirtyCheck();
  const dirty = slots.filter((slot) => {
    // A standby task does not count: it is simply removed if the old task may stay.
    const [task = slot[0], ...others] = slot.filter((one) => !isStandingBy(one));
    return others.length > 0 || check.isDirty(service, task, tx.get('node', task.nodeId));
  });
  // Slots that are down are updated first.
  dirty.sort((left, right) => Number(left.some(isUp)) - Number(right.some(isUp)));
  const config = effectiveUpdate(service.spec?.update);
  const configured = config.parallelism === 0n ? Math.max(1, dirty.length) : Number(config.parallelism);
  const parallelism = memberOf(service) === undefined ? configured : 1;
  const startFirst = dirty.every((slot) => startsFirst(tx, { ...service, updateStatus: undefined }, slot));
  const steps = dirty.map((slot, at) => ({
    key: slot[0].slot === 0n ? slot[0].nodeId : String(slot[0].slot),
    nodeId: nodeOf(slot),
    stops: slot,
    starts: true,
    wave: Math.floor(at / parallelism) + 1,
  }));
  return {
    steps,
    kept: slots.length - dirty.length,
    startFirst,
    order: orderWords(dirty.length, parallelism, startFirst),
  };
}

function orderWords(dirty: number, parallelism: number, startFirst: boolean): string {
  if (dirty === 0) return '';
  const how = startFirst
    ? 'each new task runs before the old one stops'
    : 'each old task stops before the new one starts';
  return `${dirty} ${dirty === 1 ? 'task is' : 'tasks are'} replaced, ${Math.min(parallelism, dirty)} at a time; ${how}`;
}
