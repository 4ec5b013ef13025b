import {
  create,
  DataRecordSchema,
  isOnNode,
  isRunnable,
  nodeName,
  stackOf,
  TaskState,
  type DataRecord,
  type ExternalRecord,
  type Node,
  type Resource,
  type Service,
  type Task,
} from '../../../api/index.js';
import { argv, commandLine, type Random } from '../../../base/index.js';
import { runOf } from '../../../specs/job-kinds.js';
import { memberOf } from '../../../specs/members.js';
import { by, type WriteTransaction } from '../../../store/index.js';
import { replicaNodesOf } from './copy-list.js';
import { DATA_KIND, dataRecordIn, homeName, isMoving, movingWord, nodeTrouble, rejoinedAs } from './data-record.js';
import { byLastUse, dataOfTask, putDataRecord, recordVolume, servicesOf, tasksOfVolume } from './data-records.js';
import { externalRecords } from './external-records.js';
import {
  localVolumesOf,
  mountsLocalVolumes,
  mountsVolume,
  sourcesWithOptions,
  staysWithData,
  volumePatterns,
} from './local-volumes.js';
import { homeOfSpread, livesApart, outgrowsRecord, recordInSpread, spreadResources } from './spread-records.js';
import {
  allowsNode,
  asksForRecord,
  isCacheOf,
  isLasting,
  mayHaveCopies,
  singleVolumes,
  staysWithVolume,
} from './staying-volumes.js';
import { mustHandOver } from './volume-handover.js';

/** The node on which a task has to run because its local volumes are there. */
export interface DataPlace {
  /** The only node that may run the task. Undefined if none may at the moment. */
  readonly nodeId: string | undefined;
  /** The explanation that users see for a task that waits. */
  readonly why: string;
}

/** Where the single volumes of a stack are. */
export interface StackData {
  /** The node with the most volumes is first. */
  readonly nodeIds: readonly string[];
  /** The services whose volumes have no record yet, although a task may have just got a node. */
  readonly unrecordedServiceIds: readonly string[];
}

interface NodeInfo {
  readonly node: Node;
  tasks(): Iterable<Task>;
}

/** The nodes on which the slots of services have had their last tasks. */
interface SlotHomes {
  of(task: Task): string | undefined;
  nodesOf(serviceId: string): ReadonlySet<string>;
}

/** The scheduler's view of the data records. It tells on which node a task must run because of its local volumes. */
export class DataPlaces {
  /**
   * Set when the scheduler only simulates a change for a plan. A task that is stopping then blocks no other task,
   * because it will have released its volumes by the time the change takes effect.
   */
  ignoresStoppingTasks = false;
  readonly #records = new Map<string, DataRecord>();
  readonly #spread = new Map<string, { readonly record: DataRecord; readonly nodeIds: readonly string[] }>();
  readonly #external = new Map<string, ExternalRecord>();
  /** The services that have local volumes, by id. */
  readonly #services = new Map<string, Service>();

  constructor(
    private readonly nodeOf: (id: string) => NodeInfo | undefined,
    private readonly nodes: () => readonly NodeInfo[],
    private readonly homes: SlotHomes,
  ) {}

  get isEmpty(): boolean {
    return this.#records.size === 0 && this.#spread.size === 0;
  }

  record(volume: string): DataRecord | undefined {
    return this.#records.get(volume);
  }

  /** Applies a change of a resource in the store. Those of other features are ignored. */
  update(resource: Resource, isGone: boolean): void {
    const spread = spreadResources.recordIn(resource);
    if (spread !== undefined && isGone) this.#spread.delete(spread.volume);
    else if (spread !== undefined) this.#spreadOut(recordInSpread(spread));
    const external = externalRecords.recordIn(resource);
    if (external !== undefined && isGone) this.#external.delete(external.volume);
    else if (external !== undefined) this.#external.set(external.volume, external);
    if (resource.kind !== DATA_KIND) return;
    const record = dataRecordIn(resource);
    if (isGone) this.#records.delete(record.volume);
    else this.#records.set(record.volume, record);
  }

  /** Pretends that the volume is recorded on this node, unless it has a record. Only simulations for plans use this. */
  assume(volume: string, nodeId: string): void {
    if (!this.#records.has(volume)) this.#records.set(volume, create(DataRecordSchema, { volume, nodeId }));
  }

  /**
   * Exchanges data records and spread records as the leader would if it stored this spec, as when a spread service goes
   * from one replica to several, or back. Only simulations for plans use this.
   */
  foresee(service: Service): void {
    const before = this.#services.get(service.id);
    this.updateService(service, false);
    for (const record of [...this.#records.values()].filter((one) => one.isUnlabelled)) {
      const { volume } = record;
      if (!mountsVolume(service, volume)) continue;
      const users = this.#usersOf(volume);
      if (users.some(({ spec }) => staysWithData(spec))) continue;
      const home = before !== undefined && mountsVolume(before, volume) ? undefined : this.nodeOf(record.nodeId)?.node;
      const nodes = this.nodes().map(({ node }) => node);
      if (isCacheOf(users, volume)) this.#records.delete(volume);
      else if (outgrowsRecord(service, record) || (home !== undefined && livesApart(service, users, home, nodes))) {
        this.#records.delete(volume);
        this.#spreadOut(record);
      }
    }
    for (const volume of volumePatterns(service)) {
      const home = homeOfSpread(this.#spread.get(volume)?.record, (id) => this.nodeOf(id)?.node);
      const users = home === undefined ? [] : this.#usersOf(volume);
      const isAlone = users.filter(isLasting).length === 1 && !users.some((user) => mayHaveCopies(user, volume));
      if (home !== undefined && isAlone && asksForRecord(service, volume)) this.assume(volume, home);
    }
  }

  #spreadOut(record: DataRecord): void {
    this.#spread.set(record.volume, { record, nodeIds: replicaNodesOf(record) });
  }

  #usersOf(volume: string): readonly Service[] {
    return [...this.#services.values()].filter((service) => mountsVolume(service, volume));
  }

  /** The nodes that have their own copy of a volume of the task, with the oldest copy first. */
  nodesWithCopies(task: Task): readonly string[] {
    if (this.#spread.size === 0) return [];
    return localVolumesOf(task).flatMap((volume) => this.#spread.get(volume)?.nodeIds ?? []);
  }

  /** Undefined unless the task will give a single volume of a stack its first node. */
  stackDataOf(task: Task): StackData | undefined {
    const service = this.#services.get(task.serviceId);
    const stack = stackOf(service?.spec);
    if (service === undefined || stack === undefined) return undefined;
    const isUnrecorded = (one: Service): boolean =>
      singleVolumes(one).length > 0 && !volumePatterns(one).some((volume) => this.#records.has(volume));
    if (!isUnrecorded(service)) return undefined;
    const fellows = [...this.#services.values()].filter(({ spec }) => stackOf(spec) === stack);
    const records = [...new Set(fellows.flatMap(singleVolumes))].flatMap((volume) => this.#records.get(volume) ?? []);
    const byNode = [...Map.groupBy(records, ({ nodeId }) => nodeId)].sort(([, a], [, b]) => b.length - a.length);
    return {
      nodeIds: byNode.map(([id]) => id),
      unrecordedServiceIds: fellows.filter(isUnrecorded).map(({ id }) => id),
    };
  }

  /** The records of the task's external volumes. It may only run on a node that has them all. */
  externalOf(task: Task): readonly ExternalRecord[] {
    if (this.#external.size === 0) return [];
    // A mount with driver options lets each node create the volume.
    const described = sourcesWithOptions(task.spec);
    return localVolumesOf(task).flatMap((volume) =>
      described.includes(volume) ? [] : (this.#external.get(volume) ?? []),
    );
  }

  /** Applies a change of a service in the store. Returns whether the service has or had local volumes. */
  updateService(service: Service, isGone: boolean): boolean {
    if (isGone || !mountsLocalVolumes(service)) return this.#services.delete(service.id);
    this.#services.set(service.id, service);
    return true;
  }

  /** Where the records allow the task to run. Undefined if they allow any node. */
  of(task: Task): DataPlace | undefined {
    if (this.isEmpty) return undefined;
    const records = localVolumesOf(task)
      .flatMap((volume) => this.#records.get(volume) ?? [])
      .filter((record) => !isOpen(record, this.nodeOf(record.nodeId)?.tasks() ?? []));
    const [first] = records;
    if (first === undefined) return this.#placeAmongCopies(task);
    const obstacle = this.#obstacle(task, first, records);
    return { nodeId: obstacle === undefined ? first.nodeId : undefined, why: obstacle ?? this.#where(first) };
  }

  /**
   * If each node has its own copy of a volume, a replica returns to the copy of its slot. A new replica takes a copy that
   * no other has, and starts empty only if there is none.
   */
  #placeAmongCopies(task: Task): DataPlace | undefined {
    const service = this.#services.get(task.serviceId);
    if (service === undefined || task.nodeId !== '') return undefined;
    const volume = localVolumesOf(task).find((one) => this.#spread.has(one) && staysWithVolume(service, one));
    if (volume === undefined) return undefined;
    const copies = this.#spread.get(volume)?.nodeIds.flatMap((id) => this.nodeOf(id) ?? []) ?? [];
    const usersOn = (info: NodeInfo): readonly Task[] =>
      [...info.tasks()].filter((one) => one.slot > 0n && isRunnable(one) && localVolumesOf(one).includes(volume));
    // The copy stays in use if the other replicas on its node leave no room for this one.
    const hasRoom = (info: NodeInfo): boolean => {
      const limit = Number(task.spec?.placement?.maxReplicas ?? 0n);
      const others = usersOn(info).filter(({ serviceId, slot }) => serviceId === service.id && slot !== task.slot);
      return limit === 0 || others.length < limit;
    };
    const own = copies.find((info) => info.node.id === this.homes.of(task) && hasRoom(info));
    const taken = own === undefined ? this.homes.nodesOf(service.id) : undefined;
    const free = copies.filter(
      (info) => taken?.has(info.node.id) === false && usersOn(info).length === 0 && allowsNode(service, info.node),
    );
    const node = (own ?? free.find((info) => nodeTrouble(info.node) === undefined) ?? free[0])?.node;
    if (node === undefined) return undefined;
    const [where, trouble] = [`its copy of volume ${volume} is on ${nodeName(node)}`, nodeTrouble(node)];
    if (trouble === undefined) return { nodeId: node.id, why: where };
    return { nodeId: undefined, why: `${where}, which is ${trouble}` };
  }

  /** Why the task cannot start even on the node that has its first volume; undefined if it can. */
  #obstacle(task: Task, first: DataRecord, records: readonly DataRecord[]): string | undefined {
    const { volume, nodeId } = first;
    const home = this.nodeOf(nodeId);
    const rejoinedName = rejoinedAs(first, home?.node, () => this.nodes().map(({ node }) => node));
    if (rejoinedName !== undefined) {
      const service = this.#services.get(task.serviceId);
      const command =
        service !== undefined && memberOf(service) !== undefined
          ? argv`swarmctl cluster doctor`
          : argv`swarmctl data assign ${volume} --node ${rejoinedName}`;
      return `its volume ${volume} is on an earlier node named ${rejoinedName}: see ${commandLine(command)}`;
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
   * Finds a volume of the task that another task still has open while it is stopping. The scheduler has to check this,
   * because an orchestrator waits neither for the tasks of other services nor for a task whose node was down, and two
   * database servers must not share their files.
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

/**
 * Checks whether the records of its volumes allow the task on this node. If they do, the volumes that need a record and
 * have none yet are recorded on this node.
 */
export function claimData(tx: WriteTransaction, task: Task, nodeId: string, random: Random): boolean {
  const service = tx.get('service', task.serviceId);
  const toRecord = localVolumesOf(task).filter((volume) => {
    if (service === undefined) return false;
    // The cron job asks for its runs.
    const asking = runOf(service) === undefined ? [service] : servicesOf(tx, [volume]);
    return asking.some((one) => asksForRecord(one, volume));
  });
  for (const record of dataOfTask(tx, task).filter(({ isTentative }) => isTentative)) {
    const tasks = tx.find('task', by.node(record.nodeId)).filter(isOnNode);
    if (!isOpen(record, tasks)) continue;
    // A stock leader lets tasks start unchecked.
    const hasRun = byLastUse(tasksOfVolume(tx, record.volume)).length > 0;
    if (hasRun) putDataRecord(tx, random, { ...record, isTentative: false });
    else if (record.nodeId !== nodeId) putDataRecord(tx, random, { ...record, nodeId, copies: [] });
  }
  // Volumes that earlier tasks have used are recorded first, on the node of those tasks. If that is another node, the
  // task is refused below, before its new volumes are recorded on this node.
  for (const volume of toRecord) recordVolume(tx, random, volume);
  const records = dataOfTask(tx, task);
  const forbidsTask = (record: DataRecord): boolean =>
    record.nodeId !== nodeId || isMoving(record) || isHeld(tx, record, task);
  if (records.some(forbidsTask)) return false;
  for (const volume of toRecord) recordVolume(tx, random, volume, nodeId);
  return true;
}

/**
 * Whether the volume may still go to any node, because it was never created, and no task on its node is about to. So a
 * first task that a node has rejected, as for lack of its image, is tried elsewhere.
 */
function isOpen({ volume, isNew, isTentative }: DataRecord, tasksOnNode: Iterable<Task>): boolean {
  return isTentative && isNew && ![...tasksOnNode].some((task) => localVolumesOf(task).includes(volume));
}

/**
 * Whether another task must end before `next` may use the volume. That includes the task of a service that was just
 * removed, which may not have been told to stop yet.
 */
function isHeld(tx: WriteTransaction, { volume, nodeId }: DataRecord, next: Task): boolean {
  return tx
    .find('task', by.node(nodeId))
    .filter((holder) => isOnNode(holder) && localVolumesOf(holder).includes(volume))
    .some((holder) => mustHandOver(holder, tx.get('service', holder.serviceId), volume, next));
}
