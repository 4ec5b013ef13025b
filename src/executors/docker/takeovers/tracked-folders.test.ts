import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { beforeEach, expect, it, vi } from 'vitest';

import { NEVER, OneAtATime } from '../../../base/index.js';
import { Additions } from '../../../platform/project-folders/additions.js';
import { OpenFolder } from '../../../platform/project-folders/open-folder.js';
import type { Engine } from '../engine/engine.js';
import { restoreFolder, trackFolder, untrackFolder } from './tracked-folders.js';

let folder: string;
let beside: string;
let engine: Engine;

/** A takeover has added two files to a folder, and a service has changed one of them. */
beforeEach(async () => {
  beside = mkdtempSync(`${tmpdir()}/tracked-`);
  folder = `${beside}/conf`;
  mkdirSync(folder);
  writeFileSync(`${folder}/earlier`, 'server');
  const getuid = vi.spyOn(process, 'getuid').mockReturnValue(0);
  const flush = vi.spyOn(OpenFolder.prototype, 'flush').mockResolvedValue();
  engine = {
    clock: { nowMs: () => 0 },
    folderTurns: new OneAtATime(),
    find: async () => ({ Mountpoint: `${beside}/_data`, Options: { device: folder } }),
    localPath: async (path: string) => (existsSync(path) ? path : undefined),
  } as unknown as Engine;

  await trackFolder(engine, 'conf', NEVER);
  await using root = await OpenFolder.at(folder);
  const additions = await Additions.of(root, beside);
  await additions?.note(['added', 'changed'].map((path) => ({ path, kind: 'file', content: Buffer.from('sent') })));
  writeFileSync(`${folder}/added`, 'sent');
  writeFileSync(`${folder}/changed`, 'rows');
  return () => {
    getuid.mockRestore();
    flush.mockRestore();
    rmSync(beside, { recursive: true });
  };
});

it('takes out only what the takeover has added, and names what has changed', async () => {
  expect(await restoreFolder(engine, 'conf', NEVER)).toEqual([`${folder}/changed`]);
  expect(readdirSync(folder)).toEqual(['changed', 'earlier']);
});

it('takes nothing out once the takeover has succeeded', async () => {
  await untrackFolder(engine, 'conf', NEVER);
  await restoreFolder(engine, 'conf', NEVER);
  expect(readdirSync(folder)).toEqual(['added', 'changed', 'earlier']);
});

it('takes nothing out before its turn, since a task may be filling the folder', async () => {
  vi.spyOn(engine.folderTurns, 'run').mockRejectedValue(new Error('not its turn'));
  await expect(restoreFolder(engine, 'conf', NEVER)).rejects.toThrow('not its turn');
  expect(readdirSync(folder)).toContain('added');
});
