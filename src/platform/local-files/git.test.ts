import { execSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { beforeAll, expect, it } from 'vitest';

import { needsProgram } from '../../base/needs.test-helper.js';
import { hashesOfFiles } from '../../features/adoption/model/digests.js';
import { deletedIn, ignoredIn, trackedIn, versionsIn } from './git.js';
import { treeAt } from './tree.js';

let project: string;

beforeAll(() => {
  const base = mkdtempSync(`${tmpdir()}/git-`);
  project = `${base}/repository/project`;
  const commit = 'git -c user.name=a -c user.email=a@b -c commit.gpgsign=false commit -qm a';
  const script = `set -e; git init -q repository; cd repository; mkdir -p project/conf project/old; cd project
    touch 'conf/ü b' conf/first conf/second conf/third old/last 'a[1]' a1; printf 'certs/\\n*.key\\n' >.gitignore
    echo 1 >rates; git add .; ${commit}; echo 2 >rates; git add rates; git rm -q conf/first old/last; ${commit}; git rm -q conf/second; ${commit}; git rm -q conf/third`;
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

it('knows the contents that a file has had by the hashes that a node sends', needsProgram('git'), () => {
  const path = `${project}/rates`;
  const isKnown = (text: string) => {
    writeFileSync(path, text);
    return versionsIn(path).has(hashesOfFiles((isLeftOut) => treeAt(path, isLeftOut))?.get('') ?? '');
  };
  expect(['1\n', '2\n', '3\n'].map(isKnown)).toEqual([true, true, false]);
});
