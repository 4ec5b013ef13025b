import { expect, it } from 'vitest';

import { create, TaskSchema } from '../api/index.js';
import { localTask } from './local-task.js';

it.each([
  ['its creation', { meta: { createdAt: { seconds: 5n } } }, 5_000],
  ['its status, if it was stored without that', {}, 7_000],
])('a task claims the address of its service since %s', (_, fields, expected) => {
  const task = create(TaskSchema, {
    spec: { runtime: { case: 'container', value: { labels: { 'com.swarmkit.address': 'keep' } } } },
    status: { timestamp: { seconds: 7n } },
    ...fields,
  });
  expect(localTask(task, 'ready').heirSinceMs).toBe(expected);
});

const ROUTED = { 'com.swarmkit.host': 'shop.test' };

it.each([
  [['own', 'swarm-proxy'], { ...ROUTED, 'com.docker.stack.namespace': 'shop' }, true],
  [['swarm-proxy', 'swarm-proxy-2'], ROUTED, true],
  [['own', 'swarm-proxy'], {}, undefined],
  [['own', 'other'], ROUTED, undefined],
])(
  'a task in %j with the labels %j has its hostname only in the networks that its user chose',
  (names, labels, added) => {
    const driver = { name: 'overlay' };
    const task = create(TaskSchema, {
      serviceAnnotations: { labels },
      spec: {
        runtime: { case: 'container', value: { hostname: 'api' } },
        networks: names.map((target) => ({ target })),
      },
      networks: names.map((name, at) => ({
        network: { id: name, spec: { annotations: { name }, driverConfig: driver }, driverState: driver },
        addresses: [`10.0.${at}.5/24`],
      })),
    });
    expect(localTask(task, 'ready').attachments.map((one) => [one.ownAliases, one.added])).toEqual([
      [['api'], undefined],
      [added ? [] : ['api'], added],
    ]);
  },
);
