import { expect, it } from 'vitest';

import type { Stamp } from '../../agent/index.js';
import {
  CopyCause,
  create,
  DataRecordSchema,
  Mount_Type,
  NodeSchema,
  NodeStatus_State,
  ServiceSchema,
  TaskSpecSchema,
  VolumeTrouble,
} from '../../api/index.js';
import { Code, NEVER, SILENT_LOGGER, SwarmError } from '../../base/index.js';
import { putDataRecord } from '../../features/data/model/index.js';
import { spared } from '../../features/disks/manager/spared.js';
import { ImageNames } from '../../features/disks/model/index.js';
import { SeededRandom, SimClock } from '../../sim/index.js';
import { MemoryStore } from '../../store/index.js';
import { sparedAmong, type SparedDeps } from './spared.js';

const [NONE, USED, GIVEN_UP] = [
  { id: '', movedTo: '' },
  { id: 'a', movedTo: '' },
  { id: 'a', movedTo: 'there' },
];
const MOVED = { ...GIVEN_UP, fingerprint: 'now' };
const ANONYMOUS = 'a'.repeat(64);
const MOUNTED = 'b'.repeat(64);
const IMAGES = ['swarmkit.invalid/web:1', 'swarmkit.invalid/web:2'];

/** The volumes of the node `here`, with their stamps and records. */
const VOLUMES: Readonly<Record<string, readonly [Stamp | undefined, object?]>> = {
  junk: [NONE],
  forgotten: [USED],
  hidden: [undefined],
  [ANONYMOUS]: [undefined],
  [MOUNTED]: [undefined],
  own: [USED, { nodeId: 'here' }],
  unstamped: [NONE, { nodeId: 'here' }],
  outdated: [MOVED, { nodeId: 'here' }],
  rejoined: [USED, { nodeId: 'there' }],
  left: [MOVED, { nodeId: 'there' }],
  'left-and-changed': [{ ...GIVEN_UP, fingerprint: 'earlier' }, { nodeId: 'there' }],
  'left-by-a-restore': [GIVEN_UP, { nodeId: 'there' }],
  'left-before-a-restore': [
    { ...MOVED, departure: { cause: CopyCause.MOVE, isDiscontinued: true } },
    { nodeId: 'there' },
  ],
  'left-for-down': [MOVED, { nodeId: 'down' }],
  'left-for-lost': [MOVED, { nodeId: 'there', check: { trouble: VolumeTrouble.MISSING } }],
  'left-just-now': [MOVED, { nodeId: 'there', arriving: true }],
  'left-for-moving': [MOVED, { nodeId: 'there', movingTo: 'down' }],
  'own.swarmkit-old-20260101-000000': [NONE],
  'own.swarmkit-restore-1': [NONE],
  'other.swarmkit-standby': [NONE],
  arriving: [NONE],
  'arriving.swarmkit-incomplete': [NONE],
  coming: [NONE, { nodeId: 'there', movingTo: 'here' }],
  'coming.swarmkit-incomplete': [NONE],
  'coming.swarmkit-replaced': [NONE],
};

async function pruned(nodeWith: (store: MemoryStore) => SparedDeps['node']): Promise<readonly string[]> {
  const [clock, random] = [new SimClock(), new SeededRandom(1)];
  const store = new MemoryStore({}, { clock });
  await store.update((tx) => {
    tx.create('node', create(NodeSchema, { id: 'there', status: { state: NodeStatus_State.READY } }));
    tx.create('node', create(NodeSchema, { id: 'down', status: { state: NodeStatus_State.DOWN } }));
    const task = {
      runtime: { case: 'container' as const, value: { mounts: [{ type: Mount_Type.VOLUME, source: MOUNTED }] } },
    };
    tx.create('service', create(ServiceSchema, { id: 'db', spec: { annotations: { name: 'db' }, task } }));
    for (const [volume, [, record]] of Object.entries(VOLUMES)) {
      if (record !== undefined) putDataRecord(tx, random, create(DataRecordSchema, { volume, ...record }));
    }
  });
  const stamps = { read: async (name: string) => ({ exists: true, stamp: VOLUMES[name]?.[0] }) };
  const deps = {
    node: nodeWith(store),
    volumes: { stamps, fingerprint: async () => 'now' },
    clock,
    log: SILENT_LOGGER,
  };
  const choosing = sparedAmong({ volumes: Object.keys(VOLUMES), images: IMAGES }, deps, NEVER);
  await clock.advance(10_000);
  const { volumes, images } = await choosing;
  return [...Object.keys(VOLUMES), ...IMAGES].filter((name) => ![...volumes, ...images].includes(name));
}

it('leaves to a prune only what has no record, and the source of a move whose copy is safe', async () => {
  const needed = new ImageNames([
    create(TaskSpecSchema, { runtime: { case: 'container', value: { image: 'swarmkit.invalid/web:1' } } }),
  ]);
  const withLeader = (store: MemoryStore): SparedDeps['node'] => ({
    store: () => undefined,
    listSpared: async (request) => store.view((tx) => spared(tx, request, { nodeId: 'here', needed })),
  });
  expect(await pruned(withLeader)).toEqual([
    'junk',
    'forgotten',
    'hidden',
    ANONYMOUS,
    'left',
    'swarmkit.invalid/web:2',
  ]);
});

it.each([
  ['has no session', async () => undefined],
  ['has a stock leader', () => Promise.reject(new SwarmError(Code.UNIMPLEMENTED, 'unknown service'))],
  ['gets no answer', () => new Promise<never>(() => undefined)],
])('goes by the stamps on a worker that %s', async (_, listSpared) => {
  const givenUp = ['outdated', 'left', 'left-for-down', 'left-for-lost', 'left-just-now', 'left-for-moving'];
  expect(await pruned(() => ({ store: () => undefined, listSpared }))).toEqual(['junk', 'unstamped', ...givenUp]);
});

it('also goes by its own copy of the records on a manager without a leader', async () => {
  expect(await pruned((store) => ({ store: () => store, listSpared: async () => undefined }))).toEqual(['junk']);
});
