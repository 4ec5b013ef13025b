import { isDown, isDrained, nameOf, type DataRecord, type Node, type Service, type Task } from '../../../api/index.js';
import { compareTexts } from '../../../base/index.js';
import { groupKeyOf } from '../../../specs/groups.js';
import { GROUP_LABEL, isDrainingSafely } from '../../../specs/labels.js';
import { isLive } from '../../../specs/replicas.js';
import { DirtyCheck } from '../../../specs/task-dirty.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { dataRecord, isMoving, isPerSlot, volumePatterns } from '../../data/model/index.js';

/** The objects that determine the node of a group, from the store or from the scheduler's view of it. */
export interface GroupFacts {
  record(volume: string): DataRecord | undefined;
  node(id: string): Node | undefined;
  nodes(): readonly Node[];
  tasksOf(service: Service): Iterable<Task>;
}

export interface GroupHome {
  readonly nodeId: string;
  /** The volume that keeps the group there; undefined if only its tasks do. */
  readonly record: DataRecord | undefined;
}

/** Services that run on one node. No record names that node: it follows from their volumes and their tasks. */
export class Group {
  readonly name: string;
  /** The local volumes that all tasks of a service share, sorted. */
  readonly volumes: readonly string[];
  readonly #check = new DirtyCheck();
  readonly #allowed = new WeakMap<Node, boolean>();

  constructor(readonly services: readonly Service[]) {
    this.name = services[0]?.spec?.annotations?.labels[GROUP_LABEL] ?? '';
    this.volumes = [...new Set(services.flatMap(volumePatterns))].filter((volume) => !isPerSlot(volume)).sort();
  }

  /**
   * The group's node: that of its volumes, or else the one with most of its tasks. Undefined if the next task chooses:
   * when no task runs, their node is lost or being drained, or a service needs another node and one suits all services.
   */
  home(facts: GroupFacts): GroupHome | undefined {
    const records = this.volumes.flatMap((volume) => facts.record(volume) ?? []);
    const record = records.find(isMoving) ?? records[0];
    if (record !== undefined) return { nodeId: record.nodeId, record };
    const used = this.#nodesInUse(facts);
    const isStuck = (): boolean => !facts.nodes().some((node) => keepsTasks(node) && this.#allows(node));
    const node = used.find((one) => this.#allows(one)) ?? (used.length > 0 && isStuck() ? used[0] : undefined);
    return node && { nodeId: node.id, record: undefined };
  }

  #nodesInUse(facts: GroupFacts): readonly Node[] {
    const counts = new Map<string, number>();
    for (const service of this.services) {
      for (const task of facts.tasksOf(service)) {
        if (isLive(task)) counts.set(task.nodeId, (counts.get(task.nodeId) ?? 0) + 1);
      }
    }
    return [...counts]
      .sort(([oneId, one], [otherId, other]) => other - one || compareTexts(oneId, otherId))
      .flatMap(([id]) => facts.node(id) ?? [])
      .filter(keepsTasks);
  }

  #allows(node: Node): boolean {
    const isAllowed = this.#allowed.get(node) ?? this.services.every((service) => this.#check.fits(service, node));
    this.#allowed.set(node, isAllowed);
    return isAllowed;
  }
}

/** The groups of a swarm. Services are known by name, because the new services of a plan have no id yet. */
export class Groups {
  readonly #keys = new Map<string, string>();
  readonly #services = new Map<string, Map<string, Service>>();
  readonly #built = new Map<string, Group>();

  constructor(services: readonly Service[] = []) {
    for (const service of services) this.update(service, false);
  }

  get isEmpty(): boolean {
    return this.#keys.size === 0;
  }

  has(serviceName: string): boolean {
    return this.#keys.has(serviceName);
  }

  /** Returns whether the service is or was in a group. */
  update(service: Service, isGone: boolean): boolean {
    const name = nameOf(service);
    const before = this.#keys.get(name);
    const key = isGone ? undefined : groupKeyOf(service);
    if (before !== undefined) {
      this.#keys.delete(name);
      this.#built.delete(before);
      this.#services.get(before)?.delete(name);
      if (this.#services.get(before)?.size === 0) this.#services.delete(before);
    }
    if (key === undefined) return before !== undefined;
    this.#keys.set(name, key);
    this.#built.delete(key);
    this.#services.set(key, (this.#services.get(key) ?? new Map<string, Service>()).set(name, service));
    return true;
  }

  /** The group of a service. It stays the same object until a service changes. */
  of(serviceName: string): Group | undefined {
    const key = this.#keys.get(serviceName);
    if (key === undefined) return undefined;
    const services = (): readonly Service[] =>
      [...(this.#services.get(key)?.values() ?? [])].sort((a, b) => compareTexts(nameOf(a), nameOf(b)));
    const group = this.#built.get(key) ?? new Group(services());
    this.#built.set(key, group);
    return group;
  }
}

export function storedFacts(tx: ReadTransaction): GroupFacts {
  return {
    record: (volume) => dataRecord(tx, volume),
    node: (id) => tx.get('node', id),
    nodes: () => tx.find('node', by.all()),
    tasksOf: ({ id }) => tx.find('task', by.service(id)),
  };
}

function keepsTasks(node: Node): boolean {
  return !isDown(node) && !isDrained(node) && !isDrainingSafely(node);
}
