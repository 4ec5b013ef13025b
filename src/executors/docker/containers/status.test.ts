import { expect, it } from 'vitest';

import { create, TaskSchema } from '../../../api/index.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import { failureOf } from './status.js';

function container(state: Partial<ContainerInspect['State']>): ContainerInspect {
  return {
    Id: 'c',
    State: { Status: 'exited', Pid: 0, ExitCode: 0, ...state },
    Config: { Tty: false, Labels: null, Healthcheck: { Test: ['CMD-SHELL', 'pg_isready'] } },
  };
}

it.each([
  [{ ExitCode: 137 }, 0n, 'task: non-zero exit (137)'],
  [{ ExitCode: 137 }, 64n, 'task: non-zero exit (137): killed, possibly for exceeding its memory limit of 64 MiB'],
  [
    { ExitCode: 137, OOMKilled: true },
    64n,
    'task: non-zero exit (137): killed for lack of memory: its limit is 64 MiB',
  ],
  [
    { ExitCode: 1, OOMKilled: true },
    0n,
    'task: non-zero exit (1): one of its processes was killed for lack of memory: it has no limit, so its node ran out of memory',
  ],
  [{ ExitCode: 0, OOMKilled: true }, 64n, undefined],
])('tells why a container has ended: %j', (state, megabytes, text) => {
  const task = create(TaskSchema, { spec: { resources: { limits: { memoryBytes: megabytes << 20n } } } });
  expect(failureOf(task, container(state), undefined)?.message).toBe(text);
});

it.each([
  [2, 'ended with 2'],
  [-1, 'failed'],
])('quotes the probe that made the container unhealthy, with code %i', (ExitCode, result) => {
  const Log = [
    { ExitCode: 1, Output: 'earlier' },
    { ExitCode, Output: 'no response\n' },
  ];
  const unhealthy = container({ Status: 'running', Health: { Status: 'unhealthy', Log } });
  expect(failureOf(create(TaskSchema), container({}), unhealthy)?.message).toBe(
    `task: non-zero exit (0): dockerexec: unhealthy container: health check "pg_isready" ${result}: no response`,
  );
});
