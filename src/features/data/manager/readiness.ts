import type { MoveDataRequest, VolumeReport } from '../../../api/index.js';
import { argv, commandLine, humanSize, refusal } from '../../../base/index.js';
import type { DataDeps } from './deps.js';
import { bringImages } from './move-images.js';
import type { RemoteVolume, Tell } from './remote-volume.js';

/** Space beyond the files: a twentieth for the file system's own records, and some for the tasks to start with. */
const MARGIN_DIVISOR = 20n;
const MARGIN = { bytes: 32n << 20n, inodes: 100n };

/** The way of one volume, and what its two nodes have reported. */
export interface Way {
  readonly from: RemoteVolume;
  readonly to: RemoteVolume;
  readonly source: VolumeReport;
  readonly target: VolumeReport;
}

/** Refuses a move that would fail, and brings the images to the target. Returns the ways with their measurements. */
export async function checkReadiness(
  found: readonly Way[],
  { ignoreRoom }: Pick<MoveDataRequest, 'ignoreRoom'>,
  deps: DataDeps & { readonly tell: Tell },
  signal: AbortSignal,
): Promise<readonly Way[]> {
  const ways: Way[] = [];
  for (const way of found) {
    const { from, to } = way;
    deps.tell(`checking ${from.volume} on ${from.nodeName} and ${to.nodeName}`);
    const [source, target] = await Promise.all([measured(from, way.source), measured(to, way.target)]);
    ways.push({ from, to, source, target });
    checkCopying({ from, to, source, target });
  }
  for (const doubt of new Set(ways.flatMap(doubtsAbout))) deps.tell(`warning: ${doubt}`);
  const [last] = ways.slice(-1);
  if (last === undefined) return ways;
  if (!ignoreRoom) checkFreeSpace(ways, last);
  const hasBrought = await bringImages(ways, deps, signal);
  // Images mostly lie on the same disk.
  if (hasBrought && !ignoreRoom) checkFreeSpace(ways, { to: last.to, target: await measured(last.to, last.target) });
  return ways;
}

export function canCopyLive({ source, target }: Way): boolean {
  return source.canCopyLive === true && target.canCopyLive === true;
}

function outageWarning({ nodeName }: RemoteVolume, report: VolumeReport): readonly string[] {
  if (report.canCopyLive === true) return [];
  const reason =
    report.canCopyLive === undefined
      ? `${nodeName} runs an earlier swarmd`
      : `swarmd on ${nodeName} has no direct access to the files of its volumes`;
  return [`${reason}, so the tasks are stopped for the whole copy`];
}

export async function measured(end: RemoteVolume, state: VolumeReport): Promise<VolumeReport> {
  return state.canCheck ? { ...(await end.ask({ case: 'measure', value: true })), canCheck: true } : state;
}

export function checkCopying({ from, to, source, target }: Way): void {
  const { volume } = from;
  const byHand = `copy the files yourself, then use ${commandLine(argv`swarmctl data assign ${volume} --node ${to.nodeName}`)}`;
  if (source.remapsUsers || target.remapsUsers) {
    const { nodeName } = source.remapsUsers ? from : to;
    throw refusal(`the engine of ${nodeName} runs with userns-remap, so a copy would have the wrong owners: ${byHand}`);
  }
  if (source.unreadable !== '') {
    throw refusal(`volume ${volume} on ${from.nodeName}: ${source.unreadable}: repair or remove that, or ${byHand}`);
  }
  if (target.unreadable !== '') {
    const prune = commandLine(argv`swarmctl data prune ${volume} --node ${to.nodeName}`);
    throw refusal(
      `the old volume ${volume} on ${to.nodeName}: ${target.unreadable}: it cannot be put aside, so repair it, or run ${prune}`,
    );
  }
}

/** What cannot be checked does not forbid a move. */
function doubtsAbout({ from, to, source, target }: Way): readonly string[] {
  const earlier = ({ nodeName }: RemoteVolume): string =>
    `${nodeName} runs an earlier swarmd, so its files, its free space and userns-remap are not checked`;
  const blind = ({ nodeName }: RemoteVolume): string => `swarmd on ${nodeName} cannot see the disk of its engine, so`;
  const ofSource = `${blind(from)} the size is not checked, and the copy is compared only with what that engine sends`;
  return [
    source.copyBytes === undefined ? (source.canCheck ? ofSource : earlier(from)) : [],
    target.freeBytes === undefined ? (target.canCheck ? `${blind(to)} free space is not checked` : earlier(to)) : [],
    outageWarning(from, source),
    outageWarning(to, target),
  ].flat();
}

export function checkFreeSpace(
  ways: readonly Way[],
  { to, target: { freeBytes, freeInodes } }: Pick<Way, 'to' | 'target'>,
): void {
  const needed = (need: (way: Way) => bigint, margin: bigint): bigint => {
    const sum = ways.reduce((before, way) => before + need(way), 0n);
    return sum + sum / MARGIN_DIVISOR + margin;
  };
  const bytes = needed((way) => peak(arrivingBytes(way), way.target.copyBytes, way.target.usedBytes), MARGIN.bytes);
  const inodes = needed(({ source, target }) => peak(source.inodes, target.inodes, target.inodes), MARGIN.inodes);
  const copy = `the copy of ${ways.map(({ from }) => from.volume).join(' and ')}`;
  const beside = ways.some(({ target }) => target.exists) ? ', because the old files stay until it is complete' : '';
  const remedy = `free up space on ${to.nodeName} or choose another node; to try anyway, use swarmctl data move with --ignore-room`;
  if (freeBytes !== undefined && freeBytes < bytes) {
    throw refusal(
      `${to.nodeName} has ${humanSize(freeBytes)} free, and ${copy} needs ${humanSize(bytes)}${beside}: ${remedy}`,
    );
  }
  if (freeInodes !== undefined && freeInodes < inodes) {
    throw refusal(`${to.nodeName} has ${freeInodes} inodes free, and ${copy} needs ${inodes}${beside}: ${remedy}`);
  }
}

/** The archives of engines have no holes. */
function arrivingBytes(way: Way): bigint {
  return (way.source.copyBytes ?? 0n) - (canCopyLive(way) ? way.source.holeBytes : 0n);
}

/** The target copies the old volume aside, removes it, and then takes the new one. */
function peak(fresh = 0n, oldCopied = 0n, oldNow = 0n): bigint {
  return oldCopied + (fresh > oldNow ? fresh - oldNow : 0n);
}
