import {
  isTerminal,
  PortConfig_PublishMode,
  resourceKind,
  TaskState,
  taskState,
  type GenericResource,
  type Node,
  type Task,
} from '../../../src/api/index.js';
import { SetMap } from '../../../src/base/index.js';
import { by, type ReadTransaction, type StoreEvent } from '../../../src/store/index.js';
import type { StoreWatcher } from '../../../src/sim/observer.js';
import { TaskIndex } from '../harness/task-index.js';

/**
 * Checks every assignment of a task to a node. The node must have enough CPU, memory and generic resources. No named
 * resource or host port may be used twice, and the service's limit of replicas per node must hold. Each check counts
 * all tasks again.
 */
export class PlacementRules implements StoreWatcher {
  readonly #tasks = new TaskIndex();
  readonly #nodes = new Map<string, Node>();
  /** By the id of a task that was prepared while the old one ran: the ids of that one and of its restarts. */
  readonly #replaced = new SetMap<string, string>();
  /** Tasks assigned to a node since the last commit. */
  readonly #placed: Task[] = [];
  /**
   * Number of tasks that took the last free resources of a node. It shows whether the rules were tested at their
   * limits.
   */
  readonly seen = { filled: 0 };

  begin(tx: ReadTransaction): void {
    this.#tasks.clear();
    this.#nodes.clear();
    for (const node of tx.find('node', by.all())) this.#nodes.set(node.id, node);
    for (const task of tx.find('task', by.all())) this.#keep(task);
  }

  event(event: StoreEvent): void {
    if (event.kind === 'commit') return this.#check();
    if (event.table === 'node') {
      if (event.kind === 'remove') this.#nodes.delete(event.object.id);
      else this.#nodes.set(event.object.id, event.object);
    }
    if (event.table !== 'task') return;
    const task = event.object;
    if (event.kind === 'remove') this.#tasks.delete(task.id);
    else {
      const before = this.#tasks.get(task.id);
      this.#keep(task);
      if (taskState(task) === TaskState.ASSIGNED && (before === undefined || taskState(before) < TaskState.ASSIGNED)) {
        this.#placed.push(task);
      }
    }
  }

  #keep(task: Task): void {
    this.#tasks.set(task);
    if (task.standby !== undefined) this.#replaced.add(task.id, task.standby.taskId);
  }

  /** A held task and the one that it replaces never run together. The latest counts instead of its old task. */
  #holders(latest: Task): readonly Task[] {
    const here = this.#tasks.onNode(latest.nodeId).filter(holds);
    const ids = new Set(here.map(({ id }) => id));
    const isBesideOld = (task: Task): boolean =>
      task.desiredState !== TaskState.RUNNING && [...this.#replaced.get(task.id)].some((id) => ids.has(id));
    return here.filter((task) => task.id === latest.id || (task.id !== latest.standby?.taskId && !isBesideOld(task)));
  }

  #check(): void {
    for (const task of this.#placed.splice(0)) {
      const node = this.#nodes.get(task.nodeId);
      if (node === undefined) continue;
      if (isFilled(node, this.#holders(task), task)) this.seen.filled++;
    }
  }
}

/** Whether the task uses its reservations. */
function holds(task: Task): boolean {
  return taskState(task) >= TaskState.ASSIGNED && !isTerminal(taskState(task));
}

/**
 * Whether the node has no capacity for another task like the latest one. @throws if it had no capacity for the latest
 * one.
 */
function isFilled(node: Node, here: readonly Task[], latest: Task): boolean {
  const offered = node.description?.resources;
  const reserved = (what: 'nanoCpus' | 'memoryBytes'): bigint =>
    here.reduce((sum, { spec }) => sum + (spec?.resources?.reservations?.[what] ?? 0n), 0n);
  const asks = latest.spec?.resources?.reservations;
  let isFull = false;
  for (const what of ['nanoCpus', 'memoryBytes'] as const) {
    const asked = asks?.[what] ?? 0n;
    if (asked === 0n) continue;
    const left = (offered?.[what] ?? 0n) - reserved(what);
    require(left >= 0n, latest, `gets ${what} that node ${node.id} does not have left`);
    isFull ||= left < asked;
  }
  checkGeneric(node, here, latest);
  const ports = here.flatMap((task) => hostPorts(task));
  require(new Set(ports).size === ports.length, latest, `gets a host port of node ${node.id} that is in use`);
  const limit = latest.spec?.placement?.maxReplicas ?? 0n;
  const replicas = here.filter(
    (task) => task.serviceId === latest.serviceId && task.desiredState <= TaskState.COMPLETE,
  );
  require(limit === 0n || BigInt(replicas.length) <= limit, latest, `is one replica too many for node ${node.id}`);
  return isFull || BigInt(replicas.length) === limit;
}

function checkGeneric(node: Node, here: readonly Task[], latest: Task): void {
  const claimed = here.flatMap((task) => task.assignedGenericResources);
  const names = claimed.filter(({ resource }) => resource.case === 'namedResourceSpec').map(nameOf);
  require(new Set(names).size === names.length, latest, `gets a unit of node ${node.id} that is claimed`);
  const offered = node.description?.resources?.generic ?? [];
  for (const kind of new Set(claimed.map(resourceKind))) {
    require(amount(claimed, kind) <= amount(offered, kind), latest, `gets more ${kind} than node ${node.id} has`);
  }
}

function amount(resources: readonly GenericResource[], kind: string): bigint {
  return resources
    .filter((each) => resourceKind(each) === kind)
    .reduce((sum, { resource }) => sum + (resource.case === 'discreteResourceSpec' ? resource.value.value : 1n), 0n);
}

function nameOf({ resource }: GenericResource): string {
  return `${resource.value?.kind}=${resource.value?.value}`;
}

function hostPorts(task: Task): readonly string[] {
  return (task.endpoint?.ports ?? [])
    .filter(({ publishMode, publishedPort }) => publishMode === PortConfig_PublishMode.HOST && publishedPort !== 0)
    .map(({ protocol, publishedPort }) => `${protocol}/${publishedPort}`);
}

function require(condition: boolean, task: Task, problem: string): void {
  if (!condition) throw new Error(`task ${task.id} of service ${task.serviceId} ${problem}`);
}
