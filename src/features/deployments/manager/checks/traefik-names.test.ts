import { expect, it } from 'vitest';

import { create, ServiceSchema, type Service } from '../../../../api/index.js';
import { SimClock } from '../../../../sim/index.js';
import { MemoryStore } from '../../../../store/index.js';
import { traefikClashes, traefikFindings } from './traefik-names.js';

function serviceOf(name: string, labels: object, { args = [] as string[], network = 'proxy', replicas = 1n } = {}) {
  const annotations = { name, labels: { ...labels, 'com.docker.stack.namespace': name.split('_')[0] ?? '' } };
  const task = { networks: [{ target: network }], runtime: { case: 'container' as const, value: { args } } };
  return create(ServiceSchema, {
    id: name,
    spec: { annotations, task, mode: { case: 'replicated', value: { replicas } } },
  });
}

const site = (host: string, router = 'web', service = router) => ({
  'traefik.enable': 'true',
  [`traefik.http.routers.${router}.rule`]: `Host(\`${host}\`)`,
  [`traefik.http.services.${service}.loadbalancer.server.port`]: '80',
});
const traefik = (...args: string[]) => serviceOf('edge_traefik', {}, { args });

const TRAEFIK = traefik('--providers.swarm');
const SHOP = serviceOf('shop_web', site('shop'));
const COPY = serviceOf('staging_web', site('staging'));

async function judge(before: readonly Service[], written: Service) {
  const store = new MemoryStore({}, { clock: new SimClock() });
  for (const service of new Set([...before, written])) await store.update((tx) => tx.create('service', service));
  const after = [...new Set([...before, written])];
  const clashes = traefikClashes({ kind: 'deployment', before, after, written: new Set([written.id]) });
  const obstacles = clashes.filter(({ isCertain }) => isCertain).map(({ text }) => text);
  const warnings = clashes.filter(({ isCertain }) => !isCertain).map(({ text }) => text);
  const found = store.view((tx) => traefikFindings(tx, 0)).map(({ severity }) => severity);
  return { obstacles, warnings, found };
}

it("refuses a second copy of a stack that would take Traefik's router away, and names it once it is there", async () => {
  expect(await judge([TRAEFIK, SHOP], COPY)).toMatchObject({
    obstacles: [expect.stringMatching(/^shop_web and staging_web both define Traefik's router web, .* 404: give it/)],
    found: ['warning', 'note'],
  });
});

it.each([
  ['it is there already', [TRAEFIK, SHOP, COPY], COPY, 'router web'],
  ['Traefik has constraints', [traefik('--providers.swarm.constraints=Label(`a`,`b`)'), SHOP], COPY, 'router web'],
  ['Traefik is no service', [SHOP], COPY, 'router web'],
  ['only the router is renamed', [TRAEFIK, SHOP], serviceOf('staging_web', site('staging', 'x', 'web')), 'service web'],
])('only warns if %s', async (_, before, written, name) => {
  const { obstacles, warnings } = await judge(before, written);
  expect(obstacles).toEqual([]);
  expect(warnings[0]).toContain(name);
});

it.each([
  ['has names of its own', serviceOf('staging_web', site('staging', 'staging'))],
  ['serves the same site', serviceOf('green_web', site('shop'))],
  ['is for another Traefik', serviceOf('staging_web', site('staging'), { network: 'other' })],
  ['is turned off', serviceOf('staging_web', { ...site('staging'), 'traefik.enable': 'false' })],
  ['has no tasks', serviceOf('staging_web', site('staging'), { replicas: 0n })],
])('says nothing about a copy that %s', async (_, written) => {
  expect(await judge([TRAEFIK, SHOP], written)).toEqual({ obstacles: [], warnings: [], found: [] });
});
