import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { createReadStream, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';

import { refusal } from '../../base/index.js';
import type { PackageFile } from '../../features/machines/client/machine.js';
import { packageKind } from '../../features/machines/client/packages.js';
import { parseBuild } from '../../features/machines/client/survey.js';

/** The packages in a file or folder. */
export async function packagesAt(path: string): Promise<readonly PackageFile[]> {
  const found = await stat(path).catch(() => undefined);
  if (found === undefined) return [];
  return found.isDirectory() ? packagesIn(path) : packageAt(path);
}

/** A checkout has what `npm run package` wrote. An unpacked tarball has itself; the .deb lacks its installer. */
export async function ownPackages(home: string): Promise<readonly PackageFile[]> {
  const build = parseBuild(await readFile(join(home, 'build.json'), 'utf8').catch(() => ''));
  if (build === undefined || !existsSync(join(home, 'install.sh')))
    return packagesIn(join(home, 'dist/packages')).catch(() => []);
  let packed: ReturnType<PackageFile['open']> | undefined;
  const name = `a copy of ${home} (${build.architecture})`;
  return [{ name, kind: 'tarball', architecture: build.architecture, open: () => (packed ??= pack(home)) }];
}

async function packagesIn(folder: string): Promise<readonly PackageFile[]> {
  const names = (await readdir(folder)).filter((name) => name.startsWith('swarmkit-ts'));
  return names.toSorted().flatMap((name) => packageAt(join(folder, name)));
}

function packageAt(path: string): readonly PackageFile[] {
  const kind = packageKind(path);
  return kind === undefined ? [] : [{ ...kind, name: basename(path), open: () => verified(path) }];
}

async function verified(path: string): ReturnType<PackageFile['open']> {
  const sha256 = await sha256Of(path);
  const list = join(dirname(path), 'SHA256SUMS');
  const sums = [...(await readFile(list, 'utf8').catch(() => '')).matchAll(/^(\w+) [ *](.*?)\r?$/gm)];
  const listed = sums.find(([, , name]) => name === basename(path))?.[1] ?? sha256;
  if (listed.toLowerCase() === sha256) return { path, sha256 };
  throw refusal(`${path} differs from its checksum in ${list}: copy it or make it again`);
}

/** Packages run only on Linux, so this is GNU's tar. */
async function pack(home: string): ReturnType<PackageFile['open']> {
  const directory = mkdtempSync(join(tmpdir(), 'swarmctl-'));
  process.on('exit', () => rmSync(directory, { recursive: true, force: true }));
  const path = join(directory, 'package.tar.gz');
  const renamed = ['--exclude=*.compiled*', '--transform=s,^[.],swarmkit-ts,S'];
  await promisify(execFile)('tar', [
    '--create',
    '--use-compress-program=gzip -1',
    '--file',
    path,
    ...renamed,
    '-C',
    home,
    '.',
  ]);
  return { path, sha256: await sha256Of(path) };
}

async function sha256Of(path: string): Promise<string> {
  const hash = createHash('sha256');
  await pipeline(createReadStream(path), hash);
  return hash.digest('hex');
}
