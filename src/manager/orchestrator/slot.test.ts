import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import {
  RestartPolicy_RestartCondition,
  ServiceSchema,
  TaskSchema,
  TaskState,
  UpdateStatus_UpdateState,
} from '../../api/index.js';
import { RestartHistory } from './restart-history.js';
import { updatableTasks } from './slot.js';

const { COMPLETE, SHUTDOWN } = TaskState;

it('a completed task that must not restart counts as a replica, but not in a rollback', () => {
  const service = create(ServiceSchema, { id: 's' });
  const restart = { condition: RestartPolicy_RestartCondition.NONE };
  const done = create(TaskSchema, { desiredState: SHUTDOWN, status: { state: COMPLETE }, spec: { restart } });
  const rollingBack = create(ServiceSchema, { updateStatus: { state: UpdateStatus_UpdateState.ROLLBACK_STARTED } });
  expect(updatableTasks([done], service, new RestartHistory())).toEqual([done]);
  expect(updatableTasks([done], rollingBack, new RestartHistory())).toBeUndefined();
});
