import { stackOf, type Service, type ServiceSpec } from '../../../api/index.js';
import { Code, isSwarmError, refusal } from '../../../base/index.js';
import { foreseenSecondServer, serviceAsWriter } from '../../../features/data/model/index.js';
import type { Session } from '../session.js';

/** Refuses a spec whose task would wait for good, because the files of its database have a server. */
export async function checkOneServer(session: Session, spec: ServiceSpec, before?: Service): Promise<void> {
  const service = { id: before?.id ?? '', spec };
  if (!serviceAsWriter(service).mounts.some(({ database }) => database !== undefined)) return;
  const { services } = await session.control.listServices({}, session.call);
  const obstacle = foreseenSecondServer(service, before, {
    services: () => services.map((one) => (one.id === service.id ? service : one)),
    recordOf: () => undefined,
    // Only the leader knows. If they were not, the node holds the task back.
    wereDeclaredTogether: (one, other) => stackOf(one.spec) !== undefined && stackOf(one.spec) === stackOf(other.spec),
  });
  if (obstacle === undefined) return;
  // What the leader would refuse comes first, such as the volume of another stack.
  await session.explain.planService({ serviceId: service.id, spec }, session.call).catch((error: unknown) => {
    if (isSwarmError(error, Code.FAILED_PRECONDITION)) throw error;
  });
  throw refusal(`nothing was changed: ${obstacle}`);
}
