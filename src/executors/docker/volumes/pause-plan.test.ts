import { expect, it } from 'vitest';

import { freezeAllowance } from './pause-plan.js';

it.each([
  ["the engine's defaults", {}, 0, 10_000, 79_700],
  ['one retry, right after a check', { Interval: 5e9, Retries: 1 }, 0, 0, 4_700],
  ['one retry, while a check runs', { Interval: 5e9, Retries: 1 }, 0, 6_000, -300],
  ['checks that have failed already', { Interval: 1e9, Retries: 3 }, 2, 500, 200],
])('ends a freeze before the container would be unhealthy, with %s', (_, Healthcheck, FailingStreak, nowMs, leftMs) => {
  const Log = [{ ExitCode: 0, Output: '', End: '1970-01-01T01:01:00.000000001+01:00' }];
  const State = { Status: 'running', Pid: 1, ExitCode: 0, Health: { Status: 'healthy', FailingStreak, Log } } as const;
  const Config = { Tty: false, Labels: null, Healthcheck };
  expect(freezeAllowance({ State, Config }, 60_000 + nowMs).leftMs).toBe(leftMs);
});
