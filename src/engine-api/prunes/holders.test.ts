import { expect, it } from 'vitest';

import { create, ListSparedResponseSchema } from '../../api/index.js';
import { NEVER, SILENT_LOGGER, sleep } from '../../base/index.js';
import { PRUNE_LABEL } from '../../features/disks/model/index.js';
import { SeededRandom, SimClock } from '../../sim/index.js';
import { SimVolumes } from '../../sim/local-volumes.js';
import { ApiError, ApiVersion, type HttpRequest } from '../http/index.js';
import type { MachineCall, MachineEngine } from '../routes/index.js';
import { GuardedPrunes, type GuardedPrunesDeps } from './guarded-prunes.js';
import { Holders } from './holders.js';

const HOLDER = 'swarmkit-prune-1';
const IMAGE = 'swarmkit.invalid/web:1';

const VOLUMES = [
  { Name: 'data', facts: ['true'] },
  { Name: 'made', facts: ['true', `${PRUNE_LABEL}=${HOLDER}`] },
  { Name: 'made-and-used', facts: [`${PRUNE_LABEL}=${HOLDER}`] },
  { Name: 'made-earlier', facts: ['true', `${PRUNE_LABEL}=swarmkit-prune-0`] },
];

/** The changes that a release makes to an engine with one container that has the label of a holder. */
async function release(name: string, image: string, hasTag: boolean): Promise<string[]> {
  const changes: string[] = [];
  const json = async ({ method, path, query }: MachineCall) => {
    if (method !== 'GET') return changes.push(`${method} ${path}`);
    if (path === '/containers/json')
      return [{ Id: 'c', Names: [`/${name}`], ImageID: 'i', Labels: { [PRUNE_LABEL]: image } }];
    if (path !== '/volumes') return hasTag ? {} : Promise.reject(new ApiError('not-found', 'no such image'));
    const wanted = Object.values(JSON.parse(query?.get('filters') ?? '{}') as Record<string, string[]>).flat();
    return { Volumes: VOLUMES.filter(({ facts }) => wanted.every((fact) => facts.includes(fact))) };
  };
  await new Holders({ json } as unknown as MachineEngine, new SeededRandom(1)).release(NEVER);
  return changes;
}

it.each([
  ["leaves a person's container that has the label", 'mine', '', true, []],
  [
    'deletes only unused volumes that the holder has made',
    HOLDER,
    '',
    true,
    ['DELETE /containers/c', 'DELETE /volumes/made'],
  ],
  ['leaves a tag that exists', HOLDER, IMAGE, true, ['DELETE /containers/c']],
  ['first gives a pruned tag back', HOLDER, IMAGE, false, ['POST /images/i/tag', 'DELETE /containers/c']],
])('a release %s', async (_, name, image, hasTag, changes) => {
  expect(await release(name, image, hasTag)).toEqual(changes);
});

/** An engine whose calls take a second. The swarm needs all its volumes and images. */
function begin(answer: (call: MachineCall) => unknown) {
  const clock = new SimClock();
  const events: string[] = [];
  const json = async (call: MachineCall) => {
    await sleep(clock, 1_000, NEVER);
    const answered = answer(call);
    const { Image } = (call.body ?? {}) as { Image?: string };
    if (call.method !== 'GET') events.push(Image ?? call.path);
    return answered ?? [];
  };
  const node = {
    status: () => ({ state: 'active' }),
    listSpared: async ({ images }: { images: string[] }) => create(ListSparedResponseSchema, { images }),
  };
  const deps = { node, machine: { json }, volumes: new SimVolumes(clock), clock, log: SILENT_LOGGER };
  const prunes = new GuardedPrunes({ ...deps, random: new SeededRandom(1) } as unknown as GuardedPrunesDeps);
  const query = new URLSearchParams({ filters: '{"dangling":["false"]}' });
  const request = { path: '/images/prune', query, version: ApiVersion.parse('1.50'), signal: NEVER } as HttpRequest;
  return { clock, events, prunes, request };
}

it('also holds an image that arrives while the first is being held', async () => {
  const RepoTags = [IMAGE];
  const { clock, events, prunes, request } = begin(({ path }) => {
    if (path === '/containers/create' && RepoTags.length === 1) RepoTags.push(`${IMAGE}0`);
    return path === '/images/json' ? [{ RepoTags }] : undefined;
  });
  await Promise.all([prunes.images(request), clock.advance(30_000)]);
  expect(events).toEqual([IMAGE, `${IMAGE}0`, '/images/prune']);
});

it('does not let the engine prune if a holder cannot be created', async () => {
  const Images = [{ RepoTags: [IMAGE] }, { RepoTags: ['junk'] }];
  const { clock, events, prunes, request } = begin(({ path }) => {
    if (path === '/containers/create') throw new ApiError('system', 'no space left on device');
    return { '/images/json': Images, '/system/df': { Images } }[path];
  });
  await Promise.all([prunes.images(request), clock.advance(30_000)]);
  expect(events).toEqual(['/images/junk']);
});

it('lets other prunes, which would remove its holders, wait', async () => {
  const { clock, events, prunes, request } = begin(({ path }) =>
    path === '/images/json' ? [{ RepoTags: [IMAGE] }] : undefined,
  );
  const first = prunes.images(request);
  const containers = prunes.containers(request).then(() => events.push('containers'));
  await Promise.all([first, containers, prunes.images(request), clock.advance(30_000)]);
  expect(events).toEqual([IMAGE, '/images/prune', 'containers', IMAGE, '/images/prune']);
});
