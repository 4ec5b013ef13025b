import {
  create,
  DataRecordSchema,
  isOnNode,
  TaskState,
  type DataRecord,
  type Node,
  type Resource,
  type Service,
  type Task,
} from '../../../api/index.js';
import { argv, commandLine, type Random } from '../../../base/index.js';
import { by, type WriteTransaction } from '../../../store/index.js';
import { DATA_KIND, dataRecordIn, homeName, isMoving, movingWord, nodeTrouble, rejoinedAs } from './data-record.js';
import { asksForRecord, dataOfTask, recordVolume } from './data-records.js';
import { localVolumesOf, mountsLocalVolumes, volumePatterns } from './local-volumes.js';
import { hasCopyOnEachNode } from './unlabelled-volumes.js';
import { mustHandOver } from './volume-handover.js';

/** Where its local volumes allow a task to run. */
export interface DataPlace {
  /** The only node that may run the task. Undefined if none may at the moment. */
  readonly nodeId: string | undefined;
  /** The explanation that users see for a task that waits. */
  readonly why: string;
}

interface NodeInfo {
  readonly node: Node;
  tasks(): Iterable<Task>;
}

/** The scheduler's view of the records of local volumes. */
export class DataPlaces {
  /** Set for plans, which look ahead: a stopping task will release its volumes, so it blocks no other task. */
  ignoresStoppingTasks = false;
  readonly #records = new Map<string, DataRecord>();
  /** The services that have local volumes, by id. */
  readonly #services = new Map<string, Service>();

  constructor(
    private readonly nodeOf: (id: string) => NodeInfo | undefined,
    private readonly nodes: () => readonly NodeInfo[],
  ) {}

  get isEmpty(): boolean {
    return this.#records.size === 0;
  }

  record(volume: string): DataRecord | undefined {
    return this.#records.get(volume);
  }

  update(resource: Resource, isGone: boolean): void {
    if (resource.kind !== DATA_KIND) return;
    const record = dataRecordIn(resource);
    if (isGone) this.#records.delete(record.volume);
    else this.#records.set(record.volume, record);
  }

  /** For plans: acts as if a volume without a record had got one. */
  assume(volume: string, nodeId: string): void {
    if (!this.#records.has(volume)) this.#records.set(volume, create(DataRecordSchema, { volume, nodeId }));
  }

  /** For plans: acts as if the records that the service has got for a single replica were removed already. */
  foresee(service: Service): void {
    for (const volume of volumePatterns(service)) {
      const isReleased = this.#records.get(volume)?.isUnlabelled === true && hasCopyOnEachNode(service, volume);
      if (isReleased) this.#records.delete(volume);
    }
  }

  /** Returns whether the service has or had local volumes. */
  updateService(service: Service, isGone: boolean): boolean {
    if (isGone || !mountsLocalVolumes(service)) return this.#services.delete(service.id);
    this.#services.set(service.id, service);
    return true;
  }

  /** Where the records allow the task to run. Undefined if none of its volumes has a record. */
  of(task: Task): DataPlace | undefined {
    if (this.isEmpty) return undefined;
    const records = localVolumesOf(task).flatMap((volume) => this.#records.get(volume) ?? []);
    const [first] = records;
    if (first === undefined) return undefined;
    const obstacle = this.#obstacle(task, first, records);
    return { nodeId: obstacle === undefined ? first.nodeId : undefined, why: obstacle ?? this.#where(first) };
  }

  /** Why the task cannot start even on the node of its first record; undefined if it can. */
  #obstacle(task: Task, first: DataRecord, records: readonly DataRecord[]): string | undefined {
    const { volume, nodeId } = first;
    const home = this.nodeOf(nodeId);
    const rejoinedName = rejoinedAs(first, home?.node, () => this.nodes().map(({ node }) => node));
    if (rejoinedName !== undefined) {
      return `its volume ${volume} is on an earlier node named ${rejoinedName}: see ${commandLine(argv`swarmctl data assign ${volume} --node ${rejoinedName}`)}`;
    }
    if (home === undefined) {
      return `${this.#where(first)}, which has left the swarm: see swarmctl cluster doctor`;
    }
    const trouble = nodeTrouble(home.node);
    const moving = records.find(isMoving);
    if (moving !== undefined && trouble !== 'down') return `its volume ${moving.volume} is being ${movingWord(moving)}`;
    const onOtherNode = records.find((record) => record.nodeId !== nodeId);
    if (onOtherNode !== undefined) {
      return `${this.#where(first)}, but ${this.#where(onOtherNode)}: bring them together with swarmctl data move`;
    }
    if (trouble !== undefined) return `${this.#where(first)}, which is ${trouble}`;
    const busy = this.ignoresStoppingTasks ? undefined : this.#stillInUse(task, home, records);
    return busy && `${this.#where(busy)}, where an earlier task is still stopping`;
  }

  /**
   * A volume that a stopping task still has open. Orchestrators wait neither for the tasks of other services nor for one
   * whose node was down, and two databases must not share their files.
   */
  #stillInUse(task: Task, home: NodeInfo, records: readonly DataRecord[]): DataRecord | undefined {
    const stopping = [...home.tasks()].filter(({ desiredState }) => desiredState > TaskState.COMPLETE);
    const blocksTask = (holder: Task, volume: string): boolean =>
      localVolumesOf(holder).includes(volume) &&
      (holder.serviceId === task.serviceId || mustHandOver(holder, this.#services.get(holder.serviceId), volume, task));
    return records.find(({ volume }) => stopping.some((holder) => blocksTask(holder, volume)));
  }

  #where(record: DataRecord): string {
    return `its volume ${record.volume} is on ${homeName(record, this.nodeOf(record.nodeId)?.node)}`;
  }
}

/** Records the volumes of a task that stays with its data. Returns whether the records allow it on this node. */
export function claimData(tx: WriteTransaction, task: Task, nodeId: string, random: Random): boolean {
  const service = tx.get('service', task.serviceId);
  const toRecord = localVolumesOf(task).filter((volume) => service !== undefined && asksForRecord(service, volume));
  // Volumes that earlier tasks have used get their records first, so that a new volume cannot end up on another node
  // than they are on.
  for (const volume of toRecord) recordVolume(tx, random, volume);
  const records = dataOfTask(tx, task);
  const forbidsTask = (record: DataRecord): boolean =>
    record.nodeId !== nodeId || isMoving(record) || isHeld(tx, record, task);
  if (records.some(forbidsTask)) return false;
  for (const volume of toRecord) recordVolume(tx, random, volume, nodeId);
  return true;
}

/**
 * Whether another task must end before `next` may use the volume. This includes the task of a service that was just
 * removed, which may not have been told to stop yet.
 */
function isHeld(tx: WriteTransaction, { volume, nodeId }: DataRecord, next: Task): boolean {
  return tx
    .find('task', by.node(nodeId))
    .filter((holder) => isOnNode(holder) && localVolumesOf(holder).includes(volume))
    .some((holder) => mustHandOver(holder, tx.get('service', holder.serviceId), volume, next));
}
