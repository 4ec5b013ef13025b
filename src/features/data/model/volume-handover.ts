import { isOnNode, isRunnable, UpdateConfig_UpdateOrder, type Service, type Task } from '../../../api/index.js';
import { mountsVolume, volumePatterns } from './local-volumes.js';

/** Whether the task, which has the volume, must have ended before `next` may start on it. */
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
