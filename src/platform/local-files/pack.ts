import { createReadStream, lstatSync, readdirSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';

import { pack, type Pack } from 'tar-stream';

import { Code, errorText, SwarmError } from '../../base/index.js';
import type { Report } from '../../features/connection.js';
import { pipeInto } from '../../features/images/model/archive.js';
import type { CopyEvent } from '../../features/tunnels/client/copy.js';

const READ_BYTES = 256 * 1024;

/** A tar archive of a file or folder, owned by root. It is called `top`; if that is empty, only its content is packed. */
export async function* packFiles(
  path: string,
  top: string,
  report: Report<CopyEvent>,
): AsyncGenerator<Uint8Array, void, undefined> {
  const archive = pack();
  let current = path;
  const add = async (from: string, name: string): Promise<void> => {
    current = from;
    const stat = lstatSync(from);
    const header = { name, mode: stat.mode & 0o7777, mtime: stat.mtime };
    if (stat.isFile()) await addFile(archive, from, { ...header, size: stat.size });
    else if (stat.isSymbolicLink()) archive.entry({ ...header, type: 'symlink', linkname: readlinkSync(from) });
    else if (!stat.isDirectory()) await report({ kind: 'skipped', path: from });
    else {
      if (name !== '') archive.entry({ ...header, type: 'directory' });
      for (const child of readdirSync(from).sort()) await add(`${from}/${child}`, join(name, child));
    }
  };
  add(path, top).then(
    () => archive.finalize(),
    (error: Error) => archive.destroy(error),
  );
  try {
    yield* archive as AsyncIterable<Uint8Array>;
  } catch (cause) {
    throw new SwarmError(Code.ABORTED, `cannot read ${current}: ${errorText(cause)}`, { cause });
  }
}

/** A file that grows meanwhile, such as a log, is copied as far as it went at the start. */
function addFile(archive: Pack, path: string, header: { readonly name: string; readonly size: number }): Promise<void> {
  const { size } = header;
  const content = size === 0 ? Readable.from([]) : createReadStream(path, { end: size - 1, highWaterMark: READ_BYTES });
  return pipeInto(content, archive.entry(header));
}
