import { beforeEach, expect, it } from 'vitest';

import { create, DeploymentOrderSchema, StackPlanSchema } from '../../../api/index.js';
import { NEVER, refusal } from '../../../base/index.js';
import type { PlannedDeployment } from '../../../features/deployments/client/index.js';
import { TimeLimit } from '../../../features/time-limit.js';
import { SimClock } from '../../../sim/index.js';
import type { Session } from '../session.js';
import { submitAgreed } from './submit.js';

let events: string[];

beforeEach(() => void (events = []));

/** Sends a deployment that claims the volume `pg`, and that the leader refuses. */
function sendClaiming(isOutdated: PlannedDeployment['isOutdated']): Promise<unknown> {
  const session = {
    clock: new SimClock(),
    signal: NEVER,
    timeLimit: new TimeLimit(new SimClock()),
    report: { note: async (text: string) => void events.push(text) },
    data: { assignData: async () => void events.push('assigns') },
  } as unknown as Session;
  const planned: PlannedDeployment = {
    plan: create(StackPlanSchema),
    isOutdated,
    deploy: () => Promise.reject(refusal('a port is taken')),
    reread: () => expect.unreachable(),
  };
  const agree = async () => ({ planned, claims: [{ volumes: ['pg'], nodeId: 'node1', node: 'alpha' }] });
  const order = create(DeploymentOrderSchema);
  return submitAgreed(session, { stack: 'shop', order, flags: { yes: true, replaceRunning: true }, agree });
}

it('names the volumes that it has assigned if the deployment is then refused', async () => {
  await expect(sendClaiming(async () => false)).rejects.toThrow('a port is taken');
  expect(events).toEqual(['assigns', 'swarmctl: volume pg was assigned to alpha, and stays so']);
});

it('assigns no volume for a plan that is outdated', async () => {
  await expect(sendClaiming(async () => true)).rejects.toThrow('shop has changed since the plan was made');
  expect(events).not.toContain('assigns');
});
