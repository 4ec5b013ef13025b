import { containerOfSpec, stackOf, type AdoptedProject } from '../../../api/index.js';
import type { Connection } from '../../connection.js';
import { ADOPTED_KIND, adoptedProjects } from '../model/adopted-projects.js';

/** Reads what a stack keeps of its Compose project. Undefined if it has taken over none. */
export async function readAdopted({ control, call }: Connection, stack: string): Promise<AdoptedProject | undefined> {
  const { resources } = await control.listResources({ filters: { kind: ADOPTED_KIND } }, call);
  return resources.map(adoptedProjects.recordIn).find((record) => record?.stack === stack);
}

/**
 * The host paths that a stack still binds since its takeover, because their files differed from those in the user's
 * checkout.
 */
export async function keptNodePaths(connection: Connection, stack: string): Promise<readonly string[]> {
  const { binds = [] } = (await readAdopted(connection, stack)) ?? {};
  if (binds.length === 0) return [];
  const { services } = await connection.control.listServices({}, connection.call);
  const own = services.filter(({ spec }) => stackOf(spec) === stack);
  const mounts = own.flatMap(({ spec }) => containerOfSpec(spec?.task)?.mounts ?? []);
  const kept = new Set(binds.map(({ source }) => source));
  return [...kept.intersection(new Set(mounts.map(({ source }) => source)))];
}
