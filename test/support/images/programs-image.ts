import { createReadStream, createWriteStream } from 'node:fs';
import { rm } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { constants, createGzip } from 'node:zlib';

import { runCommand, type DockerCli } from '../engines/docker-cli.js';
import { HEAVY } from '../runner/time-limits.js';

/** The arguments of `docker import`. */
export interface ImageFiles {
  readonly tar: string;
  readonly flags: readonly string[];
}

/**
 * Puts an archive into the gzip format without compressing it, and returns its new path. An engine with the containerd
 * image store would compress a plain archive when it imports it, which takes many seconds.
 */
export async function wrapInGzip(tar: string): Promise<string> {
  const wrapped = `${tar}.gz`;
  await pipeline(createReadStream(tar), createGzip({ level: constants.Z_NO_COMPRESSION }), createWriteStream(wrapped));
  await rm(tar);
  return wrapped;
}

const COLLECT = `
mkdir -p root && cd root
mkdir -p bin etc tmp www
for program; do
  cp --parents --dereference --update $(realpath --no-symlinks "$program" $(ldd "$program" | grep -o '/[^ ]*')) .
  ln -s "$program" bin
done
cp /bin/busybox bin
for name in $(busybox --list); do [ -e "bin/$name" ] || ln -s busybox "bin/$name"; done
echo root:x:0:0::/:/bin/sh >etc/passwd
echo root:x:0: >etc/group
tar -cf ../image.tar .`;

/** Gives engines an image with busybox and these programs of this machine. */
export async function importPrograms(
  name: string,
  programs: readonly string[],
  directory: string,
  engines: readonly DockerCli[],
): Promise<void> {
  const { code, stderr } = await runCommand('sh', ['-ec', COLLECT, 'sh', ...programs], { cwd: directory, ...HEAVY });
  if (code !== 0) throw new Error(`cannot make the image ${name}: ${stderr}`);
  await Promise.all(engines.map((engine) => engine.ok(['import', `${directory}/image.tar`, name], HEAVY)));
}
