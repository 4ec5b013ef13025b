import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import { ServiceSchema, ServiceSpecSchema, TaskSchema, TaskState } from '../api/index.js';
import { changedByItself } from '../features/automation/model/index.js';
import { oneTaskFacts, serviceFacts } from './facts.js';

it('say what a manager changed in a service by itself', () => {
  const service = create(ServiceSchema, { id: 's', spec: { annotations: { name: 'web' } } });
  const changed = changedByItself(service, create(ServiceSpecSchema), {
    kind: 'data',
    isExempt: false,
    reason: 'new data of secret db',
  });
  expect(serviceFacts(changed, 0)).toContainEqual({ name: 'automatic', values: ['new data of secret db'] });
  expect(serviceFacts(service, 0).map(({ name }) => name)).toEqual(['id']);
});

it.each([
  ['swarmctl', 'swarmctl task exec t1'],
  [undefined, 'docker exec -it c1 sh'],
])('suggest a shell that reaches the task: %s', (swarmctl, command) => {
  const status = {
    state: TaskState.RUNNING,
    runtimeStatus: { case: 'container', value: { containerId: 'c1' } },
  } as const;
  const facts = oneTaskFacts(create(TaskSchema, { id: 't1', status }), swarmctl);
  expect(facts.filter(({ name }) => name.startsWith('shell')).flatMap(({ values }) => values)).toEqual([command]);
});
