// What a spec says about the volumes that its tasks stay with. That needs no label: a replicated service stays with each
// local volume that it writes to, unless it says that its files are a cache.
import type { Node, Service } from '../../../api/index.js';
import { mayRunOn } from '../../../specs/constraints.js';
import { withoutPins } from '../../../specs/data-pin.js';
import { isCronJob } from '../../../specs/job-kinds.js';
import { memberOf } from '../../../specs/members.js';
import { mountsOfVolume } from './database-mounts.js';
import { declinesToKeep } from './kept-volumes.js';
import { isPerSlot, mountsFixedName, staysWithData, storageIn, volumePatterns } from './local-volumes.js';

type Declared = Pick<Service, 'id' | 'spec'>;

/** Whether the service's tasks need the files that earlier tasks have left in the volume. */
export function staysWithVolume(service: Declared, volume: string): boolean {
  const { spec } = service;
  if (staysWithData(spec)) return true;
  if (spec?.mode.case !== 'replicated' || declinesToKeep(spec.annotations?.labels)) return false;
  if (mountsOfVolume(service, volume).length === 0) return false;
  const storage = storageIn(service, volume);
  if (storage === 'plain') return true;
  // If the replicas of a spread service use one name, its driver options may lead to the same files on every node.
  const mayBeEverywhere = isSpread(service) && mountsFixedName(service, volume);
  return (storage === 'fixed' || storage === 'bound') && !mayBeEverywhere;
}

/**
 * Whether the service wants the volume on a single node, which a data record then names. Several replicas that mount
 * one name want that only with the label `com.swarmkit.data=stay`.
 */
export function asksForRecord(service: Declared, volume: string): boolean {
  return staysWithVolume(service, volume) && !mayHaveCopies(service, volume);
}

/**
 * The volumes that the service keeps on one node, for all its replicas. Empty if its replicas, or the members of its
 * replicated group, have their own data, and so belong on different nodes.
 */
export function singleVolumes(service: Service): readonly string[] {
  const patterns = volumePatterns(service);
  if (memberOf(service) !== undefined || isSpread(service) || patterns.some(isPerSlot)) return [];
  return patterns.filter((volume) => asksForRecord(service, volume));
}

/** Whether one of the services that mount the volume says that it is a cache, and none of them stays with it. */
export function isCacheOf(users: readonly Declared[], volume: string): boolean {
  const isDeclined = users.some(({ spec }) => declinesToKeep(spec?.annotations?.labels));
  return isDeclined && !users.some((user) => staysWithVolume(user, volume));
}

/** Whether several tasks of the service mount this name, and no label keeps them on one node. */
export function mayHaveCopies(service: Declared, volume: string): boolean {
  const { spec } = service;
  const hasOneTask = spec?.mode.case === 'replicated' ? spec.mode.value.replicas <= 1n : !isSpread(service);
  return !hasOneTask && !staysWithData(spec) && mountsFixedName(service, volume);
}

/** Whether the service's tasks have to run on several nodes and all mount this name, so that each node has its own. */
export function hasCopyOnEachNode(service: Declared, volume: string): boolean {
  return isSpread(service) && mayHaveCopies(service, volume);
}

/** The volumes with a fixed name that the service stays with, and of which several nodes may have their own copy. */
export function copiedVolumes(service: Declared): readonly string[] {
  if (staysWithData(service.spec)) return [];
  return volumePatterns(service).filter(
    (pattern) => !isPerSlot(pattern) && storageIn(service, pattern) === 'plain' && staysWithVolume(service, pattern),
  );
}

/** Those of {@link copiedVolumes} of which each of the service's nodes has to have its own copy. */
export function spreadVolumes(service: Declared): readonly string[] {
  return copiedVolumes(service).filter((volume) => hasCopyOnEachNode(service, volume));
}

/**
 * Whether the service is meant to run on several nodes, and lacks the label `com.swarmkit.data`. It is so if it is
 * global, limits its replicas per node, or has a placement preference.
 */
export function isSpread({ spec }: Declared): boolean {
  const { maxReplicas = 0n, preferences = [] } = spec?.task?.placement ?? {};
  const isGlobal = spec?.mode.case === 'global' || spec?.mode.case === 'globalJob';
  return !staysWithData(spec) && (isGlobal || maxReplicas > 0n || preferences.length > 0);
}

/** Whether the service has replicas that keep running, unlike a job. */
export function isLasting(service: Service): boolean {
  return service.spec?.mode.case === 'replicated' && !isCronJob(service);
}

/** Whether the node meets the constraints that the user has given the service. */
export function allowsNode({ spec }: Pick<Service, 'spec'>, node: Node): boolean {
  return mayRunOn(node, withoutPins(spec?.task?.placement?.constraints ?? []));
}
