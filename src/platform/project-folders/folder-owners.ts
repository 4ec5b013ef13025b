import type { Stats } from 'node:fs';
import { lchown } from 'node:fs/promises';

import { unlessMissing, type OpenFolder, type Owner } from './open-folder.js';

/** What a node has noted when it filled a volume. */
export interface Filling {
  readonly filledMs?: number;
  /** The owner of the folder on the machine that sent it. */
  readonly senderUid?: number | undefined;
  /** Whether its services may run as different users. */
  readonly hasSeveralUsers?: boolean;
}

/** A service that is about to start with a path of the volume. */
export interface ServiceStart extends Filling {
  /** Whether it had the volume when that was filled, and starts for the first time. */
  readonly isFirst: boolean;
  /** Whether no service may write to the volume. */
  readonly isCopy: boolean;
  /** The host's ids of a container's root. */
  readonly base: Owner;
  readonly user: () => Promise<Owner | undefined>;
}

/**
 * Nobody can run chown on a new volume as on a folder, so the first user other than root gets what is mounted. Another
 * service may start as root and then become the sender's user, so that one keeps its rights through the group.
 */
export async function giveToUser(parent: OpenFolder, name: string, start: ServiceStart): Promise<boolean> {
  const { base, isCopy, isFirst, hasSeveralUsers = false } = start;
  const top = await parent.stat(name);
  const user = top !== undefined && (await isWithoutUser(parent, name, top, start)) ? await start.user() : undefined;
  if (top === undefined || user === undefined || user.uid === 0) return false;
  const uid = base.uid + user.uid;
  await parent.walkFrom(name, async (folder, one) => {
    const stats = await folder.stat(one);
    if (stats === undefined || (stats.uid !== top.uid && !(isCopy && isFirst && !hasSeveralUsers))) return;
    const isShared = hasSeveralUsers && ![base.uid, uid].includes(stats.uid);
    await lchown(folder.pathOf(one), uid, isShared ? stats.gid : base.gid + user.gid).catch(unlessMissing);
    if (isShared && (stats.isFile() || stats.isDirectory()) && (stats.mode & 0o240) === 0o240)
      await folder.chmod(one, (stats.mode & 0o777) | 0o020);
  });
  return true;
}

/** Whether a new owner locks no service out. */
async function isWithoutUser(parent: OpenFolder, name: string, top: Stats, start: ServiceStart): Promise<boolean> {
  const { base, isFirst, isCopy, senderUid, hasSeveralUsers, filledMs = 0 } = start;
  if (top.uid === base.uid) return isFirst || isCopy || (top.isDirectory() && (await isEmpty(parent, name)));
  const isPrivateFile = !top.isDirectory() && (top.mode & 0o040) === 0;
  if (!isFirst || (top.isDirectory() && top.uid !== senderUid) || (isPrivateFile && hasSeveralUsers)) return false;
  let isAsSent = true;
  await parent.walkFrom(name, async (folder, one) => {
    const stats = await folder.stat(one);
    if (stats?.isFile() && stats.uid === top.uid && Math.floor(stats.ctimeMs) > filledMs) isAsSent = false;
  });
  return isAsSent;
}

async function isEmpty(parent: OpenFolder, name: string): Promise<boolean> {
  await using folder = await parent.enter(name);
  return (await folder.names()).length === 0;
}
