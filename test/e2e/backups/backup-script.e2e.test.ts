import { chmod, mkdir, readdir, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';

import { beforeAll, beforeEach, describe, expect, it } from 'vitest';

import { ENTRYPOINT } from '../../../src/features/backups/model/script.js';
import { BACKUP_FAILURES, parseSnapshots } from '../../../src/features/backups/model/index.js';
import { STATE_KEEP } from '../../../src/features/backups/model/swarm-series.js';
import { runCommand, type CommandResult } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { requires, RESTIC, SHELLCHECK } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const LONG = { timeout: 240_000 };

/** Runs the test's own lines around each call of restic. */
const WRAPPER = `#!/bin/sh
echo "$*" >>"$BACKUP_ROOT/calls"
case " $* " in *" backup "*) . "$BACKUP_ROOT/hook" ;; *" dump "*) . "$BACKUP_ROOT/dump-hook" ;; esac
exec ${RESTIC} "$@"
`;

requires({ shellcheck: true })('the shell scripts of backups', () => {
  it('pass ShellCheck', async () => {
    const cwd = `${import.meta.dirname}/../../../src/features/backups/scripts`;
    const files = (await readdir(cwd)).filter((file) => file.endsWith('.sh'));
    expect(await runCommand(SHELLCHECK, ['--check-sourced', ...files], { cwd, ...HEAVY })).toMatchObject({
      code: 0,
      stdout: '',
    });
  });
});

requires({ dockerd: true, restic: true })('the script of backup jobs, under BusyBox', () => {
  const lab = useLab();
  const root = lab.makeDirectory();
  const path = `${root}/data`;
  const SECRET = `RESTIC_REPOSITORY=${root}/mounted/repository\nRESTIC_PASSWORD=right\n`;

  async function put(file: string, content: string | Buffer): Promise<void> {
    await mkdir(dirname(`${root}/${file}`), { recursive: true });
    await writeFile(`${root}/${file}`, content);
  }

  function script(args: readonly string[], more: Record<string, string> = {}): Promise<CommandResult> {
    const job = { BACKUP_HOST: 'shop', BACKUP_PATH: path, BACKUP_VOLUME: 'shop_files', BACKUP_KEEP: '--keep-last=2' };
    const env = { PATH: `${root}/bin`, BACKUP_ROOT: root, BACKUP_TURN: '0', ...job, ...more };
    return runCommand('/bin/busybox', [...ENTRYPOINT, ...args], { env, timeoutMs: LONG.timeout });
  }

  const snapshots = async () => parseSnapshots((await script(['snapshots'])).stdout);

  async function failsWith(kind: keyof typeof BACKUP_FAILURES, args = ['backup'], more = {}): Promise<string> {
    const { code, stderr } = await script(args, more);
    expect(code, stderr).toBe(BACKUP_FAILURES[kind].exitCode);
    return stderr;
  }

  beforeAll(async () => {
    await put('bin/restic', WRAPPER);
    await chmod(`${root}/bin/restic`, 0o755);
    await runCommand('/bin/busybox', ['--install', '-s', `${root}/bin`]);
    await put(
      'proc/mounts',
      `overlay / overlay rw 0 0\ntmpfs /dev tmpfs rw 0 0\n/dev/sda1 ${root}/mounted ext4 rw 0 0\n`,
    );
  });

  beforeEach(async () => {
    await rm(path, { recursive: true, force: true });
    await Promise.all([put('run/secrets/restic.env', SECRET), put('hook', ''), put('dump-hook', '')]);
    await put('data/file', 'one');
  });

  it.each<[string, string | Buffer, string]>([
    ['a mark and CRLF', '\ufeffRESTIC_PASSWORD=pä ss\r\n\r\nRESTIC_REPOSITORY=r\r\n', 'pä ss'],
    ['CR, and no last line end', 'RESTIC_REPOSITORY=r\rRESTIC_PASSWORD=a=b#c', 'a=b#c'],
    ['UTF-16', Buffer.from('\ufeffRESTIC_REPOSITORY=r\r\nRESTIC_PASSWORD=p\r\n', 'utf16le'), 'p'],
    ['UTF-16 without a mark', Buffer.from('RESTIC_REPOSITORY=r\nRESTIC_PASSWORD=p\n', 'utf16le'), 'p'],
    ['export and comments', "# it's mine\n  export RESTIC_REPOSITORY = r\nexport\tRESTIC_PASSWORD=p  # new\n", 'p'],
    ['single quotes', `RESTIC_REPOSITORY=r\nRESTIC_PASSWORD=' $a\\" #b ' # it's new`, ' $a\\" #b '],
    ['double quotes', `RESTIC_REPOSITORY=r\nRESTIC_PASSWORD="\\"it's\\" \\\\ \\$a \\n" # "new"`, `"it's" \\ $a \\n`],
    [
      'shell code',
      'RESTIC_REPOSITORY=r\nEND=1\nRESTIC_PASSWORD=$(exit 1);`exit 1` $HOME * \\',
      '$(exit 1);`exit 1` $HOME * \\',
    ],
  ])('reads a secret with %s', async (_what, content, password) => {
    await put('run/secrets/restic.env', content);
    const { stdout, stderr } = await script(['sh', '-c', 'printf %s "$RESTIC_REPOSITORY|$RESTIC_PASSWORD"']);
    expect(stdout + stderr).toBe(`r|${password}`);
  });

  it.each<[string | Buffer, string]>([
    ['hunter2', 'line 1 is not NAME=value'],
    ['RESTIC_REPOSITORY=r\r\n\r\nRESTIC_PASSWORD: hunter2=', 'line 3 is not NAME=value'],
    ['RESTIC_REPOSITORY=r\nRESTIC_PASSWORD="hunter2', 'the quotes in line 2'],
    ["RESTIC_REPOSITORY=r\nRESTIC_PASSWORD='hunter2'3", 'the quotes in line 2'],
    ['RESTIC_PASSWORD=hunter2', 'no RESTIC_REPOSITORY'],
    ['RESTIC_REPOSITORY=r\nRESTIC_PASSWORD= # to do', 'no RESTIC_PASSWORD'],
    [Buffer.from('\ufeffRESTIC_REPOSITORY=r\nRESTIC_PASSWORD=hunter2中', 'utf16le'), 'not UTF-8'],
  ])('refuses the secret %j without quoting it', async (content, words) => {
    await put('run/secrets/restic.env', content);
    const printed = await failsWith('secret');
    expect(printed).toContain(words);
    expect(printed).not.toContain('hunter2');
  });

  it.each(['/backups', 'backups', 'local:/dev/backups', '/s3:bucket'])(
    'refuses %s inside the container',
    async (place) => {
      await put('run/secrets/restic.env', `${SECRET}RESTIC_REPOSITORY=${place}`);
      await failsWith('unmounted', ['check_mounted']);
    },
  );

  it('says that an image lacks restic', async () => {
    expect(await script(['backup'], { PATH: '/none' })).toMatchObject({ code: BACKUP_FAILURES.image.exitCode });
  });

  it('stores nothing of a volume that is empty, half restored, or in use by a database', async () => {
    await Promise.all([
      put('data/file', ''),
      put('data/sub/dump.swarmkit-partial', 'half'),
      put('data/db.swarmkit-partial/toc.dat', 'half'),
    ]);
    await failsWith('empty');
    await put('data/pgdata/postmaster.pid', '1');
    expect(await failsWith('database')).toContain('pgdata/postmaster.pid');
    await failsWith('stockNode', ['backup'], { BACKUP_KIND: 'postgres' });
    await failsWith('mixed', ['backup'], { BACKUP_KIND: 'postgres', BACKUP_DIRECTORY: '/pgdata' });
    await failsWith('stockNode', ['load', 'ID', path]);
    await mkdir(`${root}/restore${path}`, { recursive: true });
    expect(await failsWith('noRoom', ['restore', 'ID', path, `${2 ** 40}`])).toMatch(
      /needs 1073741824 MiB, and \d+ MiB/,
    );
    await put('data/.swarmkit-restoring', '');
    await failsWith('halfRestored');
    await failsWith('noRepository', ['snapshots']);
  });

  it('creates the repository, and takes another pass if a file changes meanwhile', LONG, async () => {
    await put('data/dump.swarmkit-partial', 'half');
    await put('hook', `printf two >${path}/file; : >${root}/hook`);
    expect(await script(['backup'])).toMatchObject({ code: 0, stdout: expect.stringContaining('changed meanwhile') });
    expect(await snapshots()).toMatchObject([{ state: 'complete', volume: 'shop_files', files: 1, bytes: 3 }]);
  });

  it('opens a repository with the part of a password before a comment, and names the comment', LONG, async () => {
    await put('run/secrets/restic.env', `${SECRET}RESTIC_PASSWORD=right #1 horse`);
    expect(await snapshots()).toHaveLength(1);
    await put('run/secrets/restic.env', `${SECRET}RESTIC_PASSWORD=correct #1 horse`);
    const printed = await failsWith('password');
    expect(printed).toContain('the password in line 3 has no quotes, so it ends where a comment begins');
    expect(printed).not.toMatch(/correct|horse/);
  });

  it('leaves snapshots unfinished if files are unreadable or keep changing', LONG, async () => {
    // Without these capabilities, root is bound by modes like any user.
    await put(
      'hook',
      `[ "$(id -u)" != 0 ] || exec /usr/bin/setpriv --bounding-set=-dac_override,-dac_read_search ${RESTIC} "$@"`,
    );
    await put('data/closed', 'x');
    await chmod(`${path}/closed`, 0);
    await failsWith('unreadable');
    await rm(`${path}/closed`);
    await put('hook', `echo more >>${path}/file`);
    await failsWith('changing', ['backup'], { BACKUP_UPLOAD_SECONDS: '0' });
    expect((await snapshots()).map(({ state }) => state)).toEqual(['complete', ...Array(3).fill('unfinished')]);
  });

  it('accepts changing files on request, and expires old snapshots', LONG, async () => {
    await put('hook', `echo more >>${path}/file`);
    expect(await script(['backup'], { BACKUP_CHANGING: 'allow', BACKUP_KEEP: '--keep-last=1' })).toMatchObject({
      code: 0,
    });
    expect(await snapshots()).toMatchObject([{ state: 'changing' }]);
  });

  it('restores only into an empty volume, and leaves a mark if the repository is damaged', LONG, async () => {
    const id = (await snapshots())[0]?.id ?? '';
    await put(`restore${path}/.mine`, 'mine');
    await failsWith('occupied', ['restore', id, path]);
    await rm(`${root}/restore${path}/.mine`);
    expect(await script(['restore', id, path])).toMatchObject({ code: 0 });
    expect(await readFile(`${root}/restore${path}/file`, 'utf8')).toBe('onemore\nmore\nmore\n');
    await Promise.all([put(`restore${path}/file`, 'ONEmore\nmore\nmore\n'), put(`restore${path}/new/wal`, 'trial')]);
    expect(await script(['reset', id, path])).toMatchObject({ code: 0 });
    expect(await readdir(`${root}/restore${path}`)).toEqual(['file']);
    expect(await readFile(`${root}/restore${path}/file`, 'utf8')).toBe('onemore\nmore\nmore\n');
    await rm(`${root}/restore${path}/file`);
    await rm(`${root}/mounted/repository/data`, { recursive: true });
    await failsWith('notRestored', ['restore', id, path]);
    expect(existsSync(`${root}/restore${path}/.swarmkit-restoring`)).toBe(true);
  });

  describe('in a repository of its own', () => {
    beforeEach(() => rm(`${root}/mounted/repository`, { recursive: true, force: true }));

    async function restored(more = {}): Promise<string> {
      const target = `${root}/restore${path}`;
      await rm(target, { recursive: true, force: true });
      await mkdir(target, { recursive: true });
      expect(await script(['restore', (await snapshots()).at(-1)?.id ?? '', path], more)).toMatchObject({ code: 0 });
      return target;
    }

    it('stores only whole files of a volume that is being uploaded to', LONG, async () => {
      // The upload `slow` outlasts three passes. Each pass meets a new one, and one that is given up.
      await Promise.all([put('data/slow', 'x'), put('data/a1 $HOME', 'old'), put('count', '')]);
      await put(
        'hook',
        `echo >>${root}/count; n=$(wc -l <${root}/count)
        [ $n -gt 3 ] || printf x >>${path}/slow
        [ $n = 1 ] || printf half >>"${path}/new$((n - 1))"
        for name in new$n "a*$n" 'a[1] $HOME'$n "b\\\\$n " gone; do printf half >"${path}/$name"; done
        ${RESTIC} "$@"; code=$?; rm ${path}/gone; exit $code`,
      );
      expect(await script(['backup'])).toMatchObject({
        code: 0,
        stdout: expect.stringContaining('wait for the next: 6'),
      });
      const target = await restored();
      const earlier = [1, 2, 3].flatMap((n) => [`a*${n}`, `a[1] $HOME${n}`, `b\\${n} `]);
      expect((await readdir(target)).sort()).toEqual([...earlier, 'a1 $HOME', 'file', 'new1', 'new2', 'slow'].sort());
      expect(await Promise.all(['slow', 'new2'].map((name) => readFile(`${target}/${name}`, 'utf8')))).toEqual([
        'xxxx',
        'halfhalf',
      ]);
      expect(await snapshots()).toMatchObject([{ state: 'complete', files: 14 }]);
    });

    it('leaves out the folders and links that are added during a pass', LONG, async () => {
      await mkdir(`${path}/empty`);
      await put('hook', `(cd ${path}; mkdir -p new/sub; echo x >new/rows; mv new part1; ln -s part1 latest)`);
      expect(await script(['backup'])).toMatchObject({ code: 0 });
      expect((await readdir(await restored())).sort()).toEqual(['empty', 'file']);
    });

    it('takes no file from a pass that was rejected, although its times are the same', LONG, async () => {
      // The second write goes to a page that is still dirty.
      const writer = `import mmap, os, subprocess, sys
page = mmap.mmap(os.open("${path}/file", os.O_RDWR), 3)
page[:] = b"two"; subprocess.run(sys.argv[1:], check=True); page[:] = b"end"`;
      await put('hook', `{ : >${root}/hook; exec /usr/bin/python3 -c '${writer}' ${RESTIC} "$@"; }`);
      expect(await script(['backup'])).toMatchObject({ code: 0, stdout: expect.stringContaining('changed meanwhile') });
      expect((await script(['backup'])).stdout).toMatch(/Files: .* 1 unmodified/);
      expect(await readFile(`${await restored()}/file`, 'utf8')).toBe('end');
    });

    it('stops a load that grows into the reserve of its disk, and frees the space', LONG, async () => {
      await script(['backup']);
      const [target, id = ''] = [`${root}/restore${path}`, (await snapshots())[0]?.id];
      const server = `until [ -p ${root}/dev/shm/swarmkit-backup/data ]; do sleep 0.1; done; head -c 20000000 /dev/zero >${target}/table`;
      const onSmallDisk = `mkdir -p ${target}; mount -t tmpfs -o size=140m none ${target} || exit
        (${server}) & "$@"; code=$?; wait; ls -A ${target}; exit $code`;
      const args = ['/usr/bin/unshare', '-m', 'sh', '-c', onSmallDisk, 'sh', ...ENTRYPOINT, 'load', id, path];
      expect(await script(args, { BACKUP_SERVED: 'yes' })).toMatchObject({
        code: BACKUP_FAILURES.noRoom.exitCode,
        stdout: '',
        stderr: expect.stringContaining('stopped to keep 128 MiB'),
      });
    });

    it("gives a loader only the dump's bytes, although another run takes a lock meanwhile", LONG, async () => {
      await script(['create']);
      const dump = ['--tag=volume:shop_files', `--stdin-filename=${path}`, '--stdin-from-command', 'echo', 'rows'];
      await script(['restic', 'backup', ...dump]);
      const [target, id = ''] = [`${root}/restore${path}`, (await snapshots())[0]?.id];
      const pipe = `${root}/dev/shm/swarmkit-backup`;
      await Promise.all([target, pipe].map((folder) => rm(folder, { recursive: true, force: true })));
      await mkdir(target, { recursive: true });
      // The check holds an exclusive lock, and is frozen for longer than the dump needs to meet it.
      await put(
        'dump-hook',
        `${RESTIC} check >/dev/null 2>&1 & check=$!
        until [ -n "$(ls ${root}/mounted/repository/locks | grep -v tmp)" ]; do :; done; kill -STOP $check
        (sleep 6; kill -CONT $check) >/dev/null 2>&1 &`,
      );
      const node = `until [ -p ${pipe}/data ]; do sleep 0.1; done; cat ${pipe}/data >${target}/loaded; printf ok >${pipe}/verdict`;
      const args = ['sh', '-c', `(${node}) & "$@"`, 'sh', ...ENTRYPOINT, 'load', id, path];
      expect(await script(args, { BACKUP_SERVED: 'yes' })).toMatchObject({ code: 0 });
      expect(await readFile(`${target}/loaded`, 'utf8')).toBe('rows\n');
      await rm(pipe, { recursive: true });
    });

    it('does not take a snapshot that cannot be read for one that is gone', LONG, async () => {
      await script(['create']);
      const store = (tags: string) => script(['restic', 'backup', '--host=shop', `--tag=${tags},run:1`, path]);
      await store('instant,split,volume:shop_files');
      const id = (await snapshots())[0]?.id ?? '';
      await store('changes');
      const file = `${root}/mounted/repository/snapshots/${id}`;
      const content = await readFile(file);
      await chmod(file, 0o600);
      await writeFile(file, 'cut off');
      const [listed, readable] = [await script(['snapshots']), await script(['snapshots', 'readable'])];
      const expired = await script(['expire']);
      await writeFile(file, content);
      expect(await snapshots()).toMatchObject([{ id, state: 'complete' }]);
      expect(listed).toMatchObject({ code: BACKUP_FAILURES.unlisted.exitCode, stdout: '' });
      expect([readable.code, expired.code]).toEqual([0, 1]);
    });

    it('takes a renamed file for no addition, and restores holes under a lock', LONG, async () => {
      await truncate(`${path}/file`, 2 ** 26);
      await put('hook', `mv ${path}/file ${path}/moved; : >${root}/hook`);
      expect(await script(['backup'])).toMatchObject({ code: 0 });
      await put('calls', '');
      const { size, blocks } = await stat(`${await restored()}/moved`);
      expect([size, blocks * 512 < size / 4]).toEqual([2 ** 26, true]);
      expect(await readFile(`${root}/calls`, 'utf8')).toMatch(/^--retry-lock=\w+ restore /m);
      expect((await snapshots())[0]?.roomBytes).toBeLessThan(2 ** 20);
    });

    it('says that a busy SQLite database was not copied consistently', LONG, async () => {
      await put('data/app', 'SQLite format 3\0');
      await put('hook', `echo frame >>${path}/app-wal`);
      expect(await failsWith('sqlite')).toContain(`${path}/app`);
      const stderr = expect.stringContaining(`the SQLite database ${path}/app was not copied consistently`);
      expect(await script(['backup'], { BACKUP_CHANGING: 'allow' })).toMatchObject({ code: 0, stderr });
    });

    it(
      "leaves pruning to the leader only if it is told to, and takes no lock for the leader's test",
      LONG,
      async () => {
        const packs = async () =>
          (await script(['restic', '--no-lock', 'list', 'packs'])).stdout.trim().split('\n').length;
        const backUp = async (content: string, more = {}) => {
          await put('data/file', content);
          expect(await script(['backup'], { BACKUP_KEEP: '--keep-last=1', ...more })).toMatchObject({ code: 0 });
          return packs();
        };
        const needed = await backUp('first');
        expect(await backUp('second')).toBe(needed);
        expect(await backUp('third', { BACKUP_NO_PRUNE: 'yes' })).toBeGreaterThan(needed);
        expect([(await script(['prune'])).code, await packs()]).toEqual([0, needed]);
        await put('calls', '');
        expect(await readFile(`${await restored({ BACKUP_AUTOMATIC: 'yes' })}/file`, 'utf8')).toBe('third');
        expect(await readFile(`${root}/calls`, 'utf8')).not.toContain('--retry-lock');
      },
    );

    it(
      "keeps one of the swarm's own backups for each hour, although later ones push it out of the last",
      LONG,
      async () => {
        await script(['create']);
        for (const time of ['08:10', '09:10', '09:20', '10:01', '10:02', '10:03']) {
          await script(['restic', 'backup', '--tag', `volume:${time}`, '--time', `2026-01-01 ${time}:00`, path]);
        }
        await script(['restic', 'forget', ...STATE_KEEP, '--keep-last=2']);
        expect((await snapshots()).map(({ volume }) => volume)).toEqual(['08:10', '09:20', '10:02', '10:03']);
      },
    );

    it('expires only the snapshots of its own swarm', LONG, async () => {
      for (const swarm of ['prod', '', 'stage', 'stage', '']) {
        expect(await script(['backup'], { BACKUP_SWARM: swarm, BACKUP_KEEP: '--keep-last=1' })).toMatchObject({
          code: 0,
        });
      }
      expect((await snapshots()).map(({ host, swarm }) => `${host} ${swarm}`)).toEqual([
        'shop prod',
        'shop stage',
        'shop ',
      ]);
    });
  });
});
