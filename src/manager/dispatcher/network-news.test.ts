import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import {
  create,
  NetworkAttachmentSchema,
  NodeDescriptionSchema,
  RootCASchema,
  ServiceSchema,
  StopPhase,
  TaskSchema,
  TaskState,
  TaskStatusSchema,
  type NetworkNews,
  type Service,
  type SessionMessage,
  type Task,
} from '../../api/index.js';
import { HOUR_MS } from '../../base/index.js';
import { openKeys } from '../../gossip/index.js';
import { SeededRandom, SimClock } from '../../sim/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../specs/abilities.js';
import { withLostNode } from '../../specs/lost-nodes.js';
import { REMOVAL_GRACE_MS } from './network-news.js';
import { DispatcherFixture, nodeNamed, Reader } from './testing/fixture.test-helper.js';

const ENDPOINT = { ports: [{ publishedPort: 8_080 }], virtualIps: [{ networkId: 'back', addr: '10.0.1.2/24' }] };
const SPEC = {
  annotations: { name: 'api' },
  task: { networks: [{ target: 'back' }] },
  mode: { case: 'replicated', value: { replicas: 1n } },
} as const;

let clock: SimClock;
let fixture: DispatcherFixture;
let watcher: Reader<SessionMessage>;
let holder: Reader<SessionMessage>;

function service(changes: object = {}, specChanges: object = {}): Service {
  const spec = { ...SPEC, task: { networks: [...SPEC.task.networks] }, ...specChanges };
  return create(ServiceSchema, { id: 's', spec, endpoint: ENDPOINT, ...changes });
}

function task(desiredState: TaskState, state = TaskState.RUNNING): Task {
  return create(TaskSchema, {
    id: 't',
    nodeId: 'holder',
    serviceId: 's',
    serviceAnnotations: SPEC.annotations,
    spec: { networks: [...SPEC.task.networks] },
    endpoint: ENDPOINT,
    networks: [create(NetworkAttachmentSchema)],
    desiredState,
    status: create(TaskStatusSchema, { state }),
  });
}

async function connect(nodeId: string): Promise<Reader<SessionMessage>> {
  const description = create(NodeDescriptionSchema, { engine: { labels: abilityLabels([PROTOCOL_LEVEL]) } });
  const reader = new Reader((signal) => fixture.as(nodeId).session({ description }, { signal })).start();
  await clock.advance(0);
  return reader;
}

async function news(): Promise<NetworkNews | undefined> {
  await clock.advance(1_000);
  return watcher.last.networkNews;
}

async function verdict(): Promise<'out' | 'fallback' | 'none'> {
  const { endedTaskIds = [], fallbackTaskIds = [] } = (await news()) ?? {};
  if (endedTaskIds.includes('t')) return 'out';
  return fallbackTaskIds.includes('t') ? 'fallback' : 'none';
}

async function removeHolder(): Promise<void> {
  const node = fixture.get('node', 'holder');
  await fixture.change('cluster', 'c1', (old) => withLostNode(old, node, [task(TaskState.RUNNING)], clock.nowMs()));
  await fixture.store.update((tx) => tx.remove('node', 'holder'));
}

beforeEach(async () => {
  clock = new SimClock();
  fixture = new DispatcherFixture(clock, new SeededRandom(1), { heartbeatPeriodMs: HOUR_MS, orphanAfterMs: 1_000 });
  await fixture.start(nodeNamed('watcher'), nodeNamed('holder'));
  await fixture.change('cluster', 'c1', (old) => ({
    ...old,
    rootCa: create(RootCASchema, { joinTokens: { manager: 'token' } }),
  }));
  await fixture.put('service', service());
  await fixture.put('task', task(TaskState.RUNNING));
  [watcher, holder] = [await connect('watcher'), await connect('holder')];
});

afterEach(() => fixture.stop());

describe('an ended task', () => {
  it('is listed only if its node has no session, and then until that node has stopped it', async () => {
    await fixture.put('task', task(TaskState.SHUTDOWN));
    expect(await verdict()).toBe('none');
    holder.cancel();
    expect(await verdict()).toBe('fallback');
    await connect('holder');
    expect(await verdict()).toBe('fallback');
    await fixture.put('task', task(TaskState.SHUTDOWN, TaskState.SHUTDOWN));
    expect(await verdict()).toBe('none');
  });

  it('is listed if it is rejected and deleted behind the back of its node', async () => {
    holder.cancel();
    expect(await verdict()).toBe('none');
    await fixture.put('task', task(TaskState.RUNNING, TaskState.REJECTED));
    await fixture.store.update((tx) => tx.remove('task', 't'));
    expect(await verdict()).toBe('fallback');
  });

  it.each([
    ['is scaled to zero', service({}, { mode: { case: 'replicated', value: { replicas: 0n } } })],
    ['is stopped', service({ stopPhase: StopPhase.STOPPED })],
    ['has left the network', service({}, { task: {} })],
    ['has given up the port', service({ endpoint: { ...ENDPOINT, ports: [] } })],
    ['has given up the virtual address', service({ endpoint: { ...ENDPOINT, virtualIps: [] } })],
    ['is removed', undefined],
  ])('cannot stand in for a service that %s', async (_, changed) => {
    holder.cancel();
    await fixture.put('task', task(TaskState.SHUTDOWN));
    expect(await verdict()).toBe('fallback');
    if (changed === undefined) await fixture.store.update((tx) => tx.remove('service', 's'));
    else await fixture.put('service', changed);
    expect(await verdict()).toBe('out');
  });

  it('stays out after it was orphaned and deleted, and its node gets no more keys', async () => {
    holder.cancel();
    await clock.advance(4 * HOUR_MS);
    expect(fixture.get('task', 't').status?.state).toBe(TaskState.ORPHANED);
    await fixture.store.update((tx) => tx.remove('task', 't'));
    const other = { ...nodeNamed('other'), description: fixture.get('node', 'holder').description };
    await fixture.change('cluster', 'c1', (old) => withLostNode(old, nodeNamed('gone'), [], 0));
    await fixture.put('node', other);
    watcher = await connect('watcher');
    expect(await verdict()).toBe('out');
    expect((await news())?.sealedKeys.map(({ nodeId }) => nodeId)).toEqual(['other']);
  });
});

describe('a removed node', () => {
  it('loses its tasks at once, is ignored after a grace period, and leaves its address to a new node', async () => {
    await removeHolder();
    const { addr } = fixture.get('cluster', 'c1').lostNodes[0] ?? {};
    expect([await verdict(), (await news())?.removedNodes]).toEqual(['out', []]);
    await clock.advance(REMOVAL_GRACE_MS);
    // All sessions of the fixture come from one address.
    expect(addr).toBe(fixture.get('node', 'watcher').status?.addr);
    expect((await news())?.removedNodes).toMatchObject([{ nodeId: 'holder', addr: '' }]);
    await fixture.change('node', 'watcher', (old) => ({ ...old, status: nodeNamed('').status }));
    expect((await news())?.removedNodes).toMatchObject([{ nodeId: 'holder', addr }]);
  });

  it('cannot open the keys that are passed on to a node without a session', async () => {
    await fixture.put('node', nodeNamed('absent'));
    const absent = await connect('absent');
    const nodeKeyOf = ({ last }: Reader<SessionMessage>): Uint8Array => last.networkNews?.nodeKey ?? new Uint8Array();
    absent.cancel();
    expect((await news())?.sealedKeys).toEqual([]);
    await removeHolder();
    const sealed = (await news())?.sealedKeys.find(({ nodeId }) => nodeId === 'absent')?.sealed ?? new Uint8Array();
    expect(openKeys(nodeKeyOf(absent), sealed)).toMatchObject([{ subsystem: 'networking:gossip', lamportTime: 1n }]);
    expect(openKeys(nodeKeyOf(holder), sealed)).toBeUndefined();
  });
});

it('a stock engine or an earlier release gets no news', async () => {
  expect((await fixture.session('watcher')).last.networkNews).toBeUndefined();
});
