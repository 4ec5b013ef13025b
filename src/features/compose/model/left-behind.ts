import type { OwnFiles, TakeoverRequest } from '../../../api/index.js';
import { humanSize, listOf } from '../../../base/index.js';
import { LARGE_BYTES, LAST_LOG_LINES, spaceFor } from '../../adoption/model/own-files.js';
import type { Twin } from './adoption.js';

/** The value of `--large-files`. */
export type LargeFiles = 'keep' | 'discard' | undefined;

/** A container that a takeover removes. Its log and its files outside volumes do not go to the stack. */
type Leaving = Pick<Twin, 'container' | 'details'>;

/** Why the user must choose with `--large-files`. Undefined if nothing is large, or if the user has chosen. */
export function openChoice(all: readonly Leaving[], choice: LargeFiles): string | undefined {
  const large = all.flatMap(({ container: { name }, details: { ownFiles } }) => [
    ...(hasLargeFiles(ownFiles) ? [`${name} has ${sizeText(ownFiles.filesBytes)} of files outside its volumes`] : []),
    ...(hasLargeLog(ownFiles) ? [`${name} has a log of ${sizeText(ownFiles.logBytes)}`] : []),
  ]);
  if (choice !== undefined || large.length === 0) return undefined;
  const remedy = `add --large-files keep to set that aside, or --large-files discard to lose what is over ${sizeText(LARGE_BYTES)}`;
  return `${large.join(', and ')}: ${remedy}`;
}

/** Only what was large in the plan is discarded, whatever has grown since. */
export function discardedOf(
  all: readonly Leaving[],
  choice: LargeFiles,
): Pick<TakeoverRequest, 'discardedFiles' | 'discardedLogs'> {
  const idsWith = (isLarge: (sizes: OwnFiles | undefined) => boolean): string[] =>
    all.filter(({ details }) => choice === 'discard' && isLarge(details.ownFiles)).map(({ container }) => container.id);
  return { discardedFiles: idsWith(hasLargeFiles), discardedLogs: idsWith(hasLargeLog) };
}

/** The plan's section on what the stack does not get: a heading, and then its lines. */
export function leftBehindLines(all: readonly Leaving[], hostname: string, choice: LargeFiles): readonly string[] {
  const isOlderNode = all.some(({ details }) => details.ownFiles === undefined);
  const heading = isOlderNode
    ? `warning: the containers' logs and files outside volumes are discarded; upgrade ${hostname} first to keep them`
    : `the containers' logs and files outside volumes are set aside on ${hostname}, in volumes CONTAINER.swarmkit-old-TIME`;
  const open = openChoice(all, choice);
  return [
    heading,
    ...all.flatMap((leaving) => linesOf(leaving, choice)),
    ...(open === undefined ? spaceWarning(all, hostname, choice) : [`you have to choose, because ${open}`]),
  ];
}

function linesOf({ container: { name }, details }: Leaving, choice: LargeFiles): string[] {
  const { writtenDirectories, ownFiles } = details;
  const lines: string[] = [];
  if (writtenDirectories.length > 0)
    lines.push(`${name}: the stack starts without its files in ${listOf(writtenDirectories, Infinity)}`);
  if (choice === 'discard' && hasLargeFiles(ownFiles))
    lines.push(`${name}: its ${sizeText(ownFiles.filesBytes)} of files are DISCARDED`);
  if (choice === 'discard' && hasLargeLog(ownFiles))
    lines.push(
      `${name}: its log of ${sizeText(ownFiles.logBytes)} is DISCARDED, but for the last ${LAST_LOG_LINES} lines`,
    );
  return lines;
}

/** The takeover itself needs none of that space, so a lack of it is no obstacle. */
function spaceWarning(all: readonly Leaving[], hostname: string, choice: LargeFiles): string[] {
  const sizes = all.flatMap(({ details }) => details.ownFiles ?? []);
  const parts = sizes.flatMap(({ filesBytes, logBytes }) => [filesBytes, logBytes]);
  const kept = parts.filter((bytes) => choice !== 'discard' || bytes <= LARGE_BYTES);
  const neededBytes = spaceFor(kept.reduce((sum, bytes) => sum + bytes, 0));
  const freeBytes = sizes[0]?.freeBytes ?? Infinity;
  if (freeBytes >= neededBytes) return [];
  const lack = `that may need ${sizeText(neededBytes)}, and ${hostname} has ${sizeText(freeBytes)} free`;
  return [`warning: ${lack}; a container stays, stopped, until its copy fits`];
}

function hasLargeFiles(sizes: OwnFiles | undefined): sizes is OwnFiles {
  return sizes !== undefined && sizes.filesBytes > LARGE_BYTES;
}

function hasLargeLog(sizes: OwnFiles | undefined): sizes is OwnFiles {
  return sizes !== undefined && sizes.logBytes > LARGE_BYTES;
}

function sizeText(bytes: number): string {
  return humanSize(BigInt(Math.ceil(bytes)));
}
