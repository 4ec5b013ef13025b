import type { AdoptedProject } from '../../../api/index.js';
import type { Connection } from '../../connection.js';
import { ADOPTED_KIND, adoptedProjects } from '../model/adopted-projects.js';

/** Undefined if the stack has taken over no project. */
export async function readAdopted({ control, call }: Connection, stack: string): Promise<AdoptedProject | undefined> {
  const { resources } = await control.listResources({ filters: { kind: ADOPTED_KIND } }, call);
  return resources.map(adoptedProjects.recordIn).find((record) => record?.stack === stack);
}
