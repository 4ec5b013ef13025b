import { expect, it } from 'vitest';

import type { Upstream } from '../../../agent/exec/index.js';
import { create, RoutesPartSchema } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { withUpstreams } from '../../../overlay/upstreams.js';
import { SimClock } from '../../../sim/clock.js';
import { RoutesFile } from './routes-file.js';

function routesTo(serviceId: string, address: string) {
  const balancer = { name: serviceId, serviceId, fallback: { address: `${serviceId}-vip` }, tasks: [{ address }] };
  const text = JSON.stringify({ version: 'v1', http: { services: { [serviceId]: `http://${serviceId}-vip` } } });
  return create(RoutesPartSchema, { text, version: 'v1', balancers: [balancer] });
}

function begin() {
  const node = { guarded: [] as readonly Upstream[], server: '', writeId: '', isBroken: false };
  const clock = new SimClock();
  const proxy: ConstructorParameters<typeof RoutesFile>[0] = {
    writeRoutes: async (text) => {
      node.server = /\/\/([\w-]+)/.exec(text)?.[1] ?? '';
      node.writeId = /v1\w+/.exec(text)?.[0] ?? '';
    },
    guardUpstreams: async (wanted, mode) => {
      if (node.isBroken) throw new Error('no network process');
      return (node.guarded = mode === 'add' ? withUpstreams(node.guarded, wanted) : wanted);
    },
  };
  return { node, clock, startAgent: () => new RoutesFile(proxy, clock) };
}

it('gives an address to another service only after Traefik has dropped it, also across a restart', async () => {
  const { node, clock, startAgent } = begin();
  await startAgent().update(routesTo('shop', 'task'), NEVER);
  await clock.advance(1_000);
  const file = startAgent();
  const blog = routesTo('blog', 'task');
  const earlier = node.writeId;
  const state = () => [node.server, node.guarded.find(({ address }) => address === 'task')?.serviceId];
  await file.update(blog, NEVER);
  expect(file.noteLoaded(earlier)).toBe('');
  await file.update(blog, NEVER);
  expect(state()).toEqual(['blog-vip', 'shop']);
  file.noteLoaded(node.writeId);
  await file.update(blog, NEVER);
  expect([...state(), file.noteLoaded(node.writeId)]).toEqual(['task', 'blog', 'v1']);
});

it('forgets a former task after some minutes', async () => {
  const { node, clock, startAgent } = begin();
  const file = startAgent();
  const routes = routesTo('shop', 'new');
  await file.update(routesTo('shop', 'old'), NEVER);
  for (const isGuarded of [true, true, false]) {
    await file.update(routes, NEVER);
    expect(node.guarded.some(({ address }) => address === 'old')).toBe(isGuarded);
    file.noteLoaded(node.writeId);
    await clock.advance(200_000);
  }
});

it('writes virtual addresses while the node cannot guard the tasks', async () => {
  const { node, startAgent } = begin();
  const file = startAgent();
  const routes = routesTo('shop', 'task');
  node.isBroken = true;
  await expect(file.update(routes, NEVER)).rejects.toThrow('no network process');
  expect(node.server).toBe('shop-vip');
  node.isBroken = false;
  await file.update(routes, NEVER);
  expect(node.server).toBe('task');
});
