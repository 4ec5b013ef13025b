import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import { describe, expect, it } from 'vitest';

import { IS_WRITING, withAnswers } from './raft/answers.test-helper.js';
import { readExchanges, type Exchange } from './raft/parse.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const FOLDER = fileURLToPath(new URL('../../testdata/service/', import.meta.url));

const files = readdirSync(FOLDER).filter((name) => name.endsWith('.txt'));

it.each(files)('%s', async (name) => {
  const text = readFileSync(`${FOLDER}${name}`, 'utf8');
  const answered = await answersTo(text, new ServiceDialogue());
  if (IS_WRITING) writeFileSync(`${FOLDER}${name}`, answered);
  else expect(answered).toBe(text);
});

const DAY_MS = 86_400_000;

/**
 * Dialogues whose output depends on the wall clock: a delay printed as a time of day, and windows that clock changes
 * reset. Those about automation print ages and times. A rollback that replaces nothing monitors the tasks that seem
 * newer than its start. A new leader takes what is left of a restart delay from the wall clock.
 */
const TIMELY = new Set([
  'leader_changes_held.txt',
  'order_chain.txt',
  'order_third.txt',
  'restart_policy.txt',
  'restart_window.txt',
  'restart_window_short.txt',
  'update_keeps_database.txt',
]);
const timeless = files.filter((name) => !TIMELY.has(name) && !/^(cron|stack|stock|versions)/.test(name));

/** Removes ages, the times in names and the exact length of outages, because they depend on the wall clock. */
function withoutAges(text: string): string {
  return text
    .replaceAll(/ for (\d+ (d|h|min|s) )+/g, ' for some time ')
    .replaceAll(/Since +Content/g, 'Since Content')
    .replaceAll(/(just now|\d+ \w+ ago) +outdated/g, 'some time ago outdated')
    .replaceAll(/swarmkit-old-[\d-]+/g, 'swarmkit-old-TIME')
    .replaceAll(/@[\da-f]{6}\b/g, '@ID')
    .replaceAll(/lasted \d\.\ds/g, 'lasted some seconds');
}

describe.each([
  ['on by a day, again and again', [DAY_MS]],
  ['back by a day, again and again', [-DAY_MS]],
  ['on and back by an hour', [DAY_MS / 24, -DAY_MS / 24]],
])('gives the same answers while the clock is set %s', (_how, jumps) => {
  it.each(timeless)('%s', async (name) => {
    const text = readFileSync(`${FOLDER}${name}`, 'utf8');
    let count = 0;
    const dialogue = new ServiceDialogue(() => jumps[count++ % jumps.length] ?? 0);
    expect(withoutAges(await answersTo(text, dialogue))).toBe(withoutAges(text));
  });
});

/** The dialogue with the current answers. */
async function answersTo(text: string, dialogue: ServiceDialogue): Promise<string> {
  const answered: Exchange[] = [];
  await dialogue.start();
  try {
    for (const exchange of readExchanges(text)) {
      answered.push({ ...exchange, expected: await dialogue.answer(exchange.text) });
    }
  } finally {
    await dialogue.stop();
  }
  return withAnswers(text, answered);
}
