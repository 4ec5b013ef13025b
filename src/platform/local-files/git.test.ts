import { execSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { beforeAll, expect, it } from 'vitest';

import { needsProgram } from '../../base/needs.test-helper.js';
import { deletedIn, ignoredIn, trackedIn } from './git.js';

let project: string;

beforeAll(() => {
  const base = mkdtempSync(`${tmpdir()}/git-`);
  project = `${base}/repository/project`;
  const commit = 'git -c user.name=a -c user.email=a@b -c commit.gpgsign=false commit -qm a';
  const script = `set -e; git init -q repository; cd repository; mkdir -p project/conf project/old; cd project
    touch 'conf/ü b' conf/first conf/second conf/third old/last 'a[1]' a1; printf 'certs/\\n*.key\\n' >.gitignore
    git add .; ${commit}; git rm -q conf/first old/last; ${commit}; git rm -q conf/second; ${commit}; git rm -q conf/third`;
  execSync(script, { cwd: base });
  return () => rmSync(base, { recursive: true });
});

it('tells what is tracked in a folder, in a missing one and of a single file', needsProgram('git'), () => {
  const tracked = ['conf', 'old', 'a[1]', '../..'].map((path) => trackedIn(`${project}/${path}`));
  expect(tracked).toEqual([new Set(['ü b']), new Set(), new Set(['']), undefined]);
});

it('tells which missing files are ignored', needsProgram('git'), () => {
  expect(ignoredIn(`${project}/conf`, ['a.key', 'b', ':c.key'])).toEqual(new Set(['a.key', ':c.key']));
  expect(ignoredIn(`${project}/certs`, ['a/b'])).toEqual(new Set(['a/b']));
  expect(ignoredIn(`${project}/a.key`, [''])).toEqual(new Set(['']));
});

it('tells which files were deleted, also with their folder', needsProgram('git'), () => {
  expect(deletedIn(`${project}/conf`)).toEqual(new Set(['first', 'second', 'third']));
  expect(deletedIn(`${project}/old`)).toEqual(new Set(['last']));
});
