import { once, type EventEmitter } from 'node:events';
import { buffer } from 'node:stream/consumers';

import { extract, pack, type Header } from 'tar-stream';
import { beforeEach, expect, it, vi } from 'vitest';

import type { ContainerAside, LocalVolume } from '../../../agent/exec/index.js';
import { Code, NEVER, refusal, SwarmError } from '../../../base/index.js';
import { OLD_COPY_LABEL } from '../../../features/data/model/old-copies.js';
import type { EngineRequest } from '../../../platform/docker-client/index.js';
import type { Engine } from '../engine/engine.js';
import { describeOwnFiles, setAside, type AsideVolumes } from './own-files.js';

const LONG = `/srv/${'é'.repeat(120)}`;
const LARGE_FILE_BYTES = 1_100 * 2 ** 20;
const LABELS = { [OLD_COPY_LABEL]: 'the files and the log of the container web' };

/** An engine with one container. */
let world: {
  status: string | undefined;
  /** By path: 0 is modified, 1 added, 2 deleted. */
  changes: Record<string, number>;
  /** Paths with their contents, or their headers. */
  exported: Record<string, string | Partial<Header>>;
  exportedBytesMax: number;
  /** Whether it also has `/srv/blob`. */
  hasLargeFile?: boolean;
  log: string[];
  logError?: Error;
  sizeRw: number;
  /** Whether swarmd sees its disk. */
  isLocal: boolean;
};
let volume: { labels: LocalVolume['labels']; files: Record<string, string> } | undefined;
let volumes: AsideVolumes;

async function* exported(): AsyncGenerator<Buffer> {
  if (world.hasLargeFile === true) yield* largeFile();
  const archive = pack();
  for (const [path, entry] of Object.entries(world.exported)) {
    const isFile = typeof entry === 'string';
    archive.entry({ name: path.slice(1), ...(isFile ? {} : entry) }, isFile ? entry : '');
  }
  archive.finalize();
  const bytes = (await buffer(archive as AsyncIterable<Buffer>)).subarray(0, world.exportedBytesMax);
  for (let at = 0; at < bytes.length; at += 700) yield bytes.subarray(at, at + 700);
}

/** A tar entry whose content is the same buffer again and again. */
async function* largeFile(): AsyncGenerator<Buffer> {
  const archive = pack();
  archive.entry({ name: 'srv/blob', size: LARGE_FILE_BYTES }).on('error', () => undefined);
  const [header] = await once(archive as unknown as EventEmitter, 'data');
  yield header as Buffer;
  const piece = Buffer.alloc(2 ** 20);
  for (let bytes = 0; bytes < LARGE_FILE_BYTES; bytes += piece.length) yield piece;
}

async function* logged({ query }: EngineRequest): AsyncGenerator<Buffer> {
  for (const line of query?.['tail'] === 'all' ? world.log : world.log.slice(-Number(query?.['tail'])))
    yield Buffer.concat([Buffer.from([1, 0, 0, 0, 0, 0, 0, line.length]), Buffer.from(line)]);
  if (world.logError !== undefined) throw world.logError;
}

const engine = {
  dataDir: '',
  clock: { nowMs: () => 0 },
  localPath: async () => (world.isLocal ? '/' : undefined),
  find: async () =>
    world.status && { Name: '/web', State: { Status: world.status }, Config: {}, Mounts: [{ Destination: '/data' }] },
  call: async ({ path }: EngineRequest) =>
    path.endsWith('/changes')
      ? Object.entries(world.changes).map(([Path, Kind]) => ({ Path, Kind }))
      : { SizeRw: world.sizeRw },
  client: {
    stream: (request: EngineRequest) => (request.path.endsWith('/export') ? exported() : logged(request)),
    response: async ({ query }: EngineRequest) => {
      const path = String(query?.['path']);
      const entry = world.exported[path];
      const other =
        typeof entry === 'string' ? { mode: 0o644, size: entry.length } : { mode: 2 ** 31 + 0o755, size: 0 };
      const stat = path === '/srv/blob' ? { mode: 0o644, size: LARGE_FILE_BYTES } : other;
      return { headers: { 'x-docker-container-path-stat': btoa(JSON.stringify(stat)) }, chunks: [] };
    },
  },
} as unknown as Engine;

beforeEach(() => {
  const directory = { type: 'directory' } as const;
  world = {
    status: 'exited',
    changes: { '/srv': 0, '/srv/db': 0, [LONG]: 1, '/srv/gone': 2, '/srv/link': 1, '/data': 1, '/root': 0 },
    exported: {
      '/bin/sh': 'of the image',
      '/root': directory,
      '/srv': directory,
      '/srv/db': 'rows'.repeat(500),
      '/srv/link': { type: 'link', linkname: 'bin/sh' },
      '/srv/unchanged': 'of the image',
      [LONG]: 'new',
    },
    exportedBytesMax: Infinity,
    log: ['one\n', 'two\n'],
    sizeRw: 2_003,
    isLocal: false,
  };
  volume = undefined;
  volumes = {
    inspect: async () => volume as LocalVolume | undefined,
    create: async (_, labels) => void (volume ??= { labels, files: {} }),
    remove: async () => (volume = undefined),
    unpack: async (_, within, archive) => {
      const entries = extract();
      entries.end(await buffer(archive));
      for await (const entry of entries) {
        const content = String(await buffer(entry as AsyncIterable<Buffer>));
        const isDirectory = entry.header.type === 'directory';
        if (!isDirectory) Object.assign(volume?.files ?? {}, { [`${within}/${entry.header.name}`]: content });
      }
    },
  };
});

function run(more: Partial<ContainerAside> = {}): Promise<boolean> {
  const aside = { id: 'id', volume: 'old', labels: LABELS, discardsFiles: false, discardsLog: false, ...more };
  return setAside(aside, { engine, volumes, signal: NEVER });
}

const WHOLE = { '/container.log': 'one\ntwo\n', 'files/srv/db': 'rows'.repeat(500), [`files${LONG}`]: 'new' };

it('tells a plan where files have changed, but not where one has only come and gone', async () => {
  expect(await describeOwnFiles(engine, 'id', NEVER)).toMatchObject({
    writtenDirectories: ['/srv'],
    ownFiles: { filesBytes: 2_003, logBytes: 8 },
  });
});

it('keeps added files, changed files and the log, and nothing of the image', async () => {
  expect(await run()).toBe(true);
  expect(volume).toEqual({ labels: LABELS, files: WHOLE });
});

it('keeps files without a log, also if the logging driver has none to read', async () => {
  Object.assign(world, { log: [], logError: new SwarmError(Code.UNIMPLEMENTED, 'does not support reading') });
  await run();
  expect(volume?.files).toEqual({ ...WHOLE, '/container.log': '' });
});

it('keeps what the engine can read of a damaged log', async () => {
  Object.assign(world, { changes: {}, logError: new SwarmError(Code.UNKNOWN, 'invalid character') });
  await run();
  expect(volume?.files).toEqual({ '/container.log': 'one\ntwo\ninvalid character\n' });
});

it('makes no volume for a container that has only mount points', async () => {
  Object.assign(world, { log: [], changes: { '/data': 1 } });
  expect([await run(), volume]).toEqual([false, undefined]);
});

it('leaves out only what the user has chosen to discard', async () => {
  await run({ discardsFiles: true });
  expect(volume?.files).toEqual(WHOLE);
  world.log = ['first\n', ...Array.from({ length: 10_000 }, () => '.')];
  await run({ discardsLog: true });
  expect(volume?.files).toEqual({ ...WHOLE, '/container.log': '.'.repeat(10_000) });
});

it('names a large file in the plan, and discards only that', async () => {
  Object.assign(world, { hasLargeFile: true, sizeRw: LARGE_FILE_BYTES + 2_003 });
  world.changes['/srv/blob'] = 1;
  expect((await describeOwnFiles(engine, 'id', NEVER)).ownFiles?.discardablePaths).toEqual(['/srv/blob']);
  await run({ discardsFiles: true });
  expect(volume?.files).toEqual({ ...WHOLE, '/discarded.txt': '/srv/blob\n' });
});

it('completes the copy that a crash has left', async () => {
  volume = { labels: LABELS, files: { 'files/srv/db': 'ro' } };
  await run();
  expect(volume.files).toEqual(WHOLE);
});

it.each([undefined, 'removing', 'dead'])('leaves the copy of a container whose state is %s', async (status) => {
  await run();
  Object.assign(world, { status, exported: {}, log: [] });
  expect([await run(), volume?.files]).toEqual([true, WHOLE]);
});

it.each<[string, () => unknown]>([
  ['damaged or incomplete', () => (world.exportedBytesMax = 3_072)],
  ['of disk space, and', () => Object.assign(world, { isLocal: true, sizeRw: 2 ** 52 })],
  ['no space left', () => (volumes.unpack = () => Promise.reject(refusal('no space left')))],
  ['cannot reach', () => (world.logError = new SwarmError(Code.UNAVAILABLE, 'cannot reach'))],
  ['it is busy', () => (world.logError = new SwarmError(Code.UNKNOWN, 'it is busy', { details: { status: 500 } }))],
])('fails, and leaves no part of a copy: %s', async (text, arrange) => {
  arrange();
  await expect(run()).rejects.toThrow(new RegExp(`${text}.*; to discard them, run docker rm web there`));
  expect(volume).toBeUndefined();
});

it('keeps a part of a copy if somebody has removed the container meanwhile', async () => {
  vi.spyOn(volumes, 'unpack').mockImplementation(() => {
    world.status = undefined;
    return Promise.reject(refusal('no such container'));
  });
  await expect(run()).rejects.toThrow('no such container');
  expect(volume).toBeDefined();
});

it('touches no other volume of that name', async () => {
  volume = { labels: {}, files: { mine: 'data' } };
  await expect(run()).rejects.toThrow('is no copy of this container');
  expect(volume.files).toEqual({ mine: 'data' });
});

it('keeps the whole log unless the user has chosen to discard it', async () => {
  world.log = ['first\n', ...Array.from({ length: 10_000 }, () => '.')];
  await run();
  expect(volume?.files['/container.log']).toMatch(/^first/);
});

it('keeps files that a plan does not mention', async () => {
  Object.assign(world, { log: [], changes: { '/tmp/dump.sql': 1 }, exported: { '/tmp/dump.sql': 'rows' } });
  await run();
  expect(volume?.files).toMatchObject({ 'files/tmp/dump.sql': 'rows' });
});
