import { constants, fstatSync, lstatSync, readdirSync, type Stats } from 'node:fs';

import { hasVanished, RAW, type Descriptor } from './descriptors.js';

/** What differs after a change. A write through `mmap` shows only if the file was flushed after this was taken. */
export interface FileVersion {
  readonly ino: number;
  readonly mode: number;
  readonly size: number;
  readonly ctimeMs: number;
}

export function versionOf({ ino, mode, size, ctimeMs }: Stats): FileVersion {
  return { ino, mode, size, ctimeMs };
}

export function isSameVersion(a: FileVersion | undefined, b: FileVersion): boolean {
  return a?.ctimeMs === b.ctimeMs && a.ino === b.ino && a.size === b.size && a.mode === b.mode;
}

export function typeOf(mode: number): number {
  return mode & constants.S_IFMT;
}

/**
 * Visits everything but sockets. A directory comes after its entries, so its time shows whether they changed meanwhile.
 * @param skipped the suffix of the names that are left out, or a function that chooses them by their paths.
 * @param visit gets paths such as `/base/5`, and last the empty one.
 */
export function scanFiles(
  directory: Descriptor,
  skipped: string | ((path: string) => boolean) | undefined,
  visit: (path: string, stats: Stats) => void,
  path = '',
): void {
  for (const name of readdirSync(directory.path, RAW)) {
    if (typeof skipped === 'string' ? name.endsWith(skipped) : skipped?.(`${path}/${name}`)) continue;
    try {
      const stats = lstatSync(directory.entry(name));
      if (stats.isDirectory()) {
        using inner = directory.enter(name);
        scanFiles(inner, skipped, visit, `${path}/${name}`);
      } else if (!stats.isSocket()) visit(`${path}/${name}`, stats);
    } catch (error) {
      if (!hasVanished(error)) throw error;
    }
  }
  visit(path, fstatSync(directory.fd));
}
