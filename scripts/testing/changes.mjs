// Estimates which end-to-end files a change affects. They run built programs, so their imports do not tell it all.
import { dirname, join } from 'node:path/posix';

import { shortName } from './results.mjs';

/** What counts as the change on the main branch itself. */
const RECENT_COMMITS = 20;

/** Words in the paths of sources, with the words by which test files name the same subject. */
const RELATED = new Map(
  Object.entries({
    backup: ['dump', 'restore', 'loss'],
    consensus: ['raft', 'quorum', 'durability', 'disaster'],
    data: ['database', 'volume'],
    gossip: ['overlay', 'traffic'],
    orchestrator: ['lifecycle', 'job'],
    overlay: ['network', 'traffic'],
    proxy: ['certificate', 'https', 'traefik'],
    tunnel: ['exec', 'attach'],
  }).map(([word, related]) => [singular(word), related.map(singular)]),
);

/**
 * The paths that differ from `base`. By default, that is where this branch has left the main one.
 * @param git returns the output of a command, or undefined if it fails.
 */
export function changedPaths(git, base) {
  const fork = (name) => git('merge-base', 'HEAD', name);
  if (base && fork(base) === undefined) {
    throw new Error(`E2E_BASE: "${base}" is not in the history of this clone: name a commit or a branch, or unset it`);
  }
  const head = git('rev-parse', 'HEAD');
  const forks = ['origin/main', 'main'].map(fork).filter((commit) => commit !== undefined && commit !== head);
  const recent = git('rev-list', '--first-parent', `--max-count=${RECENT_COMMITS + 1}`, 'HEAD')?.split('\n');
  const since = base ? fork(base) : (forks[0] ?? recent?.at(-1) ?? 'HEAD');
  return git('diff', '--name-only', since, '--')?.match(/.+/g) ?? [];
}

/**
 * The affected test files: first those that have changed themselves, and then by points. Each changed path shares one
 * point among the files that import it or have one of its words in their name.
 * @param read returns the text of a file.
 */
export function touchedFiles(files, changed, read) {
  const imports = new Map(files.map((file) => [file, importsOf(file, read)]));
  const points = new Map(files.map((file) => [file, changed.includes(file) ? changed.length : 0]));
  for (const path of changed) {
    const subjects = subjectsOf(path);
    const affected = files.filter(
      (file) => imports.get(file).has(path) || wordsOf(shortName(file)).some((word) => subjects.includes(word)),
    );
    for (const file of affected) points.set(file, points.get(file) + 1 / affected.length);
  }
  return files.filter((file) => points.get(file) > 0).sort((a, b) => points.get(b) - points.get(a));
}

/** Follows imports through the helpers of tests, but not through the product. */
function importsOf(file, read) {
  const found = new Set([file]);
  for (const path of found) {
    if (!path.startsWith('test/')) continue;
    for (const [, name] of read(path).matchAll(/from '(\.[^']*)\.js'/g)) found.add(join(dirname(path), `${name}.ts`));
  }
  return found;
}

function subjectsOf(path) {
  if (!/^(src|proto|examples|scripts\/package)\//.test(path) || path.includes('.test')) return [];
  // Every feature has folders such as manager and agent.
  const words = wordsOf(path.replace(/^src\/features\/([^/]+)\/[^/]+\//, '$1/'));
  return words.flatMap((word) => [word, ...(RELATED.get(word) ?? [])]);
}

function wordsOf(path) {
  return path.split(/[^a-z\d]+/).map(singular);
}

function singular(word) {
  return word.replace(/s$/, '');
}
