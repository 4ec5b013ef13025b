import type { DataLoss, Service } from '../../../api/index.js';
import { withLossId } from '../../../specs/losses.js';
import { fellowMembers, memberOf } from '../../../specs/members.js';
import type { Connection } from '../../connection.js';
import { lostMajorities } from '../manager/index.js';

/**
 * What the removal of these services would do to the replicated groups that they leave. The leader cannot judge that: it
 * gets one service at a time, also from a client that removes them all.
 */
export async function lossesOfRemoval(
  { control, call }: Pick<Connection, 'control' | 'call'>,
  removed: readonly Service[],
): Promise<readonly DataLoss[]> {
  if (removed.every((service) => memberOf(service) === undefined)) return [];
  const { services } = await control.listServices({}, call);
  const members = services.filter((service) => memberOf(service) !== undefined);
  const [{ tasks }, { nodes }] = await Promise.all([
    control.listTasks({ filters: { serviceIds: members.map(({ id }) => id) } }, call),
    control.listNodes({}, call),
  ]);
  const staying = members.filter(({ id }) => !removed.some((one) => one.id === id));
  const tasksOf = (id: string) => tasks.filter(({ serviceId }) => serviceId === id);
  return lostMajorities(removed, { services: () => services, tasksOf, nodes: () => nodes })
    .filter(({ service }) => fellowMembers(service, staying).length > 0)
    .map(({ service, loss }) => withLossId(loss, service.id));
}
