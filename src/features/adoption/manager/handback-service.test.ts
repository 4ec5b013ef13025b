import { beforeEach, expect, it, vi } from 'vitest';

import {
  AdoptedProjectSchema,
  create,
  DataRecordSchema,
  Handbacks,
  Mount_Type,
  NAMESPACE_LABEL,
  NodeSchema,
  NodeStatus_State,
  ServiceSchema,
  TakeoverSchema,
  VolumeCheckSchema,
  VolumeReportSchema,
  VolumeTrouble,
  type DataRecord,
} from '../../../api/index.js';
import { NEVER, refusal, SILENT_LOGGER } from '../../../base/index.js';
import { createClient, LocalChannel } from '../../../rpc/index.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import { MemoryStore } from '../../../store/index.js';
import { RemoteVolume } from '../../data/manager/remote-volume.js';
import { leftCopy } from '../../data/model/copies.test-helper.js';
import { dataRecords, putDataRecord } from '../../data/model/index.js';
import { adoptedProjects } from '../model/adopted-projects.js';
import { takeovers } from '../model/takeovers.js';
import { handbackService } from './handback-service.js';

const MANAGER = { nodeId: 'm1', role: 'swarm-manager', clusterId: 'c' } as const;
const CALL = { signal: NEVER };
const FIRST = 'shop_a';
const SECOND = 'shop_b';
const PROJECT = { stack: 'shop', project: 'app', nodeId: 'w1' };

const clock = new SimClock();
const random = new SeededRandom(1);
let store: MemoryStore;
/** What w1, the project's node, has delivered to Compose. */
let delivered: string[];
/** The copies that were marked as outdated. */
let outdated: string[];
let volumesOn: Record<string, string[] | undefined>;
let beforeDelivery: (volume: string) => Promise<unknown>;
let lock: () => Disposable;

beforeEach(async () => {
  store = new MemoryStore({}, { clock });
  delivered = [];
  outdated = [];
  volumesOn = { w1: [FIRST, SECOND], w2: [] };
  beforeDelivery = async () => {};
  lock = () => ({ [Symbol.dispose]: () => {} });
  await store.update((tx) => {
    for (const id of ['w1', 'w2']) {
      const description = { hostname: id, engine: { labels: abilityLabels([PROTOCOL_LEVEL]) } };
      tx.create('node', create(NodeSchema, { id, description, status: { state: NodeStatus_State.READY } }));
    }
    adoptedProjects.put(tx, random, create(AdoptedProjectSchema, PROJECT));
  });
  await record(FIRST);
  await record(SECOND);
  const ask = vi.spyOn(RemoteVolume.prototype, 'ask').mockImplementation(answer);
  return () => ask.mockRestore();
});

async function answer(this: RemoteVolume, action: Parameters<RemoteVolume['ask']>[0]) {
  const names = volumesOn[this.nodeId];
  if (names === undefined) throw refusal('it is down');
  if (action.case === 'list') return create(VolumeReportSchema, { volumes: names.map((name) => ({ name })) });
  if (action.case === 'stamp' && action.value.movedTo) outdated.push(`${this.volume} on ${this.nodeId}`);
  if (action.case === 'handBack' && !action.value.dryRun) {
    await beforeDelivery(this.volume);
    delivered.push(this.volume);
  }
  return create(VolumeReportSchema, { sight: {} });
}

function record(volume: string, more: Partial<DataRecord> = {}): Promise<unknown> {
  const usual = create(DataRecordSchema, { volume, nodeId: 'w1', stack: 'shop' });
  return store.update((tx) => putDataRecord(tx, random, { ...usual, ...more }));
}

/** A service that mounts the first volume. */
function addService(stack: string): Promise<unknown> {
  const annotations = { name: `${stack}_web`, labels: { [NAMESPACE_LABEL]: stack } };
  const mounts = [{ type: Mount_Type.VOLUME, source: FIRST, target: '/data' }];
  const spec = { annotations, task: { runtime: { case: 'container' as const, value: { mounts } } } };
  return store.update((tx) => tx.create('service', create(ServiceSchema, { id: stack, spec })));
}

function handbacks() {
  const deps = { store, clock, log: SILENT_LOGGER, obstacleOn: () => undefined, lastBackups: () => () => undefined };
  const parts = { deps, locks: { lock }, copies: { find: async () => ({ copies: [] }) } };
  const service = handbackService(parts as unknown as Parameters<typeof handbackService>[0]);
  return createClient(Handbacks, new LocalChannel([service], () => MANAGER, { clock }));
}

const finish = (shown = [FIRST, SECOND]) => handbacks().finishHandback({ stack: 'shop', delivered: shown }, CALL);
const recorded = () => store.view(dataRecords).map(({ volume }) => volume);

it('delivers only what the user was shown', async () => {
  await finish([SECOND]);
  expect([delivered, recorded()]).toEqual([[SECOND], []]);
});

it('delivers nothing for a plan', async () => {
  expect((await handbacks().planHandback({ stack: 'shop', checksNode: true }, CALL)).deliveries).toHaveLength(2);
  expect(delivered).toEqual([]);
});

it.each<[string, () => unknown]>([
  ['stack shop has service shop_web', () => addService('shop')],
  [
    'is still adopting',
    () => store.update((tx) => takeovers.put(tx, random, create(TakeoverSchema, { request: { project: PROJECT } }))),
  ],
  [
    'locked by a restore',
    () => {
      lock = () => {
        throw refusal('locked by a restore');
      };
    },
  ],
  ['the volumes on w1 cannot be listed', () => (volumesOn = {})],
  ['the node of volume shop_b was removed', () => record(SECOND, { nodeId: 'gone' })],
  ['shop_b is being restored', () => record(SECOND, { restoreId: 'r' })],
  ['w2 has yet to clean up', () => record(SECOND, { unsettledNodeIds: ['w2'] })],
  ['app_b, which the swarm knows as another volume', () => record('app_b', { stack: 'other' })],
  [
    'shop_b does not have the recorded files',
    () => record(SECOND, { check: create(VolumeCheckSchema, { nodeId: 'w1', trouble: VolumeTrouble.MADE_ANEW }) }),
  ],
  [
    'some volumes are not on w1 yet',
    () => {
      volumesOn = { w1: [FIRST, SECOND], w2: [SECOND] };
      return record(SECOND, { nodeId: 'w2', copies: [leftCopy(SECOND, 'w1')] });
    },
  ],
  [
    'the volumes on w2 cannot be listed',
    () => {
      volumesOn = { w1: [FIRST] };
      return record(SECOND, { nodeId: 'w2' });
    },
  ],
  [
    'the volumes are on several nodes',
    async () => {
      await store.update((tx) => adoptedProjects.remove(tx, 'shop'));
      await record(SECOND, { nodeId: 'w2' });
    },
  ],
])('delivers nothing and forgets nothing: %s', async (text, arrange) => {
  await arrange();
  await expect(finish()).rejects.toThrow(text);
  expect([delivered, recorded()]).toEqual([[], expect.arrayContaining([FIRST, SECOND])]);
});

it.each([{ movingTo: 'w2' }, { copyingTo: 'w2' }])('refuses in the plan while a volume moves: %j', async (move) => {
  await record(SECOND, move);
  expect((await handbacks().planHandback({ stack: 'shop' }, CALL)).refusals).toEqual([expect.stringContaining(SECOND)]);
});

it('goes no further if the stack is deployed again during a delivery', async () => {
  beforeDelivery = () => addService('shop');
  await expect(finish()).rejects.toThrow('stack shop has service shop_web');
  expect([delivered.length, recorded().length]).toEqual([1, 2]);
});

it('never delivers a volume twice, since Compose may have written meanwhile', async () => {
  beforeDelivery = async () => delivered.length === 0 || Promise.reject(refusal('disk error'));
  await expect(finish()).rejects.toThrow('disk error');
  beforeDelivery = async () => {};
  await finish();
  expect(delivered.toSorted()).toEqual([FIRST, SECOND]);
});

it('delivers no volume that is gone, which would empty that of Compose', async () => {
  volumesOn = { w1: [FIRST] };
  await finish();
  expect(delivered).toEqual([FIRST]);
});

it('neither releases nor moves a volume that another stack uses too', async () => {
  await addService('shop');
  await addService('blog');
  volumesOn = { w1: [SECOND], w2: [FIRST] };
  await record(FIRST, { nodeId: 'w2' });
  expect(await handbacks().planHandback({ stack: 'shop' }, CALL)).toMatchObject({
    volumes: [SECOND],
    moves: [],
    refusals: [expect.stringContaining('service blog_web uses volume shop_a too')],
  });
});

it('keeps the record of a volume that another stack uses', async () => {
  await addService('blog');
  await finish();
  expect(recorded()).toEqual([FIRST]);
});

it.each([
  ['a copy that a move has left', [FIRST], ['w2'], [`${FIRST} on w2`]],
  ['no copy that is the only one', [], ['w2'], []],
  ['no volume that the stack has never used', [FIRST], [], []],
])('marks as outdated %s', async (_, onHome, earlierNodeIds, marked) => {
  volumesOn = { w1: onHome, w2: [FIRST] };
  await record(FIRST, { copies: earlierNodeIds.map((id) => leftCopy(FIRST, id)) });
  await record(SECOND, { copies: [leftCopy(SECOND, 'w2')] });
  await finish();
  expect(outdated).toEqual(marked);
});

it('delivers an outer folder first, since that puts the inner one aside', async () => {
  const folders = [
    { volume: FIRST, directory: '/srv/app/data/inner' },
    { volume: SECOND, directory: '/srv/app/data' },
  ];
  await store.update((tx) => adoptedProjects.put(tx, random, create(AdoptedProjectSchema, { ...PROJECT, folders })));
  await finish();
  expect(delivered).toEqual([SECOND, FIRST]);
});

it("neither delivers nor forgets another stack's volume", async () => {
  await record(FIRST, { stack: 'blog' });
  await finish();
  expect([delivered, recorded()]).toEqual([[SECOND], [FIRST]]);
});

it('guesses no place for Compose while an earlier node, which may have the project, is silent', async () => {
  await store.update((tx) => adoptedProjects.remove(tx, 'shop'));
  await record(FIRST, { copies: [leftCopy(FIRST, 'w2')] });
  volumesOn = { w1: [FIRST, SECOND] };
  await expect(finish()).rejects.toThrow('the volumes on w2 cannot be listed');
});
