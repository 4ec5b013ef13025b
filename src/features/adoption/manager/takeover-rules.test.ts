import { expect, it } from 'vitest';

import { create, Deployment_State, DeploymentSchema, Takeover_State, TakeoverSchema } from '../../../api/index.js';
import { verdictOn } from './takeover-rules.js';

const { REVERTING } = Takeover_State;

it.each([
  ['waits for a stack that stalls briefly', 0, 59_000, undefined],
  ['gives up a stack that stalls for a minute', 0, 60_000, REVERTING],
  ['waits for a stalled stack as long as the user has allowed', 300_000, 299_000, undefined],
])('%s', (_, timeoutMs, stalledMs, state) => {
  const takeover = create(TakeoverSchema, { request: { timeoutMs } });
  const deployment = create(DeploymentSchema, { state: Deployment_State.WRITING });
  expect(verdictOn(takeover, deployment, { waitedMs: stalledMs, stalledMs })?.state).toBe(state);
});

it('names the ended tasks of a service that happens to run when the time is up', () => {
  const takeover = create(TakeoverSchema, { request: { timeoutMs: 1 } });
  const services = [{ name: 'web', summary: '1/1 running', endedTaskIds: ['a', 'b'] }];
  const deployment = create(DeploymentSchema, { state: Deployment_State.WRITING, services });
  const verdict = verdictOn(takeover, deployment, { waitedMs: 1, stalledMs: 0 });
  expect(verdict?.reason).toContain('(web: 1/1 running, after 2 tasks ended)');
});
