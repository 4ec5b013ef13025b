import {
  imageOfSpec,
  msFromTimestamp,
  TaskState,
  taskState,
  timestampFromMs,
  UpdateStatus_UpdateState as UpdateState,
  type Service,
} from '../../../api/index.js';
import { withMessage } from '../../../specs/waits.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { isHeld } from '../../automation/model/index.js';
import { loginForImage } from '../model/index.js';

/** The services whose update paused because of a login that has been added since, with the update resumed. */
export function resumedUpdates(tx: ReadTransaction, nowMs: number): readonly Service[] {
  if (isHeld(tx.find('cluster', by.all())[0])) return [];
  return tx.find('service', by.all()).flatMap((service) => {
    const status = service.updateStatus;
    if (status?.state !== UpdateState.PAUSED) return [];
    const login = loginForImage(tx, imageOfSpec(service.spec?.task));
    if (login === undefined || login.createdAtMs <= msFromTimestamp(status.startedAt)) return [];
    if (!hasRecovered(tx, service)) return [];
    const message = `update resumed with the login for ${login.prefix}`;
    const updateStatus = withMessage(
      { ...status, state: UpdateState.UPDATING, startedAt: timestampFromMs(nowMs) },
      message,
    );
    // Orchestrators look at a service again when its spec is another object.
    return [{ ...service, spec: service.spec && { ...service.spec }, updateStatus }];
  });
}

/** Whether the new version was rejected, never crashed, and runs now. Engines word a failed pull in many ways. */
function hasRecovered(tx: ReadTransaction, { id, specVersion }: Service): boolean {
  const tasks = tx.find('task', by.service(id)).filter((task) => task.specVersion?.index === specVersion?.index);
  const states = new Set(tasks.map(taskState));
  const wanted = tasks.filter(({ desiredState }) => desiredState <= TaskState.RUNNING);
  const runs = wanted.length > 0 && wanted.every((task) => taskState(task) === TaskState.RUNNING);
  return runs && states.has(TaskState.REJECTED) && !states.has(TaskState.FAILED);
}
