// The files that a stack keeps using on the server after a takeover, in place of those of the checkout.
import { posix } from 'node:path';
import { DataLoss_Kind, type AdoptedProject_Bind } from '../../../api/index.js';
import { isWithin } from '../../../base/index.js';
import { digestOfFiles } from '../../adoption/model/digests.js';
import { PLACEHOLDER } from '../../folders/model/folder-names.js';
import type { ProjectPaths } from './folder-roots.js';
import { HERE, settingsText, settingText } from './folder-settings.js';
import type { ProjectDisk } from './project-disk.js';
import type { Remarks } from './remarks.js';

/** A folder with more entries than this has more than placeholders. */
const PLACEHOLDERS_MAX = 20;

export type CheckoutPaths = ProjectPaths & { readonly disk: ProjectDisk };

/** A mount that uses the server's files, as the takeover's record says. */
export interface KeptMount {
  readonly bind: AdoptedProject_Bind;
  /** The path in this checkout. */
  readonly source: string;
  readonly isReadOnly: boolean;
  /** Whether the server has the files at another path than the Compose file names. */
  readonly isOtherPath: boolean;
}

/** Undefined if the path is missing or too large. */
export function digestAt(source: string, { disk }: CheckoutPaths): string | undefined {
  return digestOfFiles((isLeftOut) => disk.treeAt(source, isLeftOut));
}

/** The same, but undefined for a path that means one of the node, and not of the project. */
export function digestInCheckout(source: string, paths: CheckoutPaths): string | undefined {
  const isOwn = isWithin(source, paths.deployTarget.directory) || paths.relativePaths.has(source);
  return isOwn ? digestAt(source, paths) : undefined;
}

/** Whether the checkout has this file, or a folder with more than placeholders such as `.gitkeep`. */
export function hasFilesAt(source: string, { disk }: CheckoutPaths): boolean {
  const files = disk.filesAt(source, PLACEHOLDERS_MAX);
  if (files === undefined) return disk.exists(source);
  return files.length > PLACEHOLDERS_MAX || files.some(({ path }) => !PLACEHOLDER.test(path));
}

/**
 * Notes the mounts that keep the server's files. The takeover names all of them. A later deployment names only those for
 * which the checkout has other files. A setting that has changed since the takeover is an edit that would be lost.
 * @param hostname undefined if the server has left the swarm.
 */
export function noteNodeFiles(
  kept: readonly KeptMount[],
  hostname: string | undefined,
  paths: CheckoutPaths,
  remarks: Remarks,
): void {
  const toUseCheckout = (mounts: readonly KeptMount[]): string =>
    `to use this checkout's instead, write ${settingText(writtenOf(mounts), 'from', HERE)}`;
  if (hostname === undefined) {
    const text =
      'nothing is sent, and its server has left the swarm, so a task fails unless its own node has a copy of';
    for (const { bind } of kept)
      remarks.note('lost-home', bind.written, text, { about: bind.source, remedy: toUseCheckout(kept) });
    return;
  }
  const byState = Map.groupBy(kept, (mount) => stateInCheckout(mount, paths));
  const changed = byState.get('changed') ?? [];
  const onServer = settingsText('from', new Map(changed.map(({ bind }) => [bind.written, bind.source])));
  for (const { bind, source } of changed) {
    remarks.lose(DataLoss_Kind.SETTING, {
      name: bind.written,
      text: `${bind.written} has changed since the adoption, but the services would keep what ${hostname} has`,
      remedy: `${toUseCheckout(changed)}; to stay with the server's, write ${onServer}`,
      source,
    });
  }
  const other = byState.get('other') ?? [];
  const named = paths.deployTarget.takeoverContainers === undefined ? other : kept;
  for (const { bind, isOtherPath } of named) {
    const text = isOtherPath
      ? `not used, because the services keep ${bind.source} on ${hostname} in its place`
      : `nothing is sent, because the services keep what ${hostname} has`;
    remarks.note('node-files', bind.written, text, other.length > 0 ? { remedy: toUseCheckout(other) } : {});
  }
}

function writtenOf(mounts: readonly KeptMount[]): readonly string[] {
  return [...new Set(mounts.map(({ bind }) => bind.written))];
}

/**
 * What the checkout has in place of the server's files: nothing of its own, `other` files, or files that have `changed`
 * since the takeover.
 */
function stateInCheckout({ bind, source, isReadOnly }: KeptMount, paths: CheckoutPaths): 'none' | 'other' | 'changed' {
  const isOnServer = paths.deployTarget.isRemote !== true && source === bind.source;
  if (isOnServer || !hasFilesAt(source, paths)) return 'none';
  const digest = digestInCheckout(source, paths);
  if (digest === bind.nodeDigest) return 'none';
  // A record may lack both digests.
  const isComparable = digest !== undefined && bind.nodeDigest + bind.checkoutDigest !== '';
  if (!isComparable || digest === bind.checkoutDigest) return 'other';
  // An untracked writable file, such as a database, changes whenever the project runs on this machine.
  const isSetting = isReadOnly || paths.disk.trackedIn(posix.dirname(source))?.has(posix.basename(source)) === true;
  return isSetting ? 'changed' : 'other';
}
