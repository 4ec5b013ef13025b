import { closeSync, openSync, readFileSync, write } from 'node:fs';
import { promisify } from 'node:util';

import { NativeSockets } from './native-sockets.js';
import { runTool } from './tools.js';

const ROOT = '/proc/sys/net';

/** Values of sysctls, by their path below /proc/sys/net. Those that the kernel lacks are skipped. */
export type Settings = Readonly<Record<string, number>>;

export async function hasSettings(namespace: string, settings: Settings): Promise<boolean> {
  const native = NativeSockets.shared();
  if (native !== undefined) return native.inside(namespace, () => differing(settings)).length === 0;
  const script = `cd ${ROOT}; grep -s . "$@"; true`;
  const listed = await runTool(namespace, ['sh', '-c', script, 'sh', ...Object.keys(settings)]);
  return [...listed.matchAll(/(.+):(.+)/g)].every(([, path = '', value]) => settings[path] === Number(value));
}

export async function putSettings(namespace: string, settings: Settings): Promise<void> {
  const native = NativeSockets.shared();
  if (native === undefined) {
    const lines = Object.entries(settings).map(([path, value]) => `[ ! -e ${path} ] || echo ${value} >${path}`);
    await runTool(namespace, ['sh', '-ec', [`cd ${ROOT}`, ...lines].join('\n')]);
    return;
  }
  for (const [path, value] of native.inside(namespace, () => differing(settings))) {
    // The file stays that of the namespace. Another thread writes it, because the kernel may wait for a lock.
    const file = native.inside(namespace, () => openSync(`${ROOT}/${path}`, 'w'));
    await promisify(write)(file, `${value}`).finally(() => closeSync(file));
  }
}

/** The settings that have another value in the namespace of this thread. */
function differing(settings: Settings): readonly (readonly [path: string, value: number])[] {
  return Object.entries(settings).filter(([path, value]) => {
    try {
      return Number(readFileSync(`${ROOT}/${path}`, 'utf8')) !== value;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
      throw error;
    }
  });
}
