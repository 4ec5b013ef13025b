import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { needsProgram } from '../../src/base/needs.test-helper.js';
import { changedPaths, touchedFiles } from './changes.mjs';
import { shortName } from './results.mjs';

const FILES = ['dumps', 'jobs', 'managers', 'proxy'].map((name) => `test/${name}.e2e.test.ts`);
const TEXTS: Record<string, string> = {
  'test/jobs.e2e.test.ts': "import { a } from './support/a.js';",
  'test/support/a.ts': "import { b } from './b.js';",
  'test/support/b.ts': "import { a } from './a.js';",
};

it.each([
  [['docs/reference/proxy.md', 'src/features/proxy/model/labels.test.ts'], []],
  [['test/support/b.ts'], ['jobs']],
  [['src/features/proxy/manager/table.ts'], ['proxy']],
  [['src/features/backups/scripts/mysql.sh'], ['dumps']],
  [
    ['src/manager/a.ts', 'src/manager/b.ts', 'src/job.ts', 'test/proxy.e2e.test.ts'],
    ['proxy', 'managers', 'jobs'],
  ],
])('a change of %j touches %j', (changed, expected) => {
  expect(touchedFiles(FILES, changed, (path: string) => TEXTS[path] ?? '').map(shortName)).toEqual(expected);
});

it(
  'the change is what a branch adds, the recent commits of main, or what follows a named base',
  needsProgram('git'),
  () => {
    const cwd = mkdtempSync(`${tmpdir()}/changes-`);
    onTestFinished(() => rmSync(cwd, { recursive: true }));
    const git = (...args: string[]) => {
      const author = ['-c', 'user.name=a', '-c', 'user.email=a@example.org'];
      const env = { PATH: process.env['PATH'] };
      const { status, stdout } = spawnSync('git', [...author, ...args], { cwd, env, encoding: 'utf8' });
      return status === 0 ? stdout.trim() : undefined;
    };
    const commit = (name: string) => {
      writeFileSync(`${cwd}/${name}`, '');
      git('add', name);
      git('commit', '--message', name);
    };
    expect(changedPaths(() => undefined)).toEqual([]);
    git('init', '--initial-branch=main');
    for (const name of ['a', 'b', 'c']) commit(name);
    expect(changedPaths(git)).toEqual(['b', 'c']);
    git('switch', '--create', 'topic');
    commit('d');
    writeFileSync(`${cwd}/a`, 'not committed');
    expect(changedPaths(git)).toEqual(['a', 'd']);
    expect(changedPaths(git, 'HEAD~2')).toEqual(['a', 'c', 'd']);
    expect(() => changedPaths(git, 'mian')).toThrow('E2E_BASE: "mian"');
  },
);
