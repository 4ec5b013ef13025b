import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import {
  noteRead,
  ServiceSchema,
  ServiceSpecSchema,
  UpdateStatus_UpdateState,
  VersionSchema,
  type Service,
} from '../../../api/index.js';
import { changedByItself, mayOverrule } from './automatic.js';

/** A service that was rolled back at version 5, and whose status changed until version 9. */
function rolledBack(version: bigint): Service {
  const updateStatus = { state: UpdateStatus_UpdateState.ROLLBACK_COMPLETED };
  return create(ServiceSchema, {
    id: 's',
    meta: { version: { index: version } },
    specVersion: { index: 1n },
    updateStatus,
  });
}

it('lets a user who saw the result of a rollback overrule an automatic change', () => {
  const spec = Object.freeze(create(ServiceSpecSchema));
  noteRead({ ...rolledBack(5n), spec });
  const changed = changedByItself({ ...rolledBack(9n), spec }, create(ServiceSpecSchema), {
    kind: 'data',
    isExempt: false,
    reason: 'new data',
  });
  expect(mayOverrule(changed, create(VersionSchema, { index: 6n }))).toBe(true);
  expect(mayOverrule(changed, create(VersionSchema, { index: 4n }))).toBe(false);
});
