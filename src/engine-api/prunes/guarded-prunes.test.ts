import { expect, it } from 'vitest';

import { create, ListSparedResponseSchema, VolumeCopySchema } from '../../api/index.js';
import { NEVER, SILENT_LOGGER, sleep } from '../../base/index.js';
import { IncomingVolume } from '../../features/data/agent/volume-copy.js';
import { SeededRandom, SimClock } from '../../sim/index.js';
import { SimVolumes } from '../../sim/local-volumes.js';
import type { HttpRequest } from '../http/index.js';
import type { MachineCall } from '../routes/index.js';
import { GuardedPrunes, type GuardedPrunesDeps } from './guarded-prunes.js';

/** Time of a prune's call to the engine. Several steps of a move fit into it. */
const CALL_MS = 35;

interface HolderBody {
  readonly HostConfig: { readonly Mounts: readonly { readonly Source: string }[] };
}

/** Answers the calls of a prune as an engine with these volumes does. */
function answer(engine: SimVolumes, { method, path, query, body }: MachineCall): unknown {
  const names = [...engine.volumes.keys()];
  if (path === '/volumes')
    return { Volumes: query?.get('filters')?.includes('driver') ? names.map((Name) => ({ Name })) : [] };
  if (path === '/containers/json') return [...engine.users.keys()].map((Id) => ({ Id, Names: [`/${Id}`], Labels: {} }));
  if (method === 'DELETE') return engine.users.delete(path.replace('/containers/', ''));
  if (path === '/containers/create') {
    const volumes = (body as HolderBody).HostConfig.Mounts.map(({ Source }) => Source);
    return engine.addUser(query?.get('name') ?? '', { volumes, isTask: false, isRunning: () => false });
  }
  const held = [...engine.users.values()].flatMap(({ volumes }) => volumes);
  return { VolumesDeleted: names.filter((name) => !held.includes(name) && engine.volumes.delete(name)) };
}

/** Moves the volume `pg` to a node that prunes again and again. Returns the files that the node has in the end. */
async function moveWhilePruning(beginMs: number, replace: boolean): Promise<Record<string, string>> {
  const clock = new SimClock();
  const volumes = new SimVolumes(clock);
  // An unchanged copy is not set aside.
  const stamp = { id: 's', movedTo: 'w2', fingerprint: 'unchanged' };
  for (const name of replace ? ['junk', 'pg'] : ['junk'])
    volumes.volumes.set(name, { labels: {}, files: ['old'], mounts: [], stamp });
  volumes.fingerprint = async () => stamp.fingerprint;
  const node = {
    status: () => ({ state: 'active' }),
    listSpared: async (asked: { readonly volumes: readonly string[] }) =>
      create(ListSparedResponseSchema, { volumes: asked.volumes.filter((name) => name === 'pg') }),
  };
  const machine = { json: (call: MachineCall) => sleep(clock, CALL_MS, NEVER).then(() => answer(volumes, call)) };
  const deps = { node, machine, volumes, clock, random: new SeededRandom(1), log: SILENT_LOGGER };
  const prunes = new GuardedPrunes(deps as unknown as GuardedPrunesDeps);
  const state = { isMoving: true };
  const prune = async (): Promise<void> => {
    while (state.isMoving) await prunes.volumes({ path: '/volumes/prune', signal: NEVER } as HttpRequest);
  };
  const move = async (): Promise<void> => {
    await sleep(clock, beginMs, NEVER);
    const incoming = new IncomingVolume('pg', volumes, async () => undefined, clock, NEVER);
    const archive = async function* () {
      yield new TextEncoder().encode('new');
    };
    await incoming.receive(create(VolumeCopySchema, { moveId: 'm', replace, aside: 'pg.swarmkit-old-1' }), archive());
    // Without the mark and the spare, the copy could not be undone.
    expect([...volumes.volumes.keys()].filter((name) => name.startsWith('pg.'))).toHaveLength(replace ? 2 : 1);
    await incoming.settle('m');
  };
  await Promise.all([prune(), move().finally(() => (state.isMoving = false)), clock.advance(10_000)]);
  return Object.fromEntries([...volumes.volumes].map(([name, { files }]) => [name, files.join()]));
}

it.for([false, true])('removes nothing of a move, whenever that begins (it replaces a volume: %s)', async (replace) => {
  for (let beginMs = 0; beginMs < 400; beginMs += 10) {
    expect(await moveWhilePruning(beginMs, replace), `at ${beginMs} ms`).toEqual({ pg: 'new' });
  }
});
