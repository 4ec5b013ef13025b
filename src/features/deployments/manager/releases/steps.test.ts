import { describe, expect, it } from 'vitest';

import { Release_Symptom } from '../../../../api/index.js';
import type { SeededRandom } from '../../../../sim/index.js';
import { simulateRelease, type Outcome, type Request, type Setting } from './release-model.test-helper.js';

const { ERRORS, SLOWNESS } = Release_Symptom;

const RATES = [1, 10, 100];
const PLAIN = [1, 3].flatMap((replicas) => RATES.map((rate) => ({ rate, replicas })));
const STICKY = RATES.map((rate) => ({ rate, replicas: 3, isSticky: true }));

type Application = Setting['application'];

function outcomesOf(setting: Setting, count: number): readonly Outcome[] {
  return Array.from({ length: count }, (_, seed) => simulateRelease(setting, seed));
}

function percentile95(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length * 0.95)] ?? NaN;
}

function failing(fails: (random: SeededRandom) => (request: Request) => boolean): Application {
  return (random) => {
    const isError = fails(random);
    return (request) => (isError(request) ? 'error' : 'good');
  };
}

const bad = (share: number) => failing((random) => (request) => request.isNew && random.float() < share);

/** It begins within the first half minute, and lasts from 5 to 60 s. */
function incident(answer: 'error' | 'slow'): Application {
  return (random) => {
    const fromMs = 30_000 * random.float() + (answer === 'slow' ? 40_000 : 0);
    const untilMs = fromMs + 5_000 + 55_000 * random.float();
    return ({ atMs }) => (atMs >= fromMs && atMs < untilMs ? answer : 'good');
  };
}

/** One request in every 2 to 10 is for a broken URL. */
const retryingClient = failing((random) => {
  const period = 2 + (random.uint32() % 9);
  return ({ number }) => number % period === 0;
});

describe('a bad release', () => {
  it.each(
    [1 / 3, 1].flatMap((share) => PLAIN.map((setting) => ({ ...setting, share, percent: Math.round(100 * share) }))),
  )(
    'that fails $percent % at $rate a second with $replicas replicas is undone within 100 errors',
    ({ share, ...setting }) => {
      const outcomes = outcomesOf({ ...setting, background: 0.01, application: bad(share) }, 200);
      expect(new Set(outcomes.map(({ release }) => release.failure))).toEqual(new Set([ERRORS]));
      expect(percentile95(outcomes.map(({ harmed }) => harmed))).toBeLessThanOrEqual(100);
    },
  );

  it.each(STICKY)('with sticky sessions at $rate a second is undone', (setting) => {
    const outcomes = outcomesOf({ ...setting, background: 0.01, application: bad(1 / 3), lastMs: 900_000 }, 50);
    expect(new Set(outcomes.map(({ release }) => release.failure))).toEqual(new Set([ERRORS]));
    expect(percentile95(outcomes.map(({ harmed }) => harmed))).toBeLessThanOrEqual(setting.rate === 10 ? 350 : 250);
  });

  it.each(PLAIN)('that is slow at $rate a second with $replicas replicas is undone', (setting) => {
    const application: Application = (random) => (request) =>
      request.isNew && random.float() < 1 / 3 ? 'slow' : 'good';
    const outcomes = outcomesOf({ ...setting, background: 0.01, application }, 25);
    expect(new Set(outcomes.map(({ release }) => release.failure))).toEqual(new Set([SLOWNESS]));
  });

  it.each(PLAIN)(
    'that begins to fail after five minutes, at $rate a second with $replicas replicas, is undone',
    (setting) => {
      const application = failing(
        (random) => (request) => request.isNew && request.atMs > 300_000 && random.float() < 1 / 3,
      );
      const outcomes = outcomesOf({ ...setting, background: 0.01, application }, 10);
      expect(new Set(outcomes.map(({ release }) => release.failure))).toEqual(new Set([ERRORS]));
    },
  );
});

describe('a sound release', () => {
  const coldStart: Application = () => (request) => (request.uptimeMs < 25_000 ? 'slow' : 'good');
  it.each([
    ['steady errors', PLAIN, 0.1, bad(0)],
    ['an outage', PLAIN, 0.01, incident('error')],
    ['a slow database', PLAIN, 0.01, incident('slow')],
    ['slow starts', PLAIN, 0.01, coldStart],
    ['a client that retries a broken URL', PLAIN, 0, retryingClient],
    ['sticky sessions and an outage', STICKY, 0.01, incident('error')],
    ['a sticky client that retries a broken URL', STICKY, 0, failing(() => (request) => request.session === 0)],
  ])('with %s is undone at most once in 1,000', { timeout: 120_000 }, (_what, settings, background, application) => {
    const count = Math.ceil(1_000 / settings.length);
    const outcomes = settings.flatMap((one) => outcomesOf({ ...one, background, application, lastMs: 100_000 }, count));
    expect(outcomes.filter(({ release }) => release.failure).length).toBeLessThanOrEqual(1);
  });

  it.each(RATES)('replaces its one task within 3 s of its start, at %d requests a second', (rate) => {
    const outcomes = outcomesOf({ rate, replicas: 1, background: 0, application: bad(0), lastMs: 0 }, 50);
    expect(Math.max(...outcomes.map(({ delayMs }) => delayMs))).toBeLessThanOrEqual(3_000);
  });
});
