import { imageOfSpec, runsArchitecture, taskState, TaskState } from '../../../api/index.js';
import { findImage } from '../../images/client/push.js';
import { imageArchitectures } from '../../images/model/image-fingerprint.js';
import { isBuiltForThisMachine, type BuiltImages } from '../model/builds.js';
import { deployedAs, type DeployTarget } from '../model/placement.js';
import { isGlobal, namedServicesOf, replicasOf, type NamedService, type Project } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import type { ProjectDeps } from './compose-cli.js';

/**
 * The variable that sets the platform for which Compose builds. `docker compose config` does not show its effect, so it
 * is read separately.
 */
const PLATFORM_VARIABLE = 'DOCKER_DEFAULT_PLATFORM';

/**
 * Returns, by service, the architecture that a node needs to run the service's built image, and refuses an image that
 * no node can run. A service is left out if it already runs an image of that foreign architecture, as under emulation.
 */
export async function builtArchitecturesOf(
  deps: ProjectDeps,
  {
    project,
    deployTarget,
    built,
  }: { readonly project: Project; readonly deployTarget: DeployTarget; readonly built: BuiltImages },
  remarks: Remarks,
): Promise<ReadonlyMap<string, string>> {
  const nodeArchitectures = [
    ...new Set(deployTarget.nodes.flatMap(({ description }) => description?.platform?.architecture ?? [])),
  ];
  const found = new Map<string, string>();
  for (const namedService of namedServicesOf(project)) {
    const { architectures } = built.get(namedService.name) ?? {};
    if (architectures === undefined) continue;
    const fits = (node: string): boolean => architectures.some((one) => runsArchitecture(node, one));
    if (!fits(deployTarget.architecture) && (await runsAlready(deps, namedService, deployTarget, architectures)))
      continue;
    found.set(
      namedService.name,
      fits(deployTarget.architecture) ? deployTarget.architecture : (architectures[0] ?? ''),
    );
    if (fits(deployTarget.architecture) || nodeArchitectures.some(fits) || waitsForNodes(namedService)) continue;
    const variable = isBuiltForThisMachine(namedService) ? await deps.compose.variable(PLATFORM_VARIABLE) : '';
    const mismatch = `its image is for ${architectures.join(' and ')}, and the nodes are ${nodeArchitectures.sort().join(' and ')}`;
    remarks.refuse(`services.${namedService.name}`, `${mismatch}: ${remedyFor(namedService, variable)}`);
  }
  return found;
}

/**
 * Whether the service may be deployed although no node can run its image yet. That is so if the Compose file names the
 * platform on purpose, and the service is global or has 0 replicas.
 */
function waitsForNodes(namedService: NamedService): boolean {
  return (
    !isBuiltForThisMachine(namedService) && (isGlobal(namedService.service) || replicasOf(namedService.service) === 0)
  );
}

function remedyFor({ service }: NamedService, variable: string): string {
  if (variable !== '') return `it was built with ${PLATFORM_VARIABLE}=${variable}, so unset that in your shell or .env`;
  return service.build === undefined
    ? 'build or pull the image for their platform'
    : 'name their platform in platform or build.platforms';
}

/**
 * Whether a running task of the service already has an image of these architectures. Nodes do not report emulation, so
 * this is the only sign that a node emulates them.
 */
async function runsAlready(
  { connection, engine }: Pick<ProjectDeps, 'connection' | 'engine'>,
  namedService: NamedService,
  deployTarget: DeployTarget,
  architectures: readonly string[],
): Promise<boolean> {
  const id = deployedAs(namedService, deployTarget)?.id;
  if (id === undefined) return false;
  const { tasks } = await connection.control.listTasks({ filters: { serviceIds: [id] } }, connection.call);
  const task = tasks.find((one) => taskState(one) === TaskState.RUNNING && one.desiredState === TaskState.RUNNING);
  const image = task && (await findImage(engine, imageOfSpec(task.spec), connection.signal));
  return image !== undefined && imageArchitectures(image).every((one) => architectures.includes(one));
}
