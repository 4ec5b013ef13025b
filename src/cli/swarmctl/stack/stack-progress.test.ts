import { expect, it } from 'vitest';

import { create, ServiceSchema, TaskSchema, TaskState, type Task } from '../../../api/index.js';
import { judgeMember } from './stack-progress.js';

const specOf = (image: string) => ({ runtime: { case: 'container', value: { image } } }) as const;

function task(state: TaskState, image: string, run = 0n): Task {
  const fields = { serviceId: 's', slot: 1n, desiredState: TaskState.COMPLETE, jobIteration: { index: run } };
  return create(TaskSchema, { ...fields, spec: specOf(image), status: { state } });
}

it.each([
  ['COMPLETE', 1n, 'working'],
  ['FAILED', 1n, 'working'],
  ['RUNNING', 2n, 'working'],
  ['COMPLETE', 2n, 'settled'],
  ['FAILED', 2n, 'failed'],
] as const)('takes a %s task of run %s for a second run that is %s', (state, run, wanted) => {
  const spec = { task: specOf('new'), mode: { case: 'replicatedJob', value: { totalCompletions: 1n } } } as const;
  const service = create(ServiceSchema, { id: 's', spec, jobStatus: { jobIteration: { index: 2n } } });
  expect(judgeMember({ service, nodes: [], tasks: [task(TaskState[state], 'new', run)] }, []).state).toBe(wanted);
});

it.each([
  [5, 'FAILED', 'new', undefined],
  [6, 'FAILED', 'old', undefined],
  [6, 'FAILED', 'new', 'its tasks fail again and again'],
  [6, 'COMPLETE', 'new', expect.stringContaining('restart: "no"')],
] as const)('judges %i %s tasks of the %s version', (length, state, image, wanted) => {
  const spec = { task: specOf('new'), mode: { case: 'replicated', value: { replicas: 1n } } } as const;
  const view = { service: create(ServiceSchema, { id: 's', spec }), nodes: [], tasks: [task(TaskState.READY, 'new')] };
  const ended = Array.from({ length }, () => task(TaskState[state], image));
  expect(judgeMember(view, ended).failure).toEqual(wanted);
});
