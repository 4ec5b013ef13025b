import {
  create,
  stockLeaderRefusal,
  onLatest,
  ServiceSpecSchema,
  withLabels,
  type Control,
  type Service,
} from '../../../api/index.js';
import { isLeaderStock } from '../../leader-abilities.js';
import type { CallOptions, RpcClient } from '../../../rpc/index.js';

/** How a client, such as swarmctl or the dashboard, reaches a manager. */
export interface ControlAccess {
  readonly control: RpcClient<typeof Control>;
  readonly call: CallOptions;
}

/** A request in the form of a label, which our managers act on and never store. */
interface LabelRequest {
  readonly label: string;
  readonly value: string;
}

/**
 * Asks the leader to fulfil a request. Returns the service after that.
 * @param check throws if the service does not allow the request.
 * @throws SwarmError if the leader is a stock manager. If it has stored the label, that is removed again,
 * because a stored request means nothing in later requests.
 */
export async function askByLabel(
  { control, call }: ControlAccess,
  find: () => Promise<Service>,
  { label, value }: LabelRequest,
  check: (service: Service) => void = () => undefined,
): Promise<Service> {
  const isStored = ({ spec }: Service): boolean => spec?.annotations?.labels[label] !== undefined;
  const send = (wanted: string | undefined): Promise<Service> =>
    onLatest(find, async (current) => {
      check(current);
      const spec = withLabels(current.spec ?? create(ServiceSpecSchema), { [label]: wanted });
      const version = current.meta?.version === undefined ? {} : { serviceVersion: current.meta.version };
      const request = { serviceId: current.id, ...version, spec };
      return (await control.updateService(request, call)).service ?? current;
    });
  const service = await find();
  // A stock manager would treat the label as an update, and overwrite the previous spec.
  if (isLeaderStock((await control.listNodes({}, call)).nodes)) throw stockLeaderRefusal('do this');
  if (isStored(service)) await send(undefined);
  const changed = await send(value);
  if (!isStored(changed)) return changed;
  await send(undefined);
  throw stockLeaderRefusal('do this');
}
