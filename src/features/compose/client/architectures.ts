import { imageOfSpec, runsArchitecture, taskState, TaskState } from '../../../api/index.js';
import { findImage } from '../../images/client/push.js';
import { imageArchitectures } from '../../images/model/image-fingerprint.js';
import { isBuiltForThisMachine, type BuiltImages } from '../model/builds.js';
import { deployedAs, type DeployTarget } from '../model/placement.js';
import { isGlobal, membersOf, replicasOf, type NamedService, type Project } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import type { ProjectDeps } from './compose-cli.js';

/** Compose builds for it, but does not print it with the project. */
const PLATFORM_VARIABLE = 'DOCKER_DEFAULT_PLATFORM';

/**
 * By service: the architecture of the nodes for the image that it has got from this machine. Refuses an image that no
 * node can run. A service is left out if its tasks show that its current nodes run such images.
 */
export async function builtArchitecturesOf(
  tools: ProjectDeps,
  { project, site, built }: { readonly project: Project; readonly site: DeployTarget; readonly built: BuiltImages },
  remarks: Remarks,
): Promise<ReadonlyMap<string, string>> {
  const present = [...new Set(site.nodes.flatMap(({ description }) => description?.platform?.architecture ?? []))];
  const found = new Map<string, string>();
  for (const member of membersOf(project)) {
    const { architectures } = built.get(member.name) ?? {};
    if (architectures === undefined) continue;
    const fits = (node: string): boolean => architectures.some((one) => runsArchitecture(node, one));
    if (!fits(site.architecture) && (await runsAlready(tools, member, site, architectures))) continue;
    found.set(member.name, fits(site.architecture) ? site.architecture : (architectures[0] ?? ''));
    if (fits(site.architecture) || present.some(fits) || waitsForNodes(member)) continue;
    const variable = isBuiltForThisMachine(member) ? await tools.compose.variable(PLATFORM_VARIABLE) : '';
    const misfit = `its image is for ${architectures.join(' and ')}, and the nodes are ${present.sort().join(' and ')}`;
    remarks.refuse(`services.${member.name}`, `${misfit}: ${remedyFor(member, variable)}`);
  }
  return found;
}

/** The file itself asks for the platform, and for no task while no node has it. */
function waitsForNodes(member: NamedService): boolean {
  return !isBuiltForThisMachine(member) && (isGlobal(member.service) || replicasOf(member.service) === 0);
}

function remedyFor({ service }: NamedService, variable: string): string {
  if (variable !== '') return `it was built with ${PLATFORM_VARIABLE}=${variable}, so unset that in your shell or .env`;
  return service.build === undefined
    ? 'build or pull the image for their platform'
    : 'name their platform in platform or build.platforms';
}

/** A node may emulate other processors, and nothing else tells. */
async function runsAlready(
  { connection, engine }: ProjectDeps,
  member: NamedService,
  site: DeployTarget,
  architectures: readonly string[],
): Promise<boolean> {
  const id = deployedAs(member, site)?.id;
  if (id === undefined) return false;
  const { tasks } = await connection.control.listTasks({ filters: { serviceIds: [id] } }, connection.call);
  const task = tasks.find((one) => taskState(one) === TaskState.RUNNING && one.desiredState === TaskState.RUNNING);
  const image = task && (await findImage(engine, imageOfSpec(task.spec), connection.signal));
  return image !== undefined && imageArchitectures(image).every((one) => architectures.includes(one));
}
