import { mountsOfVolume } from './database-mounts.js';
import { staysWithData } from './local-volumes.js';
import { isSameProgram } from './programs.js';
import { serviceAsWriter, sharesData, type DeclaredService } from './servers.js';
import { sharesAmongTasks } from './volume-handover.js';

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
export function areTwins(one: DeclaredService, other: DeclaredService, volume: string): boolean {
  const isExclusive = (service: DeclaredService): boolean =>
    staysWithData(service.spec) && isLastingWriter(service, volume) && !sharesAmongTasks(service, volume);
  return (
    isExclusive(one) &&
    isExclusive(other) &&
    isSameProgram(serviceAsWriter(one).program, serviceAsWriter(other).program)
  );
}
