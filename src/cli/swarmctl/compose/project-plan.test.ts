import { expect, it } from 'vitest';

import { create, StackPlanSchema } from '../../../api/index.js';
import { projectPlan } from './project-plan.js';

const configs = (id: string, target = '/a'): string =>
  JSON.stringify([
    { configId: id, configName: 'shop_a', file: { name: target } },
    { configId: 'b', configName: 'shop_b', file: { name: '/b' } },
  ]);

it.each([
  ['another version', configs('2'), ['task.container.configs.shop_a']],
  ['another target', configs('1', '/c'), ['task.container.configs']],
])('shows %s of a config, and not the note of a rollback', (_what, after, fields) => {
  const changes = [
    { field: 'annotations.labels["com.swarmkit.auto"]', before: '"1-2 back to revision 1"' },
    { field: 'task.container.configs', before: configs('1'), after },
  ];
  const { steps } = projectPlan(create(StackPlanSchema, { steps: [{ plan: { changes } }] }), {
    name: 'shop',
    services: {},
  });
  expect(steps[0]?.plan?.changes.map(({ field }) => field)).toEqual(fields);
});
