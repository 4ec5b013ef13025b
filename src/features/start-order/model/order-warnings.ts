import type { Control, ServiceSpec } from '../../../api/index.js';
import type { CallOptions, RpcClient } from '../../../rpc/index.js';
import { afterNames } from './after.js';
import { namesMeant, unknownNameWarnings } from './upstream.js';

/** Warnings for names in the start order that match no service. It never fails, because the change is already made. */
export async function orderWarnings(
  control: RpcClient<typeof Control>,
  spec: ServiceSpec | undefined,
  options: CallOptions,
): Promise<readonly string[]> {
  const names = afterNames(spec).flatMap((name) => namesMeant(spec, name));
  if (names.length === 0) return [];
  const listed = await control.listServices({ filters: { names } }, options).catch(() => undefined);
  if (listed === undefined) return [];
  const byName = new Map(listed.services.map((service) => [service.spec?.annotations?.name.toLowerCase(), service]));
  return unknownNameWarnings(spec, (name) => byName.get(name.toLowerCase()));
}
