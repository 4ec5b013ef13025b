import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

import { RESTIC_IMAGE } from '../../../src/features/backups/model/index.js';
import { runCommand, type DockerCli } from '../engines/docker-cli.js';
import { wrapInGzip, type ImageFiles } from './programs-image.js';
import { RESTIC } from '../runner/requirements.js';
import { HEAVY } from '../runner/time-limits.js';

/** The program needs no library, but it names the loader. */
const COLLECT = `
mkdir -p root && cd root
mkdir -p bin etc usr/bin && mkdir -m 1777 tmp
cp ${RESTIC} usr/bin && cp /bin/busybox bin
cp --parents --dereference $(ldd /bin/ls | grep -o '/[^ ]*/ld-linux[^ ]*') .
for name in $(bin/busybox --list | grep -vx busybox); do ln -s busybox "bin/$name"; done
echo 'root:x:0:0::/root:/bin/sh' >etc/passwd
tar -cf ../image.tar .`;

/** Makes the files of an image with restic and BusyBox, and returns the flags that `docker import` needs for them. */
export async function makeRestic(directory: string): Promise<ImageFiles> {
  const { code, stderr } = await runCommand('sh', ['-ec', COLLECT], { cwd: directory });
  if (code !== 0) throw new Error(`cannot make an image of restic: ${stderr}`);
  return { tar: await wrapInGzip(`${directory}/image.tar`), flags: ['--change=ENTRYPOINT ["/usr/bin/restic"]'] };
}

/** Gives engines an image like the official one, and with its name. */
export async function importRestic(directory: string, engines: readonly DockerCli[]): Promise<void> {
  const { tar, flags } = await makeRestic(directory);
  const args = ['import', ...flags, tar, RESTIC_IMAGE];
  await Promise.all(engines.map((engine) => engine.ok(args, HEAVY)));
}

/** Storage for one repository, in the memory of the test, so it outlives every node. */
export interface ResticServer extends Disposable {
  /** For RESTIC_REPOSITORY. */
  readonly url: string;
  /** By path, such as `/locks/ID`. A run that loses its power leaves a lock, and later ones wait 30 minutes for it. */
  readonly files: Map<string, Buffer>;
}

/** Serves restic's REST protocol. Tasks reach it at the address of their `TestNetwork`. */
export async function startResticServer(address: string, port = 0): Promise<ResticServer> {
  const files = new Map<string, Buffer>();
  const server = createServer((request, response) => {
    answer(files, request, response).catch(() => response.destroy());
  });
  await once(server.listen(port, address), 'listening');
  return {
    url: `rest:http://${address}:${(server.address() as AddressInfo).port}/`,
    files,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}

async function answer(
  files: Map<string, Buffer>,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<unknown> {
  const [path = ''] = (request.url ?? '').split('?');
  const body = await buffer(request);
  if (request.method === 'POST' && path !== '/') files.set(path, body);
  if (request.method === 'DELETE') files.delete(path);
  if (request.method === 'POST' || request.method === 'DELETE') return response.end();
  if (path.endsWith('/')) {
    const names = [...files.keys()].filter((name) => name.startsWith(path));
    const listed = names.map((name) => ({ name: name.slice(path.length), size: files.get(name)?.length }));
    return response.setHeader('Content-Type', 'application/vnd.x.restic.rest.v2').end(JSON.stringify(listed));
  }
  const file = files.get(path);
  if (file === undefined) return response.writeHead(404).end();
  const [range, first = 0, last = file.length] = /^bytes=(\d+)-(\d+)?$/.exec(request.headers.range ?? '') ?? [];
  const part = file.subarray(Number(first), Number(last) + 1);
  return response.writeHead(range === undefined ? 200 : 206, { 'Content-Length': part.length }).end(part);
}
