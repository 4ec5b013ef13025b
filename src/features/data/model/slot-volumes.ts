import { TaskState, type Service, type Task } from '../../../api/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { isPerSlot, mountsVolume, volumeInSlot, volumePatterns } from './local-volumes.js';

/** The most slots whose volumes are listed. The number of replicas itself has no limit. */
const SLOTS_MAX = 1_000;

/**
 * The slots that a service with a volume for each slot has at this number of replicas. It keeps the lowest slots of its
 * tasks, and then fills the gaps. There are gaps if stock Docker has scaled the service down.
 */
export function slotsAt(replicas: number, tasks: readonly Task[]): readonly bigint[] {
  const byNumber = (a: bigint, b: bigint): number => Number(a - b);
  const present = new Set(tasks.flatMap(({ slot, desiredState }) => (desiredState < TaskState.REMOVE ? slot : [])));
  const slots = new Set([...present].sort(byNumber).slice(0, replicas));
  for (let slot = 1n; slots.size < Math.min(replicas, SLOTS_MAX); slot++) slots.add(slot);
  return [...slots].sort(byNumber);
}

/** The volumes that the service's replicas get from a pattern, such as `kv-1` and `kv-2` from `kv-{{.Task.Slot}}`. */
export function volumesOfPattern(pattern: string, { spec }: Service, tasks: readonly Task[]): readonly string[] {
  if (!isPerSlot(pattern)) return [pattern];
  const replicas = spec?.mode.case === 'replicated' ? Number(spec.mode.value.replicas) : 0;
  return slotsAt(replicas, tasks).map((slot) => volumeInSlot(pattern, slot));
}

/** The local volumes that the service's replicas mount. */
export function volumesOfService(service: Service, tasks: readonly Task[]): readonly string[] {
  return volumePatterns(service).flatMap((pattern) => volumesOfPattern(pattern, service, tasks));
}

/**
 * Whether the volume is that of a slot which scaling down has removed from the service. A service without any replica
 * counts as stopped, and keeps all its volumes.
 */
export function isOfRemovedSlot(tx: ReadTransaction, service: Service, volume: string): boolean {
  const mode = service.spec?.mode;
  const replicas = mode?.case === 'replicated' ? Number(mode.value.replicas) : 0;
  if (replicas === 0 || replicas > SLOTS_MAX || !volumePatterns(service).some(isPerSlot)) return false;
  if (!mountsVolume(service, volume)) return false;
  return !volumesOfService(service, tx.find('task', by.service(service.id))).includes(volume);
}
