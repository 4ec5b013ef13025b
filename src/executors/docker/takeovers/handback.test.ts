import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';

import type { MessageInitShape } from '@bufbuild/protobuf';
import { expect, it, onTestFinished, vi } from 'vitest';

import { create, HandbackOrderSchema } from '../../../api/index.js';
import { NEVER, OneAtATime, SILENT_LOGGER } from '../../../base/index.js';
import { asideName } from '../../../features/data/model/index.js';
import type { EngineRequest } from '../../../platform/docker-client/index.js';
import { handBack } from './handback.js';

type Order = MessageInitShape<typeof HandbackOrderSchema>;
type Files = Record<string, string>;

const VOLUME = 'shop_uploads';
const ASIDE = asideName(VOLUME, 0);
const CURRENT = { 'a.jpg': 'current' };
const EARLIER = { 'a.jpg': 'earlier', 'b.jpg': 'only here' };
const TO_VOLUME: Pick<Order, 'deliveries'> = {
  deliveries: [{ volume: VOLUME, to: { case: 'otherVolume', value: 'shop_files' } }],
};
const PLACEHOLDER = { deliveries: [], placeholders: [{ service: 'db', volumes: { '/data': VOLUME } }] };

/** A stopped container of the project, which has a log. */
function container(Id: string, service: string, more: { oneoff?: string; volume?: string } = {}) {
  const Labels = {
    'com.docker.compose.project': 'shop',
    'com.docker.compose.service': service,
    'com.docker.compose.oneoff': more.oneoff ?? 'False',
  };
  const Mounts = [{ Type: 'volume', Name: more.volume ?? 'anonymous', Destination: '/data' }];
  return { Id, Names: [`/${Id}`], State: 'exited', Labels, Mounts };
}

function write(directory: string, files: Files): void {
  mkdirSync(directory, { recursive: true });
  for (const [name, content] of Object.entries(files)) writeFileSync(`${directory}/${name}`, content);
}

function read(directory: string): Files {
  return Object.fromEntries(readdirSync(directory).map((name) => [name, readFileSync(`${directory}/${name}`, 'utf8')]));
}

/** The stack has kept its files in a volume, and Compose expects them in a folder of the project. */
function begin() {
  const root = mkdtempSync(`${tmpdir()}/handback-`);
  const getuid = vi.spyOn(process, 'getuid').mockReturnValue(0);
  onTestFinished(() => {
    getuid.mockRestore();
    rmSync(root, { recursive: true });
  });
  const directory = `${root}/shop`;
  const folder = `${directory}/uploads`;
  const pathOf = (volume: string): string => `${root}/volumes/${volume}`;
  write(pathOf(VOLUME), CURRENT);
  write(folder, EARLIER);

  const containers: object[] = [];
  const users: { name: string; isTask: boolean; isRunning: boolean; volume?: string }[] = [];
  const usersOf = (name: string) => users.filter(({ volume = VOLUME }) => volume === name);
  const removals: EngineRequest[] = [];
  const engine = {
    dataDir: root,
    clock: { nowMs: () => 0 },
    log: SILENT_LOGGER,
    localPath: async (path: string) => (existsSync(path) ? path : undefined),
    labelled: async () => containers,
    find: async () => ({ State: { Status: 'exited' }, Config: { Tty: true } }),
    call: async () => [],
    callIfPresent: async (request: EngineRequest) => removals.push(request),
    client: { stream: () => ReadableStream.from([Buffer.from('a line\n')]) },
  };
  const volumes = {
    turns: new OneAtATime(),
    stamps: { usersOf: async (name: string) => usersOf(name), read: async (): Promise<object> => ({}) },
    inspect: async (name: string) => (existsSync(pathOf(name)) ? { users: usersOf(name) } : undefined),
    measure: async (): Promise<object> => ({}),
    unpack: async (name: string) => write(pathOf(name), { log: 'kept' }),
    create: async (name: string) => write(pathOf(name), {}),
    remove: async (name: string) => rmSync(pathOf(name), { recursive: true }),
  };
  const deps = {
    engine,
    volumes,
    directoryOf: async (name: string) => pathOf(name),
    emptyImage: async () => 'empty',
    signal: NEVER,
  };
  const run = (more: Pick<Order, 'deliveries' | 'placeholders' | 'dryRun'> = {}): Promise<string[]> => {
    const deliveries: Order['deliveries'] = [{ volume: VOLUME, to: { case: 'directory', value: folder } }];
    const order = create(HandbackOrderSchema, { project: 'shop', stack: 'shop', directory, deliveries, ...more });
    return handBack(order, deps as unknown as Parameters<typeof handBack>[1]);
  };
  const volumeFiles = () =>
    Object.fromEntries(readdirSync(`${root}/volumes`).map((name) => [name, read(pathOf(name))]));
  const expectNoChange = (): void => {
    expect(read(folder)).toEqual(EARLIER);
    expect(volumeFiles()).toEqual({ [VOLUME]: CURRENT });
  };
  return {
    directory,
    folder,
    pathOf,
    containers,
    users,
    removals,
    volumes,
    deps,
    getuid,
    run,
    volumeFiles,
    expectNoChange,
  };
}

it("sets a folder's earlier files aside, and gives it those of the volume", async () => {
  const { folder, run, volumeFiles } = begin();
  expect(await run()).toEqual([ASIDE]);
  expect(read(folder)).toEqual(CURRENT);
  expect(volumeFiles()).toEqual({ [ASIDE]: EARLIER });
});

it('leaves no list of sent files in the folder', async () => {
  const { folder, pathOf, run } = begin();
  write(pathOf(VOLUME), { '.swarmkit-sent': '{}' });
  await run();
  expect(read(folder)).toEqual(CURRENT);
});

it("sets the earlier files of Compose's volume aside, and keeps the stack's volume", async () => {
  const { pathOf, run, volumeFiles } = begin();
  write(pathOf('shop_files'), EARLIER);
  await run(TO_VOLUME);
  expect(volumeFiles()).toEqual({ [VOLUME]: CURRENT, shop_files: CURRENT, [asideName('shop_files', 0)]: EARLIER });
});

it('never puts files into an old copy that exists already', async () => {
  const { pathOf, run, volumeFiles } = begin();
  const oldest = { 'a.jpg': 'oldest' };
  write(pathOf(ASIDE), oldest);
  await run();
  expect(volumeFiles()).toEqual({ [ASIDE]: oldest, [asideName(VOLUME, 1_000)]: EARLIER });
});

it('changes nothing while Compose runs', async () => {
  const { containers, run, expectNoChange } = begin();
  const Labels = { 'com.docker.compose.project': 'shop', 'com.docker.compose.oneoff': 'False' };
  containers.push({ Names: ['/shop-web-1'], State: 'running', Labels });
  await expect(run()).rejects.toThrow('Compose already runs shop-web-1');
  expectNoChange();
});

it.each([
  ['a running task', { isTask: true, isRunning: true }],
  ['a stopped plain container', { isTask: false, isRunning: false }],
])('changes nothing while %s mounts the volume', async (_, user) => {
  const { users, run, expectNoChange } = begin();
  users.push({ name: 'other', ...user });
  await expect(run()).rejects.toThrow(`container other mounts volume ${VOLUME}`);
  expectNoChange();
});

it('changes nothing in a dry run', async () => {
  const { run, expectNoChange } = begin();
  await run({ dryRun: true });
  expectNoChange();
});

it("keeps the volume if the project's folder is gone", async () => {
  const { directory, run, volumeFiles } = begin();
  rmSync(directory, { recursive: true });
  await expect(run()).rejects.toThrow(`${directory} is gone`);
  expect(volumeFiles()).toEqual({ [VOLUME]: CURRENT });
});

it("keeps the stack's volume apart from what Compose writes to its copy", async () => {
  const { pathOf, run } = begin();
  await run(TO_VOLUME);
  appendFileSync(`${pathOf('shop_files')}/a.jpg`, ' and more');
  expect(read(pathOf(VOLUME))).toEqual(CURRENT);
});

it.each([VOLUME, 'shop_files'])('copies no volume while a plain container runs on %s', async (volume) => {
  const { users, run, expectNoChange } = begin();
  users.push({ name: 'other', isTask: false, isRunning: true, volume });
  await expect(run(TO_VOLUME)).rejects.toThrow(`container other mounts volume ${volume}`);
  expectNoChange();
});

it('changes nothing if the copy would not fit', async () => {
  const { volumes, run, expectNoChange } = begin();
  volumes.measure = async () => ({ sizes: { usedBytes: 2 }, freeBytes: 1 });
  await expect(run(TO_VOLUME)).rejects.toThrow('free up disk space');
  expectNoChange();
});

it('changes nothing without root, which may not see all files', async () => {
  const { getuid, run, expectNoChange } = begin();
  getuid.mockReturnValue(1000);
  await expect(run()).rejects.toThrow('must run as root');
  expectNoChange();
});

it('changes nothing for a kind of place that it does not know', async () => {
  const { run, expectNoChange } = begin();
  await expect(run({ deliveries: [{ volume: VOLUME }] })).rejects.toThrow('too old');
  expectNoChange();
});

it('leaves the files of a folder that has the current ones', async () => {
  const { folder, run } = begin();
  await run({ deliveries: [{ volume: VOLUME, to: { case: 'directory', value: folder }, isInPlace: true }] });
  expect(read(folder)).toEqual(EARLIER);
});

it('hands a folder back in place beside a container that writes to it by its path', async () => {
  const { folder, volumes, run, volumeFiles } = begin();
  volumes.inspect = async () => ({ users: [{ name: 'ftp', isTask: false, isRunning: true }] });
  await run({ deliveries: [{ volume: VOLUME, to: { case: 'directory', value: folder }, isInPlace: true }] });
  expect([read(folder), volumeFiles()]).toEqual([EARLIER, {}]);
});

it.for(['isDirectoryGone', 'isDirectoryReplaced'])('does not hand back a folder whose volume says %s', async (flag) => {
  const { folder, volumes, run } = begin();
  volumes.stamps.read = async () => ({ [flag]: true });
  const deliveries: Order['deliveries'] = [
    { volume: VOLUME, to: { case: 'directory', value: folder }, isInPlace: true },
  ];
  await expect(run({ deliveries, dryRun: true })).rejects.toThrow('Compose would start without them');
});

it("leaves the files of a folder that is the volume's own directory", async () => {
  const { folder, pathOf, deps, run } = begin();
  deps.directoryOf = async (name) => (name === VOLUME ? folder : pathOf(name));
  expect([await run(), read(folder)]).toEqual([[], EARLIER]);
});

it("keeps the folder's files and the volume if nothing can be set aside", async () => {
  const { volumes, run, expectNoChange } = begin();
  volumes.create = async () => {};
  await expect(run()).rejects.toThrow('ENOENT');
  expectNoChange();
});

it('keeps the volume if its files cannot be copied', async () => {
  const { pathOf, deps, run, volumeFiles } = begin();
  deps.directoryOf = async (name) => pathOf(name === VOLUME ? 'unreadable' : name);
  await expect(run()).rejects.toThrow('unreadable');
  expect(volumeFiles()).toEqual({ [VOLUME]: CURRENT, [ASIDE]: EARLIER });
});

it.each([
  ['a task has started', { isTask: true, isRunning: true }],
  ['a plain container was created', { isTask: false, isRunning: false }],
])('keeps the volume if %s on it during the copy', async (_, user) => {
  const { pathOf, users, deps, run } = begin();
  deps.directoryOf = async (name) => {
    users.push({ name: 'late', ...user });
    return pathOf(name);
  };
  await expect(run()).rejects.toThrow(`container late mounts volume ${VOLUME}`);
  expect(read(pathOf(VOLUME))).toEqual(CURRENT);
});

it("replaces only the service's own container by a placeholder, and keeps its log and its volumes", async () => {
  const { containers, removals, run, volumeFiles } = begin();
  containers.push(container('db', 'db'), container('web', 'web'), container('dump', 'db', { oneoff: 'True' }));
  containers.push(container('cache', 'cache', { volume: VOLUME }));
  expect(await run(PLACEHOLDER)).toEqual([asideName('db', 0)]);
  expect(removals).toEqual([{ method: 'DELETE', path: '/containers/db' }]);
  expect(volumeFiles()).toEqual({ [VOLUME]: CURRENT, [asideName('db', 0)]: { log: 'kept' } });
});

it('gives a placeholder a version, without which Compose 1 crashes', async () => {
  const { deps, run } = begin();
  const call = vi.spyOn(deps.engine, 'call');
  await run(PLACEHOLDER);
  expect(JSON.stringify(call.mock.calls)).toContain('"com.docker.compose.version":"2.0.0"');
});

it('sets the files and the whole log of a replaced container aside', async () => {
  const { containers, volumes, deps, run } = begin();
  containers.push(container('db', 'db'));
  const changes = [{ Path: '/report.csv', Kind: 1 }];
  const call = async ({ path }: EngineRequest) => (path.endsWith('/changes') ? changes : {});
  Object.assign(deps.engine, { call });
  const stream = vi.spyOn(deps.engine.client, 'stream');
  const unpack = vi.spyOn(volumes, 'unpack');
  await run(PLACEHOLDER);
  expect(unpack).toHaveBeenCalledWith(asideName('db', 0), 'files', expect.anything(), NEVER);
  const wholeLog = { query: expect.objectContaining({ tail: 'all' }) };
  expect(stream).toHaveBeenCalledWith(expect.objectContaining(wholeLog), NEVER);
});

it('keeps a container that has the right volumes already', async () => {
  const { containers, removals, run } = begin();
  containers.push(container('db', 'db', { volume: VOLUME }));
  expect([await run(PLACEHOLDER), removals]).toEqual([[], []]);
});

it('replaces no container while Compose runs', async () => {
  const { containers, removals, run } = begin();
  containers.push({ ...container('db', 'db'), State: 'running' });
  await expect(run(PLACEHOLDER)).rejects.toThrow('Compose already runs db');
  expect(removals).toEqual([]);
});

it('keeps a container whose log cannot be set aside', async () => {
  const { containers, removals, volumes, run } = begin();
  containers.push(container('db', 'db'));
  volumes.unpack = () => Promise.reject(new Error('no space left'));
  await expect(run(PLACEHOLDER)).rejects.toThrow('no space left');
  expect(removals).toEqual([]);
});
