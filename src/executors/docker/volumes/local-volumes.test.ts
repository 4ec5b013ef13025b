import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { PassThrough } from 'node:stream';
import { setImmediate } from 'node:timers/promises';

import { describe, expect, it, onTestFinished, vi } from 'vitest';

import { Code, NEVER, SILENT_LOGGER, SwarmError } from '../../../base/index.js';
import { DATA_MOVE_LABEL, DIRECTORY_LABEL } from '../../../features/data/model/index.js';
import { PRUNE_LABEL } from '../../../features/disks/model/index.js';
import type { EngineRequest } from '../../../platform/docker-client/index.js';
import { SimClock } from '../../../sim/clock.js';
import type { Engine } from '../engine/engine.js';
import { EngineVolumes } from './local-volumes.js';

const TASK_NAME = 'com.docker.swarm.task.name';
const WITH_OPTIONS = { Options: { type: 'nfs' } };
const WITH_DRIVER = { Driver: 'cloud' };

/** An engine with the volume pg, which has one file. */
function begin(change: object = {}) {
  const root = mkdtempSync(`${tmpdir()}/local-volumes-`);
  const getuid = vi.spyOn(process, 'getuid').mockReturnValue(0);
  const events = new PassThrough();
  onTestFinished(() => {
    getuid.mockRestore();
    events.end();
    rmSync(root, { recursive: true });
  });
  const pg = { Name: 'pg', Driver: 'local', Mountpoint: `${root}/_data`, Options: null, Labels: null, ...change };
  mkdirSync(`${root}/_data`);
  writeFileSync(`${root}/_data/row`, '');
  const containers: object[] = [];
  /** The running containers that do not mount the volume by its name. */
  const running: object[] = [];
  const deletions: EngineRequest[] = [];
  const answers: Record<string, unknown> = {
    '/volumes': { Volumes: [pg] },
    '/volumes/pg': pg,
    '/containers/json': containers,
    '/containers/create': { Id: 'own' },
    '/images/swarmkit-data:empty/json': {},
  };
  const engine = {
    clock: new SimClock(),
    lacks: async (path: string) => path === '/gone',
    log: SILENT_LOGGER,
    client: { open: async () => events },
    info: async () => ({ SecurityOptions: [] as string[] }),
    localPath: async (path: string) => path,
    find: async (path: string) => answers[path],
    call: async ({ path, query }: EngineRequest) =>
      path === '/containers/json' && query?.['all'] !== true ? running : answers[path],
    callIfPresent: async (request: EngineRequest) => void deletions.push(request),
  };
  const addContainer = (State: string, Labels = {}) => containers.push({ Id: 'id', Names: ['/db'], State, Labels });
  const volumes = new EngineVolumes(engine as unknown as Engine, root);
  return { root, engine, answers, events, containers, running, deletions, addContainer, volumes };
}

it.each([
  ['running', {}, { isRunning: true, isTask: false }],
  ['paused', {}, { isRunning: true, isTask: false }],
  ['restarting', {}, { isRunning: true, isTask: false }],
  ['created', {}, { isRunning: false, isTask: false }],
  ['exited', { [TASK_NAME]: 'db' }, { isRunning: false, isTask: true }],
  ['exited', { [TASK_NAME]: 'the task whose image was committed' }, { isRunning: false, isTask: false }],
  ['exited', { [DATA_MOVE_LABEL]: '' }, { isRunning: false, isTask: false }],
  ['running', { [PRUNE_LABEL]: '' }, { isRunning: true, isTask: false }],
])('reports and keeps a %s container with the labels %o', async (state, labels, user) => {
  const { volumes, deletions, addContainer } = begin();
  addContainer(state, labels);
  expect((await volumes.inspect('pg', NEVER))?.users).toEqual([{ name: 'db', ...user }]);
  expect(await volumes.stamps.usersOf('pg', NEVER)).toEqual([{ name: 'db', ...user }]);
  expect(deletions).toEqual([]);
});

it.each([
  ['writes to its folder', { Source: '/srv/shop/uploads' }, {}, ['ftp']],
  ['writes to a path in its folder', { Source: '/srv/shop/uploads/in' }, {}, ['ftp']],
  ['writes to the folder of the project', { Source: '/srv/shop' }, {}, ['ftp']],
  ['only reads its folder', { Source: '/srv/shop/uploads', RW: false }, {}, []],
  ['mounts the whole disk', { Source: '/' }, {}, []],
  ['writes beside its folder', { Source: '/srv/shop/uploads2' }, {}, []],
  ['is a task', { Source: '/srv/shop/uploads' }, { [TASK_NAME]: 'ftp' }, []],
])('knows whether a container uses a volume by a bind mount: it %s', async (_, mount, Labels, names) => {
  const { volumes, running } = begin({ Options: { device: '/srv/shop/uploads' }, Labels: { [DIRECTORY_LABEL]: '' } });
  running.push({ Id: 'id', Names: ['/ftp'], State: 'running', Labels, Mounts: [{ Type: 'bind', RW: true, ...mount }] });
  const users = names.map((name) => ({ name, isRunning: true, isTask: false }));
  vi.spyOn(process, 'getuid').mockReturnValue(1000);
  expect((await volumes.inspect('pg', NEVER))?.users).toEqual(users);
  expect((await volumes.measure('pg', NEVER)).volume?.users).toEqual(users);
});

it.each([
  ['the container', 'real', 'link/in'],
  ['the volume', 'link', 'real/in'],
])('counts a writer of its folder if %s has the path through a link', async (_, device, source) => {
  const Options = { device: '' };
  const { root, engine, volumes, running } = begin({ Options, Labels: { [DIRECTORY_LABEL]: '' } });
  Object.assign(engine, { sharedFiles: true });
  mkdirSync(`${root}/real/in`, { recursive: true });
  symlinkSync('real', `${root}/link`);
  Options.device = `${root}/${device}`;
  const Mounts = [{ Type: 'bind', Source: `${root}/${source}`, RW: true }];
  running.push({ Id: 'id', Names: ['/ftp'], State: 'running', Labels: {}, Mounts });
  expect((await volumes.inspect('pg', NEVER))?.users).toEqual([{ name: 'ftp', isRunning: true, isTask: false }]);
});

it('counts a writer of its folder that has another volume bound to it', async () => {
  const Options = { type: 'none', o: 'bind', device: '/srv/uploads' };
  const { volumes, running, answers } = begin({ Options, Labels: { [DIRECTORY_LABEL]: '' } });
  answers['/volumes/other'] = { Driver: 'local', Options };
  const Mounts = [{ Type: 'volume', Name: 'other', Source: '/docker/volumes/other/_data', RW: true }];
  running.push({ Id: 'id', Names: ['/ftp'], State: 'running', Labels: {}, Mounts });
  expect((await volumes.inspect('pg', NEVER))?.users).toEqual([{ name: 'ftp', isRunning: true, isTask: false }]);
});

it('does not count the writers of a folder to which the volume is no longer bound', async () => {
  const { volumes, running } = begin({ Labels: { [DIRECTORY_LABEL]: '/srv/uploads' } });
  const Mounts = [{ Type: 'bind', Source: '/srv/uploads', RW: true }];
  running.push({ Id: 'id', Names: ['/ftp'], State: 'running', Labels: {}, Mounts });
  expect((await volumes.inspect('pg', NEVER))?.users).toEqual([]);
});

it('removes the container that a move has left, but not when it only measures', async () => {
  const { volumes, deletions, addContainer } = begin(WITH_DRIVER);
  addContainer('created', { [DATA_MOVE_LABEL]: '' });
  await volumes.measure('pg', NEVER);
  expect(deletions).toEqual([]);
  expect((await volumes.inspect('pg', NEVER))?.users).toEqual([]);
  expect(deletions).toMatchObject([{ path: '/containers/id' }]);
});

it.each([WITH_OPTIONS, WITH_DRIVER])('does not touch the files of a volume with %o', async (change) => {
  const { root, volumes } = begin(change);
  expect(await volumes.list(NEVER)).toMatchObject([{ hasDriver: true }]);
  expect(await volumes.inspect('pg', NEVER)).toMatchObject({ isPlain: false });
  expect(await volumes.fingerprint('pg', NEVER)).toBeUndefined();
  await expect(volumes.clear('pg', NEVER)).rejects.toThrow('cannot reach the files');
  expect(readdirSync(`${root}/_data`)).toEqual(['row']);
});

it('vouches for no files that it may not be allowed to see', async () => {
  const { volumes } = begin();
  vi.spyOn(process, 'getuid').mockReturnValue(1000);
  expect(await volumes.fingerprint('pg', NEVER)).toBeUndefined();
});

it('forces no removal', async () => {
  const { volumes, deletions } = begin();
  await volumes.removeContainer('db', NEVER);
  await volumes.remove('pg', NEVER);
  expect(deletions.map(({ query }) => query?.['force'] ?? false)).toEqual([false, false]);
});

it('removes no volume after an abort', async () => {
  const { volumes, deletions } = begin();
  await expect(volumes.remove('pg', AbortSignal.abort(new Error('too late')))).rejects.toThrow('too late');
  expect(deletions).toEqual([]);
});

it('does not wait for a container of a user to release the volume', async () => {
  const { engine, volumes, addContainer } = begin();
  addContainer('exited');
  engine.callIfPresent = () => Promise.reject(new SwarmError(Code.ALREADY_EXISTS, 'volume is in use'));
  await expect(volumes.remove('pg', NEVER)).rejects.toThrow('volume is in use');
});

describe('a volume that is open for a move', () => {
  const mounted = (volume: string, container: string) =>
    `${JSON.stringify({ Actor: { ID: volume, Attributes: { container } } })}\n`;

  it('knows of a container that has come and gone between two checks', async () => {
    const { volumes, events } = begin();
    await using volume = await volumes.open('pg', NEVER);
    events.write(mounted('pg', 'own') + mounted('other', 'web') + mounted('pg', 'brief'));
    await setImmediate();
    expect(await volume.otherUser()).toBe('brief');
  });

  it('knows of a container that ran when it was opened, or when the last pass began', async () => {
    const { volumes, containers, addContainer } = begin();
    addContainer('running');
    await using volume = await volumes.open('pg', NEVER);
    containers.length = 0;
    expect(await volume.otherUser()).toBe('db');
    await volume.forgetUsers();
    expect(await volume.otherUser()).toBeUndefined();
    addContainer('running');
    expect(await volume.otherUser()).toBe('db');
    await volume.forgetUsers();
    containers.length = 0;
    expect(await volume.otherUser()).toBe('db');
  });

  it('vouches for nothing after the events have ended', async () => {
    const { volumes, events } = begin();
    await using volume = await volumes.open('pg', NEVER);
    events.end();
    await setImmediate();
    await expect(volume.otherUser()).rejects.toThrow('the engine was restarted');
  });

  it('is refused if the engine remaps users', async () => {
    const { engine, volumes } = begin();
    engine.info = async () => ({ SecurityOptions: ['name=userns'] });
    await expect(volumes.open('pg', NEVER)).rejects.toThrow('userns-remap');
  });
});

describe('a stamp', () => {
  const STAMP = { id: 's', movedTo: 'w2', fingerprint: 'f', outdatedMs: 1 };

  it.each([
    ['with', { [DIRECTORY_LABEL]: 'true' }, '/srv/uploads'],
    ['without', {}, undefined],
  ])('comes with the bound directory only for a folder: %s the label', async (_, Labels, directory) => {
    const { volumes } = begin({ Labels, Options: { o: 'bind', device: '/srv/uploads' } });
    expect((await volumes.stamps.read('pg', NEVER)).directory).toBe(directory);
  });

  it('tells that the bound directory is gone', async () => {
    const { volumes } = begin({ Labels: { [DIRECTORY_LABEL]: 'true' }, Options: { o: 'bind', device: '/gone' } });
    expect((await volumes.stamps.read('pg', NEVER)).isDirectoryGone).toBe(true);
  });

  it('is kept whole, beside the files', async () => {
    const { root, volumes } = begin();
    await volumes.stamps.write('pg', STAMP, NEVER);
    expect(await volumes.stamps.read('pg', NEVER)).toEqual({ exists: true, stamp: STAMP });
    expect(readdirSync(`${root}/_data`)).toEqual(['row']);
  });

  it('is not written into the directories of another driver', async () => {
    const { root, volumes } = begin(WITH_DRIVER);
    await volumes.stamps.write('pg', STAMP, NEVER);
    expect(readdirSync(root)).toEqual(['_data']);
    expect(await volumes.stamps.read('pg', NEVER)).toEqual({ exists: true });
  });

  it.each(['{"id":', '{"id":"s","movedTo":7}'])('marks no volume as outdated if it is damaged: %s', async (text) => {
    const { root, volumes } = begin();
    writeFileSync(`${root}/swarmkit-stamp.json`, text);
    expect((await volumes.stamps.read('pg', NEVER)).stamp).toEqual({ id: '', movedTo: '' });
  });

  it('is not taken for absent if it cannot be read', async () => {
    const { root, volumes } = begin();
    mkdirSync(`${root}/swarmkit-stamp.json`);
    await expect(volumes.stamps.read('pg', NEVER)).rejects.toThrow('swarmkit-stamp.json');
  });
});

it.runIf(process.platform === 'linux')('does not copy a folder inside which a file system is mounted', async () => {
  // Linux always has mounts inside /dev. Only the list of mounts is read.
  const { volumes } = begin({ Labels: { [DIRECTORY_LABEL]: 'true' }, Options: { device: '/dev' } });
  expect((await volumes.measure('pg', NEVER)).unreadable).toContain('the mount at /dev/');
  await expect(volumes.open('pg', NEVER)).rejects.toThrow('until you unmount it');
});
