import {
  create,
  Deployment_State,
  EndpointSchema,
  nameOf,
  serviceNameOf,
  stackOf,
  TaskSchema,
  type Resource,
  type Service,
  type Task,
} from '../../api/index.js';
import { containBug, type Random, type Supervisor } from '../../base/index.js';
import { claimData, DataPlaces, type StackData } from '../../features/data/model/data-places.js';
import {
  DATA_KIND,
  EXTERNAL_KIND,
  localVolumeSources,
  mountsLocalVolumes,
  SPREAD_KIND,
} from '../../features/data/model/index.js';
import { GroupPlaces } from '../../features/groups/model/group-places.js';
import type { Group } from '../../features/groups/model/group.js';
import { MemberPlaces } from '../../features/groups/model/member-places.js';
import { hasHostLabel } from '../../features/proxy/model/labels.js';
import { isolationNeed, isRoutedTask } from '../../features/proxy/model/stock-nodes.js';
import { DEPLOYMENT_KIND, deploymentIn } from '../../features/stacks/model/deployment.js';
import { groupKeyOf } from '../../specs/groups.js';
import { memberOf } from '../../specs/members.js';
import { needsOf } from '../../specs/needs.js';
import type { ObjectEvent, WriteTransaction } from '../../store/index.js';
import type { NodeInfo } from './node-info.js';
import { requirementsOf, type Mate, type Requirements } from './requirements.js';
import type { SlotHomes } from './slot-homes.js';

/** The kinds of resources that {@link Affinities} reads. */
export const RECORD_KINDS = [DATA_KIND, SPREAD_KIND, EXTERNAL_KIND, DEPLOYMENT_KIND];

type Change = ObjectEvent & { readonly table: 'service' | 'resource' };
type Affinity = Pick<Requirements, 'data' | 'external' | 'group' | 'mates' | 'fellows'> &
  Partial<Pick<Requirements, 'needs'>>;

const UNKNOWN: Affinity = { data: { nodeId: undefined, why: 'an internal error: see swarmctl cluster doctor' } };

/** Extension point: what ties a task to a node besides its own spec. Its local volumes come before its group. */
export class Affinities {
  readonly data: DataPlaces;
  readonly groups: GroupPlaces;
  readonly members: MemberPlaces;
  /** The stacks of the deployments that are being written, by the id of the record. Members may be missing there. */
  readonly #unfinished = new Map<string, string>();
  readonly #mates = new WeakMap<Group, readonly Mate[]>();
  /** The last change of each object, if it caused an error. While there are any, no task that may be tied is placed. */
  readonly #unread = new Map<string, Change>();
  readonly #nodes: () => readonly NodeInfo[];
  /** Whether there was an error since the last {@link retry}. */
  hasFailed = false;

  constructor(
    cluster: { node(id: string): NodeInfo | undefined; readonly nodes: readonly NodeInfo[]; readonly homes: SlotHomes },
    tasks: ReadonlyMap<string, Task>,
    private readonly supervisor?: Supervisor,
  ) {
    this.#nodes = () => cluster.nodes;
    this.data = new DataPlaces(cluster.node.bind(cluster), this.#nodes, cluster.homes);
    this.groups = new GroupPlaces({
      tasks,
      record: (volume) => this.data.record(volume),
      node: (id) => cluster.node(id)?.node,
      nodes: () => cluster.nodes.map(({ node }) => node),
    });
    this.members = new MemberPlaces({
      record: (volume) => this.data.record(volume),
      tasksOn: (id) => cluster.node(id)?.tasks() ?? [],
      groupNodeOf: (name) => this.groups.nodeOf(name),
    });
  }

  /** Returns whether a refused task may fit now. */
  observe(change: Change): boolean {
    const { table, kind, object } = change;
    const isGone = kind === 'remove';
    const wasUnread = this.#unread.delete(object.id);
    try {
      if (table === 'resource') {
        this.data.update(object, isGone);
        return this.#updateDeployment(object, isGone) || object.kind !== DEPLOYMENT_KIND || wasUnread;
      }
      const isInGroup = this.groups.updateService(object, isGone);
      const isMember = this.members.updateService(object, isGone);
      return (this.data.updateService(object, isGone) && !this.data.isEmpty) || isInGroup || isMember || wasUnread;
    } catch (error) {
      this.fail(error);
      if (!isGone) this.#unread.set(object.id, change);
      return wasUnread;
    }
  }

  /** What the filters must add to the task's own requirements. After an error, the task stays pending. */
  of(task: Task): Affinity | undefined {
    try {
      const fellows = this.members.fellowsOf(serviceNameOf(task), task.slot);
      if (!this.#mayBeTied(task)) return this.#withIsolation(task, fellows && { fellows });
      if (this.#unread.size > 0) return UNKNOWN;
      const data = this.data.of(task);
      if (data !== undefined) return { data };
      const external = this.data.externalOf(task);
      return this.#withIsolation(task, { fellows, ...(external.length > 0 && { external }), ...this.#ofGroup(task) });
    } catch (error) {
      this.fail(error);
      return UNKNOWN;
    }
  }

  /** The nodes that have their own copy of a volume of the task. After an error, no node is preferred. */
  nodesWithCopies(task: Task): readonly string[] {
    try {
      return this.data.nodesWithCopies(task);
    } catch (error) {
      this.fail(error);
      return [];
    }
  }

  /** See `DataPlaces.stackDataOf`. After an error, no node is preferred. */
  stackDataOf(task: Task): StackData | undefined {
    try {
      return this.data.stackDataOf(task);
    } catch (error) {
      this.fail(error);
      return undefined;
    }
  }

  fail(error: unknown): void {
    containBug(this.supervisor, 'placement', error);
    this.hasFailed = true;
  }

  retry(): void {
    this.hasFailed = false;
    for (const change of Array.from(this.#unread.values())) this.observe(change);
  }

  #mayBeTied(task: Task): boolean {
    if (this.#unread.has(task.serviceId) || localVolumeSources(task.spec).length > 0) return true;
    return !this.groups.isEmpty && this.groups.groupOf(task) !== undefined;
  }

  /** A task that chooses the node for a routed service may have to avoid stock nodes. */
  #withIsolation(task: Task, affinity: Affinity | undefined): Affinity | undefined {
    const mates = affinity?.mates && this.groups.groupOf(task)?.services;
    const isRouted = isRoutedTask(task) || mates?.some(({ spec }) => hasHostLabel(spec)) === true;
    const need = isRouted && affinity?.group === undefined ? isolationNeed(task, this.#nodes()) : undefined;
    return need === undefined ? affinity : { ...affinity, needs: [...needsOf(task.spec), need] };
  }

  #ofGroup(task: Task): Affinity | undefined {
    const group = this.groups.groupOf(task);
    if (group === undefined) return undefined;
    const place = this.groups.placeOf(group);
    if (place !== undefined) return { group: place };
    if ([...this.#unfinished.values()].includes(stackOf(group.services[0]?.spec) ?? '')) {
      return { group: { nodeId: undefined, why: `its group ${group.name} waits for the rest of the deployment` } };
    }
    const mates = this.#mates.get(group) ?? matesOf(group, this.members);
    this.#mates.set(group, mates);
    return { mates };
  }

  /** Returns whether a deployment has now been written. */
  #updateDeployment(resource: Resource, isGone: boolean): boolean {
    const deployment = isGone || resource.kind !== DEPLOYMENT_KIND ? undefined : deploymentIn(resource);
    if (deployment?.state !== Deployment_State.WRITING) return this.#unfinished.delete(resource.id);
    this.#unfinished.set(resource.id, deployment.stack);
    return false;
  }
}

/** Runs in the transaction that assigns the task. Returns whether the stored records still allow the node. */
export function claimNode(tx: WriteTransaction, task: Task, nodeId: string, random: Random): boolean {
  return localVolumeSources(task.spec).length === 0 || claimData(tx, task, nodeId, random);
}

/** Whether more than a task's own spec decides about its node. */
export function isTied(service: Service): boolean {
  return mountsLocalVolumes(service) || groupKeyOf(service) !== undefined || memberOf(service) !== undefined;
}

/**
 * What each service needs of a node, and then the capacity for all. Cluster volumes follow a task, so they do not count.
 */
function matesOf({ name, services }: Group, places: MemberPlaces): readonly Mate[] {
  const blank = create(TaskSchema);
  const mates = services.map((service) => {
    const endpoint = { ...create(EndpointSchema), ports: service.spec?.endpoint?.ports ?? [] };
    const required = requirementsOf({ ...blank, serviceId: service.id, spec: service.spec?.task, endpoint });
    const fellows = places.fellowsOf(nameOf(service), 1n);
    return { who: `service ${nameOf(service)}`, required: { ...required, clusterMounts: [], fellows }, service };
  });
  const total = (kind: 'nanoCpus' | 'memoryBytes'): number =>
    mates.reduce((sum, { required, service }) => sum + required[kind] * tasksAtOnce(service), 0);
  const combined = { ...requirementsOf(blank), nanoCpus: total('nanoCpus'), memoryBytes: total('memoryBytes') };
  return [...mates, { who: `the whole group ${name}`, required: combined }];
}

/** How many tasks of the service need capacity at the same time. A job's task frees it on completion. */
function tasksAtOnce({ spec }: Service): number {
  return spec?.mode.case === 'replicated' ? Number(spec.mode.value.replicas) : 0;
}
