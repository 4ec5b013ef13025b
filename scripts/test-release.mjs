// Runs all tests that have not yet passed on this commit: `npm run test:release -- [--status] [PART…]`.
import { appendFileSync, mkdirSync, rmSync } from 'node:fs';

import { onInterrupt, runChild } from './children.mjs';
import { currentCommit } from './commit.mjs';
import { fail, root, say } from './steps.mjs';
import { filesOf } from './testing/files.mjs';
import { installFor } from './testing/install.mjs';
import { pendingFiles, pendingParts, report, runParts } from './testing/release.mjs';
import { readLines } from './testing/results.mjs';

const DIRECTORY = `${root}.tmp/release`;
const LOG = `${DIRECTORY}/parts.jsonl`;
/** Variables that would narrow the tests. */
const NARROWING = /^((SIM|FOLDER|DATA|SOAK|E2E|DIALOGUE|CUT|BUSY)_|APPLICATIONS$)/;

const { commit } = currentCommit();
/** Each commit has new seeds, but a second attempt cannot pass by drawing others. */
const seed = String(Number.parseInt(commit, 16));

const PARTS = {
  check: () => succeeds('npm', ['run', '--silent', 'check']),
  unit: () => tests('unit'),
  e2e: () => tests('e2e'),
  setups: () => tests('setups'),
  sim: () => script('sim.mjs', ['--first', seed]),
  chaos: () => script('chaos.mjs', ['--seed', seed]),
  machine: () => tests('machine', '--bail=1'),
  kernel: () => tests('kernel'),
  vm: async () => (await succeeds('npm', ['run', '--silent', 'package'])) && tests('vm', '--bail=1'),
  soak: () => tests('soak'),
};

const all = Object.keys(PARTS);
const named = process.argv.slice(2).filter((word) => word !== '--status');
const unknown = named.find((name) => !all.includes(name));
if (unknown !== undefined) fail(`there is no part "${unknown}"; allowed: ${all.join(', ')}, and the flag --status`);
if (commit === '') fail('results are recorded for a commit: run this in a git clone');

const pending = () => pendingParts(named.length === 0 ? all : named, readLines(LOG), commit);
if (!process.argv.includes('--status')) await runPending();
finish();
process.exitCode = pending().length === 0 ? 0 : 1;

async function runPending() {
  if (commit.endsWith('.changed')) fail('results are recorded for a commit: commit or stash your changes first');
  mkdirSync(DIRECTORY, { recursive: true });
  onInterrupt(finish);
  await installFor(pending().map((part) => (part === 'chaos' ? 'e2e' : part)));
  await runParts(pending(), commit, {
    run: (part) => {
      say(`running ${part} on ${commit}`);
      return PARTS[part]();
    },
    append: (entry) => appendFileSync(LOG, `\n${JSON.stringify(entry)}`),
    currentCommit: () => currentCommit().commit,
    nowMs: Date.now,
  }).catch((error) => say(error.message));
}

function finish() {
  // Files that have passed in a changed checkout prove nothing about the commit.
  if (currentCommit().commit !== commit) for (const part of pending()) rmSync(journalOf(part), { force: true });
  process.stdout.write(`\n${report(all, readLines(LOG), commit)}\n`);
}

function journalOf(project) {
  return `${DIRECTORY}/${commit}-${project}.jsonl`;
}

function tests(project, ...flags) {
  const files = filesOf(project);
  const rest = pendingFiles(files, readLines(journalOf(project)));
  if (rest.length < files.length) say(`${files.length - rest.length} of ${files.length} files have passed already`);
  return script('test.mjs', [project, ...flags, ...rest], { TEST_JOURNAL: journalOf(project) });
}

/** Not through npm, which does not wait for a script's clean-up after Ctrl-C. */
function script(name, args, env) {
  return succeeds(process.execPath, [`scripts/${name}`, ...args], env);
}

async function succeeds(command, args, more = {}) {
  const inherited = Object.entries(process.env).filter(([name]) => !NARROWING.test(name));
  const env = { ...Object.fromEntries(inherited), CI: 'true', ...more };
  const options = { cwd: root, env, stdio: ['ignore', 'inherit', 'inherit'], stopTimeoutMs: 120_000 };
  return (await runChild(command, args, options)).status === 0;
}
