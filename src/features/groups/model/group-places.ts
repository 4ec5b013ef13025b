import { nameOf, nodeName, serviceNameOf, type Service, type Task } from '../../../api/index.js';
import { SetMap } from '../../../base/index.js';
import { oneOffOf } from '../../../specs/job-kinds.js';
import { CRON_OF_LABEL } from '../../../specs/labels.js';
import type { DataPlace } from '../../data/model/data-places.js';
import { homeName, isMoving, movingWord, nodeTrouble } from '../../data/model/index.js';
import { Groups, type Group, type GroupFacts } from './group.js';

interface Cluster extends Omit<GroupFacts, 'tasksOf'> {
  readonly tasks: ReadonlyMap<string, Task>;
}

/** The scheduler's view of the groups of services that run on one node. */
export class GroupPlaces {
  readonly #groups = new Groups();
  /** Ids of the services' tasks, by the name of the service. Undefined after a service has joined a group. */
  #taskIds: SetMap<string, string> | undefined;
  readonly #facts: GroupFacts;

  constructor(private readonly cluster: Cluster) {
    this.#facts = { ...cluster, tasksOf: (service) => this.#tasksOf(service) };
  }

  get isEmpty(): boolean {
    return this.#groups.isEmpty;
  }

  /** Returns whether the service is or was in a group. */
  updateService(service: Service, isGone: boolean): boolean {
    const wasGrouped = this.#groups.has(nameOf(service));
    const concerns = this.#groups.update(service, isGone);
    if (concerns && wasGrouped !== this.#groups.has(nameOf(service))) this.#taskIds = undefined;
    return concerns;
  }

  /** Call this when a task has got a node. */
  noteTask(task: Task): void {
    if (this.#groups.has(serviceNameOf(task))) this.#taskIds?.add(serviceNameOf(task), task.id);
  }

  forgetTask(task: Task): void {
    this.#taskIds?.delete(serviceNameOf(task), task.id);
  }

  nodeOf(serviceName: string): string | undefined {
    return this.#groups.of(serviceName)?.home(this.#facts)?.nodeId;
  }

  /** The runs of a cron job and one-off commands go where their service does. */
  groupOf(task: Task): Group | undefined {
    const { serviceAnnotations: service } = task;
    return this.#groups.of(service?.labels[CRON_OF_LABEL] ?? oneOffOf(service) ?? serviceNameOf(task));
  }

  /** Undefined if the group has no node yet. */
  placeOf(group: Group): DataPlace | undefined {
    const home = group.home(this.#facts);
    if (home === undefined) return undefined;
    const { nodeId, record } = home;
    const { name } = group;
    if (record !== undefined && isMoving(record)) {
      return {
        nodeId: undefined,
        why: `its group ${name} is being ${movingWord(record)} with volume ${record.volume}`,
      };
    }
    const node = this.cluster.node(nodeId);
    const where =
      record === undefined
        ? `runs on ${node && nodeName(node)}`
        : `stays with volume ${record.volume} on ${homeName(record, node)}`;
    const trouble = nodeTrouble(node);
    if (trouble === undefined) return { nodeId, why: `its group ${name} ${where}` };
    return { nodeId: undefined, why: `its group ${name} ${where}, which is ${trouble}` };
  }

  #tasksOf(service: Service): readonly Task[] {
    if (this.#taskIds === undefined) {
      this.#taskIds = new SetMap();
      for (const task of this.cluster.tasks.values()) this.noteTask(task);
    }
    return [...this.#taskIds.get(nameOf(service))].flatMap((id) => this.cluster.tasks.get(id) ?? []);
  }
}
