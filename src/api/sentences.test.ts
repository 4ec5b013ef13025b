import { globSync, readFileSync } from 'node:fs';

import { describe, expect, it } from 'vitest';

import { create, PlannedStep_Cause, PlannedStepSchema } from './index.js';
import { CAUSE_SENTENCES, withDetail } from './sentences.js';

const { NO_CAUSE, NEW_DATA, NEW_LABELS, JOB_RUNS_AGAIN, HAS_COMPLETED, IS_RETRIED, STARTS_AGAIN } = PlannedStep_Cause;

describe('a planned step', () => {
  it.each([
    ['', NO_CAUSE, []],
    ['new data', NEW_DATA, []],
    ['new data; warning: it is empty; so it stays', NEW_DATA, ['it is empty; so it stays']],
    ['new labels', NEW_LABELS, []],
    ['the job runs again', JOB_RUNS_AGAIN, []],
    ['it has completed, and does not run again', HAS_COMPLETED, []],
    ['it has failed, and is retried', IS_RETRIED, []],
    ['it is stopped, and starts again', STARTS_AGAIN, []],
    ['warning: it keeps its old labels', NO_CAUSE, ['it keeps its old labels']],
  ])('has the detail "%s"', (detail, cause, warnings) => {
    const sent = withDetail(create(PlannedStepSchema, { cause, reason: CAUSE_SENTENCES[cause], warnings }));
    expect(sent.detail).toBe(detail);
  });
});

/** A string or a pattern that begins with a word and a space. */
const WORDS = String.raw`(?:['\x60]|/[\^(]*)[a-zA-Z]+:? [a-zA-Z(']`;
const SEARCH = String.raw`\.(?:startsWith|endsWith|includes|indexOf|match|replace|replaceAll|split)\(`;
/** The fields in which a leader sends sentences. */
const PROSE = String.raw`\b(?:detail|reason|summary|risk|obstacle|step)\??`;

const READS_PROSE = new RegExp(
  String.raw`${PROSE}(?:${SEARCH}| [=!]== )${WORDS}|${WORDS}.*/\w*\.(?:test|exec)\((?:\w+\.)?${PROSE}\)`,
);
const READS_WORDS = new RegExp(String.raw`${SEARCH}(?:${WORDS}|'[A-Z]{3,}')|/\W*warning.*/\w*\.(?:test|exec)\(`);

/** The code that shows what a leader has sent. */
const RENDERERS = 'src/{cli/swarmctl/{stack,render,service,nouns,pages},client/text,features/deployments/client}/*.ts';

function linesThat(pattern: RegExp, files: string): readonly string[] {
  return globSync(files)
    .filter((file) => !/\.(test|test-helper|gen)\.ts$|\/gen\/|api\/sentences/.test(file))
    .flatMap((file) =>
      readFileSync(file, 'utf8')
        .split('\n')
        .flatMap((line) => (pattern.test(line) ? `${file}: ${line.trim()}` : [])),
    );
}

describe("the words of a leader's sentences", () => {
  it('are read by no other file', () => {
    expect([
      ...linesThat(READS_PROSE, 'src/{api,specs,features,client,cli,dashboard}/**/*.ts'),
      ...linesThat(READS_WORDS, RENDERERS),
    ]).toEqual([]);
  });

  it('begin with no prefix that stands for a field of a restore, a move or an assignment', () => {
    const senders = 'src/features/{backups/{manager,model},data/manager}/*.ts';
    expect(linesThat(/['"`]warning: /, senders)).toEqual([]);
  });

  it.each([
    "steps.filter(({ detail }) => detail.startsWith('new data'))",
    "detail === 'the job runs again'",
    '/warning: (.*)/s.exec(detail)',
    "text.replace(/update paused due to/, '')",
    "Number(a.includes('DOWN'))",
  ])('would be found in %s', (line) => {
    expect(READS_PROSE.test(line) || READS_WORDS.test(line)).toBe(true);
  });
});
