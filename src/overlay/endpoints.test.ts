import { expect, it } from 'vitest';

import { Endpoints } from './endpoints.js';
import { testEndpoint, testPlan } from './facts.test-helper.js';
import { EMPTY_SPEC } from './node-spec.js';

it('waits for the container of an endpoint only while its task exists', () => {
  const { owner, ...endpoint } = testEndpoint(testPlan('blue', 1), 5);
  const endpoints = new Endpoints({ created: [endpoint], gone: [] });
  const spec = { ...EMPTY_SPEC, tasks: { [owner.taskId]: owner.task } };
  const waiting = { endpoints: [{ id: endpoint.id }], expiryMs: 120_000 };
  for (const nowMs of [0, 60_000]) expect(endpoints.list(spec, () => false, nowMs)).toMatchObject(waiting);
  expect(endpoints.list(EMPTY_SPEC, () => false, 60_000)).toEqual({ endpoints: [], expiryMs: Infinity });
});

it('tells a task from the replacement that waits with the same address', () => {
  const { owner, ...endpoint } = testEndpoint(testPlan('blue', 1), 5, { heirSinceMs: 1 });
  const { endpoint: _, ...attachment } = owner.attachment;
  const { container: __, ...unstarted } = { ...owner.task, attachments: [attachment] };
  const next = { ...unstarted, heirSinceMs: 2 };
  for (const old of [owner.task, unstarted]) {
    const endpoints = new Endpoints({ created: [endpoint], gone: [] });
    const listed = endpoints.list({ ...EMPTY_SPEC, tasks: { old, next } }, () => true, 0);
    expect(listed.endpoints).toMatchObject([{ owner: { taskId: 'old' } }]);
  }
});
