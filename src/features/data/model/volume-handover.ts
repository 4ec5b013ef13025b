import { isOnNode, isRunnable, UpdateConfig_UpdateOrder, type Service, type Task } from '../../../api/index.js';
import { mountsOfVolume } from './database-mounts.js';
import { mountsVolume, staysWithData, volumePatterns } from './local-volumes.js';
import { isSameProgram } from './programs.js';
import { serviceAsWriter, sharesData, type DeclaredService } from './servers.js';

/** Whether `holder`, a task that has the volume, must have ended before `next` may start on it. */
export function mustHandOver(holder: Task, service: Service | undefined, volume: string, next: Task): boolean {
  if (service === undefined || isScaledAway(service)) return true;
  if (isOnNode(holder) && isRunnable(holder)) return false;
  // Where its service keeps using the volume, the two services share it on purpose.
  if (!mountsVolume(service, volume)) return true;
  return service.id === next.serviceId && !sharesAmongTasks(service, volume);
}

/** Whether the service itself asks for several tasks at a time on the volume. */
export function sharesAmongTasks(service: Pick<Service, 'id' | 'spec'>, volume: string): boolean {
  const { mode, update, rollback } = service.spec ?? {};
  if ([update?.order, rollback?.order].includes(UpdateConfig_UpdateOrder.START_FIRST)) return true;
  return mode?.case === 'replicated' && mode.value.replicas > 1n && volumePatterns(service).includes(volume);
}

function isScaledAway({ spec }: Service): boolean {
  return spec?.mode.case === 'replicated' && spec.mode.value.replicas === 0n;
}

/** Whether the service keeps a task running that writes to the volume, and has not said that others may too. */
export function isLastingWriter(service: DeclaredService, volume: string): boolean {
  const { mode, annotations } = service.spec ?? {};
  if (mode?.case !== 'replicated' || mode.value.replicas === 0n || sharesData(annotations)) return false;
  return mountsOfVolume(service, volume).length > 0;
}

/**
 * Whether one service looks like the other under a new name: both stay with the volume, and run the same program on it.
 * A program whose own tasks share the volume is no danger to itself.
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
