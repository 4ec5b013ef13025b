import { describe, expect, test } from 'vitest';

import { create, DataLossSchema } from '../../../api/index.js';
import type { Clock } from '../../../base/index.js';
import { FakeTerminal } from '../terminal.test-helper.js';
import { Failure, Reporter } from './report.js';
import { wrap, wrapSentence } from './wrap.js';

function setUp({ columns = undefined as number | undefined, environment = {}, isVerbose = false } = {}) {
  const terminal = new FakeTerminal();
  terminal.errorColumns = columns;
  const timers = new Set<{ atMs: number; callback: () => void }>();
  let nowMs = 0;
  const clock: Clock = {
    nowMs: () => nowMs,
    monotonicMs: () => nowMs,
    setTimer(delayMs, callback) {
      const timer = { atMs: nowMs + delayMs, callback };
      timers.add(timer);
      return { cancel: () => void timers.delete(timer) };
    },
  };
  const pass = (ms: number): void => {
    nowMs += ms;
    for (const timer of timers) if (timer.atMs <= nowMs && timers.delete(timer)) timer.callback();
  };
  const report = new Reporter({ isVerbose, environment, hinted: (text) => text }, terminal, clock);
  return { terminal, report, pass, timers };
}

/** The rows that a terminal shows after this output. */
function screen(output: string): readonly string[] {
  const rows: string[] = [];
  for (const line of output.split('\n').slice(0, -1)) {
    const [, ...redraws] = line.split('\u001b[');
    for (const redraw of redraws) if (/^\d+A/.test(redraw)) rows.length -= Number.parseInt(redraw);
    rows.push(redraws.at(-1)?.replace(/^J/, '') ?? line);
  }
  return rows;
}

describe('in a pipe', () => {
  test('a step that is done again gets a second line only after a problem', async () => {
    const { terminal, report } = setUp();
    for (const problem of ['', '', 'its task has failed']) {
      await report.step({ label: 'db', state: 'running', problem });
      await report.step({ label: 'db', state: 'done', detail: 'running' });
    }
    expect(terminal.err.match(/[✔>]/g)).toEqual(['✔', '>', '✔']);
  });

  test('the time of a step does not follow a command', async () => {
    const { terminal, report, pass } = setUp();
    await report.step({ label: 'db', state: 'running' });
    pass(1_000);
    await report.step({ label: 'db', state: 'running', problem: 'it is stopped: run swarmctl stack start shop' });
    expect(terminal.err).toBe('  > db  (1s) it is stopped: run swarmctl stack start shop\n');
  });

  test('a loss is shown at once and only once, with its remedy', async () => {
    const { terminal, report } = setUp();
    const remedy = { remedy: 'to return to it', remedyCommand: 'swarmctl data restore pg --undo' };
    const loss = create(DataLossSchema, { name: 'pg', text: 'pg on h1 is left behind', ...remedy });
    await report.warnOfLosses([loss]);
    report.warn(loss.text);
    expect(terminal.err).toBe(
      'warning: pg on h1 is left behind\n  to return to it:\n    swarmctl data restore pg --undo\n',
    );
    expect(terminal.losses).toEqual([loss]);
  });

  test('a step is printed when it has ended or gone wrong, and after a long silence', async () => {
    const { terminal, report, pass, timers } = setUp();
    await report.step({ label: 'db', state: 'running' }, { label: 'worker', state: 'waiting', detail: 'waits for db' });
    pass(19_000);
    expect(terminal.err).toBe('');
    pass(1_000);
    await report.step({ label: 'db', state: 'running', detail: 'starting', problem: 'exit code 1' });
    await report.step({ label: 'db', state: 'running', detail: 'starting', problem: 'exit code 1' });
    await report.step({ label: 'db', state: 'done', detail: 'running on h1' });
    await report.step({ label: 'db', state: 'done', detail: 'running on h1' });
    await report.settle();
    expect(terminal.err.split('\n')).toEqual([
      '  > db      running (20s)',
      '  · worker  waits for db',
      '  > db      starting: exit code 1 (20s)',
      '  ✔ db      running on h1 (20s)',
      '',
    ]);
    expect(timers.size).toBe(0);
  });

  test('a transfer shows its bytes', async () => {
    const { terminal, report, pass } = setUp();
    const show = report.bytes('image', 4096n);
    await show({ kind: 'transfer', bytes: 0, isOver: false });
    pass(2_000);
    await show({ kind: 'transfer', bytes: 2048, isOver: false });
    pass(18_000);
    expect(terminal.err).toMatch(/^ {2}> image {2}2(\.0)? KiB of 4(\.0)? KiB, /);
  });

  test('warnings come at once and only once, and details need --verbose', async () => {
    const { terminal, report } = setUp();
    report.warn('no backup', { text: 'to make one', command: 'swarmctl data backup' });
    await report.detail('slot 1');
    await report.note('a \u001b[2Jnote');
    await report.result('done', { next: [{ text: 'to look', command: 'swarmctl stack ps' }] });
    report.warn('no backup');
    await report.settle();
    expect(terminal.err).toBe(
      'warning: no backup\n  to make one:\n    swarmctl data backup\na  [2Jnote\ndone\nto look:\n  swarmctl stack ps\n',
    );
  });

  test('a failure has its cause, the log, what runs, and the next step', async () => {
    const { terminal, report } = setUp();
    const logs = [{ of: 'web', lines: ['no\u0007database'] }];
    await report.failure(new Failure('web failed', { logs, standing: ['the old web runs'], next: { text: 'retry' } }));
    expect(terminal.err).toBe('swarmctl: web failed\nlast lines of web:\n  no database\nthe old web runs\nretry\n');
  });

  test.each([
    [{}, 119],
    [{ environment: { COLUMNS: '40' } }, 39],
    [{ isVerbose: true }, 199],
  ])('prose is wrapped: %j', async (options, width) => {
    const { terminal, report } = setUp(options);
    await report.note('word '.repeat(40));
    expect(terminal.err.indexOf('\n')).toBe(width);
  });
});

describe('at a terminal', () => {
  test('100 steps fit 80 by 24, with those first that need attention, and notes go above them', async () => {
    const { terminal, report } = setUp({ columns: 80, environment: { NO_COLOR: '1' } });
    const labels = Array.from({ length: 100 }, (_, at) => `s${at}`);
    await report.step(...labels.map((label) => ({ label, state: 'running' as const, detail: 'long '.repeat(30) })));
    await report.step({ label: 's0', state: 'done' }, { label: 's99', state: 'failed', detail: 'exit code 1' });
    await report.note('a note');
    const rows = screen(terminal.err);
    expect(rows).toHaveLength(21);
    expect(rows.slice(0, 2)).toEqual(['a note', '  ✘ s99  exit code 1']);
    expect(rows.at(-1)).toBe('  100 in all: 1 failed, 98 in progress, 1 done');
    expect(Math.max(...rows.map((row) => row.length))).toBe(79);
  });

  test('a redraw goes back over the rows that a narrower terminal has made of a line', async () => {
    const { terminal, report } = setUp({ columns: 160 });
    await report.step({ label: 'web', state: 'running', detail: '𠮷'.repeat(100) });
    expect(terminal.err.match(/𠮷/gu)?.length).toBeLessThan(80);
    Object.assign(terminal, { errorColumns: 80, err: '' });
    await report.step({ label: 'web', state: 'done' });
    expect(terminal.err).toContain('\u001b[2A');
  });

  test('marks have a colour', async () => {
    const { terminal, report } = setUp({ columns: 80 });
    await report.step({ label: 'web', state: 'done' });
    expect(terminal.err).toBe('\u001b[32m  ✔\u001b[0m web  done\n');
  });
});

test('a remedy begins a line, unless the sentence fits', () => {
  const sentence = 'warning: the volume of the database has no backup job: give it the label for backups';
  expect(wrapSentence(sentence, 90)).toEqual([sentence]);
  expect(wrapSentence(sentence, 70)).toEqual([
    'warning: the volume of the database has no backup job:',
    '  give it the label for backups',
  ]);
});

test('a command within prose is never broken', () => {
  expect(wrap("so run swarmctl data move 'a b' --to h2, and then deploy again", 20)).toEqual([
    'so run',
    "  swarmctl data move 'a b' --to h2,",
    '  and then deploy',
    '  again',
  ]);
});

test('a quoted key of a Compose file stays on one line', () => {
  const sentence =
    'a network cannot change: to move its services, give it "name: back_2"; to keep it, leave it as it is';
  for (let width = 20; width < sentence.length; width++) {
    expect(wrapSentence(sentence, width).join('\n')).toContain('"name: back_2"');
  }
});

test('the flags that name Compose files stay on one line', () => {
  const flags = "--file compose.yml --file 'for prod.yml'";
  for (let width = 20; width < 80; width++)
    expect(wrapSentence(`Compose has used other files, so deploy with ${flags}`, width).join('\n')).toContain(flags);
});

test('a coloured log line loses its whole sequences', async () => {
  const { terminal, report } = setUp();
  await report.failure(new Failure('failed', { logs: [{ of: 'web', lines: ['\u001b[31mERROR\u001b[0m no'] }] }));
  expect(terminal.err).toContain('\n  ERROR no\n');
});
