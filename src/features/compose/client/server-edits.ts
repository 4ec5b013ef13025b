import { DataLoss_Kind, Mount_Type } from '../../../api/index.js';
import { Code, errorText, isSwarmError, listOf } from '../../../base/index.js';
import { isStock } from '../../../specs/node-programs.js';
import { hashesOfFiles } from '../../adoption/model/digests.js';
import { longCall } from '../../connection.js';
import { projectPath } from '../../folders/model/folder-names.js';
import { HERE } from '../model/folder-settings.js';
import { deployedContainer, deployedPinOf, type DeployTarget } from '../model/placement.js';
import { namedServicesOf, type Project, type ProjectService } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import type { ProjectDeps } from './compose-cli.js';
import type { ProjectFolders } from './project-folders.js';

/** A path that the services read on a node now, and for which they will get a copy from this checkout. */
interface Replacement {
  readonly nodeId: string;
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
  if (!deps.isAdmin) return;
  for (const replacement of replacementsOf(folders, sent, deployTarget)) {
    const { nodeId, onNode, source } = replacement;
    const hostname = deployTarget.hostnames.get(nodeId) ?? nodeId;
    const doubt = await doubtAbout(replacement, hostname, deps);
    if (doubt === undefined) continue;
    const name = projectPath(source, deployTarget);
    remarks.lose(DataLoss_Kind.SETTING, {
      name,
      text: `the services would get this checkout's ${name} in place of ${onNode}, but ${doubt}`,
      remedy: `to keep following ${hostname}, mount ${onNode} instead; or copy its files into this checkout`,
      source,
    });
  }
}

function replacementsOf({ project, settings }: ProjectFolders, sent: Project, deployTarget: DeployTarget) {
  const all = namedServicesOf(project).flatMap((namedService) => {
    const nodeId = deployedPinOf(namedService, deployTarget);
    // A stock node cannot tell what it has.
    if (nodeId === undefined || deployTarget.nodes.some((node) => node.id === nodeId && isStock(node))) return [];
    const deployed = deployedContainer(namedService, deployTarget)?.mounts ?? [];
    return (namedService.service.volumes ?? []).flatMap((mount): Replacement | [] => {
      const { source = '', target } = mount;
      const isSent = isBindAt(target, namedService.service) && !isBindAt(target, sent.services[namedService.name]);
      const bound = deployed.find((one) => one.type === Mount_Type.BIND && one.target === target);
      const isChosen = settings.get(source)?.from === HERE;
      return isSent && bound !== undefined && !isChosen ? { nodeId, onNode: bound.source, source } : [];
    });
  });
  return new Map(all.map((one) => [one.source, one])).values();
}

function isBindAt(target: string, service: ProjectService | undefined): boolean {
  return service?.volumes?.some((mount) => mount.type === 'bind' && mount.target === target) === true;
}

/** Why the checkout's copy may lack something. Undefined if it cannot. */
async function doubtAbout({ nodeId, onNode, source }: Replacement, hostname: string, { connection, docker }: Deps) {
  try {
    const { fileHashes } = await connection.adoptions.readFileHashes({ nodeId, paths: [onNode] }, longCall(connection));
    const own = hashesOfFiles((isLeftOut) => docker.treeAt(source, isLeftOut));
    const known = new Set([...(own?.values() ?? []), ...(docker.versionsIn?.(source) ?? [])]);
    const others = Object.entries(fileHashes).flatMap(([path, hash]) => (known.has(hash) ? [] : path));
    if (others.length === 0) return undefined;
    return `${hostname} has other content in ${listOf(others.sort())}, which git does not know here either`;
  } catch (error) {
    // A stock leader cannot ask a node.
    if (isSwarmError(error, Code.UNIMPLEMENTED)) return undefined;
    if (!isSwarmError(error, Code.FAILED_PRECONDITION)) throw error;
    return `they cannot be compared (${errorText(error)})`;
  }
}
