import { stackOf, type Service, type ServiceSpec } from '../../../api/index.js';
import { Code, isSwarmError, refusal } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import { foreseenSecondServer, serviceAsWriter } from '../model/index.js';

/** Refuses a spec whose task would wait forever, because the files of its database have a server. */
export async function checkOneServer(connection: Connection, spec: ServiceSpec, before?: Service): Promise<void> {
  const service = { id: before?.id ?? '', spec };
  if (!serviceAsWriter(service).mounts.some(({ database }) => database !== undefined)) return;
  const { services } = await connection.control.listServices({}, connection.call);
  const obstacle = foreseenSecondServer(service, before, {
    services: () => services.map((one) => (one.id === service.id ? service : one)),
    recordOf: () => undefined,
    // Only the leader knows. If they were not, the node holds the task back.
    wereDeclaredTogether: (one, other) => stackOf(one.spec) !== undefined && stackOf(one.spec) === stackOf(other.spec),
  });
  if (obstacle === undefined) return;
  // What the leader would refuse comes first, such as the volume of another stack.
  await connection.explain.planService({ serviceId: service.id, spec }, connection.call).catch((error: unknown) => {
    if (isSwarmError(error, Code.FAILED_PRECONDITION)) throw error;
  });
  throw refusal(`nothing was changed: ${obstacle}`);
}
