import {
  create,
  Deployment_State,
  EndpointSchema,
  nameOf,
  nodeName,
  stackOf,
  TaskSchema,
  type Resource,
  type Service,
  type Task,
} from '../../api/index.js';
import { SetMap } from '../../base/index.js';
import type { DataPlace } from '../../features/data/model/data-places.js';
import { homeName, isMoving, movingWord, nodeTrouble } from '../../features/data/model/index.js';
import { DEPLOYMENT_KIND, deploymentIn } from '../../features/stacks/model/deployment.js';
import { Groups, type Group, type GroupFacts, type GroupHome } from '../../features/groups/model/group.js';
import { oneOffOf } from '../../specs/job-kinds.js';
import { CRON_OF_LABEL } from '../../specs/labels.js';
import { requirementsOf, type Mate, type Requirements } from './requirements.js';

interface Cluster extends Omit<GroupFacts, 'tasksOf'> {
  readonly tasks: ReadonlyMap<string, Task>;
}

/** The scheduler's view of the groups of services that run on one node. */
export class GroupPlaces {
  readonly #groups = new Groups();
  /** Ids of the members' tasks, by the name of the service. Undefined after a service has joined a group. */
  #taskIds: SetMap<string, string> | undefined;
  /** The stacks of the deployments that are being written, by the id of the record. Members may be missing there. */
  readonly #unfinished = new Map<string, string>();
  readonly #mates = new WeakMap<Group, readonly Mate[]>();
  readonly #facts: GroupFacts;

  constructor(private readonly cluster: Cluster) {
    this.#facts = { ...cluster, tasksOf: (member) => this.#tasksOf(member) };
  }

  /** Returns whether the service is or was in a group. */
  updateService(service: Service, isGone: boolean): boolean {
    const wasMember = this.#groups.has(nameOf(service));
    const concerns = this.#groups.update(service, isGone);
    if (concerns && wasMember !== this.#groups.has(nameOf(service))) this.#taskIds = undefined;
    return concerns;
  }

  /** Returns whether a deployment has now been written. */
  updateDeployment(resource: Resource, isGone: boolean): boolean {
    const deployment = isGone || resource.kind !== DEPLOYMENT_KIND ? undefined : deploymentIn(resource);
    if (deployment?.state !== Deployment_State.WRITING) return this.#unfinished.delete(resource.id);
    this.#unfinished.set(resource.id, deployment.stack);
    return false;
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

  /** What its group asks of the task's node. The runs of a cron job and one-off commands go where their service does. */
  requirementsOf(task: Task): Pick<Requirements, 'group' | 'mates'> | undefined {
    if (this.#groups.isEmpty) return undefined;
    const { serviceAnnotations: service } = task;
    const group = this.#groups.of(service?.labels[CRON_OF_LABEL] ?? oneOffOf(service) ?? serviceNameOf(task));
    if (group === undefined) return undefined;
    const home = group.home(this.#facts);
    if (home !== undefined) return { group: this.#placeAt(home, group) };
    if ([...this.#unfinished.values()].includes(stackOf(group.members[0]?.spec) ?? '')) {
      return { group: { nodeId: undefined, why: `its group ${group.name} waits for the rest of the deployment` } };
    }
    const mates = this.#mates.get(group) ?? matesOf(group);
    this.#mates.set(group, mates);
    return { mates };
  }

  #placeAt({ nodeId, record }: GroupHome, { name }: Group): DataPlace {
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

  #tasksOf(member: Service): readonly Task[] {
    if (this.#taskIds === undefined) {
      this.#taskIds = new SetMap();
      for (const task of this.cluster.tasks.values()) this.noteTask(task);
    }
    return [...this.#taskIds.get(nameOf(member))].flatMap((id) => this.cluster.tasks.get(id) ?? []);
  }
}

/** What each member needs of a node, and then the room for all. Cluster volumes follow a task, so they do not count. */
function matesOf({ name, members }: Group): readonly Mate[] {
  const blank = create(TaskSchema);
  const mates = members.map((member) => {
    const endpoint = { ...create(EndpointSchema), ports: member.spec?.endpoint?.ports ?? [] };
    const required = requirementsOf({ ...blank, serviceId: member.id, spec: member.spec?.task, endpoint });
    return { who: `service ${nameOf(member)}`, required: { ...required, clusterMounts: [] }, member };
  });
  const total = (kind: 'nanoCpus' | 'memoryBytes'): number =>
    mates.reduce((sum, { required, member }) => sum + required[kind] * tasksAtOnce(member), 0);
  const combined = { ...requirementsOf(blank), nanoCpus: total('nanoCpus'), memoryBytes: total('memoryBytes') };
  return [...mates, { who: `the whole group ${name}`, required: combined }];
}

/** A job leaves its room when it has completed. */
function tasksAtOnce({ spec }: Service): number {
  return spec?.mode.case === 'replicated' ? Number(spec.mode.value.replicas) : 0;
}

function serviceNameOf({ serviceAnnotations }: Task): string {
  return serviceAnnotations?.name ?? '';
}
