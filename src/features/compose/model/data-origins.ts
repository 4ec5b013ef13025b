import { plainNotice, warningNotice, type Notice } from '../../../api/index.js';
import { isPerSlot, slotsAt, volumeInSlot, volumeStorage } from '../../data/model/index.js';
import { partTarget } from '../../data/model/sent-files.js';
import { folderOfVolume, writtenPath } from '../../folders/model/folder-names.js';
import type { BoundFolder } from './folders.js';
import { unansweredOf } from './found-projects.js';
import type { Claims, VolumeHolders } from './local-data.js';
import { localVolumesOf } from './mounts.js';
import { isSpread, pinnedNodeOf, projectNodeIdOf, type DeployTarget } from './placement.js';
import { namedServicesOf, replicasOf, type NamedService, type Project } from './project.js';
import { patternOf } from './recorded-volumes.js';

interface Facts extends Claims {
  readonly deployTarget: DeployTarget;
  readonly holders: VolumeHolders;
  /** The folders whose volumes are bound to a directory of the project's node. */
  readonly bound: readonly BoundFolder[];
  /** The directories that this deployment creates. */
  readonly created: readonly string[];
}

const EMPTY = 'nowhere, so it starts empty';

/**
 * Says where the data of a first deployment come from. It returns one line for each local volume and each writable bind
 * mount, such as `db: the volume shop_db on node1`.
 */
export function dataOrigins(project: Project, facts: Facts): readonly Notice[] {
  const { deployTarget, holders, created } = facts;
  const lines = namedServicesOf(project).flatMap((namedService) => {
    const node =
      deployTarget.hostnames.get(pinnedNodeOf(namedService, deployTarget)?.nodeId ?? '') ?? 'the node of its task';
    const paths = (namedService.service.volumes ?? []).flatMap(({ type, source = '', read_only }) =>
      type === 'bind' && read_only !== true && !source.endsWith('.sock') ? source : [],
    );
    return [
      ...localVolumesOf(namedService).flatMap(({ key, name, driver, driver_opts, external }) => {
        if (volumeStorage(driver, driver_opts) === 'memory') return [];
        if (driver_opts?.['device'] !== undefined) return `${key}: ${driver_opts['device']} on ${node}`;
        const path = folderOfVolume(project.name, `${project.name}_${key}`)?.path;
        const pattern = patternOf(name, namedService) ?? name;
        const having = holders.of(pattern).map((id) => deployTarget.hostnames.get(id) ?? id);
        if (external === true && having.length > 0 && isSpread(namedService) && replicasOf(namedService.service) > 1)
          return `${key}: the volume ${pattern} on ${having.join(' and ')}, so tasks run only there`;
        if (isPerSlot(pattern)) return slotOrigins(key, pattern, namedService, facts);
        return `${path === undefined ? key : writtenPath(path)}: ${originOf(pattern, namedService, facts)}`;
      }),
      ...paths.map((path) => `${path}: ${created.includes(path) ? EMPTY : `that path on ${node}`}`),
    ];
  });
  const doubts = lines.length === 0 ? [] : unansweredOf(holders.nodes);
  const origins = [...new Set(lines.sort())].map(plainNotice);
  return [...origins, ...doubts.map((text) => warningNotice(`${text}, and may have data too`))];
}

/** One line for each replica, unless all start empty. */
function slotOrigins(key: string, pattern: string, namedService: NamedService, facts: Facts): readonly string[] {
  const slots = slotsAt(replicasOf(namedService.service), []);
  const origins = slots.map((slot) => originOf(volumeInSlot(pattern, slot), namedService, facts));
  if (origins.every((origin) => origin === EMPTY)) return [`${key}: ${EMPTY}`];
  return origins.map((origin, at) => `${key} of replica ${slots[at]}: ${origin}`);
}

function originOf(
  volume: string,
  { service }: NamedService,
  { deployTarget, holders, claims, spreadClaims, bound, created }: Facts,
): string {
  const nameOf = (id: string): string => deployTarget.hostnames.get(id) ?? 'a node that has left';
  const directory = bound.find((folder) => folder.volume === volume)?.directory;
  if (directory !== undefined)
    return created.includes(directory) ? EMPTY : `${directory} on ${nameOf(projectNodeIdOf(deployTarget))}`;
  const having = holders.of(volume);
  const record = deployTarget.records.find((one) => one.volume === volume);
  const nodeId =
    record?.isNew === false ? record.nodeId : having.find((id) => id === (record?.nodeId ?? claims.get(volume)));
  const hasSeveralCopies = spreadClaims.has(volume) && replicasOf(service) > 1;
  if (nodeId !== undefined && !hasSeveralCopies) return `the volume ${volume} on ${nameOf(nodeId)}`;
  if (having.length > 0)
    return `the volume ${volume} for tasks on ${having.map(nameOf).join(' or ')}; on other nodes it starts empty`;
  const parts: readonly unknown[] = [partTarget(volume, 'once', 0), partTarget(volume, 'always', 0)];
  return service.secrets?.some(({ target }) => parts.includes(target)) === true ? 'this checkout' : EMPTY;
}
