import { posix, relative } from 'node:path';
import { Mount_Type } from '../../../api/index.js';
import { isWithin } from '../../../base/index.js';
import { FOLDERS_LABEL } from '../../../specs/labels.js';
import { isStock } from '../../../specs/node-programs.js';
import { KEY_PREFIX, keyOfFile, PLACEHOLDER, projectPath } from '../../folders/model/folder-names.js';
import { TRACKED_LABEL } from '../../folders/model/labels.js';
import type { Checkout } from './checkout.js';
import { managersRunSwarmd } from './defaults.js';
import { hostPathsOf, localVolumesOf } from './mounts.js';
import {
  deployedContainer,
  deployedPinOf,
  namesItsNode,
  pinnedNodeOf,
  staysWithData,
  type DeployTarget,
} from './placement.js';
import type { FoundFile } from './project-disk.js';
import {
  namedServicesOf,
  type Mount,
  type NamedService,
  type Payload,
  type PayloadUse,
  type Project,
  type ProjectService,
} from './project.js';
import type { Remarks } from './remarks.js';

/**
 * The largest file that becomes a config, which is also stock Docker's limit for a config. A deployment that changes
 * the file stores the old and the new content, and at this size both fit into one transaction of the store.
 */
const FILE_BYTES_MAX = 500 * 2 ** 10;

/**
 * A folder with more files than this becomes a volume even beside a stock node. Each config is a mount of every task, and
 * stays in the memory of all managers.
 */
const FOLDER_FILES_MAX = 32;
const FOLDER_BYTES_MAX = 2 ** 20;

/** The text of the note for a mounted file or folder of the project that is sent to the swarm for the first time. */
export const FILES_NOTE = 'the files will live in the swarm, and what services write does not reach this machine';

/** What decides whether a bind mount becomes configs. */
export interface FileFacts {
  readonly deployTarget: DeployTarget;
  readonly checkout: Checkout;
  /** The bind mounts that the project writes relative to its folder or to `~`: their written form by absolute path. */
  readonly relativePaths: ReadonlyMap<string, string>;
}

/**
 * Turns bind mounts of the project's small read-only files into configs, if the deployment is remote. They stay configs
 * in a later deployment from a manager, because a bind mount would pin the service to that manager, away from its data.
 */
export function withProjectFiles(project: Project, facts: FileFacts, remarks: Remarks): Project {
  const { deployTarget, checkout } = facts;
  const configs: Record<string, Payload> = { ...project.configs };
  const services: Record<string, ProjectService> = {};
  for (const namedService of namedServicesOf(project)) {
    const { name, service } = namedService;
    const uses: PayloadUse[] = [];
    const volumes = (service.volumes ?? []).flatMap((mount) => {
      const files = filesToSend({ namedService, mount }, facts, remarks);
      if (files === undefined) return mount;
      const { source: root = '', target } = mount;
      for (const file of files) {
        const path = posix.join(root, file.path);
        const source = keyOfFile(project.name, relative(deployTarget.directory, path));
        const labels = { [TRACKED_LABEL]: String(checkout.isTracked(root, file.path)) };
        const config = { name: `${project.name}_${source}`, file: checkout.readable(path) };
        configs[source] = managersRunSwarmd(deployTarget) ? { ...config, labels } : config;
        uses.push({ source, target: posix.join(target, file.path), ...permissionsOf(file) });
      }
      checkout.send(
        root,
        checkout.treeAt(root, () => false).filter(({ size }) => size > 0),
      );
      // A folder's configs are mounted into an empty tmpfs, which hides the image's files as the bind mount would.
      return files[0]?.path === '' ? [] : { type: 'tmpfs', target, read_only: true, tmpfs: { mode: 0o755 } };
    });
    const changed = { ...service, volumes, configs: [...(service.configs ?? []), ...uses] };
    const isSent = uses.length > 0 || service.labels?.[FOLDERS_LABEL] !== undefined;
    services[name] = isSent ? withItsNode({ ...namedService, service: changed }, deployTarget, remarks) : service;
  }
  if (deployTarget.isRemote === true) checkDevices(project, deployTarget, remarks);
  checkout.noteKeptFiles(remarks);
  return { ...project, services, configs };
}

interface FileBind {
  readonly namedService: NamedService;
  readonly mount: Mount;
}

/**
 * Returns the files of a bind mount that become configs, or undefined if the mount stays as it is. `withFolders` has
 * already turned larger folders into volumes.
 */
function filesToSend(bind: FileBind, facts: FileFacts, remarks: Remarks): readonly FoundFile[] | undefined {
  const { deployTarget, checkout, relativePaths } = facts;
  const { type, source = '', 'x-on-node': isOnNode } = bind.mount;
  if (type !== 'bind' || isOnNode === true) return undefined;
  const isOwn = isWithin(source, deployTarget.directory) || relativePaths.has(source);
  const isNew = !isDeployedAsConfigs(bind, deployTarget);
  if (deployTarget.isRemote === true ? !isOwn : isNew) return undefined;
  if (!fitsInConfigs(bind, deployTarget, checkout)) return undefined;
  if (isNew) remarks.note('project-files', projectPath(source, deployTarget), FILES_NOTE);
  return checkout.filesAt(source, FOLDER_FILES_MAX)?.filter(({ size }) => size > 0);
}

/**
 * Whether a bind mount is read-only, and small enough to become configs. A folder becomes a volume instead, unless it is
 * deployed as configs or as a bind mount already, or the swarm has a stock node, which cannot fill one. A config cannot
 * be empty, so with an empty file it does so even then, unless a stock manager prevents a volume.
 */
export function fitsInConfigs(bind: FileBind, deployTarget: DeployTarget, checkout: Checkout): boolean {
  const { read_only, source = '' } = bind.mount;
  const files = read_only === true ? (checkout.filesAt(source, FOLDER_FILES_MAX) ?? []) : [];
  const bytes = files.reduce((sum, { size }) => sum + size, 0);
  const mayLeaveOut = isDeployedAsConfigs(bind, deployTarget) || !managersRunSwarmd(deployTarget);
  const isFile = files[0]?.path === '';
  if (!isFile && !mayLeaveOut && !isDeployedAsBind(bind, deployTarget) && !deployTarget.nodes.some(isStock))
    return false;
  const fits = ({ isPlain, size, path }: FoundFile): boolean =>
    isPlain && size <= FILE_BYTES_MAX && (size > 0 || mayLeaveOut || PLACEHOLDER.test(path));
  return bytes > 0 && bytes <= FOLDER_BYTES_MAX && files.length <= FOLDER_FILES_MAX && files.every(fits);
}

/** Such a mount becomes no volume, because the node's directory may have data. It would never get this checkout's files. */
function isDeployedAsBind({ namedService, mount }: FileBind, deployTarget: DeployTarget): boolean {
  const mounts = deployedContainer(namedService, deployTarget)?.mounts ?? [];
  return mounts.some(({ type, target }) => type === Mount_Type.BIND && target === mount.target);
}

/** Whether the deployed service has configs in place of this bind mount. */
export function isDeployedAsConfigs({ namedService, mount }: FileBind, deployTarget: DeployTarget): boolean {
  return (deployedContainer(namedService, deployTarget)?.configs ?? []).some(
    ({ configName, target }) =>
      configName.startsWith(`${namedService.project.name}_${KEY_PREFIX}`) &&
      target.case === 'file' &&
      isWithin(target.value.name, mount.target),
  );
}

/**
 * The mode and owner with which a file's config is mounted. Owners and the write bits for the Unix group and for others
 * differ between checkouts. In the spec they would make a deployment from another checkout replace the tasks, so they
 * are left out. The owner is kept only if others may not read the file.
 */
function permissionsOf({ mode, uid, gid }: FoundFile): Omit<PayloadUse, 'source'> {
  return { mode: mode & 0o755, ...((mode & 0o004) === 0 && { uid: String(uid), gid: String(gid) }) };
}

/**
 * Keeps the deployed `node.id` constraint of a service whose project files are now sent, and so no longer pin it. The
 * service may have other mounts on that node, such as host paths or local volumes. The constraint is dropped if it has
 * none, or if something else keeps the service with them.
 */
function withItsNode(namedService: NamedService, deployTarget: DeployTarget, remarks: Remarks): ProjectService {
  const { name, service } = namedService;
  const { deploy } = service;
  const written = deploy?.placement?.constraints ?? [];
  if (namesItsNode(namedService)) return service;
  const nodeId = deployedPinOf(namedService, deployTarget);
  if (nodeId === undefined || pinnedNodeOf(namedService, deployTarget)?.nodeId === nodeId) return service;
  const volumes = localVolumesOf(namedService);
  const arePinned =
    staysWithData(namedService, deployTarget) &&
    volumes.every((one) => deployTarget.unpinnedVolumes?.has(one.name) !== true);
  if (hostPathsOf(namedService).length === 0 && (volumes.length === 0 || arePinned)) return service;
  const remedy = 'to choose another, write a constraint on node.hostname';
  remarks.note('home', `services.${name}`, `stays on ${deployTarget.hostnames.get(nodeId)} with its other mounts`, {
    remedy,
  });
  const constraints = [...written, `node.id==${nodeId}`];
  return { ...service, deploy: { ...deploy, placement: { ...deploy?.placement, constraints } } };
}

function checkDevices({ volumes = {} }: Project, { directory }: DeployTarget, remarks: Remarks): void {
  for (const [key, { driver_opts }] of Object.entries(volumes)) {
    const device = driver_opts?.['device'];
    if (device === undefined || !isWithin(device, directory)) continue;
    remarks.refuse(`volumes.${key}.driver_opts.device`, `${device} is on this machine: write a path that the node has`);
  }
}
