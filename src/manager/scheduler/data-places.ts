import {
  DATA_KIND,
  dataRecordIn,
  homeName,
  isMoving,
  localVolumesOf,
  nodeTrouble,
  TaskState,
  type DataRecord,
  type Resource,
  type Task,
} from '../../api/index.js';
import type { NodeInfo } from './node-info.js';
import type { DataPlace } from './requirements.js';

/** The scheduler's view of the records of local volumes. */
export class DataPlaces {
  readonly #records = new Map<string, DataRecord>();

  constructor(private readonly nodeOf: (id: string) => NodeInfo | undefined) {}

  get isEmpty(): boolean {
    return this.#records.size === 0;
  }

  update(resource: Resource, isGone: boolean): void {
    if (resource.kind !== DATA_KIND) return;
    const record = dataRecordIn(resource);
    if (isGone) this.#records.delete(record.volume);
    else this.#records.set(record.volume, record);
  }

  /** Undefined if no record binds the task. */
  of(task: Task): DataPlace | undefined {
    if (this.isEmpty) return undefined;
    const records = localVolumesOf(task).flatMap((volume) => this.#records.get(volume) ?? []);
    const [first] = records;
    if (first === undefined) return undefined;
    const obstacle = this.#obstacle(task, first, records);
    return { nodeId: obstacle === undefined ? first.nodeId : undefined, why: obstacle ?? this.#where(first) };
  }

  #obstacle(task: Task, first: DataRecord, records: readonly DataRecord[]): string | undefined {
    const { volume, nodeId } = first;
    const home = this.nodeOf(nodeId);
    if (home === undefined) {
      return `${this.#where(first)}, which has left the swarm: see swarmctl data assign ${volume} --node NODE`;
    }
    const trouble = nodeTrouble(home.node);
    const moving = records.find(isMoving);
    if (moving !== undefined && trouble !== 'down') return `its volume ${moving.volume} is being moved`;
    const apart = records.find((record) => record.nodeId !== nodeId);
    if (apart !== undefined) {
      return `${this.#where(first)}, but ${this.#where(apart)}: bring them together with swarmctl data move`;
    }
    if (trouble !== undefined) return `${this.#where(first)}, which is ${trouble}`;
    const busy = stillInUse(task, home, records);
    return busy && `${this.#where(busy)}, where an earlier task is still stopping`;
  }

  #where(record: DataRecord): string {
    return `its volume ${record.volume} is on ${homeName(record, this.nodeOf(record.nodeId)?.node)}`;
  }
}

/**
 * A volume that a stopping task of the same service still has open. Orchestrators do not wait for a task whose node was
 * down or whose service was removed, and two databases must not share their files.
 */
function stillInUse(task: Task, home: NodeInfo, records: readonly DataRecord[]): DataRecord | undefined {
  const open = [...home.tasks()]
    .filter(({ desiredState }) => desiredState > TaskState.COMPLETE)
    .filter(({ serviceAnnotations }) => serviceAnnotations?.name === task.serviceAnnotations?.name)
    .flatMap(localVolumesOf);
  return records.find(({ volume }) => open.includes(volume));
}
