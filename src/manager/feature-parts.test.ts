import assert from 'node:assert';

import { describe, expect, it } from 'vitest';

import { Control, LogBroker, Logs } from '../api/index.js';
import { consume, featureLog, refusal, SILENT_LOGGER, Supervisor, toSwarmError } from '../base/index.js';
import { SimClock } from '../sim/index.js';
import { reportingBugs } from './feature-parts.js';

describe.each([
  ['a type error', new TypeError('x'), ['data']],
  ['a broken invariant', new Error('x'), ['data']],
  ['a failed assertion', new assert.AssertionError({ message: 'x' }), ['data']],
  ['a bug in a nested call', toSwarmError(new RangeError('x')), ['data']],
  ['a refusal', refusal('x'), []],
  ['an error of the system', Object.assign(new Error('x'), { code: 'ECONNRESET' }), []],
  ['bad JSON', new SyntaxError('x'), []],
])('%s', (_name, error, failed) => {
  const fail = (): never => {
    throw error;
  };
  async function* failLater() {
    yield {};
    fail();
  }

  it.each([
    ['a unary call', Control, 'getNode', fail],
    ['a stream of requests', LogBroker, 'publishLogs', async () => fail()],
    ['the start of a stream of replies', Logs, 'subscribeLogs', fail],
    ['the middle of a stream of replies', Logs, 'subscribeLogs', failLater],
  ])('in %s reaches the caller, and the supervisor only if it is a bug', async (_kind, service, method, handler) => {
    const supervisor = new Supervisor({ clock: new SimClock(), log: SILENT_LOGGER });
    const log = featureLog(supervisor, 'data', SILENT_LOGGER);
    const { handlers } = reportingBugs({ service, handlers: { [method]: handler } }, log);
    const answer = (handlers[method] as () => Promise<unknown> | AsyncIterable<unknown>)();
    await expect(answer instanceof Promise ? answer : consume(answer, () => undefined)).rejects.toBe(error);
    expect([...supervisor.failures.keys()]).toEqual(failed);
  });
});
