import { posix, relative } from 'node:path';

import { Mount_Type } from '../../../api/index.js';
import { SINCE_0_11, SINCE_0_12 } from '../../../specs/abilities.js';
import { FOLDERS_LABEL } from '../../../specs/labels.js';
import { TRACKED_LABEL } from '../../folders/model/labels.js';
import type { Checkout } from './checkout.js';
import { managersHave } from './defaults.js';
import { KEY_PREFIX, keyOfFile, PLACEHOLDER, projectPath } from '../../folders/model/folder-names.js';
import { hostPathsOf, isWithin, localVolumesOf } from './mounts.js';
import {
  deployedContainer,
  earlierHomeOf,
  homeOf,
  namesItsNode,
  staysWithData,
  type DeployTarget,
} from './placement.js';
import {
  membersOf,
  type NamedService,
  type Mount,
  type Payload,
  type PayloadUse,
  type Project,
  type ProjectService,
} from './project.js';
import type { FoundFile } from './project-disk.js';
import type { Remarks } from './remarks.js';

/** What stock Docker takes for a config. Old and new data then still fit into one transaction. */
const FILE_BYTES_MAX = 500 * 2 ** 10;

/** Each file is a mount of every task, and stays in the memory of all managers. */
const FOLDER_FILES_MAX = 32;
const FOLDER_BYTES_MAX = 2 ** 20;

export const FILES_NOTE = 'the files will live in the swarm, and what services write does not reach this machine';

export interface FileFacts {
  readonly site: DeployTarget;
  readonly docker: Checkout;
  /** Sources of bind mounts that the project names relative to its folder or to `~`, each as it is written. */
  readonly relativePaths: ReadonlyMap<string, string>;
}

/**
 * No node has the files of a project that is deployed from another machine, so read-only ones travel as configs. They
 * also stay configs on a manager, or the service would be tied to that node and leave its data.
 */
export function withProjectFiles(project: Project, facts: FileFacts, remarks: Remarks): Project {
  const { site, docker } = facts;
  const configs: Record<string, Payload> = { ...project.configs };
  const services: Record<string, ProjectService> = {};
  for (const member of membersOf(project)) {
    const { name, service } = member;
    const uses: PayloadUse[] = [];
    const volumes = (service.volumes ?? []).flatMap((mount) => {
      const files = filesToSend({ member, mount }, facts, remarks);
      if (files === undefined) return mount;
      const { source: root = '', target } = mount;
      for (const file of files) {
        const path = posix.join(root, file.path);
        const source = keyOfFile(project.name, relative(site.directory, path));
        const labels = { [TRACKED_LABEL]: String(docker.isTracked(root, file.path)) };
        const config = { name: `${project.name}_${source}`, file: docker.readable(path) };
        configs[source] = managersHave(SINCE_0_12, site) ? { ...config, labels } : config;
        uses.push({ source, target: posix.join(target, file.path), ...rightsOf(file) });
      }
      docker.send(
        root,
        docker.treeAt(root, () => false).filter(({ size }) => size > 0),
      );
      return files[0]?.path === '' ? [] : coverOf({ member, mount }, site, remarks);
    });
    const changed = { ...service, volumes, configs: [...(service.configs ?? []), ...uses] };
    const isSent = uses.length > 0 || service.labels?.[FOLDERS_LABEL] !== undefined;
    services[name] = isSent ? withItsNode({ ...member, service: changed }, site, remarks) : service;
  }
  if (site.isRemote === true) checkDevices(project, site, remarks);
  docker.noteKeptFiles(remarks);
  return { ...project, services, configs };
}

interface FileBind {
  readonly member: NamedService;
  readonly mount: Mount;
}

/** Undefined if the mount stays. What configs cannot carry has become a volume by now. */
function filesToSend(bind: FileBind, facts: FileFacts, remarks: Remarks): readonly FoundFile[] | undefined {
  const { site, docker, relativePaths } = facts;
  const { type, source = '', 'x-on-node': isOnNode } = bind.mount;
  if (type !== 'bind' || isOnNode === true) return undefined;
  const isOwn = isWithin(source, site.directory) || relativePaths.has(source);
  const isNew = !hasTravelled(bind, site);
  if (site.isRemote === true ? !isOwn : isNew) return undefined;
  if (!travelsAsConfigs(bind, site, docker)) return undefined;
  if (isNew) remarks.note('project-files', projectPath(source, site), FILES_NOTE);
  return docker.filesAt(source, FOLDER_FILES_MAX)?.filter(({ size }) => size > 0);
}

/** An empty mount below the configs of a folder hides what the image has there. Adding it would replace tasks. */
function coverOf(bind: FileBind, site: DeployTarget, remarks: Remarks): readonly Mount[] {
  const { source = '', target } = bind.mount;
  const { mounts = [] } = deployedContainer(bind.member, site) ?? {};
  const isCovered = mounts.some((one) => one.type === Mount_Type.TMPFS && one.target === target);
  if (isCovered || site.wantsNewDefaults === true || !hasTravelled(bind, site))
    return [{ type: 'tmpfs', target, read_only: true, tmpfs: { mode: 0o755 } }];
  const remedy = 'to hide them as Compose does, deploy once with --new-defaults';
  remarks.note('image-files', projectPath(source, site), "the image's own files stay visible in", {
    about: target,
    remedy,
  });
  return [];
}

/** Configs need nothing of a node. None can be empty, so a folder with an empty file stays with them only if it must. */
export function travelsAsConfigs(bind: FileBind, site: DeployTarget, docker: FileFacts['docker']): boolean {
  const { read_only, source = '' } = bind.mount;
  const files = (read_only === true && docker.filesAt(source, FOLDER_FILES_MAX)) || [];
  const bytes = files.reduce((sum, { size }) => sum + size, 0);
  const mayLeaveOut = hasTravelled(bind, site) || !managersHave(SINCE_0_11, site);
  const fits = ({ isPlain, size, path }: FoundFile): boolean =>
    isPlain && size <= FILE_BYTES_MAX && (size > 0 || mayLeaveOut || PLACEHOLDER.test(path));
  return bytes > 0 && bytes <= FOLDER_BYTES_MAX && files.length <= FOLDER_FILES_MAX && files.every(fits);
}

export function hasTravelled({ member, mount }: FileBind, site: DeployTarget): boolean {
  return (deployedContainer(member, site)?.configs ?? []).some(
    ({ configName, target }) =>
      configName.startsWith(`${member.project.name}_${KEY_PREFIX}`) &&
      target.case === 'file' &&
      isWithin(target.value.name, mount.target),
  );
}

/**
 * What differs between two checkouts would replace tasks: the owner, and whether the group may write. So the owner is
 * kept only where others may not read.
 */
function rightsOf({ mode, uid, gid }: FoundFile): Omit<PayloadUse, 'source'> {
  return { mode: mode & 0o755, ...((mode & 0o004) === 0 && { uid: String(uid), gid: String(gid) }) };
}

/** The files have tied the service to a node. It stays there if that node has more of it, which nothing else ties. */
function withItsNode(member: NamedService, site: DeployTarget, remarks: Remarks): ProjectService {
  const { name, service } = member;
  const { deploy } = service;
  const written = deploy?.placement?.constraints ?? [];
  if (namesItsNode(member)) return service;
  const nodeId = earlierHomeOf(member, site);
  if (nodeId === undefined || homeOf(member, site)?.nodeId === nodeId) return service;
  const volumes = localVolumesOf(member);
  const areTied = staysWithData(member, site) && volumes.every((one) => site.looseVolumes?.has(one.name) !== true);
  if (hostPathsOf(member).length === 0 && (volumes.length === 0 || areTied)) return service;
  const remedy = 'to choose another, write a constraint on node.hostname';
  remarks.note('home', `services.${name}`, `stays on ${site.hostnames.get(nodeId)} with its other mounts`, { remedy });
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
