import { describe, expect, it } from 'vitest';

import { SILENT_LOGGER } from '../../base/index.js';
import { isPassOn, type HttpResponse } from '../../engine-api/index.js';
import { ClusterWorld, NEVER } from '../cluster/cluster-world.test-helper.js';
import { ClassicRouter } from './router.js';
import { HOST } from './world.test-helper.js';

const LONG_MS = 10 * 60_000;
/** New containers are read after half a second without a creation, and before the next periodic refresh. */
const REST_MS = 2_000;

/** A manager whose engines and clients have been idle for a long time. */
async function idleWorld() {
  const world = await ClusterWorld.begin();
  const { cluster, engines: events, clock } = world;
  const router = new ClassicRouter({ version: '1.2.9' }, { cluster, events, host: HOST, clock, log: SILENT_LOGGER });
  const ask = async (method: string, target: string, body: object | string = {}): Promise<HttpResponse> => {
    const [path = '', query = ''] = target.split('?');
    const bytes = new TextEncoder().encode(typeof body === 'string' ? body : JSON.stringify(body));
    const request = { method, path, query: new URLSearchParams(query), headers: new Map(), signal: NEVER };
    const answer = await world.wait(
      router.handle({ ...request, body: async () => bytes, chunks: () => ReadableStream.from([bytes]) }),
    );
    if (isPassOn(answer)) throw new Error(`${method} ${target} was passed on`);
    return answer;
  };
  await clock.advance(LONG_MS);
  for (const { calls } of world.fakes.values()) calls.length = 0;
  /** The calls that engines have received since the last time. */
  const calls = (): readonly string[] =>
    [...world.fakes.values()].flatMap((fake) => fake.calls.splice(0)).map((call) => call.split('?')[0] ?? '');
  return { world, ask, calls };
}

describe('creating a container', () => {
  it.each([
    [1_000, 201],
    [1_001, 400],
    [9_000, 400],
  ])('answers a body with an unknown key and %i levels with %i', async (depth, status) => {
    const { world, ask } = await idleWorld();
    await using _ = world;
    const body = `{"Image":"busybox","Other":${'['.repeat(depth - 1)}${']'.repeat(depth - 1)}}`;
    expect((await ask('POST', '/containers/create', body)).status).toBe(status);
  });

  it('takes a single call to an engine, and two more when there is time', async () => {
    const { world, ask, calls } = await idleWorld();
    await using _ = world;
    expect((await ask('HEAD', '/_ping')).status).toBe(200);
    expect((await ask('POST', '/v1.41/containers/create?name=web', { Image: 'busybox' })).status).toBe(201);
    await world.clock.settle();
    expect(calls()).toEqual(['POST /containers/create']);
    await world.clock.advance(REST_MS);
    expect(calls()).toEqual(['GET /containers/json', `GET /containers/${world.find('web').it}/json`]);
  });

  it('does not make an engine list its volumes for those that the container brings', async () => {
    const { world, ask, calls } = await idleWorld();
    await using _ = world;
    for (const { routes, containers, volumes } of world.fakes.values()) {
      const create = routes.get('POST /containers/create');
      routes.set('POST /containers/create', (request) => {
        volumes.add(`data-${containers.all.size}`);
        return create?.(request);
      });
    }
    for (let at = 0; at < 6; at++) await ask('POST', `/containers/create?name=c${at}`, { Image: 'busybox' });
    await world.clock.settle();
    expect(calls()).toEqual(Array(6).fill('POST /containers/create'));
    const { body } = await ask('GET', '/volumes');
    expect(JSON.parse(body as string)).toMatchObject({
      Volumes: Array.from({ length: 6 }, () => ({ Driver: 'local' })),
    });
    expect(calls().filter((call) => call === 'GET /volumes')).toHaveLength(3);
    await world.clock.advance(REST_MS);
    expect(calls()).toEqual([]);
  });

  it('does not wait until a pulled image is listed', async () => {
    const { world, ask } = await idleWorld();
    await using _ = world;
    const created = Promise.withResolvers<void>();
    for (const { images, routes } of world.fakes.values()) {
      images.registry.add('nginx:latest');
      const [create, list] = ['POST /containers/create', 'GET /images/json'].map((path) => routes.get(path));
      routes.set('POST /containers/create', (request) => {
        const answer = create?.(request);
        created.resolve();
        return answer;
      });
      routes.set('GET /images/json', (request) => created.promise.then(() => list?.(request)));
    }
    expect((await ask('POST', '/containers/create?name=web', { Image: 'nginx' })).status).toBe(201);
    expect(world.cluster.images('nginx')).toHaveLength(1);
  });
});

it('refuses a build argument that is no text', async () => {
  const { world, ask } = await idleWorld();
  await using _ = world;
  const nested = `${'['.repeat(9_000)}${']'.repeat(9_000)}`;
  expect((await ask('POST', `/build?buildargs={"a":${nested}}`)).status).toBe(400);
});
