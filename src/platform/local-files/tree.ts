import {
  accessSync,
  constants,
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
} from 'node:fs';
import { join } from 'node:path';

import type { LocalFile } from '../../features/compose/model/project-disk.js';

/** Follows a link only if that is the root, as a bind mount does. */
export function treeAt(root: string, isLeftOut: (path: string) => boolean): readonly LocalFile[] {
  const found: LocalFile[] = [];
  const visit = (path: string): void => {
    if (isLeftOut(path)) return;
    const whole = join(root, path);
    const entry = { path, size: 0, mode: 0, uid: 0, gid: 0, changedMs: 0, read: () => readFileSync(whole) };
    let names: readonly string[] = [];
    try {
      const stats = path === '' ? statSync(root) : lstatSync(whole);
      const { size, mode, uid, gid, mtimeMs } = stats;
      const facts = { ...entry, size, mode, uid, gid, changedMs: mtimeMs };
      if (stats.isSymbolicLink()) found.push({ ...facts, kind: 'link', read: () => readlinkSync(whole, 'buffer') });
      else if (stats.isFile()) {
        accessSync(whole, constants.R_OK);
        found.push({ ...facts, kind: 'file' });
      } else if (stats.isDirectory()) {
        names = readdirSync(whole).sort();
        found.push({ ...facts, kind: 'folder', size: 0 });
      }
    } catch {
      found.push({ ...entry, kind: 'unreadable' });
    }
    for (const name of names) visit(path === '' ? name : `${path}/${name}`);
  };
  if (existsSync(root)) visit('');
  return found;
}
