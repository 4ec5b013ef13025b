import type { MoveDataRequest, VolumeReport } from '../../../api/index.js';
import { argv, commandLine, humanSize, refusal } from '../../../base/index.js';
import { standbyName } from '../model/index.js';
import type { DataDeps } from './deps.js';
import { bringImages } from './move-images.js';
import type { RemoteVolume, ReportProgress } from './remote-volume.js';

/**
 * The margin that the target needs beyond the size of the files. It is a twentieth of that size for the file system's
 * metadata, plus a fixed amount so that the tasks can start.
 */
const MARGIN_DIVISOR = 20n;
const MARGIN = { bytes: 32n << 20n, inodes: 100n };

/** One volume on the source and on the target of a move, and what both nodes have reported about it. */
export interface CopyPair {
  readonly from: RemoteVolume;
  readonly to: RemoteVolume;
  readonly source: VolumeReport;
  readonly target: VolumeReport;
  /** What the target has of the volume in a standby. */
  readonly standby?: VolumeReport;
}

/**
 * Measures the volumes on both nodes, refuses the move if they cannot be copied or do not fit on the target's disk, and
 * brings the tasks' images to the target. Returns the pairs with their measurements.
 */
export async function checkReadiness(
  found: readonly CopyPair[],
  { ignoreRoom }: Pick<MoveDataRequest, 'ignoreRoom'>,
  deps: DataDeps & { readonly reportProgress: ReportProgress; readonly reportWarning: (text: string) => void },
  signal: AbortSignal,
): Promise<readonly CopyPair[]> {
  const pairs: CopyPair[] = [];
  for (const { from, to } of found) {
    deps.reportProgress(`checking ${from.volume} on ${from.nodeName} and ${to.nodeName}`);
    const [source, target, standby] = await Promise.all([measured(from), measured(to), measuredStandby(to)]);
    pairs.push({ from, to, source, target, standby });
    checkCopying({ from, to, source, target });
  }
  for (const warning of new Set(pairs.flatMap(warningsAbout))) deps.reportWarning(warning);
  const last = pairs.at(-1);
  if (last === undefined) return pairs;
  if (!ignoreRoom) checkFreeSpace(pairs, last);
  const hasBrought = await bringImages(pairs, deps, signal);
  // The free space is checked again, because the new images are usually on the same disk as the volumes.
  if (hasBrought && !ignoreRoom) checkFreeSpace(pairs, { to: last.to, target: await measured(last.to) });
  return pairs;
}

/** Whether both nodes can copy the volume while its tasks run. */
export function canCopyLive({ source, target }: CopyPair): boolean {
  return source.canCopyLive && target.canCopyLive;
}

function outageWarning({ nodeName }: RemoteVolume, report: VolumeReport): readonly string[] {
  if (report.canCopyLive) return [];
  const reason = `swarmd on ${nodeName} has no direct access to the files of its volumes`;
  return [`${reason}, so the tasks are stopped for the whole copy`];
}

/** Asks the node for the volume's state and size, and for the free disk space. */
export function measured(remote: RemoteVolume): Promise<VolumeReport> {
  return remote.ask({ case: 'measure', value: true });
}

export function measuredStandby(remote: RemoteVolume): Promise<VolumeReport> {
  return measured(remote.named(standbyName(remote.volume)));
}

/** Refuses a volume whose files cannot be copied exactly, or if the target's existing volume cannot be set aside. */
export function checkCopying({ from, to, source, target }: CopyPair): void {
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

/** Warnings about what the nodes cannot check or do. None of it forbids the move. */
function warningsAbout({ from, to, source, target }: CopyPair): readonly string[] {
  const cannotSeeDisk = ({ nodeName }: RemoteVolume): string =>
    `swarmd on ${nodeName} cannot see the disk of its engine, so`;
  const ofSource = `${cannotSeeDisk(from)} the size is not checked, and the copy is compared only with what that engine sends`;
  const ofTarget = `${cannotSeeDisk(to)} free space is not checked`;
  const warnings: string[] = [];
  if (source.copyBytes === undefined) warnings.push(ofSource);
  if (target.freeBytes === undefined) warnings.push(ofTarget);
  return [...warnings, ...outageWarning(from, source), ...outageWarning(to, target)];
}

/** Refuses unless the target has the bytes and the inodes for all these volumes together. */
export function checkFreeSpace(
  pairs: readonly CopyPair[],
  { to, target: { freeBytes, freeInodes } }: Pick<CopyPair, 'to' | 'target'>,
): void {
  const needed = (need: (pair: CopyPair) => bigint, margin: bigint): bigint => {
    const sum = pairs.reduce((before, pair) => before + need(pair), 0n);
    return sum + sum / MARGIN_DIVISOR + margin;
  };
  const bytes = needed((pair) => peak(arrivingBytes(pair), pair.target.copyBytes, pair.target.usedBytes), MARGIN.bytes);
  const inodes = needed((pair) => peak(arrivingInodes(pair), pair.target.inodes, pair.target.inodes), MARGIN.inodes);
  const copy = `the copy of ${pairs.map(({ from }) => from.volume).join(' and ')}`;
  const beside = pairs.some(({ target }) => target.exists) ? ', because the old files stay until it is complete' : '';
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

/**
 * The space that the copy takes on the target. A round keeps the holes of sparse files, and brings only what the standby
 * lacks. A copy through the engines' archives fills the holes.
 */
function arrivingBytes(pair: CopyPair): bigint {
  const { source, standby } = pair;
  return (source.copyBytes ?? 0n) - (canCopyLive(pair) ? source.holeBytes + (standby?.usedBytes ?? 0n) : 0n);
}

function arrivingInodes(pair: CopyPair): bigint {
  return (pair.source.inodes ?? 0n) - (canCopyLive(pair) ? (pair.standby?.inodes ?? 0n) : 0n);
}

/**
 * The most extra space that the target needs at any moment. The target first copies its existing volume aside, which
 * takes `oldCopied`. It then removes that volume, which frees `oldNow`, and receives the new one, which takes `fresh`.
 */
function peak(fresh: bigint, oldCopied = 0n, oldNow = 0n): bigint {
  return oldCopied + (fresh > oldNow ? fresh - oldNow : 0n);
}
