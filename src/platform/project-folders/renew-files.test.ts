import {
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';

import { beforeEach, expect, it, vi } from 'vitest';

import { ConflictChoiceSchema, create, FileConflict_Kept } from '../../api/index.js';
import { digestOfContent, packed, type UnreadFile } from '../../features/data/model/sent-files.js';
import { conflictsIn } from './kept-versions.js';
import { OpenFolder } from './open-folder.js';
import { renewFiles, type Renewal } from './renew-files.js';

let base: string;

beforeEach(() => {
  base = mkdtempSync(`${tmpdir()}/renew-`);
  for (const name of ['volume', 'outside']) mkdirSync(`${base}/${name}`);
  const flush = vi.spyOn(OpenFolder.prototype, 'flush').mockResolvedValue();
  return () => {
    flush.mockRestore();
    rmSync(base, { recursive: true });
  };
});

function archiveOf(texts: Readonly<Record<string, string>>, more: Partial<UnreadFile> = {}): Uint8Array {
  const facts = { kind: 'file', mode: 0o644, isTracked: true, ...more } as const;
  const files = Object.entries(texts).map(([path, text]) => ({
    ...facts,
    path,
    size: text.length,
    read: () => Buffer.from(text),
  }));
  return packed(files, 2 ** 20) as Uint8Array;
}

async function renew(archive: Uint8Array, more: Partial<Renewal> = {}): Promise<void> {
  await using root = await OpenFolder.at(`${base}/volume`);
  const usual = { base: { uid: 0, gid: 0 }, isBound: false, isUnwritten: false, mounted: [], nowMs: 0 };
  await renewFiles(archive, { root, ...usual, seed: () => undefined, isNewer: async () => true, ...more });
}

const read = (path: string): string => readFileSync(`${base}/volume/${path}`, 'utf8');
const write = (path: string, text = 'service'): void => writeFileSync(`${base}/volume/${path}`, text);
const names = (): string[] => readdirSync(`${base}/volume`).sort();
const conflicts = (id = '', discard = false) =>
  conflictsIn(`${base}/volume`, create(ConflictChoiceSchema, { id, discard }), 0);
const kept = async () => (await conflicts()).map((one) => `${one.path} ${FileConflict_Kept[one.kept]}`).sort();

it('changes only what has changed since the last archive, and loses nothing that a service wrote', async () => {
  await renew(archiveOf({ same: '1', 'a/changed': '1', both: '1', emptied: '1', gone: '1', 'gone-but-written': '1' }));
  for (const name of ['same', 'both', 'emptied', 'gone-but-written', 'own']) write(name);
  await renew(archiveOf({ same: '1', 'a/changed': '2', both: '2', emptied: '', own: '2' }));
  expect(names().slice(1)).toEqual(['.swarmkit-sent', 'a', 'both', 'emptied', 'gone-but-written', 'own', 'same']);
  expect(['a/changed', 'both', 'same', 'emptied', 'own'].map(read).join()).toBe('2,2,service,service,service');
  expect(await kept()).toEqual(['both SERVICE', 'emptied PROJECT', 'gone-but-written DELETION', 'own PROJECT']);
  for (const { id } of await conflicts()) await conflicts(id);
  expect(['both', 'emptied', 'own'].map(read)).toEqual(['service', '', '2']);
  expect(await kept()).toEqual(['both PROJECT', 'emptied SERVICE', 'gone-but-written SERVICE', 'own SERVICE']);
  for (const { id } of await conflicts()) await conflicts(id, true);
  expect(names()).toEqual(['.swarmkit-sent', 'a', 'both', 'emptied', 'own', 'same']);
});

it('gives a new mode only to a file that no service has changed', async () => {
  await renew(archiveOf({ script: '1', written: '1' }));
  write('written');
  await renew(archiveOf({ script: '1', written: '1' }, { mode: 0o700 }));
  expect(['script', 'written'].map((name) => statSync(`${base}/volume/${name}`).mode & 0o777)).toEqual([0o700, 0o644]);
  expect([read('written'), await kept()]).toEqual(['service', []]);
});

it('leaves a database whose changes are still in its write-ahead log', async () => {
  await renew(archiveOf({ db: '\0a' }));
  write('db-wal');
  await renew(archiveOf({ db: '\0b' }));
  expect([read('db'), await kept()]).toEqual(['\0a', ['db PROJECT']]);
});

it('changes a file in place if it is mounted by its name', async () => {
  await renew(archiveOf({ file: '1' }));
  const { ino } = statSync(`${base}/volume/file`);
  write('file');
  await renew(archiveOf({ file: '2' }), { mounted: ['file'] });
  expect(read('file')).toBe('2');
  await conflicts((await conflicts())[0]?.id);
  expect([read('file'), statSync(`${base}/volume/file`).ino]).toEqual(['service', ino]);
});

it('continues from the list of release 0.11.0, which does not say what git tracked', async () => {
  const files = ['same', 'written', 'missing'].map((name) => {
    write(name, name === 'written' ? 'service' : '1');
    return [digestOfContent(name), `${digestOfContent('1')} 420`];
  });
  write('.swarmkit-sent', JSON.stringify({ digest: 'old', files: Object.fromEntries(files) }));
  await renew(archiveOf({ same: '2', written: '1' }));
  expect([['same', 'written', 'missing'].map(read), await kept()]).toEqual([['2', 'service', '1'], []]);
});

it('writes nothing outside the volume', async () => {
  await renew(archiveOf({ file: '1' }));
  rmSync(`${base}/volume/file`);
  write('../outside/file', 'kept');
  symlinkSync('../outside', `${base}/volume/folder`);
  symlinkSync('../outside/file', `${base}/volume/file`);
  await expect(renew(archiveOf({ '../outside/file': 'new' }))).rejects.toThrow('not below its folder');
  await renew(archiveOf({ file: 'new', 'folder/file': 'new' }), { mounted: ['file'] });
  const { id } = (await conflicts()).find(({ path }) => path === 'folder/file') ?? {};
  await expect(conflicts(id)).rejects.toThrow('ENOTDIR');
  write(`${names()[0]}/${id}.json`, '{"path":"../outside/file"}');
  expect([read('file'), read('../outside/file'), await kept()]).toEqual(['new', 'kept', ['file SERVICE']]);
});

it('takes no archive that lacks a part', async () => {
  await expect(renew(archiveOf({ file: 'new' }).subarray(0, -2))).rejects.toThrow('incomplete');
});

it.each<[string, Partial<UnreadFile>, object, Partial<Renewal>]>([
  ['git did not track', { isTracked: false }, {}, {}],
  ['is still in the project', {}, { spared: ['conf'] }, {}],
  ['the task mounts', {}, {}, { mounted: ['conf/file'] }],
  ['only an older revision lacks', {}, {}, { isNewer: async () => false }],
])('does not delete a file that %s', async (_, facts, ofArchive, renewal) => {
  await renew(archiveOf({ 'conf/file': '1' }, facts));
  await renew(packed([], 2 ** 20, ofArchive) as Uint8Array, renewal);
  expect(read('conf/file')).toBe('1');
});

it('does not delete a database whose changes are still in its journal', async () => {
  await renew(archiveOf({ db: '1' }));
  write('db-journal');
  await renew(archiveOf({}));
  expect(read('db')).toBe('1');
});

it.each([{}, { dir: 'file' }])("keeps a service's files in a folder that the project has dropped: %j", async (next) => {
  await renew(archiveOf({ dir: '' }, { kind: 'folder', mode: 0o755 }));
  write('dir/upload');
  await renew(archiveOf(next, { isTracked: false }));
  expect(read('dir/upload')).toBe('service');
});

it("does not replace a service's file with a folder", async () => {
  await renew(archiveOf({ written: '1', unchanged: '1' }));
  write('written');
  await renew(archiveOf({ written: '', unchanged: '' }, { kind: 'folder', mode: 0o755 }));
  expect(read('written')).toBe('service');
  expect(statSync(`${base}/volume/unchanged`).isDirectory()).toBe(true);
});

it("keeps a service's version of a file through later deployments", async () => {
  await renew(archiveOf({ file: '1' }));
  write('file');
  for (const texts of [{ file: '2' }, { file: '3' }, {}]) await renew(archiveOf(texts));
  await conflicts((await conflicts())[0]?.id);
  expect(read('file')).toBe('service');
});

it("does not take a service's version that the user has chosen for the project's", async () => {
  await renew(archiveOf({ file: '1' }));
  write('file');
  await renew(archiveOf({ file: '2' }));
  await conflicts((await conflicts())[0]?.id);
  await renew(archiveOf({}));
  expect(read('file')).toBe('service');
});

it('replaces nothing with the first archive for a folder that Compose has used', async () => {
  write('file');
  await renew(archiveOf({ file: '1' }), { isBound: true, isAdopted: true });
  expect(read('file')).toBe('service');
  expect(await kept()).toEqual(['file PROJECT']);
});

it('does not write through a second name of a mounted file', async () => {
  await renew(archiveOf({ file: '1' }));
  linkSync(`${base}/volume/file`, `${base}/volume/backup`);
  await renew(archiveOf({ file: '2' }), { mounted: ['file'] });
  expect(['file', 'backup'].map(read)).toEqual(['2', '1']);
});

it('keeps the live file if the user takes a version that is gone', async () => {
  await renew(archiveOf({ file: '1' }));
  write('file');
  await renew(archiveOf({ file: '2' }));
  const id = (await conflicts())[0]?.id;
  rmSync(`${base}/volume/${names()[0]}/${id}`);
  await expect(conflicts(id)).rejects.toThrow('already resolved');
  expect(read('file')).toBe('2');
});
