import { expect, it } from 'vitest';
import { create, PlannedStepSchema, PlanServiceResponseSchema } from '../../../api/index.js';
import { shownPlan } from '../../explain/manager/index.js';
import { projectSteps } from './project-plan.js';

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
  expect(inJson(changes).map(({ field }) => field)).toEqual(fields);
});

it('gives each changed variable a field in JSON, without its value', () => {
  const changes = [{ field: 'task.container.env', before: '["A=1","B=1","C=1"]', after: '["A=2","C=1","D=1"]' }];
  expect(inJson(changes)).toMatchObject([
    { field: 'task.container.env.A', before: '(hidden)', after: '(hidden)' },
    { field: 'task.container.env.B', before: '(hidden)', after: '' },
    { field: 'task.container.env.D', before: '', after: '(hidden)' },
  ]);
});

function inJson(changes: { field: string; before?: string; after?: string }[]) {
  const plan = shownPlan(create(PlanServiceResponseSchema, { changes }));
  return (
    projectSteps({ name: 'shop', services: {} })({ ...create(PlannedStepSchema), reason: '', plan }).plan?.changes ?? []
  );
}
