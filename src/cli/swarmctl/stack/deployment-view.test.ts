import { expect, it } from 'vitest';

import {
  create,
  DeployedService_Change,
  DeployedService_State,
  DeploymentSchema,
  TaskSchema,
  TaskState,
} from '../../../api/index.js';
import type { Step } from '../render/steps.js';
import type { Session } from '../session.js';
import { DeploymentView } from './deployment-view.js';

it('reads the tasks only of services whose step they explain, and not those of a large one', async () => {
  const [read, shown]: [string[], Step[]] = [[], []];
  const preparing = { serviceId: 'web', desiredState: TaskState.RUNNING, status: { state: TaskState.PREPARING } };
  let nowMs = 0;
  const session = {
    clock: { monotonicMs: () => nowMs },
    report: { step: async (...steps: Step[]) => void shown.push(...steps) },
    control: {
      listTasks: async ({ filters }: { filters: { serviceIds: string[] } }) => {
        read.push(...filters.serviceIds);
        return { tasks: [create(TaskSchema, preparing)] };
      },
    },
  };
  const services = [
    { name: 'web', wanted: 3 },
    { name: 'large', wanted: 100_000, running: 20 },
    { name: 'shrinking', wanted: 1, running: 100_000 },
    { name: 'old', change: DeployedService_Change.REMOVED },
  ].map((one) => ({ ...one, serviceId: one.name, summary: 'changes', state: DeployedService_State.WORKING }));
  const view = new DeploymentView(session as unknown as Session);

  nowMs += 60_000;
  await view.show(create(DeploymentSchema, { stack: 'shop', services }));

  expect(read).toEqual(['web']);
  expect(shown.map(({ detail }) => detail)).toEqual([
    '0 of 3 running, getting its image and files',
    '20 of 100000 running, starting',
    'starting',
    'stopping',
  ]);
});
