import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished, vi } from 'vitest';

import type { Dependencies } from '../../../agent/exec/index.js';
import { create, Mount_Type, TaskSchema, TaskState, type Task } from '../../../api/index.js';
import { NEVER, OneAtATime } from '../../../base/index.js';
import { ADOPTED_DIRECTORY, DATA_MOVE_LABEL, DIRECTORY_LABEL } from '../../../features/data/model/index.js';
import { packed, partTarget, type Sending } from '../../../features/data/model/sent-files.js';
import { Additions } from '../../../platform/project-folders/additions.js';
import { OpenFolder } from '../../../platform/project-folders/open-folder.js';
import { FOLDERS_LABEL } from '../../../specs/labels.js';
import type { Engine } from '../engine/engine.js';
import { prepareFolders } from './folder-volumes.js';

function taskWith(sending: Sending) {
  const container = {
    image: 'web',
    user: '0:0',
    labels: { [FOLDERS_LABEL]: 'site' },
    mounts: [{ type: Mount_Type.VOLUME, source: 'site', target: '/site' }],
    secrets: [{ target: { case: 'file' as const, value: { name: partTarget('site', sending, 0) } } }],
  };
  return create(TaskSchema, { spec: { runtime: { case: 'container', value: container } } });
}

/** An engine with the empty volume `site`. The root of its containers is the user of the test. */
function begin(Labels: Readonly<Record<string, string>> = {}) {
  const beside = mkdtempSync(`${tmpdir()}/folder-volumes-`);
  const data = `${beside}/_data`;
  mkdirSync(data);
  vi.spyOn(process as { getuid: () => number }, 'getuid').mockReturnValue(0);
  vi.spyOn(OpenFolder.prototype, 'flush').mockResolvedValue();
  onTestFinished(() => {
    vi.restoreAllMocks();
    rmSync(beside, { recursive: true });
  });
  const { uid, gid } = statSync(data);
  const engine = {
    info: async () => ({ SecurityOptions: ['name=userns'], DockerRootDir: `/docker/${uid}.${gid}` }),
    find: async (): Promise<object | undefined> => ({ Driver: 'local', Mountpoint: data, Labels }),
    call: async () => [{ Mounts: [{ Type: 'bind', Source: '/srv/site', Destination: '/site' }] }],
    localPath: async (path: string) => path,
    folderTurns: new OneAtATime(),
    clock: { nowMs: () => 0 },
  };
  /** Prepares a task whose project has `file` with this text. */
  const prepare = (before: 'create' | 'start', sending: Sending, text: string, isNewer = true) => {
    const facts = { path: 'file', kind: 'file', mode: 0o644, isTracked: true, size: text.length } as const;
    const archive = packed([{ ...facts, read: () => Buffer.from(text) }], 2 ** 20);
    const dependencies = { secret: () => ({ spec: { data: archive } }), checkFolder: async () => ({ isNewer }) };
    return prepareFolders(
      before,
      taskWith(sending),
      dependencies as unknown as Dependencies,
      engine as unknown as Engine,
      NEVER,
    );
  };
  return {
    beside,
    data,
    engine,
    prepare,
    read: () => readFileSync(`${data}/file`, 'utf8'),
    write: () => writeFileSync(`${data}/file`, 'service'),
  };
}

it('does not fill a volume that has files', async () => {
  const { prepare, read, write } = begin();
  write();
  await prepare('start', 'once', 'seed');
  expect(read()).toBe('service');
});

it('fills a volume only once, even if a service empties it', async () => {
  const { data, prepare, read, write } = begin();
  await prepare('create', 'once', 'seed');
  expect(read()).toBe('seed');
  write();
  await prepare('start', 'once', 'seed');
  expect(read()).toBe('service');
  rmSync(`${data}/file`);
  await prepare('start', 'once', 'seed');
  expect(readdirSync(data)).toEqual([]);
});

it.each([
  ['has been moved here', { [DATA_MOVE_LABEL]: 'move' }],
  ['Compose has used', { [DIRECTORY_LABEL]: ADOPTED_DIRECTORY }],
])('does not fill an empty volume that %s', async (_, labels) => {
  const { data, prepare } = begin(labels);
  await prepare('start', 'once', 'seed');
  expect(readdirSync(data)).toEqual([]);
});

it('changes settings only right before the start, and only for a newer revision', async () => {
  const { prepare, read } = begin();
  await prepare('start', 'always', '1');
  await prepare('create', 'always', '2');
  await prepare('start', 'always', '0', false);
  expect(read()).toBe('1');
  await prepare('start', 'always', '2');
  expect(read()).toBe('2');
});

it('sets aside what a service has written to a setting', async () => {
  const { data, prepare, write } = begin();
  await prepare('start', 'always', '1');
  write();
  await prepare('start', 'always', '2');
  expect(readdirSync(data).join()).toContain('.swarmkit-kept-');
});

it.each(['is adopted', 'is being taken over'])('replaces no file of a folder that %s', async (state) => {
  const { beside, data, prepare, read, write } = begin({
    [DIRECTORY_LABEL]: state === 'is adopted' ? ADOPTED_DIRECTORY : '',
  });
  write();
  await using root = await OpenFolder.at(data);
  if (state !== 'is adopted') await Additions.begin(root, beside);
  await prepare('start', 'always', 'checkout');
  expect(read()).toBe('service');
});

it("does not begin with an empty volume beside Compose's folder", async () => {
  const { engine, prepare } = begin();
  engine.find = async () => undefined;
  await expect(prepare('create', 'once', 'seed')).rejects.toThrow('docker compose keeps its files in /srv/site');
});

it('lets an old task run on if the bound directory is gone', async () => {
  const { data, engine } = begin();
  const volume = {
    Driver: 'local',
    Mountpoint: data,
    Labels: { [DIRECTORY_LABEL]: 'true' },
    Options: { device: '/gone' },
  };
  const localPath = async (path: string) => (path === '/gone' ? undefined : path);
  const without = { ...engine, find: async () => volume, localPath, lacks: async () => true } as unknown as Engine;
  const prepare = (task: Task) => prepareFolders('create', task, {} as Dependencies, without, NEVER);
  const successor = create(TaskSchema, { spec: taskWith('once').spec, standby: {}, desiredState: TaskState.READY });
  await expect(prepare(successor)).rejects.toThrow('put /gone back');
  await expect(prepare(taskWith('once'))).resolves.toBeUndefined();
});
