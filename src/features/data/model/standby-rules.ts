// Which volumes should have a standby copy, and which nodes may keep it.
import {
  containerOfSpec,
  CopyRole,
  nodeName,
  wrongLabel,
  type DataRecord,
  type Node,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import { compareTexts, readDurationMs, readSize } from '../../../base/index.js';
import { CONTAINERS_ABILITY, hasAbility } from '../../../specs/abilities.js';
import { isPreviewTask } from '../../../specs/labels.js';
import { memberOf } from '../../../specs/members.js';
import { awaitsUpgrade, runsSwarmd } from '../../../specs/node-programs.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { nodeTrouble } from './data-record.js';
import { STANDBY_LABEL, STANDBY_TRAFFIC_LABEL } from './labels.js';
import { slotOfVolume, storageIn, volumePattern } from './local-volumes.js';
import { ROUND_GAP_MS_MIN, TRAFFIC_BYTES_DEFAULT } from './standby-limits.js';
import { allowsNode } from './staying-volumes.js';

/** What the label of a volume asks for. A number is the interval of its rounds, in milliseconds. */
export type StandbyWish = 'default' | 'on' | 'off' | number;

/** Undefined for a wrong value. An empty one counts as no label, because an unset variable leaves it so. */
function wishIn(value = ''): StandbyWish | undefined {
  if (value === '') return 'default';
  if (value === 'on' || value === 'off') return value;
  const ms = readDurationMs(value) ?? 0;
  return ms >= ROUND_GAP_MS_MIN ? ms : undefined;
}

/** @throws InvalidArgument if a volume that the service mounts has a wrong label. */
export function checkStandbyLabels(spec: ServiceSpec | undefined): void {
  for (const { volumeOptions } of containerOfSpec(spec?.task)?.mounts ?? []) {
    const value = volumeOptions?.labels[STANDBY_LABEL] ?? '';
    if (wishIn(value) === undefined)
      throw wrongLabel(STANDBY_LABEL, value, 'must be on, off, or an interval of a minute or more', '10m');
  }
}

/** @param users the services that mount the volume. `off` in any of their mounts wins. */
export function wishFor(users: readonly Service[], volume: string): StandbyWish {
  const wishes = users.flatMap(({ id, spec }) =>
    (containerOfSpec(spec?.task)?.mounts ?? [])
      .filter(({ source }) => slotOfVolume(volumePattern(source, id, spec?.annotations) ?? '', volume) !== undefined)
      .map(({ volumeOptions }) => wishIn(volumeOptions?.labels[STANDBY_LABEL]) ?? 'default'),
  );
  return wishes.includes('off') ? 'off' : (wishes.find((wish) => wish !== 'default') ?? 'default');
}

/** Why the specs of its services give the volume no standby copy. Undefined if they do. */
export function specObstacle(users: readonly Service[], volume: string): string | undefined {
  if (users.length === 0) return 'no service uses it';
  if (wishFor(users, volume) === 'off') return `its label ${STANDBY_LABEL} is off`;
  if (users.some(({ spec }) => isPreviewTask(spec?.task))) return 'it belongs to a preview';
  if (users.some((user) => memberOf(user) !== undefined)) return 'its replicated group has the copies';
  return users.every((user) => storageIn(user, volume) === 'plain') ? undefined : 'it has driver options';
}

/** What each node may send a day. 0 switches standby copies off. */
export function standbyTraffic(tx: ReadTransaction): number {
  const [cluster] = tx.find('cluster', by.all());
  return readSize(cluster?.spec?.annotations?.labels[STANDBY_TRAFFIC_LABEL] ?? '') ?? TRAFFIC_BYTES_DEFAULT;
}

export function takesPartInRounds(node: Node): boolean {
  return runsSwarmd(node) && !awaitsUpgrade(node) && hasAbility(node, CONTAINERS_ABILITY);
}

/** Whether standby copies are worth a word. They are not on a single node, or without containers. */
export function couldKeepStandbys(tx: ReadTransaction): boolean {
  return tx.count('node') > 1 && tx.find('node', by.all()).some(takesPartInRounds);
}

/** Whether the files may lie on the node: all services that would follow them there may run on it. */
export function mayKeepStandby(node: Node, services: readonly Service[]): boolean {
  const isRefused = node.spec?.annotations?.labels[STANDBY_LABEL] === 'off';
  return takesPartInRounds(node) && !isRefused && services.every((service) => allowsNode(service, node));
}

/**
 * The nodes that could take a unit's standby now, the best first: those that may keep the most of its volumes, then
 * managers if the unit is on a worker, since a failover needs one anyway, then those with the fewest standbys.
 * @param volumes for each volume, the services that would follow it.
 */
export function standbyCandidates(
  tx: ReadTransaction,
  homeId: string,
  volumes: readonly (readonly Service[])[],
  records: readonly DataRecord[],
): readonly Node[] {
  const standbys = records.flatMap(({ copies }) => copies.filter(({ role }) => role < CopyRole.CURRENT));
  const loads = Map.groupBy(standbys, ({ nodeId }) => nodeId);
  return tx
    .find('node', by.all())
    .filter((node) => node.id !== homeId && nodeTrouble(node) === undefined)
    .map((node) => ({
      node,
      kept: volumes.filter((services) => mayKeepStandby(node, services)).length,
      isManager: Number(node.managerStatus !== undefined),
      load: loads.get(node.id)?.length ?? 0,
    }))
    .filter(({ kept }) => kept > 0)
    .sort(
      (a, b) =>
        b.kept - a.kept ||
        b.isManager - a.isManager ||
        a.load - b.load ||
        compareTexts(nodeName(a.node), nodeName(b.node)),
    )
    .map(({ node }) => node);
}
