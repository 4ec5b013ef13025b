import { expect, it } from 'vitest';

import { Code, NEVER, SwarmError } from '../../../base/index.js';
import type { EngineRequest } from '../../../platform/docker-client/index.js';
import type { Engine } from '../engine/engine.js';
import { describeOwnFiles } from './own-files.js';

const GIB = 2 ** 30;
const VANISHED = new SwarmError(Code.INTERNAL, 'snapshotter.Usage failed: lstat sess_958: no such file or directory');

/** The engine of a busy container: it can tell no total size, and without `sizes` not even the changes. */
function busyEngine(sizes?: Readonly<Record<string, number>>): Engine {
  const container = { Id: 'web', State: { Status: 'running' }, Config: {}, Mounts: [{ Destination: '/sys' }] };
  const call = async ({ path }: EngineRequest) => {
    if (sizes === undefined || !path.endsWith('/changes')) throw VANISHED;
    return Object.keys(sizes).map((Path) => ({ Path, Kind: 1 }));
  };
  const response = async ({ query }: EngineRequest) => {
    const stat = Buffer.from(JSON.stringify({ mode: 0o644, size: sizes?.[String(query?.['path'])] }));
    return { headers: { 'x-docker-container-path-stat': stat.toString('base64') }, chunks: ReadableStream.from([]) };
  };
  const client = { response, stream: () => ReadableStream.from([]) };
  return { call, client, find: async () => container, localPath: async () => undefined } as unknown as Engine;
}

it('adds up a few files itself if the engine cannot', async () => {
  const { ownFiles } = await describeOwnFiles(busyEngine({ '/srv/db': 5, '/srv/large': 2 * GIB }), 'web', NEVER);
  expect(ownFiles).toMatchObject({ filesBytes: 2 * GIB + 5, discardablePaths: ['/srv/large'] });
  expect(ownFiles?.isSizeUnknown).toBe(false);
});

it('says that the size of many files is unknown, and still names their directory', async () => {
  const sessions = Object.fromEntries(Array.from({ length: 5_000 }, (_, at) => [`/srv/sessions/${at}`, 1]));
  expect(await describeOwnFiles(busyEngine(sessions), 'web', NEVER)).toMatchObject({
    writtenDirectories: ['/srv/sessions'],
    ownFiles: { filesBytes: 0, isSizeUnknown: true, isListUnknown: false },
  });
});

it('says so if the engine cannot even list the files', async () => {
  const { ownFiles } = await describeOwnFiles(busyEngine(), 'web', NEVER);
  expect(ownFiles).toMatchObject({ isSizeUnknown: true, isListUnknown: true });
});

it('does not take a mount point below a mount for a file', async () => {
  const { writtenDirectories } = await describeOwnFiles(busyEngine({ '/sys/fs/cgroup': 0 }), 'web', NEVER);
  expect(writtenDirectories).toEqual([]);
});
