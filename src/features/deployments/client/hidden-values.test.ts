import { expect, it } from 'vitest';

import {
  create,
  Deployment_State,
  DeploymentSchema,
  hookReport,
  ServiceSchema,
  unhealthyText,
  type Service,
} from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { SimClock } from '../../../sim/index.js';
import type { Connection } from '../../connection.js';
import { followDeployment } from './follow.js';
import { HiddenValues } from './hidden-values.js';

const KEY = '-----BEGIN KEY-----\nsesame1sesame2\n-----END KEY-----\n';
const container = {
  image: 'postgres:17',
  args: ['worker -t sesame-argument'],
  env: ['TOKEN=sesame-token', 'USER=postgres', 'URL=http://shop_web/?t=sesame-url'],
};
const WEB = create(ServiceSchema, {
  id: 'w',
  spec: { annotations: { name: 'shop_web' }, task: { runtime: { case: 'container', value: container } } },
});

function connectionTo(services: readonly Service[], showsValues = false): Connection {
  return {
    clock: new SimClock(),
    signal: NEVER,
    showsValues,
    control: { listServices: async () => ({ services }) },
    variables: { readVariables: async () => ({ variables: [{ value: KEY }] }) },
  } as unknown as Connection;
}

/** All that following a deployment tells, if its service has failed for this reason. */
async function told(reason: string, connection = connectionTo([WEB])): Promise<string> {
  const services = [{ serviceId: 'w', name: 'shop_web', reason, maskedReason: 'it failed' }];
  const state = Deployment_State.FAILED;
  const deployment = create(DeploymentSchema, { stack: 'shop', state, reason: `shop_web: ${reason}`, services });
  const seen: string[] = [];
  const following = { deployment, reread: async () => deployment, deadlineMs: Infinity };
  const end = await followDeployment(connection, following, (event) => {
    seen.push(event.deployment.services[0]?.reason ?? '');
  });
  expect(end.reason).toBe(`shop_web: ${seen.join()}`);
  return seen.join();
}

it.each([
  ['exec: "worker -t sesame-argument": not found', 'exec: "worker (hidden)": not found'],
  ['No such image: postgres:17', 'No such image: postgres:17'],
  [unhealthyText({ test: ['CMD', 'check'], exitCode: 1, output: 'bad sesame-token' }), 'ended with 1: bad (hidden)'],
  [hookReport('http://shop_web/?t=sesame-url fails'), 'the hook printed: (hidden) fails'],
  [hookReport(KEY), 'printed: (hidden) (hidden) (hidden)'],
  [hookReport(`sesame-token ${'.'.repeat(230)}`), '…(hidden) ...'],
])('hides the values in %j, and leaves the rest', async (reason, expected) => {
  expect(await told(reason)).toContain(expected);
});

it("falls back to the leader's masked reason once the service is gone", async () => {
  expect(await told('bad sesame-token', connectionTo([]))).toBe('it failed');
});

it('hides them in the last lines of a log, unless the user asks for them', async () => {
  const lines = ['token sesame-token', 'sesame1sesame2'];
  expect(await new HiddenValues('shop').lines(connectionTo([WEB]), lines)).toEqual(['token (hidden)', '(hidden)']);
  expect(await told('bad sesame-token', connectionTo([WEB], true))).toBe('bad sesame-token');
});

it('hides the values of a service that appears while the command runs', async () => {
  const hidden = new HiddenValues('shop');
  await hidden.lines(connectionTo([]), ['starting']);
  expect(await hidden.lines(connectionTo([WEB]), ['token sesame-token'])).toEqual(['token (hidden)']);
});
