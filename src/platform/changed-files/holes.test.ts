import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';

import { describe, expect, it, onTestFinished } from 'vitest';

import { needs, needsProgram } from '../../base/needs.test-helper.js';
import { SeededRandom } from '../../sim/random.js';
import { ChangedFiles } from './changed-files.js';
import { Descriptor } from './descriptors.js';
import { isOnReliableFileSystem } from './holes.js';
import { ChangeReceiver } from './changes/change-receiver.js';
import { ChangeSender } from './changes/change-sender.js';
import { SystemCalls } from './system-calls.js';

const PARENT = process.env['COPY_TEST_DIR'] ?? '/var/tmp';
const PYTHON = '/usr/bin/python3';
const SCRIPT = `${import.meta.dirname}/../../features/backups/scripts/parts/sparse.sh`;

/** What `setfacl -m u:33:rw` stores. */
const ACL = '0200000001000600ffffffff020006002100000004000400ffffffff10000600ffffffff20000400ffffffff';

const system = SystemCalls.load() as SystemCalls;

/** Copies the directory `source` to `backup` and to `moved`. */
function copiesAfter(script: string) {
  const root = fs.mkdtempSync(`${PARENT}/holes-`);
  const shell = (text: string) => execFileSync('sh', ['-ec', text], { cwd: root, encoding: 'utf8' }).trim();
  shell(`mkdir source backup moved; ${script}`);
  const [source, ignore] = [`${root}/source`, () => undefined];
  const files = new ChangedFiles({ source, scratch: `${root}/backup`, skippedSuffix: '.partial', limitMs: 3_000 });
  const unflushed = Object.assign(SystemCalls.load() as SystemCalls, { flushFileSystem: ignore });
  const receiver = new ChangeReceiver(`${root}/moved`, { system: unflushed, progress: ignore });
  const sender = new ChangeSender(source, {
    system,
    nowMs: Date.now,
    progress: ignore,
    send: (change, data = new Uint8Array()) => receiver.apply(change, data),
  });
  onTestFinished(() => {
    for (const one of [files, receiver, sender]) one[Symbol.dispose]();
    fs.rmSync(root, { recursive: true });
  });
  const update = () => {
    sender.pass(false);
    return files.update();
  };
  return { root, shell, files, update };
}

describe(
  'backups and moves',
  needs(
    'Koffi, and ext4, XFS or Btrfs in /var/tmp',
    SystemCalls.load() !== undefined && isOnReliableFileSystem(PARENT),
  ),
  () => {
    const COMPARE = 'md5sum */f | cut -c -32 | uniq -c';
    const HUGE = 'truncate -s 4T source/f; echo row >>source/f; truncate -s +4T source/f';

    it('neither read nor fill the holes of a file of 8 TiB', () => {
      const { shell, update } = copiesAfter(HUGE);
      for (const word of ['one', 'two']) {
        shell(`echo ${word} >>source/f`);
        expect(update().bytes).toBeLessThan(2 ** 20);
      }
      for (const path of ['backup/f', 'moved/f']) {
        expect(shell(`dd if=${path} bs=4 skip=1T count=1 status=none; tail -c 8 ${path}`)).toBe('row\none\ntwo');
        expect(Number(shell(`stat -c %b ${path}`))).toBeLessThan(2_000);
      }
    });

    it('follow writes, new holes and new sizes', () => {
      const [{ shell, update }, random] = [copiesAfter(''), new SeededRandom(1)];
      const below = (end: number) => 1 + Math.floor(random.float() * end);
      for (let round = 0; round < 12; round++) {
        shell(`cd source; truncate -s ${below(3e6)} f; fallocate -p -o ${below(2e6)} -l ${below(1e6)} f
        seq ${below(10 ** below(5))} | dd of=f bs=1M seek=${below(2e6)} oflag=seek_bytes conv=notrunc status=none`);
        update();
        expect(shell(COMPARE)).toMatch(/^3 \w+$/);
      }
    });

    it('find what a program has written into a hole through mmap', needsProgram(PYTHON), async () => {
      const { root, shell, update } = copiesAfter('');
      shell('truncate -s 9M source/f');
      update();
      const program = `import mmap\nf=open('f','r+b');m=mmap.mmap(f.fileno(),0);m[5000000]=1;print(flush=True);input()`;
      using writer = spawn(PYTHON, ['-c', program], { cwd: `${root}/source` });
      await once(writer.stdout, 'data');
      update();
      expect(shell(COMPARE)).toMatch(/^3 \w+$/);
    });

    it('keep the ACL of a busy file', () => {
      const { root, shell, update } = copiesAfter('');
      const attributes = [['system.posix_acl_access', Buffer.from(ACL, 'hex').toString('latin1')]] as const;
      using directory = Descriptor.directoryAt(root);
      using file = directory.createFile('source/f');
      system.replaceAttributes(file, attributes);
      update();
      shell('echo row >>source/f');
      update();
      for (const path of ['backup/f', 'moved/f']) {
        using copy = directory.find(path);
        expect(system.attributesOf(copy)).toEqual(attributes);
      }
    });

    it("cut up a quiet file with two names, which the job's script puts together again", () => {
      const { shell, files } = copiesAfter(
        `mkdir backup/sparse.swarmkit-partial; ${HUGE}; ln source/f 'source/g *'; chmod 640 source/f; touch -d @5 source/f`,
      );
      expect(shell('sort backup/sparse*/paths')).toBe('/f\n/g *');
      files.update();
      files.listUnchanged('list');
      expect(shell('find backup -size +8k')).toBe('');
      shell(`work=.; . '${SCRIPT}'; join_pieces backup; rm backup/list`);
      const describeFiles = "stat -c '%n %s %a %h %Y' *; dd if=f bs=4 skip=1T count=1 status=none";
      expect(shell(`cd backup; ${describeFiles}`)).toBe(shell(`cd source; ${describeFiles}`));
    });

    it('cut up nothing for the script of an earlier release', () => {
      const { shell, files } = copiesAfter('');
      shell(HUGE);
      files.update();
      files.listUnchanged('list');
      expect(Number(shell('stat -c %s backup/f'))).toBe(2 ** 43 + 4);
    });
  },
);
