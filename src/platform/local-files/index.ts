import { existsSync, lstatSync, realpathSync } from 'node:fs';
import { resolve } from 'node:path';

import type { LocalFiles } from '../../features/tunnels/client/copy.js';
import { packFiles } from './pack.js';
import { unpack } from './unpack.js';

export const localFiles: LocalFiles = {
  kindOf: (path) => {
    const stat = lstatSync(path, { throwIfNoEntry: false });
    return stat && (stat.isSymbolicLink() ? 'link' : stat.isDirectory() ? 'folder' : 'file');
  },
  exists: existsSync,
  realPath: (path) => (existsSync(path) ? realpathSync(path) : resolve(path)),
  pack: packFiles,
  unpack,
};
