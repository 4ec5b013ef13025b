import {
  isInternalSecret,
  msFromTimestamp,
  nameOf,
  type Config,
  type Secret,
  type Service,
  type Volume,
} from '../api/index.js';
import { unlessUnknown } from '../features/leader-abilities.js';
import { referencedIds } from '../features/secret-versions/manager/index.js';
import { VERSION_LABEL, VERSION_OF_LABEL, VERSIONS_LABEL } from '../features/secret-versions/model/labels.js';
import { runOf } from '../specs/job-kinds.js';
import { callOf, type Manager } from './manager.js';
import type { MaskedManager } from './mask.js';
import type { PayloadRow } from './model/inventory.js';

export async function secretRows(manager: MaskedManager, signal: AbortSignal): Promise<readonly PayloadRow[]> {
  const call = callOf({ signal });
  const [{ secrets }, { services }] = await Promise.all([
    manager.control.listSecrets({}, call),
    manager.control.listServices({}, call),
  ]);
  const own = secrets.filter((secret) => !isInternalSecret(secret));
  // The mask hides which secrets a volume names, because users write passwords there by mistake.
  return manager.unmasked(async ({ control }) =>
    payloadRows(own, services, (await control.listVolumes({}, call).catch(unlessUnknown))?.volumes ?? []),
  );
}

export async function configRows({ control }: Manager, signal: AbortSignal): Promise<readonly PayloadRow[]> {
  const call = callOf({ signal });
  const [{ configs }, { services }] = await Promise.all([
    control.listConfigs({}, call),
    control.listServices({}, call),
  ]);
  return payloadRows(configs, services, []);
}

function payloadRows(
  payloads: readonly (Secret | Config)[],
  services: readonly Service[],
  volumes: readonly Volume[],
): readonly PayloadRow[] {
  const uses = services
    .filter((service) => runOf(service) === undefined)
    .flatMap((service) => [...new Set(referencedIds(service.spec))].map((id) => ({ id, user: nameOf(service) })));
  const users = Map.groupBy(uses, ({ id }) => id);
  return payloads.map(({ id, meta, spec }) => {
    const { name = id, labels = {} } = spec?.annotations ?? {};
    const versionOf = labels[VERSION_OF_LABEL];
    const isVersioned = versionOf !== undefined || labels[VERSIONS_LABEL] !== undefined;
    const driver = spec?.$typeName === 'docker.swarmkit.v1.SecretSpec' ? spec.driver?.name : undefined;
    return {
      id,
      name,
      ...(isVersioned && { version: Number(labels[VERSION_LABEL]) || 1 }),
      ...(versionOf !== undefined && { versionOf }),
      ...(driver !== undefined && { driver }),
      createdMs: msFromTimestamp(meta?.createdAt),
      services: (users.get(id) ?? []).map(({ user }) => user),
      volumes: volumes
        .filter((volume) => volume.spec?.secrets.some(({ secret }) => secret === id || secret === name))
        .map((volume) => volume.spec?.annotations?.name ?? volume.id),
    };
  });
}
