import { dirname } from 'node:path/posix';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';

import { pack } from 'tar-stream';

import type { Entry, PackedFile } from './files.ts';

/** Every dpkg and tar reads gzip. Higher levels take twice as long for a few percent, and xz takes minutes. */
const GZIP_LEVEL = 4;

/** A compressed tar archive whose files belong to root. The same entries and time give the same bytes. */
export async function tarGz(entries: readonly Entry[], mtime: Date): Promise<Buffer> {
  const archive = pack();
  const common = { mtime, uname: 'root', gname: 'root' };
  for (const path of directoriesOf(entries)) {
    archive.entry({ ...common, name: `${path}/`, type: 'directory', mode: 0o755 });
  }
  for (const entry of entries) {
    const name = entry.path;
    if ('target' in entry) archive.entry({ ...common, name, type: 'symlink', linkname: entry.target, mode: 0o777 });
    else archive.entry({ ...common, name, mode: entry.isProgram ? 0o755 : 0o644 }, entry.content);
  }
  archive.finalize();
  return promisify(gzip)(await buffer(Readable.from(archive)), { level: GZIP_LEVEL, chunkSize: 2 ** 22 });
}

/** An archive of `ar`, as the manual page deb(5) describes it. */
export function ar(members: readonly PackedFile[], mtime: Date): Buffer {
  const seconds = `${Math.floor(mtime.getTime() / 1000)}`;
  const parts = members.flatMap(({ path, content }) => {
    const size = `${content.length}`;
    const fields = [path.padEnd(16), seconds.padEnd(12), '0'.padEnd(6), '0'.padEnd(6), '100644  ', size.padEnd(10)];
    return [Buffer.from(`${fields.join('')}\`\n`), content, Buffer.from('\n'.repeat(content.length % 2))];
  });
  return Buffer.concat([Buffer.from('!<arch>\n'), ...parts]);
}

function directoriesOf(entries: readonly Entry[]): readonly string[] {
  const directories = new Set<string>();
  for (let { path } of entries) {
    while (path.includes('/')) directories.add((path = dirname(path)));
  }
  return [...directories].sort();
}
