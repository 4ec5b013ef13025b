import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import type { MessageInitShape } from '@bufbuild/protobuf';
import { expect, it, onTestFinished, vi } from 'vitest';

import { create, HandbackOrderSchema } from '../../api/index.js';
import { NEVER, OneAtATime, SILENT_LOGGER } from '../../base/index.js';
import { asideName } from '../../features/data/model/index.js';
import { handBack } from './handback.js';

type Order = MessageInitShape<typeof HandbackOrderSchema>;
type Files = Record<string, string>;

const VOLUME = 'shop_uploads';
const ASIDE = asideName(VOLUME, 0);
const CURRENT = { 'a.jpg': 'current' };
const EARLIER = { 'a.jpg': 'earlier', 'b.jpg': 'only here' };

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
  const users: { name: string; isTask: boolean; isRunning: boolean }[] = [];
  const engine = {
    dataDir: root,
    clock: { nowMs: () => 0 },
    log: SILENT_LOGGER,
    localPath: async (path: string) => (existsSync(path) ? path : undefined),
    labelled: async () => containers,
  };
  const volumes = {
    turns: new OneAtATime(),
    stamps: { usersOf: async () => users },
    inspect: async (name: string) => (existsSync(pathOf(name)) ? { users } : undefined),
    measure: async () => ({}),
    create: async (name: string) => write(pathOf(name), {}),
    remove: async (name: string) => rmSync(pathOf(name), { recursive: true }),
  };
  const deps = { engine, volumes, directoryOf: async (name: string) => pathOf(name), signal: NEVER };
  const run = (more: Pick<Order, 'deliveries' | 'dryRun'> = {}): Promise<string[]> => {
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
  return { directory, folder, pathOf, containers, users, run, volumeFiles, expectNoChange };
}

it("sets a folder's earlier files aside, and gives it those of the volume", async () => {
  const { folder, run, volumeFiles } = begin();
  expect(await run()).toEqual([ASIDE]);
  expect(read(folder)).toEqual(CURRENT);
  expect(volumeFiles()).toEqual({ [ASIDE]: EARLIER });
});

it("sets the earlier files of Compose's volume aside, and keeps the stack's volume", async () => {
  const { pathOf, run, volumeFiles } = begin();
  write(pathOf('shop_files'), EARLIER);
  await run({ deliveries: [{ volume: VOLUME, to: { case: 'otherVolume', value: 'shop_files' } }] });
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
