import { buffer } from 'node:stream/consumers';

import { Code, isSwarmError, NEVER } from '../../../base/index.js';
import type { Owner } from '../../../platform/project-folders/open-folder.js';
import { containerPath, type Engine } from '../engine/engine.js';

/** The header of a file in a tar archive. */
const HEADER_BYTES = 512;

/**
 * The ids under which a container of this image starts. Undefined if the image does not know the user.
 * @param name for a container that never starts, through which the engine shows the image's files.
 */
export async function userOfContainer(
  engine: Engine,
  { image, user, name }: Record<'image' | 'user' | 'name', string>,
  signal: AbortSignal,
): Promise<Owner | undefined> {
  const found = await engine.find<{ readonly Config?: { readonly User?: string } }>(`/images/${image}/json`, signal);
  const [account = '', group = ''] = (user || found?.Config?.User || '').split(':');
  if (found === undefined || ['', 'root', '0'].includes(account)) return found && { uid: 0, gid: 0 };
  const isNumber = (text: string): boolean => /^\d+$/.test(text);
  if (isNumber(account) && isNumber(group)) return { uid: Number(account), gid: Number(group) };
  const remove = () => engine.callIfPresent({ method: 'DELETE', path: containerPath(name), query: { v: true } }, NEVER);
  const rowOf = async (path: string, key: string): Promise<readonly string[] | undefined> => {
    const request = { method: 'GET', path: `${containerPath(name)}/archive`, query: { path } } as const;
    const archive = await buffer(engine.client.stream(request, signal)).catch((error: unknown) => {
      if (!isSwarmError(error, Code.NOT_FOUND)) throw error;
    });
    const rows = (archive?.toString('utf8', HEADER_BYTES) ?? '').split('\n').map((line) => line.split(':'));
    return rows.find((row) => row[isNumber(key) ? 2 : 0] === key);
  };
  await remove();
  const body = { Image: image, Cmd: ['none'], HostConfig: { NetworkMode: 'none' } };
  await engine.call({ method: 'POST', path: '/containers/create', query: { name }, body }, NEVER);
  try {
    const [, , uid = account, usual = '0'] = (await rowOf('/etc/passwd', account)) ?? [];
    const gid = group === '' ? usual : isNumber(group) ? group : ((await rowOf('/etc/group', group))?.[2] ?? '');
    return isNumber(uid) && isNumber(gid) ? { uid: Number(uid), gid: Number(gid) } : undefined;
  } finally {
    await remove();
  }
}
