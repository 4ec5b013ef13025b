import { DataLoss_Kind, Mount_Type, type NodeFileHashes } from '../../../api/index.js';
import { Code, isSwarmError, listOf } from '../../../base/index.js';
import { hashesOfFiles } from '../../adoption/model/digests.js';
import { longCall } from '../../connection.js';
import { projectPath } from '../../folders/model/folder-names.js';
import { HERE } from '../model/folder-settings.js';
import { deployedAs, deployedContainer, type DeployTarget } from '../model/placement.js';
import { namedServicesOf, type Project, type ProjectService } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import type { ProjectDeps } from './compose-cli.js';
import type { ProjectFolders } from './project-folders.js';

/** A path that a service reads on its nodes now, and for which it will get a copy from this checkout. */
interface Replacement {
  readonly serviceId: string;
  readonly target: string;
  readonly onNode: string;
  readonly source: string;
}

type Deps = Pick<ProjectDeps, 'connection' | 'docker' | 'isAdmin'>;

/**
 * Refuses to replace a node's files by copies from this checkout if the node has content that the checkout lacks, and
 * that no commit has had either. Something on that node has written it, such as cron.
 * @param sent the project after the bind mounts of `folders.project` have become configs.
 */
export async function checkServerEdits(
  deps: Deps,
  { folders, sent }: { readonly folders: ProjectFolders; readonly sent: Project },
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<void> {
  // Nobody else may change a service that has a bind mount.
  if (!deps.isAdmin) return;
  const bySource = Map.groupBy(replacementsOf(folders, sent, deployTarget), ({ source }) => source);
  for (const [source, replacements] of bySource) {
    const doubt = await doubtAbout(source, replacements, deps);
    if (doubt === undefined) continue;
    const { onNode } = doubt;
    const name = projectPath(source, deployTarget);
    remarks.lose(DataLoss_Kind.SETTING, {
      name,
      text: `the services would get this checkout's ${name} in place of ${onNode}, but ${doubt.text}`,
      remedy: `to keep following ${doubt.hostname}, mount ${onNode} instead; or copy its files into this checkout`,
      source,
    });
  }
}

function replacementsOf({ project, settings }: ProjectFolders, sent: Project, deployTarget: DeployTarget) {
  return namedServicesOf(project).flatMap((namedService) => {
    const serviceId = deployedAs(namedService, deployTarget)?.id ?? '';
    const deployed = deployedContainer(namedService, deployTarget)?.mounts ?? [];
    return (namedService.service.volumes ?? []).flatMap((mount): Replacement | [] => {
      const { source = '', target } = mount;
      const isSent = isBindAt(target, namedService.service) && !isBindAt(target, sent.services[namedService.name]);
      const bound = deployed.find((one) => one.type === Mount_Type.BIND && one.target === target);
      const isChosen = settings.get(source)?.from === HERE;
      return isSent && bound !== undefined && !isChosen ? { serviceId, target, onNode: bound.source, source } : [];
    });
  });
}

function isBindAt(target: string, service: ProjectService | undefined): boolean {
  return service?.volumes?.some((mount) => mount.type === 'bind' && mount.target === target) === true;
}

/** Why the checkout's copy may lack something that a node has. Undefined if it cannot. */
async function doubtAbout(source: string, replacements: readonly Replacement[], { connection, docker }: Deps) {
  const nodes: (NodeFileHashes & { readonly onNode: string })[] = [];
  for (const replacement of replacements) {
    for (const files of await filesOnNodes(replacement, connection))
      nodes.push({ ...files, onNode: replacement.onNode });
  }
  if (nodes.length === 0) return undefined;
  const own = hashesOfFiles((isLeftOut) => docker.treeAt(source, isLeftOut));
  const known = new Set([...(own?.values() ?? []), ...(docker.versionsIn?.(source) ?? [])]);
  for (const { hostname, onNode, fileHashes, problem } of nodes) {
    if (problem !== '') return { hostname, onNode, text: `they cannot be compared (${problem})` };
    const others = Object.entries(fileHashes).flatMap(([path, hash]) => (known.has(hash) ? [] : path));
    const text = `${hostname} has other content in ${listOf(others.sort())}, which git does not know here either`;
    if (others.length > 0) return { hostname, onNode, text };
  }
  return undefined;
}

async function filesOnNodes(
  { serviceId, target }: Replacement,
  connection: Deps['connection'],
): Promise<readonly NodeFileHashes[]> {
  try {
    return (await connection.adoptions.readFileHashes({ serviceId, target }, longCall(connection))).nodes;
  } catch (error) {
    // A stock leader cannot ask a node.
    if (isSwarmError(error, Code.UNIMPLEMENTED)) return [];
    throw error;
  }
}
