import { isOnNode, isRunnable, UpdateConfig_UpdateOrder, type Service, type Task } from '../../../api/index.js';
import { mountsOfVolume } from './database-mounts.js';
import { mountsVolume, staysWithData, volumePatterns } from './local-volumes.js';
import { isSameProgram } from './programs.js';
import { serviceAsWriter, sharesData, type DeclaredService } from './servers.js';

/**
 * Whether `holder`, a task that mounts the volume, must have ended before the task `next` may start on the volume.
 * @param service the service of `holder`; undefined if it was removed.
 */
export function mustHandOver(holder: Task, service: Service | undefined, volume: string, next: Task): boolean {
  if (service === undefined || isScaledAway(service)) return true;
  if (isOnNode(holder) && isRunnable(holder)) return false;
  // If the holder's service still mounts the volume, it shares the volume with other services on purpose. Then only a
  // task of the same service has to wait.
  if (!mountsVolume(service, volume)) return true;
  return service.id === next.serviceId && !sharesAmongTasks(service, volume);
}

/** Whether the service's spec lets several of its tasks use the volume at once, by replicas or start-first updates. */
export function sharesAmongTasks(service: Pick<Service, 'id' | 'spec'>, volume: string): boolean {
  const { mode, update, rollback } = service.spec ?? {};
  if ([update?.order, rollback?.order].includes(UpdateConfig_UpdateOrder.START_FIRST)) return true;
  return mode?.case === 'replicated' && mode.value.replicas > 1n && volumePatterns(service).includes(volume);
}

function isScaledAway({ spec }: Service): boolean {
  return spec?.mode.case === 'replicated' && spec.mode.value.replicas === 0n;
}

/**
 * Whether the service keeps a task running that writes to the volume, and lacks the label `com.swarmkit.data.shared`,
 * which would allow other writers.
 */
export function isLastingWriter(service: DeclaredService, volume: string): boolean {
  const { mode, annotations } = service.spec ?? {};
  if (mode?.case !== 'replicated' || mode.value.replicas === 0n || sharesData(annotations)) return false;
  return mountsOfVolume(service, volume).length > 0;
}

/**
 * Whether one service looks like the other under a new name: both have the label `com.swarmkit.data=stay`, write to the
 * volume, and run the same program. A service whose own tasks share the volume does not count, because its program
 * evidently tolerates a second instance.
 */
export function looksRenamed(one: DeclaredService, other: DeclaredService, volume: string): boolean {
  const isExclusive = (service: DeclaredService): boolean =>
    staysWithData(service.spec) && isLastingWriter(service, volume) && !sharesAmongTasks(service, volume);
  return (
    isExclusive(one) &&
    isExclusive(other) &&
    isSameProgram(serviceAsWriter(one).program, serviceAsWriter(other).program)
  );
}
