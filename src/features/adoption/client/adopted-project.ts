import { containerOfSpec, stackOf, type AdoptedProject } from '../../../api/index.js';
import type { Connection } from '../../connection.js';
import { ADOPTED_KIND, adoptedProjects } from '../model/adopted-projects.js';

/** Reads the record of what a stack has taken over from its Compose project. Undefined if there was no takeover. */
export async function readAdopted({ control, call }: Connection, stack: string): Promise<AdoptedProject | undefined> {
  const { resources } = await control.listResources({ filters: { kind: ADOPTED_KIND } }, call);
  return resources.map(adoptedProjects.recordIn).find((record) => record?.stack === stack);
}

/**
 * The host paths that a stack still bind-mounts since its takeover. The takeover kept these mounts, because the files
 * on the node differed from those in the user's local copy of the project.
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
