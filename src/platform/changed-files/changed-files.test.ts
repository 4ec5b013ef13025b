import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';

import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { NEEDS_LINUX, needsProgram } from '../../base/needs.test-helper.js';
import { SeededRandom } from '../../sim/random.js';
import { ChangedFiles } from './changed-files.js';
import { Descriptor } from './descriptors.js';
import { ScratchSpace } from './scratch-space.js';

const PYTHON = '/usr/bin/python3';

let [root, source, scratch] = ['', '', ''];

const watch = (limitMs = 60_000) => new ChangedFiles({ source, scratch, skippedSuffix: '.partial', limitMs });
const raw = (path: string) => Buffer.from(path, 'latin1');

async function pause() {
  await delay(15);
  return { sinceMs: Date.now(), untilMs: Infinity };
}

/** By path: mode and content. */
function read(directory: string, path = '', all = new Map<string, string>()): Map<string, string> {
  const [full, stats] = [raw(directory + path), fs.lstatSync(raw(directory + path))];
  const content = stats.isFile() ? fs.readFileSync(full, 'latin1') : stats.isSymbolicLink() && fs.readlinkSync(full);
  all.set(path, `${stats.mode} ${content}`);
  for (const name of stats.isDirectory() ? fs.readdirSync(full, 'latin1') : []) read(directory, `${path}/${name}`, all);
  return all;
}

function change(random: SeededRandom, count: number): void {
  const below = (end: number) => Math.floor(random.float() * end);
  const path = () =>
    raw([source, ...Array.from({ length: 1 + below(3) }, () => ['a', 'b *', '\xff'][below(3)])].join('/'));
  const text = () => `${below(10)}`.repeat(below(9_000));
  const changes = [
    () => fs.mkdirSync(path(), { recursive: true }),
    () => fs.writeFileSync(path(), text()),
    () => fs.writeFileSync(path(), text(), { flag: 'r+' }),
    () => fs.appendFileSync(path(), text()),
    () => fs.truncateSync(path(), below(20_000)),
    () => fs.renameSync(path(), path()),
    () => fs.linkSync(path(), path()),
    () => fs.symlinkSync('no/where', path()),
    () => fs.chmodSync(path(), 0o700 + below(64)),
    () => fs.unlinkSync(path()),
    () => fs.rmdirSync(path()),
  ];
  for (let done = 0; done < count; ) {
    try {
      changes[below(changes.length)]?.();
      done++;
    } catch {
      // The path does not fit this change.
    }
  }
}

describe('the copies of changed files', NEEDS_LINUX, () => {
  beforeEach(() => {
    // The usual temporary directory may be in memory, where a flush does nothing.
    root = fs.mkdtempSync(`${process.env['COPY_TEST_DIR'] ?? '/var/tmp'}/changed-`);
    [source, scratch] = [`${root}/source`, `${root}/scratch`];
    for (const directory of [source, scratch]) fs.mkdirSync(directory);
  });

  afterEach(() => void execFileSync('rm', ['-rf', root]));

  it.each(Array.from({ length: 40 }, (_, seed) => seed))('complete the unchanged ones, with seed %i', async (seed) => {
    const random = new SeededRandom(seed);
    change(random, 60);
    using files = watch();
    const before = read(source);
    for (const waitMs of [15, seed < 2 ? 1_200 : 15]) {
      await delay(waitMs);
      change(random, 6);
      files.update();
    }
    change(random, 6);
    files.update(await pause());
    const copies = read(scratch);
    files.listUnchanged('list');
    const unchanged = fs.readFileSync(`${scratch}/list`, 'latin1').split('\n');
    expect(new Map([...[...before].filter(([path]) => unchanged.includes(path)), ...copies])).toEqual(read(source));
  });

  it('keep holes and hard links, and leave out quiet and partial files', async () => {
    fs.writeFileSync(`${source}/quiet`, 'x');
    using files = watch();
    for (const name of ['a', 'b.partial']) fs.writeFileSync(`${source}/${name}`, 'x');
    fs.truncateSync(`${source}/a`, 2 ** 24);
    fs.linkSync(`${source}/a`, `${source}/c`);
    files.update();
    files.update(await pause());
    expect(fs.readdirSync(scratch)).toEqual(['a', 'c']);
    expect(fs.statSync(`${scratch}/a`)).toMatchObject({ size: 2 ** 24, nlink: 2, blocks: 8 });
  });

  it('get extended attributes, and a second write to a mapped page', needsProgram(PYTHON), async () => {
    using files = watch();
    fs.writeFileSync(`${source}/db`, '0');
    const program = `import mmap, os, sys\nf = open('db', 'r+b'); m = mmap.mmap(f.fileno(), 1); os.setxattr('db', 'user.a', b'b')
for line in sys.stdin: m[0] = ord(line[0]); print(flush=True)`;
    using writer = spawn(PYTHON, ['-c', program], { cwd: source });
    const write = (digit: number) => writer.stdin.write(`${digit}\n`) && once(writer.stdout, 'data');
    await write(1);
    await delay(1_200);
    files.update();
    await write(2);
    files.update(await pause());
    const print = "import os; print(open('db').read(), os.getxattr('db', 'user.a'))";
    expect(execFileSync(PYTHON, ['-c', print], { cwd: scratch, encoding: 'utf8' })).toBe("2 b'b'\n");
  });

  it('are refused if a file changes in the pause, or the time or the space is up', async () => {
    using files = watch();
    const paused = await pause();
    await delay(15);
    fs.writeFileSync(`${source}/a`, 'x');
    expect(() => files.update(paused)).toThrow('"/a" changed during the pause');
    expect(() => files.update({ sinceMs: Infinity, untilMs: 0 })).toThrow('within a pause of 60 s');
    const { bavail, bsize } = fs.statfsSync(scratch);
    expect(() => new ScratchSpace(scratch).check(bavail * bsize, 0)).toThrow('in reserve');
  });

  it('follow no link that a container has put in the place of an entry', () => {
    fs.writeFileSync(`${root}/outside`, 'x');
    fs.symlinkSync(root, `${source}/directory`);
    fs.symlinkSync(`${root}/outside`, `${source}/file`);
    using directory = Descriptor.directoryAt(source);
    expect(() => directory.descend('/directory')).toThrow('ENOTDIR');
    expect(() => directory.openFile('file', 'r')).toThrow('no longer a file');
    expect(() => directory.createFile('file')).toThrow('EEXIST');
  });
});
