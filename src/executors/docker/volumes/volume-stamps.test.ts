import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { setTimeout } from 'node:timers/promises';

import { describe, expect, it, onTestFinished, vi } from 'vitest';

import type { Dependencies } from '../../../agent/exec/index.js';
import { create, Mount_Type, TaskSchema } from '../../../api/index.js';
import { NEVER, OneAtATime } from '../../../base/index.js';
import { DIRECTORY_LABEL, FOLDERS_LABEL } from '../../../specs/labels.js';
import type { Engine } from '../engine/engine.js';
import { prepareFolders } from './folder-volumes.js';
import { EngineStamps } from './volume-stamps.js';

const CLONE = { '.gitkeep': '', 'thumbs/.gitignore': '*' };

/** Longer than a tick of the clock from which files get their times. */
const TICK_MS = 25;

/** A stamped volume that is bound to a folder with a photo. */
async function begin() {
  const root = mkdtempSync(`${tmpdir()}/volume-stamps-`);
  const getuid = vi.spyOn(process, 'getuid').mockReturnValue(0);
  onTestFinished(() => {
    getuid.mockRestore();
    rmSync(root, { recursive: true });
  });
  const folder = `${root}/uploads`;
  const write = (files: Readonly<Record<string, string>>): void => {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(`${folder}/${path}`), { recursive: true });
      writeFileSync(`${folder}/${path}`, text);
    }
  };
  const Labels = { [DIRECTORY_LABEL]: 'true' };
  const engine = {
    info: async () => ({}),
    find: async () => ({ Driver: 'local', Mountpoint: `${root}/_data`, Labels, Options: { device: folder } }),
    localPath: async (path: string) => path,
    lacks: async () => false,
    folderTurns: new OneAtATime(),
  } as unknown as Engine;
  const mounts = [{ type: Mount_Type.VOLUME, source: 'uploads', target: '/uploads' }];
  const container = { image: 'web', labels: { [FOLDERS_LABEL]: 'uploads' }, mounts };
  const task = create(TaskSchema, { spec: { runtime: { case: 'container', value: container } } });
  const stamps = new EngineStamps(engine);
  write({ photo: 'cat' });
  await stamps.write('uploads', { id: 'first', movedTo: '' }, NEVER);
  return {
    root,
    folder,
    stamps,
    write,
    idNow: async () => (await stamps.read('uploads', NEVER)).stamp?.id,
    startTask: () => prepareFolders('start', task, {} as Dependencies, engine, NEVER),
    replaceBy: async (files: Readonly<Record<string, string>>) => {
      await setTimeout(TICK_MS);
      renameSync(folder, `${folder}.old`);
      write(files);
    },
  };
}

describe.runIf(process.platform === 'linux')('a bound volume', () => {
  it("is another one while a new clone has its folder's place", async () => {
    const { folder, stamps, idNow, replaceBy } = await begin();
    await replaceBy(CLONE);
    expect(await idNow()).not.toBe('first');
    expect((await stamps.read('uploads', NEVER)).isDirectoryReplaced).toBe(true);
    rmSync(folder, { recursive: true });
    renameSync(`${folder}.old`, folder);
    expect(await idNow()).toBe('first');
  });

  it('stays the same if a service empties its folder', async () => {
    const { folder, idNow } = await begin();
    rmSync(`${folder}/photo`);
    expect(await idNow()).toBe('first');
  });

  it('stays the same if its folder is copied with the files, whatever a task does there', async () => {
    const { folder, idNow, replaceBy, startTask } = await begin();
    await replaceBy({ photo: 'cat' });
    expect(await idNow()).toBe('first');
    await startTask();
    rmSync(`${folder}/photo`);
    expect(await idNow()).toBe('first');
  });

  it('keeps its new id once a task has started on the new folder', async () => {
    const { stamps, idNow, replaceBy, startTask, write } = await begin();
    await replaceBy(CLONE);
    const accepted = await idNow();
    await startTask();
    expect((await stamps.read('uploads', NEVER)).isDirectoryReplaced).toBeUndefined();
    write({ photo: 'dog' });
    expect(await idNow()).toBe(accepted);
  });

  it('keeps its id as an outdated copy', async () => {
    const { stamps, idNow, replaceBy } = await begin();
    await stamps.write('uploads', { id: 'first', movedTo: 'w2' }, NEVER);
    await replaceBy(CLONE);
    expect(await idNow()).toBe('first');
  });

  it('does not take a new clone for its folder when it becomes the current copy again', async () => {
    const { stamps, idNow, replaceBy } = await begin();
    await stamps.write('uploads', { id: 'first', movedTo: 'w2' }, NEVER);
    await replaceBy(CLONE);
    await stamps.write('uploads', { id: 'first', movedTo: '' }, NEVER);
    expect(await idNow()).not.toBe('first');
  });

  it("gets its folder's birth time into an earlier release's stamp when a task starts", async () => {
    const { root, folder, startTask } = await begin();
    writeFileSync(`${root}/swarmkit-stamp.json`, '{"id":"first","movedTo":""}');
    await startTask();
    const stored: unknown = JSON.parse(readFileSync(`${root}/swarmkit-stamp.json`, 'utf8'));
    expect(stored).toEqual({ id: 'first', movedTo: '', directoryBornMs: statSync(folder).birthtimeMs });
  });

  it('is protected too if an earlier release has stamped it', async () => {
    const { root, folder, idNow, replaceBy } = await begin();
    writeFileSync(`${root}/swarmkit-stamp.json`, '{"id":"first","movedTo":""}');
    rmSync(`${folder}/photo`);
    expect(await idNow()).toBe('first');
    await replaceBy(CLONE);
    expect(await idNow()).not.toBe('first');
  });
});
