import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';

import { describe, expect, it, onTestFinished } from 'vitest';

import { needs, NEEDS_PRIVILEGES, needsProgram } from '../../../base/needs.test-helper.js';
import { SeededRandom } from '../../../sim/random.js';
import { Descriptor } from '../descriptors.js';
import { isOnReliableFileSystem } from '../holes.js';
import { SystemCalls } from '../system-calls.js';
import { ChangeReceiver } from './change-receiver.js';
import { ChangeSender } from './change-sender.js';
import type { Change } from './changes.js';

const PYTHON = '/usr/bin/python3';
const PARENT = process.env['COPY_TEST_DIR'] ?? '/var/tmp';
const MIB = 2 ** 20;

const loaded = SystemCalls.load();
const system = loaded as SystemCalls;

const raw = (path: string) => Buffer.from(path, 'latin1');

class Copy {
  readonly root: string;
  readonly source: string;
  readonly target: string;
  readonly receiver: ChangeReceiver;
  /** Runs between the steps of a pass. */
  meanwhile: ((change?: Change) => void) | undefined;
  readonly #sender: ChangeSender;
  #last = { sentBytes: 0, readBytes: 0 };
  #nowMs = 0;

  constructor(parent = PARENT) {
    this.root = fs.mkdtempSync(`${parent}/changes-`);
    [this.source, this.target] = [`${this.root}/source`, `${this.root}/target`];
    for (const name of ['source', 'target', 'outside']) fs.mkdirSync(`${this.root}/${name}`);
    fs.writeFileSync(`${this.root}/outside/file`, 'outside');
    this.receiver = new ChangeReceiver(this.target, { system, progress: () => undefined });
    this.#sender = new ChangeSender(this.source, {
      system,
      nowMs: () => this.#nowMs,
      progress: (bytes) => {
        this.#last.readBytes = bytes;
        this.meanwhile?.();
      },
      send: (change, data = new Uint8Array()) => {
        this.#last.sentBytes += data.length;
        this.receiver.apply(change, data);
        this.meanwhile?.(change);
      },
    });
    onTestFinished(() => {
      for (const end of [this.#sender, this.receiver]) end[Symbol.dispose]();
      execFileSync('rm', ['-rf', this.root]);
    });
  }

  shell(script: string): void {
    execFileSync('bash', ['--norc', '-ec', script], { cwd: this.source });
  }

  /** By default, the changes before the pass count as old, and those during it do not. */
  async pass(laterMs = 5_001) {
    this.#nowMs = Date.now() + laterMs;
    await delay(25);
    this.#last = { sentBytes: 0, readBytes: 0 };
    this.#sender.pass(false);
    this.meanwhile = undefined;
    return this.#last;
  }

  finish() {
    this.#last = { sentBytes: 0, readBytes: 0 };
    this.#sender.pass(true);
    expect(list(this.target)).toEqual(list(this.source));
    return this.#last;
  }
}

function list(cwd: string): readonly string[] {
  const script = `find . -printf '%p %y %m %U:%G %n %T@ %l\\n' -type f -exec md5sum {} +`;
  return execFileSync('sh', ['-c', script], { cwd, encoding: 'latin1' }).split('\n').sort();
}

function changeAtRandom(directory: string, random: SeededRandom): void {
  const below = (end: number) => Math.floor(random.float() * end);
  const name = () => ['a', 'b *', '\xff'][below(3)];
  const path = () => raw([directory, ...Array.from({ length: 1 + below(3) }, name)].join('/'));
  const data = () => Buffer.alloc(below(2) * below(700_000) + below(9), below(3));
  const changes = [
    () => fs.mkdirSync(path(), { recursive: true }),
    () => fs.writeFileSync(path(), data()),
    () => fs.writeFileSync(path(), data(), { flag: 'r+' }),
    () => fs.appendFileSync(path(), data()),
    () => fs.truncateSync(path(), below(12) * 65_536 + below(2)),
    () => fs.renameSync(path(), path()),
    () => fs.linkSync(path(), path()),
    () => fs.symlinkSync(`no/where${below(9)}`, path()),
    () => fs.chmodSync(path(), 0o700 + below(64)),
    () => fs.lutimesSync(path(), 1, 1),
    () => fs.unlinkSync(path()),
    () => fs.rmdirSync(path()),
  ];
  try {
    changes[below(changes.length)]?.();
  } catch {
    // Most random changes are impossible.
  }
}

describe('the copy of a directory in use', needs('Koffi', loaded !== undefined), () => {
  it.each(Array.from({ length: 10 }, (_, seed) => seed))('is exact after random changes (seed %i)', async (seed) => {
    const [copy, random] = [new Copy(), new SeededRandom(seed)];
    const change = (count: number) => {
      for (let done = 0; done < count; done++) changeAtRandom(copy.source, random);
    };
    for (let pass = 0; pass < 4; pass++) {
      change(100);
      copy.meanwhile = () => change(seed % 5);
      await copy.pass();
    }
    change(30);
    copy.finish();
    expect(list(copy.target).length).toBeGreaterThan(2);
  });

  it('sends only the changed block of a large file, also after renames and with its old time', async () => {
    const copy = new Copy();
    copy.shell('mkdir a; head -c 3M /dev/urandom >a/table; touch -d @5 a/table');
    expect((await copy.pass()).sentBytes).toBe(3 * MIB);
    copy.shell('mv a b; cd b; mv table t; echo row | dd of=t bs=1M seek=1 conv=notrunc status=none; touch -d @5 t');
    expect(copy.finish().sentBytes).toBe(32_768);
  });

  it(
    'reads a file again until its version is old enough',
    needs('ext4, XFS or Btrfs in /var/tmp', isOnReliableFileSystem(PARENT)),
    async () => {
      const copy = new Copy();
      copy.shell('echo row >table');
      await copy.pass(0);
      expect(await copy.pass()).toMatchObject({ readBytes: 4, sentBytes: 0 });
      expect(copy.finish().readBytes).toBe(0);
    },
  );

  it.each([PARENT, '/dev/shm'])('has writes through mmap in %s', needsProgram(PYTHON), async (parent) => {
    const copy = new Copy(parent);
    fs.writeFileSync(`${copy.source}/table`, randomBytes(4_096));
    const script = `import mmap\nf=open('table','r+b');m=mmap.mmap(f.fileno(),0);m[0]=1;print(flush=True);input();m[0]=2`;
    const writer = spawn(PYTHON, ['-c', script], { cwd: copy.source });
    await once(writer.stdout, 'data');
    await copy.pass();
    writer.stdin.end('\n');
    await once(writer, 'exit');
    expect(copy.finish().sentBytes).toBe(4_096);
  });

  it('keeps owners, times, holes, special files and attributes', NEEDS_PRIVILEGES, async () => {
    const copy = new Copy();
    copy.shell(`mkfifo pipe; mknod null c 1 3; ln pipe pipe2; ln -s ../outside/file soft; ln soft soft2; >$'a\\nb'
      truncate -s 9M sparse; echo end >>sparse; head -c 1M /dev/zero >zeros; echo x >tool
      chown -h 3000000:5 . *; chmod 4751 tool; touch -h -d @-3600.25 soft zeros`);
    const [outside, capability] = [list(`${copy.root}/outside`), '\0\0\0\x02\0\x04'.padEnd(20, '\0')];
    using source = Descriptor.directoryAt(copy.source);
    using tool = source.find('tool');
    system.replaceAttributes(tool, [['user.old', '']]);
    await copy.pass();
    const attributes = { 'security.capability': capability, 'user.new': '\xff\0' };
    system.replaceAttributes(tool, Object.entries(attributes));
    copy.finish();
    using target = Descriptor.directoryAt(copy.target);
    using copied = target.find('tool');
    expect(Object.fromEntries(system.attributesOf(copied))).toEqual(attributes);
    expect(fs.statSync(`${copy.target}/null`).rdev).toBe(0x103);
    expect(['sparse', 'zeros'].map((name) => fs.statSync(`${copy.target}/${name}`).blocks > 1_000)).toEqual([
      false,
      true,
    ]);
    expect(list(`${copy.root}/outside`)).toEqual(outside);
  });

  it('follows no link that replaces an entry after the scan', async () => {
    const copy = new Copy();
    copy.shell('mkdir a; >a/file; mkdir b; >b/file');
    copy.meanwhile = (change) => {
      if (change?.kind !== 'create') return;
      if (change.path === '/a') copy.shell('rm -r a; ln -s ../outside a');
      if (change.path === '/b') copy.shell('ln -sf ../../outside/file b/file');
    };
    expect([(await copy.pass()).sentBytes, copy.finish().sentBytes]).toEqual([0, 0]);
  });

  it.each(['/../outside/file', '/directory/file', '/file', '/\u012e\u012e/outside/file', '..'])(
    'writes nothing outside the target for the path %s',
    async (path) => {
      const copy = new Copy();
      copy.shell('ln -s ../outside directory; ln -s ../outside/file file');
      await copy.pass();
      const outside = list(`${copy.root}/outside`);
      for (const change of [
        { kind: 'write', path, position: 0, checksum: '' },
        { kind: 'metadata', path, mode: 0o100777, uid: 1, gid: 1, size: 0, mtimeNs: '0', attributes: [] },
      ] as const) {
        expect(() => copy.receiver.apply(change, raw('x'))).toThrow(/invalid path|cannot write|differs/);
      }
      expect(list(`${copy.root}/outside`)).toEqual(outside);
    },
  );

  it('fails if its source is replaced', async () => {
    const copy = new Copy();
    await copy.pass();
    copy.shell('cd ..; mv source old; mkdir source');
    expect(() => copy.finish()).toThrow('its directory was removed');
  });

  it('removes a directory in which a program has left a socket', needsProgram(PYTHON), async () => {
    const copy = new Copy();
    copy.shell('mkdir run');
    await copy.pass();
    copy.shell(`${PYTHON} -c 'import socket; socket.socket(socket.AF_UNIX).bind("../target/run/socket")'; rmdir run`);
    copy.finish();
    expect(fs.readdirSync(copy.target)).toEqual([]);
  });

  it('fails if data are damaged on their way', async () => {
    const copy = new Copy();
    copy.shell('echo a >file');
    copy.meanwhile = (change) => change?.kind === 'write' && copy.receiver.apply(change, raw('b\n'));
    await expect(copy.pass()).rejects.toThrow('"/file" has different content');
  });

  it('fails if a file changes while the final pass reads it', () => {
    const copy = new Copy();
    copy.shell('echo a >file');
    copy.meanwhile = (change) => change?.kind === 'write' && copy.shell('echo b >>file');
    expect(() => copy.finish()).toThrow('"/file" changed after the tasks had stopped');
  });
});
