import {
  chmodSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';

import { beforeEach, expect, it, vi } from 'vitest';

import { packed } from '../../features/data/model/sent-files.js';
import { Additions } from './additions.js';
import { OpenFolder } from './open-folder.js';
import { renewFiles } from './renew-files.js';

let base: string;
let root: OpenFolder;

beforeEach(async () => {
  base = mkdtempSync(`${tmpdir()}/additions-`);
  mkdirSync(`${base}/folder/mount-point`, { recursive: true });
  root = await OpenFolder.at(`${base}/folder`);
  write('same', 'same');
  write('differs', 'server');
  chmodSync(`${base}/folder/same`, 0o600);
  const flush = vi.spyOn(OpenFolder.prototype, 'flush').mockResolvedValue();
  return async () => {
    flush.mockRestore();
    await root[Symbol.asyncDispose]();
    rmSync(base, { recursive: true });
  };
});

const CHECKOUT = { same: 'same', differs: 'checkout', 'mount-point': 'file', new: 'new', 'deep/er/new': 'new' };

function write(path: string, text: string): void {
  writeFileSync(`${base}/folder/${path}`, text);
}

/** Every path with its mode, and a file with its content. */
function tree(): Record<string, string> {
  const entries = readdirSync(`${base}/folder`, { recursive: true, encoding: 'utf8' }).map((path) => {
    const stats = lstatSync(`${base}/folder/${path}`);
    const content = stats.isFile() ? readFileSync(`${base}/folder/${path}`, 'utf8') : '';
    return [path, `${stats.mode.toString(8)} ${content}`] as const;
  });
  return Object.fromEntries(entries);
}

/** Each step reads the record from the disk, as after a restart. */
async function deploy(texts: Readonly<Record<string, string>>): Promise<void> {
  const files = Object.entries(texts).map(([path, text]) => {
    return {
      kind: 'file',
      mode: 0o755,
      isTracked: true,
      path,
      size: text.length,
      read: () => Buffer.from(text),
    } as const;
  });
  await renewFiles(packed(files, 2 ** 20) as Uint8Array, {
    root,
    base: await root.owner(),
    isBound: true,
    isAdopted: true,
    additions: await Additions.of(root, base),
    isUnwritten: false,
    mounted: [],
    seed: () => undefined,
    isNewer: async () => true,
    nowMs: 0,
  });
}

const undo = async () => (await Additions.of(root, base))?.undo(0);

it('leaves the folder as it was, without new files, directories, modes or records', async () => {
  const before = tree();
  await Additions.begin(root, base);
  await deploy(CHECKOUT);
  await (await Additions.of(root, base))?.noteFolders(['', 'sub/path']);
  mkdirSync(`${base}/folder/sub/path`, { recursive: true });
  expect(tree()).toMatchObject({ ...before, new: '100755 new', 'deep/er/new': '100755 new' });
  expect(await undo()).toEqual([]);
  expect(tree()).toEqual(before);
  expect(await undo()).toBeUndefined();
});

it('replaces and deletes nothing that an earlier stack has sent, and gives its list back', async () => {
  await deploy({ earlier: '1', dropped: '1' });
  const before = tree();
  await Additions.begin(root, base);
  await deploy({ earlier: '2' });
  expect(tree()).toMatchObject({ earlier: '100755 1', dropped: '100755 1' });
  await undo();
  expect(tree()).toEqual(before);
});

it('keeps and names what a service has written', async () => {
  await Additions.begin(root, base);
  await deploy({ ...CHECKOUT, db: 'empty', 'uploads/logo': 'logo' });
  const written = { 'deep/er/new': 'edited', 'db-wal': 'rows', 'uploads/1': 'upload', same: 'edited' };
  for (const [path, text] of Object.entries(written)) write(path, text);
  expect(await undo()).toEqual(['db', 'deep/er/new', 'uploads']);
  expect(Object.keys(tree())).toEqual(expect.arrayContaining([...Object.keys(written), 'db']));
  expect(Object.keys(tree())).not.toContain('uploads/logo');
});

it('undoes a deployment that a crash has interrupted, and that has then begun again', async () => {
  const before = tree();
  await Additions.begin(root, base);
  const crash = vi.spyOn(root, 'flush').mockRejectedValueOnce(new Error('crash'));
  await expect(deploy(CHECKOUT)).rejects.toThrow('crash');
  crash.mockResolvedValue();
  await deploy(CHECKOUT);
  write('deep/er/.swarmkit-partial', 'ne');
  expect(await undo()).toEqual([]);
  expect(tree()).toEqual(before);
});

it('follows no link that a service has put in the place of a directory', async () => {
  await Additions.begin(root, base);
  await deploy(CHECKOUT);
  renameSync(`${base}/folder/deep`, `${base}/outside`);
  symlinkSync('../outside', `${base}/folder/deep`);
  expect(await undo()).toEqual(['deep']);
  expect(readdirSync(`${base}/outside/er`)).toEqual(['new']);
});

it('keeps the additions of a takeover that has succeeded, and lets later deployments change files', async () => {
  await Additions.begin(root, base);
  await deploy(CHECKOUT);
  await (await Additions.of(root, base))?.end();
  await deploy({ ...CHECKOUT, same: 'later' });
  expect(await undo()).toBeUndefined();
  expect(tree()).toMatchObject({ new: '100755 new', same: '100755 later' });
});
