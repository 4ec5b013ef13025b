import { existsSync, lstatSync, mkdirSync, statfsSync } from 'node:fs';
import { dirname } from 'node:path';

/** File systems that exist in memory only (tmpfs and ramfs). Source: Linux, magic.h. */
const MEMORY_TYPES: ReadonlySet<number> = new Set([0x01021994, 0x858458f6]);

const SHARED_ENTRY = /^\/dev\/shm\/[^/]+/;

/** Whether files below this path stay in memory. The path itself need not exist. */
export function isInMemory(path: string): boolean {
  for (let at = path; ; at = dirname(at)) {
    try {
      // On some machines the kernel returns the type as a signed number.
      return MEMORY_TYPES.has(statfsSync(at).type >>> 0);
    } catch {
      if (at === dirname(at)) return false;
    }
  }
}

/** This user's in-memory directory, the same at every start. Undefined when the machine has none. */
export function memoryDirectory(
  candidates: readonly string[] = defaultCandidates(),
  isUsable = (path: string): boolean => isInMemory(path) && isPrivate(path),
): string | undefined {
  return candidates.find(isUsable);
}

/**
 * Whether no other user can change or replace this path. Anybody may create a directory in /dev/shm, so this creates the
 * one that holds the path, or checks who has.
 */
export function isPrivate(path: string): boolean {
  const shared = SHARED_ENTRY.exec(path)?.[0];
  if (shared === undefined) return true;
  try {
    mkdirSync(shared, { recursive: true, mode: 0o700 });
    const stats = lstatSync(shared);
    return stats.isDirectory() && stats.uid === process.getuid?.() && (stats.mode & 0o022) === 0;
  } catch {
    return false;
  }
}

/** A user without a login session, as in a container, has no directory in /run/user, and cannot create it. */
function defaultCandidates(): readonly string[] {
  const uid = process.getuid?.() ?? 0;
  if (uid === 0) return ['/run/swarmkit-ts', '/dev/shm/swarmkit-ts'];
  return [...(existsSync(`/run/user/${uid}`) ? [`/run/user/${uid}/swarmkit-ts`] : []), `/dev/shm/swarmkit-ts-${uid}`];
}
