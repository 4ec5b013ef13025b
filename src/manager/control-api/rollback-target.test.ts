import { expect, it } from 'vitest';

import {
  create,
  ServiceSchema,
  ServiceSpecSchema,
  UpdateStatus_UpdateState,
  UpdateStatusSchema,
} from '../../api/index.js';
import { changedByItself } from '../../features/automation/model/index.js';
import { keepsPreviousSpec } from './rollback-target.js';

const specOf = (image: string) =>
  create(ServiceSpecSchema, { task: { runtime: { case: 'container', value: { image } } } });

const UPDATING = create(UpdateStatusSchema, { state: UpdateStatus_UpdateState.UPDATING });

it.each([
  ['keeps the version that served before new data of a secret', 'data', true],
  ['drops the version that a rollback of the stack has given up', 'rollback', false],
] as const)('an update that follows at once %s', (_, kind, keeps) => {
  const before = create(ServiceSchema, { spec: specOf('web:3'), meta: { version: { index: 7n } } });
  const changed = changedByItself(before, specOf('web:1'), { kind, isExempt: true, reason: 'a reason' });
  const service = { ...changed, updateStatus: UPDATING };
  expect(keepsPreviousSpec(service, specOf('web:4'), () => [], 0)).toBe(keeps);
  expect(keepsPreviousSpec(service, changed.spec ?? specOf(''), () => [], 0)).toBe(keeps);
});
