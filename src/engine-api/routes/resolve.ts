import { findObjects, type Control, type Lookup, type Service } from '../../api/index.js';
import { lookupsAt, type CallOptions, type Named, type RpcClient } from '../../rpc/index.js';
import { ApiError } from '../http/index.js';

type ControlClient = RpcClient<typeof Control>;

/** Finds the one object that a user means. */
export function resolve<K extends keyof Named>(
  control: ControlClient,
  kind: K,
  given: string,
  options: CallOptions,
): Promise<Named[K]> {
  return theOne(kind, given, lookupsAt(control, options)[kind]);
}

async function theOne<T>(kind: string, given: string, lookup: Lookup<T>): Promise<T> {
  const { objects } = await findObjects(given, lookup);
  const [first] = objects;
  if (first === undefined) throw new ApiError('not-found', `${kind} ${given} not found`);
  if (objects.length > 1) {
    throw new ApiError('invalid-parameter', `${kind} ${given} is ambiguous (${objects.length} matches found)`);
  }
  return first;
}

export async function resolveService(
  control: ControlClient,
  given: string,
  insertDefaults: boolean,
  options: CallOptions,
): Promise<Service> {
  const found = await theOne('service', given, {
    ...lookupsAt(control, options).service,
    get: async (serviceId) => (await control.getService({ serviceId, insertDefaults }, options)).service,
  });
  // The list call does not insert defaults.
  if (!insertDefaults || found.id === given) return found;
  return (await control.getService({ serviceId: found.id, insertDefaults }, options)).service ?? found;
}
