import { existsSync, mkdtempSync } from 'node:fs';
import { link, rm } from 'node:fs/promises';

import { runCommand } from '../engines/docker-cli.js';
import { runDirectory } from '../runner/scratch.js';

const BUSYBOX = '/bin/busybox';
/** Commands in the image that tests use. */
const APPLETS = [
  'sh',
  'sleep',
  'cat',
  'echo',
  'env',
  'hostname',
  'httpd',
  'ip',
  'ls',
  'nc',
  'nslookup',
  'stat',
  'test',
  'touch',
  'true',
  'false',
  'date',
  'wget',
];

let made: Promise<string> | undefined;

/**
 * The file system of the image `busybox` as a tar file. It has this machine's static busybox, and is created once per
 * test run.
 */
export function busyboxTar(): Promise<string> {
  return (made ??= makeTar(`${runDirectory()}/busybox.tar`));
}

/** Test files in parallel may all create the file. The first complete one stays, so all engines get the same layer. */
async function makeTar(path: string): Promise<string> {
  if (existsSync(path)) return path;
  const directory = mkdtempSync(`${path}-`);
  const links = APPLETS.map((applet) => `ln -s busybox bin/${applet}`).join(' && ');
  const { code, stdout, stderr } = await runCommand('sh', [
    '-ec',
    `mkdir "$0/root" && cd "$0/root" && mkdir bin tmp etc www && cp ${BUSYBOX} bin/busybox && ${links}
     printf 'root:x:0:0::/:/bin/sh\\nnobody:x:65534:65534::/:/bin/false\\n' >etc/passwd
     printf 'root:x:0:\\nstaff:x:50:\\n' >etc/group
     tar -cf "$0/tar" .`,
    directory,
  ]);
  if (code !== 0) throw new Error(`cannot make an image: ${stderr}${stdout}`);
  await link(`${directory}/tar`, path).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EEXIST') throw error;
  });
  await rm(directory, { recursive: true });
  return path;
}
