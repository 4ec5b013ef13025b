// Replays Raft dialogues (files with commands and their exact expected answers) on the core, and prints the
// differences. Exit code 0: no differences; 1: some differences; 2: a file is unreadable.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { rolldown } from 'rolldown';

const root = fileURLToPath(new URL('..', import.meta.url));
const files = process.argv.slice(2);
if (files.length === 0) {
  process.stderr.write('usage: npx node scripts/raft-dialogue.mjs FILE…\n');
  process.exit(2);
}

const { replayDialogue } = await load('test/dialogues/raft/replay.ts');
const { describeDifference } = await load('test/dialogues/raft/diff.ts');

let status = 0;
for (const file of files) status = Math.max(status, replay(file));
process.exit(status);

function replay(file) {
  try {
    const differences = replayDialogue(readFileSync(file, 'utf8'));
    if (differences.length === 0) return 0;
    process.stdout.write(`--- ${file}\n${differences.map(describeDifference).join('')}`);
    return 1;
  } catch (error) {
    process.stderr.write(`${file}: ${error.message}\n`);
    return 2;
  }
}

/** Bundles a module from its sources, because `dist` has no test code. */
async function load(input) {
  const made = await rolldown({
    cwd: root,
    input,
    platform: 'node',
    logLevel: 'silent',
    transform: { target: 'node20' },
  });
  const { output } = await made.generate();
  await made.close();
  return import(`data:text/javascript,${encodeURIComponent(output[0].code)}`);
}
