import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const cwd = fileURLToPath(new URL('..', import.meta.url));

/**
 * The current commit, with `.changed` if files differ from it. Empty without git, or if this directory belongs to
 * another repository.
 */
export function currentCommit() {
  const commit = git('rev-parse', '--short=7', 'HEAD');
  if (commit === undefined || git('rev-parse', '--show-cdup') !== '') return { commit: '', time: '' };
  const changed = git('status', '--porcelain', '--untracked-files=no') === '' ? '' : '.changed';
  return { commit: `${commit}${changed}`, time: git('log', '-1', '--format=%cI') };
}

/** The output of git; undefined if it fails. */
export function git(...args) {
  const { status, stdout } = spawnSync('git', args, { cwd, encoding: 'utf8' });
  return status === 0 ? stdout.trim() : undefined;
}
