import { stackOf, type Service, type ServiceSpec } from '../../../api/index.js';
import { Code, isSwarmError, refusal } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import { foreseenSecondServer, serviceAsWriter } from '../model/index.js';

/** Refuses a spec whose task would wait forever, because another database server already uses the same files. */
export async function checkOneServer(connection: Connection, spec: ServiceSpec, before?: Service): Promise<void> {
  const service = { id: before?.id ?? '', spec };
  if (!serviceAsWriter(service).mounts.some(({ database }) => database !== undefined)) return;
  const { services } = await connection.control.listServices({}, connection.call);
  const obstacle = foreseenSecondServer(service, before, {
    services: () => services.map((one) => (one.id === service.id ? service : one)),
    recordOf: () => undefined,
    // Only the leader knows which services were deployed together, so the client assumes it for those of one stack. If
    // that is wrong, the node still keeps the second server from starting.
    wereDeclaredTogether: (one, other) => stackOf(one.spec) !== undefined && stackOf(one.spec) === stackOf(other.spec),
  });
  if (obstacle === undefined) return;
  // If the leader would refuse the spec for another reason, such as a volume of another stack, that error is shown.
  await connection.explain.planService({ serviceId: service.id, spec }, connection.call).catch((error: unknown) => {
    if (isSwarmError(error, Code.FAILED_PRECONDITION)) throw error;
  });
  throw refusal(`nothing was changed: ${obstacle}`);
}
