// What a plan says about the places of a stack's data, when that is news.
import {
  containerOfSpec,
  Mount_Type,
  nameOf,
  nodeName,
  noteNotice,
  type Notice,
  type PlannedStep,
  type Service,
} from '../../../api/index.js';
import { listOf } from '../../../base/index.js';
import { isPreviewTask } from '../../../specs/labels.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { followersOf, keepsStandbys } from '../../data/manager/index.js';
import {
  asksForRecord,
  couldKeepStandbys,
  dataRecord,
  dataRecords,
  mayKeepStandby,
  singleVolumes,
  specObstacle,
  standbyCandidates,
  standbyOf,
  standbyTraffic,
  takesPartInRounds,
  volumePatterns,
  volumeUsers,
} from '../../data/model/index.js';
import { replicasOf } from './checks/spread-copies.js';

/** A service of the plan, before and after it. */
interface Planned {
  readonly step: PlannedStep;
  /** Undefined for a new service. */
  readonly old: Service | undefined;
  readonly next: Service;
}

/**
 * Adds the notices to the steps. Those about the whole stack go to its first service.
 * @param tx the swarm after the deployment.
 */
export function withDataNotices(
  tx: ReadTransaction,
  stack: string,
  before: readonly Service[],
  steps: readonly PlannedStep[],
): readonly PlannedStep[] {
  if (tx.count('node') < 2) return steps;
  const oldById = new Map(before.map((service) => [service.id, service]));
  const planned = steps.flatMap((step) => {
    const [next] = step.plan === undefined ? [] : tx.find('service', by.name(step.name));
    return next === undefined ? [] : { step, next, old: oldById.get(next.id) };
  });
  const notices = new Map(planned.map((one) => [one.step, replicaNotices(one)]));
  if (planned[0] !== undefined) notices.get(planned[0].step)?.push(...standbyNotices(tx, stack, planned));
  return steps.map((step) => ({ ...step, dataNotices: notices.get(step) ?? [] }));
}

function replicaNotices({ old, next }: Planned): Notice[] {
  const isHeld = (service: Service): boolean => replicasOf(service) > 1 && singleVolumes(service).length > 0;
  if (!isHeld(next) || (old !== undefined && isHeld(old))) return [];
  const replicas = `all ${replicasOf(next)} replicas of ${nameOf(next)}`;
  return [noteNotice(`${replicas} run on one node, because they share ${listOf(singleVolumes(next))}`)];
}

function standbyNotices(tx: ReadTransaction, stack: string, planned: readonly Planned[]): readonly Notice[] {
  if (!couldKeepStandbys(tx) || standbyTraffic(tx) === 0 || planned.some(({ next }) => isPreviewTask(next.spec?.task)))
    return [];
  const hasBegun = keepsStandbys(tx, stack);
  const isNews = ({ old, next }: Planned, volume: string): boolean =>
    asksForRecord(next, volume) && !(hasBegun && old !== undefined && volumePatterns(old).includes(volume));
  const users = volumeUsers(tx);
  const fates = new Map<string, string>();
  for (const one of planned) {
    for (const volume of volumePatterns(one.next).filter((pattern) => isNews(one, pattern)))
      fates.set(volume, standbyFate(tx, volume, [...new Set([one.next, ...users.declaring(volume)])], one.step));
  }
  const texts = [...Map.groupBy(fates, ([, fate]) => fate)].map(
    ([fate, own]) =>
      `${listOf(
        own.map(([volume]) => volume),
        Infinity,
      )}: ${fate}`,
  );
  const paths = new Set(planned.flatMap(({ next }) => writtenPaths(next)));
  const lack = texts.length > 0 && paths.size > 0 ? [`a standby copy lacks bind mounts, such as ${[...paths][0]}`] : [];
  return [...texts, ...lack].map(noteNotice);
}

/** @param step that of a service which mounts the volume. It tells the node of a new one. */
function standbyFate(tx: ReadTransaction, pattern: string, users: readonly Service[], step: PlannedStep): string {
  const volume = pattern.replaceAll('{{.Task.Slot}}', '1');
  const record = dataRecord(tx, volume);
  const obstacle = specObstacle(users, volume);
  if (obstacle !== undefined) return `no standby copy, because ${obstacle}`;
  const home = tx.get('node', record?.nodeId ?? step.plan?.slots[0]?.start?.nodeId ?? '');
  if (home !== undefined && !takesPartInRounds(home))
    return `no standby copy, because ${nodeName(home)} runs stock Docker, or an earlier release`;
  const services = followersOf(tx, users);
  const present = tx.get('node', standbyOf(record)?.nodeId ?? '');
  if (present !== undefined && mayKeepStandby(present, services))
    return `a standby copy is kept on ${nodeName(present)}`;
  const [best, ...others] = standbyCandidates(tx, home?.id ?? '', [services], dataRecords(tx));
  if (best === undefined) return 'no standby copy, because no other node that suits its services is ready';
  const isCertain = record !== undefined && others.length === 0;
  return `a standby copy will be kept on ${isCertain ? '' : 'a second node, such as '}${nodeName(best)}`;
}

function writtenPaths({ spec }: Service): readonly string[] {
  const mounts = containerOfSpec(spec?.task)?.mounts ?? [];
  return mounts.flatMap(({ type, source, readonly }) =>
    type === Mount_Type.BIND && !readonly && !source.endsWith('.sock') ? source : [],
  );
}
