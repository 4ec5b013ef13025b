import { describe, expect, it } from 'vitest';

import {
  create,
  fromBinary,
  ServiceSchema,
  TaskSchema,
  toBinary,
  UpdateConfig_FailureAction,
  UpdateStatus_UpdateState,
  type Service,
  type ServiceSpec,
  type UpdateStatus,
} from '../../../api/index.js';
import { withVerdict } from '../../../specs/update-status.js';
import { DEPLOYMENT_WAIT, taskWait, updateWait, failedWaitOf } from '../../../specs/waits.js';
import { automaticChange, changedByItself, madeByItself, type AutomaticCause } from '../../automation/model/index.js';
import { AFTER_LABEL, isCleared, waitFor } from '../model/index.js';
import { asWaiting, withoutWait, withWait } from './waiting.js';

const { PAUSE, ROLLBACK } = UpdateConfig_FailureAction;
const JOB = create(ServiceSchema, { spec: { mode: { case: 'replicatedJob', value: {} } } });
const OBSTACLES = ['busy', 'missing', 'cycle', 'cron', 'outdated', 'failed', 'updateFailed'] as const;
const MIGRATE = { name: 'migrate', service: JOB, via: undefined, isStartEnough: false };
const WAITS = [DEPLOYMENT_WAIT, ...OBSTACLES.map((obstacle) => waitFor(MIGRATE, obstacle))];
const FAILED = waitFor(MIGRATE, 'failed');

function web(failureAction = PAUSE): Service {
  const spec = { annotations: { name: 'web', labels: { [AFTER_LABEL]: 'migrate' } }, update: { failureAction } };
  return create(ServiceSchema, { meta: { version: { index: 7n } }, spec, previousSpec: {} });
}

function stored(service: Service): Service {
  return fromBinary(ServiceSchema, toBinary(ServiceSchema, service));
}

function withStatus(service: Service, change: Partial<UpdateStatus>): Service {
  return { ...service, updateStatus: { ...(service.updateStatus as UpdateStatus), ...change } };
}

describe.each(WAITS)('a service that $text', (wait) => {
  it.each(['is patient', 'waits for job other, which failed', 'waits for nothing'])('may say that it %s', (text) => {
    const reworded = { ...wait, text };
    const service = stored(withWait(web(), reworded, 0));
    expect(updateWait(service)).toEqual(reworded);
    expect(failedWaitOf(service) !== undefined).toBe(wait.state === 'failed');
    expect(isCleared(service, () => [])).toBe(false);
    expect(isCleared(withoutWait(service), () => [])).toBe(true);
    expect(taskWait(asWaiting(create(TaskSchema), reworded))).toEqual(reworded);
  });

  it('is understood after a stock manager has dropped the note', () => {
    expect(updateWait(withStatus(withWait(web(), wait, 0), { wait: undefined }))).toEqual(wait);
    expect(taskWait({ ...asWaiting(create(TaskSchema), wait), wait: undefined })).toEqual(wait);
  });
});

it('ignores a note whose sentence an earlier release has replaced', () => {
  const service = withWait(web(), FAILED, 0);
  const state = UpdateStatus_UpdateState.UPDATING;
  expect(updateWait(withStatus(service, { state, message: 'update in progress' }))).toBeUndefined();
  expect(updateWait(withStatus(service, { state, message: 'update waits for job migrate' }))?.state).toBe('waiting');
});

it.each([FAILED, { ...FAILED, text: 'is out of luck' }])('remembers beyond a rollback that it $text', (wait) => {
  const started = withWait(web(ROLLBACK), wait, 0);
  for (const service of [started, withVerdict(started, { kind: 'completed' }, 1) as Service]) {
    expect([updateWait(service), failedWaitOf(stored(service))]).toEqual([undefined, wait]);
    expect(failedWaitOf(withStatus(service, { wait: undefined }))).toEqual(wait === FAILED ? wait : undefined);
  }
});

const CAUSES: readonly AutomaticCause[] = [
  { kind: 'rollback', isExempt: true, reason: 'somebody took stack shop back to revision 2' },
  { kind: 'rollback', isExempt: false, reason: 'somebody took stack shop back to revision 2; the start order applies' },
  { kind: 'data', isExempt: false, reason: 'new data of secret key' },
  { kind: 'other', isExempt: false, reason: 'run backup-20261220-0300 was removed' },
];

describe.each(CAUSES)('an automatic change because $reason', (cause) => {
  const changed = (why: AutomaticCause): Service =>
    stored(changedByItself(web(), web().spec as ServiceSpec, why, 'kept'));

  it.each(CAUSES.map(({ reason }) => reason))('may give the reason "%s"', (reason) => {
    for (const service of [changed({ ...cause, reason }), madeByItself(web(), { ...cause, reason })]) {
      expect(automaticChange(service)).toMatchObject({ ...cause, reason });
      expect(isCleared(service, () => [])).toBe(cause.isExempt);
    }
  });

  it('keeps its kind when it is taken back', () => {
    const service = changedByItself(web(), web().spec as ServiceSpec, { ...cause, reason: 'why not' });
    const back = { ...service, spec: service.previousSpec, specVersion: service.previousSpecVersion };
    expect(automaticChange(back)).toMatchObject({ kind: cause.kind, reason: 'taken back: why not' });
  });

  it('is understood after a stock manager has dropped the note', () => {
    expect(automaticChange({ ...changed(cause), changes: [] })).toMatchObject(cause);
  });
});
