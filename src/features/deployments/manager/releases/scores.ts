// The scores of a release: whether its tasks fail more often than the old ones, and whether they are slower.
import { Release_Symptom } from '../../../../api/index.js';
import { NO_EVIDENCE, scored, type Sample, type Score } from '../../../proxy/model/evidence.js';

const { ERRORS, SLOWNESS } = Release_Symptom;

/** A task may be slow for this long after its start, while it fills its caches. */
export const WARM_UP_MS = 30_000;

/** The key of the one score that all new tasks share, unless sessions are sticky. */
const ALL_TASKS = '';

export interface Tally {
  readonly requests: number;
  readonly errors: number;
  readonly slow: number;
}

export const NO_REQUESTS: Tally = { requests: 0, errors: 0, slow: 0 };

/** A task that gets requests, with those that it has answered since the last look. */
export interface CountedTask {
  readonly id: string;
  readonly isNew: boolean;
  readonly uptimeMs: number;
  readonly tally: Tally;
}

/** The symptoms that requests can show. */
export type Measure = typeof ERRORS | typeof SLOWNESS;
export const MEASURES: readonly Measure[] = [ERRORS, SLOWNESS];

/** For each measure: the scores, by task id or under `ALL_TASKS`. */
export type Scores = Readonly<Record<Measure, ReadonlyMap<string, Score>>>;

export const NO_SCORES: Scores = { [ERRORS]: new Map(), [SLOWNESS]: new Map() };

/** One period in which both versions have served. */
export interface Round {
  readonly tasks: readonly CountedTask[];
  readonly shareOfNew: number;
  readonly isSticky: boolean;
  readonly floor: number;
  readonly monotonicMs: number;
}

export function scoresAfter(scores: Scores, round: Round): Scores {
  const isWarm = round.tasks.every(({ uptimeMs }) => uptimeMs >= WARM_UP_MS);
  return {
    [ERRORS]: measured(scores[ERRORS], ERRORS, round),
    [SLOWNESS]: isWarm ? measured(scores[SLOWNESS], SLOWNESS, round) : scores[SLOWNESS],
  };
}

/**
 * The score that decides. With sticky sessions, one client can keep sending a broken request to the same task. So each
 * new task then has its own score, and the second highest decides.
 */
export function decidingScore(scores: Scores, measure: Measure): number {
  const values = [...scores[measure].values()].map(({ value }) => value).sort((a, b) => b - a);
  return (scores[measure].has(ALL_TASKS) ? values[0] : values[1]) ?? 0;
}

/** The highest score of any task. It holds a release, also where one task alone cannot fail it. */
export function highestOf(scores: Scores): number {
  return Math.max(0, ...MEASURES.flatMap((measure) => [...scores[measure].values()].map(({ value }) => value)));
}

export function limitedTo(scores: Scores, most: number): Scores {
  const limited = (measure: Measure): ReadonlyMap<string, Score> =>
    new Map([...scores[measure]].map(([key, score]) => [key, { ...score, value: Math.min(most, score.value) }]));
  return { [ERRORS]: limited(ERRORS), [SLOWNESS]: limited(SLOWNESS) };
}

export function sumOfTallies(tallies: readonly Tally[]): Tally {
  const sum = (field: keyof Tally): number => tallies.reduce((total, tally) => total + tally[field], 0);
  return { requests: sum('requests'), errors: sum('errors'), slow: sum('slow') };
}

export function sampleOf({ requests, errors, slow }: Tally, measure: Measure): Sample {
  return { requests, bad: measure === ERRORS ? errors : slow };
}

function measured(scores: ReadonlyMap<string, Score>, measure: Measure, round: Round): ReadonlyMap<string, Score> {
  const { tasks, shareOfNew, isSticky, floor, monotonicMs } = round;
  const sampleIn = (some: readonly CountedTask[]): Sample =>
    sampleOf(sumOfTallies(some.map(({ tally }) => tally)), measure);
  const ofOld = sampleIn(tasks.filter(({ isNew }) => !isNew));
  const newTasks = tasks.filter(({ isNew }) => isNew);
  const groups = Map.groupBy(newTasks, ({ id }) => (isSticky ? id : ALL_TASKS));
  const shareOfGroup = shareOfNew / groups.size;
  const share = shareOfGroup / (shareOfGroup + 1 - shareOfNew);
  // Until requests show otherwise, all sticky sessions may be on the new task.
  const first = { ...NO_EVIDENCE, share: isSticky ? 1 : share };
  return new Map(
    [...groups].map(([key, group]) => [
      key,
      scored(scores.get(key) ?? first, { ofNew: sampleIn(group), ofOld, share, floor }, monotonicMs),
    ]),
  );
}
