import { isRunnable, nameOf, serviceNameOf, type DataRecord, type Service, type Task } from '../../../api/index.js';
import { fellowMembers, memberCount, memberOf } from '../../../specs/members.js';
import { isPerSlot, volumeInSlot, volumePatterns } from '../../data/model/index.js';

interface Cluster {
  record(volume: string): DataRecord | undefined;
  tasksOn(nodeId: string): Iterable<Task>;
  /** The node of the services that run on one node with this one. */
  groupNodeOf(serviceName: string): string | undefined;
}

/** Where the other members of a task's replicated group are. */
export interface Fellows {
  readonly group: string;
  /** The name of a service that has another member on the node. */
  on(nodeId: string): string | undefined;
}

/** The scheduler's view of the replicated groups, whose members it keeps on different nodes. */
export class MemberPlaces {
  readonly #byName = new Map<string, Service>();

  constructor(private readonly cluster: Cluster) {}

  /** Returns whether the service is or was a member. */
  updateService(service: Service, isGone: boolean): boolean {
    const wasMember = this.#byName.delete(nameOf(service));
    if (isGone || memberOf(service) === undefined) return wasMember;
    this.#byName.set(nameOf(service), service);
    return true;
  }

  has(serviceName: string): boolean {
    return this.#byName.has(serviceName);
  }

  /** Undefined for a service that is no member. */
  fellowsOf(serviceName: string, slot: bigint): Fellows | undefined {
    const own = this.#byName.get(serviceName);
    if (own === undefined) return undefined;
    const on = (nodeId: string): string | undefined => {
      // A member may always run where its data are: one that cannot start protects nothing.
      if (this.#isTied(own, [slot], nodeId)) return undefined;
      const others = [...fellowMembers(own, [...this.#byName.values()]), ...(memberCount(own) > 1 ? [own] : [])];
      const fellow = others.find(
        (other) =>
          this.#runsOn(other, nodeId, other === own ? slot : undefined) || this.#isTied(other, slotsOf(other), nodeId),
      );
      return fellow && nameOf(fellow);
    };
    return { group: memberOf(own) ?? '', on };
  }

  /** @param ownSlot during an update it has two tasks, which are one member. */
  #runsOn(service: Service, nodeId: string, ownSlot: bigint | undefined): boolean {
    return [...this.cluster.tasksOn(nodeId)].some(
      (task) => isRunnable(task) && serviceNameOf(task) === nameOf(service) && task.slot !== ownSlot,
    );
  }

  /** Whether a volume or a group ties a member to the node, which it then keeps while it is restarted or stopped. */
  #isTied(service: Service, slots: readonly bigint[], nodeId: string): boolean {
    if (slots.length === 0) return false;
    const volumes = volumePatterns(service).flatMap((pattern) =>
      isPerSlot(pattern) ? slots.map((slot) => volumeInSlot(pattern, slot)) : pattern,
    );
    const hasVolume = volumes.some((volume) => this.cluster.record(volume)?.nodeId === nodeId);
    return hasVolume || this.cluster.groupNodeOf(nameOf(service)) === nodeId;
  }
}

function slotsOf(service: Service): readonly bigint[] {
  return Array.from({ length: memberCount(service) }, (_, at) => BigInt(at + 1));
}
