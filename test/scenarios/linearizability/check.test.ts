import { describe, expect, it } from 'vitest';
import { checkByKey, checkHistory } from './check.js';
import { HistoryRecorder, historyUntil, type Operation } from './history.js';
import { minimalViolation, printHistory } from './minimal-violation.js';
import type { Model } from './model.js';
import { VERSIONED_OBJECT, type ObjectInput, type ObjectOutput } from './versioned-object.js';

type RegisterInput = { readonly put: number } | 'get' | { readonly from: number; readonly to: number };

/** A number with read, write and compare-and-set: the usual model in publications. */
const REGISTER: Model<number, RegisterInput, number | 'ok' | 'no'> = {
  initial: 0,
  step(state, input, output) {
    if (input === 'get') return output === state ? state : undefined;
    if ('put' in input) return input.put;
    if (output === 'no') return state === input.from ? undefined : state;
    return state === input.from ? input.to : undefined;
  },
  identify: String,
  changesNothing: (input, output) => input === 'get' || output === 'no',
};

/** `[client, input, output, invoked, returned]`. Without the last two, the result is unknown. */
type Row<Input, Output> = readonly [number, Input, Output | undefined, number, number?];

function history<Input, Output>(...rows: readonly Row<Input, Output>[]): Operation<Input, Output>[] {
  return rows.map(([client, input, output, invoked, returned]) => ({
    key: 'k',
    client,
    input,
    invoked,
    ...(output === undefined || returned === undefined ? {} : { output, returned }),
  }));
}

const register = (...rows: readonly Row<RegisterInput, number | 'ok' | 'no'>[]): string =>
  checkHistory(REGISTER, history(...rows)).verdict;

const object = (...rows: readonly Row<ObjectInput, ObjectOutput>[]): string =>
  checkHistory(VERSIONED_OBJECT, history(...rows)).verdict;

describe('a register', () => {
  it('is linearizable without operations', () => {
    expect(register()).toBe('linearizable');
  });

  it.each([
    [
      'reads during a write see the old or the new value',
      [
        [0, { put: 100 }, 'ok', 0, 100],
        [1, 'get', 100, 25, 75],
        [2, 'get', 0, 30, 60],
      ],
    ],
    [
      'operations that overlap in a chain',
      [
        [0, { put: 1 }, 'ok', 0, 10],
        [1, { put: 2 }, 'ok', 5, 15],
        [2, 'get', 2, 12, 20],
        [3, 'get', 1, 8, 13],
      ],
    ],
    [
      'a compare-and-set that must come before a write asked for earlier',
      [
        [0, { put: 7 }, 'ok', 0, 10],
        [1, { from: 0, to: 3 }, 'ok', 1, 2],
        [2, 'get', 3, 3, 4],
        [2, 'get', 7, 5, 6],
      ],
    ],
    [
      'a write of unknown outcome that shows only much later',
      [
        [0, { put: 5 }, undefined, 0],
        [1, 'get', 0, 10, 11],
        [1, 'get', 0, 20, 21],
        [1, 'get', 5, 30, 31],
      ],
    ],
    [
      'a write of unknown outcome that never shows',
      [
        [0, { put: 5 }, undefined, 0],
        [1, 'get', 0, 10, 11],
      ],
    ],
    [
      'two that end and begin at the same moment',
      [
        [0, { put: 1 }, 'ok', 0, 5],
        [1, 'get', 0, 5, 9],
      ],
    ],
  ] satisfies [string, Row<RegisterInput, number | 'ok' | 'no'>[]][])('allows %s', (_, rows) => {
    expect(register(...rows)).toBe('linearizable');
  });

  it.each([
    [
      'a value that disappears again while its write is in progress',
      [
        [0, { put: 200 }, 'ok', 0, 100],
        [1, 'get', 200, 10, 30],
        [2, 'get', 0, 40, 90],
      ],
    ],
    [
      'a stale read after the answer to a write',
      [
        [0, { put: 1 }, 'ok', 0, 1],
        [1, 'get', 0, 2, 3],
      ],
    ],
    ['a value that nobody wrote', [[0, 'get', 9, 0, 1]]],
    [
      'two compare-and-sets that both won',
      [
        [0, { from: 0, to: 1 }, 'ok', 0, 10],
        [1, { from: 0, to: 2 }, 'ok', 0, 10],
      ],
    ],
    [
      'a compare-and-set that lost without a rival',
      [
        [0, { put: 4 }, 'ok', 0, 1],
        [1, { from: 4, to: 5 }, 'no', 2, 3],
      ],
    ],
    [
      'two readers that see two writes in different order',
      [
        [0, { put: 1 }, 'ok', 0, 100],
        [1, { put: 2 }, 'ok', 0, 100],
        [2, 'get', 1, 10, 20],
        [2, 'get', 2, 30, 40],
        [3, 'get', 2, 10, 20],
        [3, 'get', 1, 30, 40],
      ],
    ],
    [
      'a write of unknown outcome that shows twice with another between',
      [
        [0, { put: 5 }, undefined, 0],
        [1, 'get', 5, 1, 2],
        [1, { put: 6 }, 'ok', 3, 4],
        [1, 'get', 5, 5, 6],
      ],
    ],
    [
      'a value seen before its write was asked for',
      [
        [1, 'get', 5, 1, 2],
        [0, { put: 5 }, undefined, 3],
      ],
    ],
  ] satisfies [string, Row<RegisterInput, number | 'ok' | 'no'>[]][])('refuses %s', (_, rows) => {
    expect(register(...rows)).toBe('violated');
  });
});

describe('a versioned object', () => {
  const DONE = { kind: 'done' } as const;
  const READ = { kind: 'read' } as const;
  const found = (value: string, version: number): ObjectOutput => ({ kind: 'found', value, version });
  const create = (value: string): ObjectInput => ({ kind: 'create', value });
  const update = (version: number, value: string): ObjectInput => ({ kind: 'update', version, value });
  const remove = { kind: 'remove' } as const;

  it.each([
    [
      'its life',
      [
        [0, READ, { kind: 'absent' }, 0, 1],
        [0, create('a'), DONE, 2, 3],
        [0, create('b'), { kind: 'exists' }, 4, 5],
        [0, READ, found('a', 10), 6, 7],
        [0, update(10, 'b'), DONE, 8, 9],
        [0, update(10, 'c'), { kind: 'conflict' }, 10, 11],
        [0, READ, found('b', 14), 12, 13],
        [0, remove, DONE, 14, 15],
        [0, remove, { kind: 'absent' }, 16, 17],
        [0, update(14, 'd'), { kind: 'absent' }, 18, 19],
        [0, create('e'), DONE, 20, 21],
        [0, READ, found('e', 20), 22, 23],
      ],
    ],
    [
      'an update of unknown outcome that makes another lose',
      [
        [0, create('a'), DONE, 0, 1],
        [0, READ, found('a', 10), 2, 3],
        [0, update(10, 'b'), undefined, 4],
        [1, update(10, 'c'), { kind: 'conflict' }, 5, 6],
        [1, READ, found('b', 11), 7, 8],
      ],
    ],
    [
      'a removal of unknown outcome',
      [
        [0, create('a'), DONE, 0, 1],
        [0, remove, undefined, 2],
        [1, READ, found('a', 3), 3, 4],
        [1, READ, { kind: 'absent' }, 5, 6],
        [1, create('b'), DONE, 7, 8],
      ],
    ],
  ] satisfies [string, Row<ObjectInput, ObjectOutput>[]][])('allows %s', (_, rows) => {
    expect(object(...rows)).toBe('linearizable');
  });

  it.each([
    [
      'two updates of one version',
      [
        [0, create('a'), DONE, 0, 1],
        [0, READ, found('a', 10), 2, 3],
        [0, update(10, 'b'), DONE, 4, 9],
        [1, update(10, 'c'), DONE, 4, 9],
      ],
    ],
    [
      'an acknowledged creation that is gone',
      [
        [0, create('a'), DONE, 0, 1],
        [1, READ, { kind: 'absent' }, 2, 3],
      ],
    ],
    [
      'an update by an outdated version',
      [
        [0, create('a'), DONE, 0, 1],
        [0, READ, found('a', 10), 2, 3],
        [0, update(10, 'b'), DONE, 4, 5],
        [0, update(10, 'c'), DONE, 6, 7],
      ],
    ],
    [
      'a version that goes back',
      [
        [0, create('a'), DONE, 0, 1],
        [0, READ, found('a', 10), 2, 3],
        [0, update(10, 'b'), DONE, 4, 5],
        [0, READ, found('b', 9), 6, 7],
      ],
    ],
    [
      'a version that changes by itself',
      [
        [0, create('a'), DONE, 0, 1],
        [0, READ, found('a', 10), 2, 3],
        [0, READ, found('a', 11), 4, 5],
      ],
    ],
    [
      'a refusal of the version that it has',
      [
        [0, create('a'), DONE, 0, 1],
        [0, READ, found('a', 10), 2, 3],
        [0, update(10, 'b'), { kind: 'conflict' }, 4, 5],
      ],
    ],
    [
      'two that both made it',
      [
        [0, create('a'), DONE, 0, 9],
        [1, create('b'), DONE, 0, 9],
      ],
    ],
    ['something made where it is, refused where it is not', [[0, create('a'), { kind: 'exists' }, 0, 1]]],
    [
      'something removed that comes back',
      [
        [0, create('a'), DONE, 0, 1],
        [0, remove, DONE, 2, 3],
        [0, READ, found('a', 5), 4, 5],
      ],
    ],
  ] satisfies [string, Row<ObjectInput, ObjectOutput>[]][])('refuses %s', (_, rows) => {
    expect(object(...rows)).toBe('violated');
  });
});

describe('a search', () => {
  /** Overlapping writes and reads, followed by an impossible read. */
  const hard = (writers: number): Operation<RegisterInput, number | 'ok' | 'no'>[] =>
    history<RegisterInput, number | 'ok' | 'no'>(
      ...Array.from({ length: writers }, (_, at) => [at, { put: at }, 'ok', 0, 1_000] as const),
      ...Array.from({ length: writers }, (_, at) => [at, 'get', at, 0, 1_000] as const),
      [99, 'get', -1, 1_001, 1_002],
    );

  it('is undecided if it reaches its limit', () => {
    expect(checkHistory(REGISTER, hard(12), { stepsMax: 10_000 })).toEqual({ verdict: 'undecided', steps: 10_000 });
    expect(checkHistory(REGISTER, hard(3)).verdict).toBe('violated');
  });

  it('never repeats a state with the same completed operations', () => {
    // Without the cache, 10 overlapping writes alone would have 10! orders.
    const { verdict, steps } = checkHistory(
      REGISTER,
      history<RegisterInput, number | 'ok' | 'no'>(
        ...Array.from({ length: 10 }, (_, at) => [at, { put: at % 2 }, 'ok', 0, 1_000] as const),
        [99, 'get', 7, 1_001, 1_002],
      ),
    );
    expect(verdict).toBe('violated');
    expect(steps).toBeLessThan(50_000);
  });

  it('checks each key separately', () => {
    const operations = ['a', 'b'].flatMap((key) =>
      history<RegisterInput, number | 'ok' | 'no'>(
        [0, { put: 1 }, 'ok', 0, 1],
        [0, 'get', key === 'a' ? 1 : 0, 2, 3],
      ).map((operation) => ({ ...operation, key })),
    );
    expect(checkByKey(REGISTER, operations).map(({ key, verdict }) => [key, verdict])).toEqual([
      ['a', 'linearizable'],
      ['b', 'violated'],
    ]);
  });
});

describe('a violation', () => {
  it('is shown without unrelated operations', () => {
    const operations = history<RegisterInput, number | 'ok' | 'no'>(
      [0, { put: 1 }, 'ok', 0, 1],
      [1, 'get', 1, 2, 3],
      [0, { from: 5, to: 6 }, 'no', 4, 5],
      [1, 'get', 0, 6, 7],
      [2, { put: 3 }, 'ok', 6, 20],
      [1, 'get', 3, 21, 22],
      [1, { put: 4 }, 'ok', 23, 24],
    );
    const shown = minimalViolation(REGISTER, operations);
    expect(printHistory(shown).split('\n')).toEqual([
      '[     0 …      1] client 0: {"put":1} → "ok"',
      '[     6 …      7] client 1: "get" → 0',
      '[     6 …       ] client 2: {"put":3} → unknown',
    ]);
  });

  it('is shown without results that came later', () => {
    const [first] = historyUntil(history<RegisterInput, number>([0, { put: 1 }, 1, 3, 9]), 5);
    expect(first).toEqual({ key: 'k', client: 0, input: { put: 1 }, invoked: 3 });
    expect(historyUntil(history<RegisterInput, number>([0, { put: 1 }, 1, 3, 9]), 2)).toEqual([]);
  });
});

describe('a recorder', () => {
  it('stores calls and results in one order, and unknown results as missing', () => {
    const recorder = new HistoryRecorder<RegisterInput, number>();
    const first = recorder.begin(0, 'a', { put: 1 });
    const second = recorder.begin(1, 'a', 'get');
    const third = recorder.begin(2, 'b', 'get');
    recorder.begin(3, 'b', 'get').forget();
    second.end(0);
    third.end(undefined);
    first.end(1);
    expect(recorder.history).toEqual([
      { key: 'a', client: 0, input: { put: 1 }, invoked: 1, output: 1, returned: 6 },
      { key: 'a', client: 1, input: 'get', invoked: 2, output: 0, returned: 5 },
      { key: 'b', client: 2, input: 'get', invoked: 3 },
    ]);
  });
});
