import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import { changedByItself, ServiceSchema, ServiceSpecSchema } from '../api/index.js';
import { serviceFacts } from './facts.js';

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
