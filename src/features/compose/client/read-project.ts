import { findImage } from '../../images/client/push.js';
import { localImagesOf, withBuildersFirst } from '../model/builds.js';
import { withExternalNetworks } from '../model/closed-ports.js';
import { withNamedVolumes } from '../model/mounts.js';
import { deployedImage, type DeployTarget } from '../model/placement.js';
import type { Project } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import type { ProjectDeps } from './compose-cli.js';
import { checkHiddenVariables } from './hidden-variables.js';
import { withImageSources } from './image-sources.js';

/** The project as Compose reads it, with what the swarm knows about it. */
export async function readProject(
  tools: ProjectDeps,
  opened: Project,
  site: DeployTarget,
  remarks: Remarks,
): Promise<Project> {
  const { connection, machine, compose } = tools;
  const written = await withExternalNetworks(connection, opened);
  const read = await withImageSources(tools, written, site, remarks);
  if (machine.environment['SUDO_USER'] !== undefined) await checkHiddenVariables(compose, read, site, remarks);
  return withNamedVolumes(
    withBuildersFirst(read, (member) => deployedImage(member, site)),
    remarks,
  );
}

/** The architectures of the images that this machine gives to the nodes without building them, by name. */
export async function imageArchitecturesOf(
  { connection, engine }: ProjectDeps,
  project: Project,
): Promise<ReadonlyMap<string, string>> {
  const found = new Map<string, string>();
  for (const { name, builder } of localImagesOf(project)) {
    const image = builder === undefined ? await findImage(engine, name, connection.signal) : undefined;
    if (image?.Architecture !== undefined) found.set(name, image.Architecture);
  }
  return found;
}
