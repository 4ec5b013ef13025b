import { expect, it } from 'vitest';

import { Deployments, NAMESPACE_LABEL } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { deniedFailure } from '../../../src/cli/swarmctl/stack/denials.js';
import { PUBLISH_LABEL } from '../../../src/features/ports/model/index.js';
import { AFTER_LABEL } from '../../../src/features/start-order/model/index.js';
import { createClient } from '../../../src/rpc/index.js';
import { NETWORK_MODE_LABEL } from '../../../src/specs/labels.js';
import { swarm } from '../harness/operated-swarm.js';
import { admin, channelOf } from './user-access.js';

function service(name: string, { container = {}, labels = {}, ports = [] as number[] }) {
  const value = {
    annotations: { name: `shop_${name}`, labels: { [NAMESPACE_LABEL]: 'shop', ...labels } },
    task: { runtime: { case: 'container' as const, value: { image: 'a', ...container } } },
    mode: { case: 'replicated' as const, value: { replicas: 1n } },
    endpoint: { ports: ports.map((port) => ({ publishedPort: port, targetPort: port })) },
  };
  return { object: { case: 'service' as const, value } };
}

it('refuses the role deploy with a line for each key, and one command that grants all', async () => {
  const { cluster } = await swarm();
  const { run } = admin(cluster);
  await run('user add ci --role deploy --stack shop --out ci');
  const plan = (more: object) => {
    const items = [
      service('db', { container: { labels: { [PUBLISH_LABEL]: '127.0.0.1:5432:5432,127.0.0.1:9187:9187' } } }),
      service('web', { ports: [80, 443], container: more }),
      service('worker', { labels: { [AFTER_LABEL]: 'db' } }),
      service('agent', {
        labels: { [AFTER_LABEL]: 'web' },
        container: { labels: { [NETWORK_MODE_LABEL]: 'service:shop_web' } },
      }),
    ];
    const request = ReadableStream.from([{ stack: 'shop', declared: { items } }]);
    return cluster.wait(createClient(Deployments, channelOf(cluster.manager)).planStack(request, { signal: NEVER }));
  };
  const refused = await plan({ capabilityAdd: ['CAP_NET_ADMIN'] });
  const { standing, next } = deniedFailure('shop', refused)?.parts ?? {};
  expect(standing?.toSorted()).toEqual([
    '  services.db.ports: port 5432 is not granted; port 9187 is not granted',
    expect.stringMatching(/^ {2}services.web.cap_add: only for the role admin/),
    '  services.web.ports: port 80 is not granted; port 443 is not granted',
  ]);
  expect(refused.steps.flatMap((step) => step.plan?.warnings ?? []).join()).not.toContain('there is no service');
  expect(next?.command).toMatch(/^swarmctl user update ci --ports-add [\d,]+$/);
  expect(await run(next?.command?.replace('swarmctl ', '') ?? '')).toMatchObject({ code: 0 });
  expect(deniedFailure('shop', await plan({}))).toBeUndefined();
});
