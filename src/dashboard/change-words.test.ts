import { expect, it } from 'vitest';

import { create, ServiceSchema, type Service } from '../api/index.js';
import type { Stack } from '../features/deployments/manager/index.js';
import { changesLine, serviceWords } from './change-words.js';

const STACK = { name: 'shop', names: { get: () => undefined } } as unknown as Stack;
const CONTENT = 'com.docker.stack.image.content';

interface Settings {
  readonly image?: string;
  readonly env?: string[];
  readonly content?: string;
  readonly renewal?: string;
  readonly network?: string;
  readonly replicas?: bigint;
}

function web({
  image = 'shop:1',
  env = [],
  content = '',
  renewal = '',
  network = 'id1',
  replicas = 1n,
}: Settings): Service {
  const runtime = { case: 'container' as const, value: { image, env, labels: { [CONTENT]: renewal } } };
  return create(ServiceSchema, {
    spec: {
      annotations: { name: 'shop_web', labels: { 'com.docker.stack.image': image, [CONTENT]: content } },
      task: { runtime, networks: [{ target: network }] },
      mode: { case: 'replicated', value: { replicas } },
    },
  });
}

it.each<[Settings, string]>([
  [{ image: 'hub.example/shop:0123456789ab', content: 'node/1' }, 'new build'],
  [{ content: 'node/1', renewal: 'node/1' }, 'new build'],
  [{ content: 'other-node/1' }, ''],
  [{ image: `shop:1@sha256:${'a'.repeat(64)}` }, 'new build of shop:1'],
  [{ image: `hub.example/shop:2@sha256:${'a'.repeat(64)}`, replicas: 3n }, 'image shop:2, 3 replicas'],
  [{ replicas: 0n }, '0 replicas'],
  [{ env: ['A=hunter2'] }, 'a variable added'],
  [{ env: ['A=hunter2', 'B=hunter2'] }, '2 variables added'],
  [{ network: 'id2' }, 'networks changed'],
])('words change %# without digests, ids, values or the labels of clients', (settings, expected) => {
  const { words, steps } = serviceWords(STACK, web({}), web(settings));
  expect(words).toBe(expected);
  expect(steps.join()).not.toMatch(/com\.docker|id\d|hunter2/);
});

it('names services with the same changes together, and counts those beyond three groups', () => {
  const services = ['a', 'a', '', 'b', 'c', 'd', 'e'].map((words, at) => ({ name: `shop_s${at}`, words }));
  expect(changesLine('shop', services)).toBe('s0, s1: a; s3: b; s4: c; 2 more services');
});
