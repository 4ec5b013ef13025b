import { mkdirSync, mkdtempSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { treeAt } from '../../../platform/local-files/tree.js';
import { contextFiles } from './build-context.js';

/** @param entries paths, and `link>target`. */
function makeContext(entries: string): string {
  const directory = mkdtempSync(`${tmpdir()}/context-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const entry of entries.split(' ')) {
    const [path, target] = entry.split('>');
    mkdirSync(dirname(`${directory}/${path}`), { recursive: true });
    if (target === undefined) writeFileSync(`${directory}/${path}`, '');
    else symlinkSync(target, `${directory}/${path}`);
  }
  return directory;
}

function listed(directory: string, ignoreList: string, sources = '.'): string | undefined {
  const files = contextFiles({ treeAt }, { directory, ignoreList, sources: sources.split(' ') });
  return files?.flatMap(({ kind, path }) => (kind === 'folder' ? [] : path)).join(' ');
}

it.each([
  ['*.log', 'b/a.log b/c/d logs'],
  ['**/*.log\r\n# logs\r\n /b/c/ ', 'logs'],
  ['b\n!b/c', 'a.log b/c/d logs'],
  ['*\n!**/d', 'b/c/d'],
  ['b\n!b/c\nb', 'a.log b/c/d logs'],
  ['*\n!b\nb/c', 'b/a.log'],
  ['*\n![^x].log\na.log', 'b/a.log b/c/d logs'],
  ['[a-c].log\n[z-a]', 'b/a.log b/c/d logs'],
  ['logs/**\n.\nA.LOG\n../b', 'a.log b/a.log b/c/d logs'],
  ['a.log\n\ufefflogs', 'b/a.log b/c/d logs'],
  ['?.lo[gx]', 'b/a.log b/c/d logs'],
  ['[^x].log\n**.log', 'a.log b/a.log b/c/d logs'],
  ['*\n![^x].log', 'a.log b/a.log b/c/d logs'],
])('leaves out only what the list %j certainly ignores', (list, wanted) => {
  expect(listed(makeContext('a.log b/a.log b/c/d logs'), list)).toBe(wanted);
});

it.each([
  ['./src/ package*.json', 'package-lock.json src/link src/main'],
  ['/SRC/main', 'src/main'],
  ['current', 'README current package-lock.json src/link src/main'],
  ['current/main', 'README current package-lock.json src/link src/main'],
  ['src/l*', 'README current package-lock.json src/link src/main'],
])('lists what the sources %j can reach, also through links', (sources, wanted) => {
  expect(listed(makeContext('README package-lock.json src/main src/link>../README current>src'), '', sources)).toBe(
    wanted,
  );
});

it('lists of .git only what is the same in every clone', () => {
  const directory = makeContext('.git/HEAD .git/index .git/logs/HEAD .git/objects/x .git/refs/heads/logs index');
  expect(listed(directory, '')).toBe('.git/HEAD .git/refs/heads/logs index');
});

it('gives up on a missing context and on a huge file, unless that is ignored', () => {
  const directory = makeContext('huge small');
  truncateSync(`${directory}/huge`, 2 ** 29);
  expect(listed(`${directory}/missing`, '')).toBeUndefined();
  expect(listed(directory, '')).toBeUndefined();
  expect(listed(directory, 'huge')).toBe('small');
});
