import fc from 'fast-check';
import { expect, it } from 'vitest';

import { arbitraryMessage } from '../../api/arbitrary-message.test-helper.js';
import * as api from '../../api/index.js';
import { fromPlain } from './from-plain.js';
import type { ServiceSpec } from './specs.js';
import { toPlain } from './to-plain.js';

const container = { image: 'web' };
const withTask = (task: object) => ({ name: 'web', task: { container, ...task } });
const withPayload = (payload: unknown) => ({ name: 'web', task: { generic: { kind: 'a', payload } } });
const circle: Record<string, unknown> = {};
circle['next'] = circle;

it('makes the message that SwarmKit expects, with the defaults of Docker', () => {
  const spec: ServiceSpec = {
    name: 'web',
    task: { container: { image: 'web', init: false, stopGracePeriodMs: 1_500 }, restart: { delayMs: 0 } },
    replicated: { replicas: 3 },
    update: { order: 'start-first' },
  };
  const stopGracePeriod = { seconds: 1n, nanos: 5e8 };
  const message = fromPlain(api.ServiceSpecSchema, spec, 'spec');
  expect(message).toEqual(
    api.create(api.ServiceSpecSchema, {
      annotations: { name: 'web' },
      task: {
        runtime: { case: 'container', value: { image: 'web', init: false, stopGracePeriod } },
        restart: { condition: api.RestartPolicy_RestartCondition.ANY, delay: {} },
      },
      mode: { case: 'replicated', value: { replicas: 3n } },
      update: { parallelism: 1n, order: api.UpdateConfig_UpdateOrder.START_FIRST },
    }),
  );
  expect(toPlain(api.ServiceSpecSchema, message)).toMatchObject(spec);
});

it.each<[string, unknown]>([
  ['spec must be an object with some of name, labels,', 'web'],
  ['spec.task.container: there is no field Image, only image,', { task: { container: { Image: 'a' } } }],
  ['spec: replicated and global exclude each other', { replicated: { replicas: 1 }, global: {} }],
  ['spec.replicated.replicas must be given', { replicated: {} }],
  ['spec.global must be {}', { global: true }],
  ['spec.name must be a string', { name: null }],
  ['spec.labels["port"] must be a string', { labels: { port: 80 } }],
  ['spec.labels must be an object', { labels: new Map([['a', 'b']]) }],
  ['spec.replicated.replicas must be a whole number from 0', { replicated: { replicas: -1 } }],
  ['spec.replicated.replicas must be a whole number', { replicated: { replicas: 1.5 } }],
  ['spec.replicated.replicas must be a whole number', { replicated: { replicas: 2n } }],
  ['spec.endpoint.ports[0].targetPort must be a whole number', { endpoint: { ports: [{ targetPort: 2 ** 32 }] } }],
  ['spec.task.container.env must be a list of NAME=value', withTask({ container: { env: { A: '1' } } })],
  ['spec.task.container.init must be true or false', withTask({ container: { init: 'yes' } })],
  ['spec.task.restart.condition must be one of none, on-failure, any', withTask({ restart: { condition: 'always' } })],
  ['spec.task.restart.delayMs must be a number of milliseconds', withTask({ restart: { delayMs: '5s' } })],
  ['spec.update.maxFailureRatio must be a number', { update: { maxFailureRatio: Number.NaN } }],
  ['spec.task.generic.payload.at[0] must be JSON', withPayload({ at: [new Date(0)] })],
  ['spec.task.generic.payload must be JSON of at most 100 levels', withPayload(circle)],
])('refuses: %s', (text, given) => {
  expect(() => fromPlain(api.ServiceSpecSchema, given, 'spec')).toThrow(text);
});

it('keeps what a plain object cannot show, beside a change', () => {
  const ulimits = [{ name: 'memlock', soft: 2n ** 63n - 1n, hard: -1n }];
  const old = api.create(api.ServiceSpecSchema, {
    networks: [{ target: 'deprecated' }],
    task: { runtime: { case: 'container', value: { image: 'web', ulimits } } },
  });
  const $unknown = [{ no: 99, wireType: 0, data: new Uint8Array([1]) }];
  Object.assign(api.containerOfSpec(old.task)!, { $unknown });
  const plain = toPlain(api.ServiceSpecSchema, old) as unknown as ServiceSpec;
  plain.task.container!.ulimits!.unshift({ name: 'nofile', soft: 1, hard: 1 });
  const changed = fromPlain(api.ServiceSpecSchema, plain, 'spec', old);
  expect(changed.networks).toEqual(old.networks);
  expect(api.containerOfSpec(changed.task)).toMatchObject({ $unknown, ulimits: [{ name: 'nofile' }, ...ulimits] });
});

it.each([api.ServiceSpecSchema, api.NodeSpecSchema, api.ClusterSpecSchema, api.VolumeSpecSchema])(
  'takes back any $name that it has given out',
  (schema) => {
    const property = fc.property(arbitraryMessage(schema), (message) => {
      const plain = toPlain(schema, message);
      expect(toPlain(schema, fromPlain(schema, plain, 'spec', message))).toEqual(plain);
    });
    fc.assert(property, { numRuns: 30 });
  },
);
