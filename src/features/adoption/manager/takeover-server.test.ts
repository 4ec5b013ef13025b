import { beforeEach, expect, it, vi } from 'vitest';

import {
  create,
  DataRecordSchema,
  DeployStackRequestSchema,
  NAMESPACE_LABEL,
  ProjectReportSchema,
  ServiceSchema,
  Takeover_State,
  TakeoverSchema,
  type Acceptance,
} from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { MemoryStore, type ReadTransaction } from '../../../store/index.js';
import { putDataRecord } from '../../data/model/index.js';
import { takeovers } from '../model/takeovers.js';
import { adoptedVolumes } from './adopted-volumes.js';
import { ProjectNodes } from './project-nodes.js';
import { TakeoverServer } from './takeover-server.js';

const { SWITCHING, FINISHING, REVERTING, REVERTED } = Takeover_State;
const PROJECT = { stack: 'shop', project: 'app', nodeId: 'w1' };

const random = new SeededRandom(1);
let store: MemoryStore;
let server: TakeoverServer;
let containers: { id: string; startedAt: string }[];
/** The containers that were stopped, and `deploy`. */
let steps: string[];
let beforeOrder: (action: string | undefined) => Promise<unknown>;

beforeEach(() => {
  const clock = new SimClock();
  store = new MemoryStore({}, { clock });
  server = new TakeoverServer({ store, clock, random } as unknown as ConstructorParameters<typeof TakeoverServer>[0]);
  containers = ['db', 'web'].map((id) => ({ id, startedAt: 'noon' }));
  steps = [];
  beforeOrder = async () => {};
  const ask = vi.spyOn(ProjectNodes.prototype, 'ask').mockImplementation(async (_, action) => {
    await beforeOrder(action.case);
    if (action.case === 'stop') steps.push(...(action.value.containers ?? []).map(({ id = '' }) => id));
    return create(ProjectReportSchema, { saved: { containers } });
  });
  return () => ask.mockRestore();
});

function deploy(adoption: object | 'none' = {}): Promise<unknown> {
  const request = create(DeployStackRequestSchema, {
    stack: 'shop',
    order: { id: 'this' },
    adoption: adoption === 'none' ? undefined : { project: PROJECT, containerIds: ['db', 'web'], ...adoption },
  });
  const write = async () => {
    steps.push('deploy');
    return { case: 'accepted' } as Acceptance['outcome'];
  };
  return server.around(request, write, NEVER);
}

function addTakeover(state: Takeover_State, project = PROJECT, orderId = 'earlier'): Promise<unknown> {
  const takeover = create(TakeoverSchema, { state, orderId, request: { project, claims: ['claimed'] } });
  return store.update((tx) => takeovers.put(tx, random, takeover));
}

function addService(): Promise<unknown> {
  const spec = { annotations: { name: 'shop_web', labels: { [NAMESPACE_LABEL]: 'shop' } } };
  return store.update((tx) => tx.create('service', create(ServiceSchema, { id: 'web', spec })));
}

const saved = () => store.view((tx) => takeovers.get(tx, 'shop'))?.saved?.containers;

it('stores how to start Compose again before it stops it, and leaves out a container that the plan lacks', async () => {
  containers.push({ id: 'stopped', startedAt: '' });
  let storedAtStop: unknown;
  beforeOrder = async () => (storedAtStop = saved());
  await deploy();
  expect(steps).toEqual(['db', 'web', 'deploy']);
  expect(storedAtStop).toMatchObject([{ id: 'db' }, { id: 'web' }]);
});

it('discards only what was chosen of each container', async () => {
  await deploy({ discardedFiles: ['db'], discardedLogs: ['web'] });
  expect(saved()).toMatchObject([
    { discardsFiles: true, discardsLog: false },
    { discardsFiles: false, discardsLog: true },
  ]);
});

it.each<[string, string, () => unknown]>([
  ['Compose has started another container', 'has started', () => containers.push({ id: 'new', startedAt: 'now' })],
  ['Compose has removed a container', 'has removed containers', () => containers.pop()],
  ['the stack has services, which a failure would remove', 'exists already', addService],
  ['the stack gets a service while the node answers', 'exists already', () => (beforeOrder = addService)],
  ['the request is a late repetition', 'has ended already', () => addTakeover(REVERTED, PROJECT, 'this')],
  ['another stack takes the project', 'blog is still', () => addTakeover(SWITCHING, { ...PROJECT, stack: 'blog' })],
  [
    'the stack still removes another project',
    'shop is still',
    () => addTakeover(FINISHING, { ...PROJECT, project: 'b' }),
  ],
])('stops nothing if %s', async (_, text, arrange) => {
  await arrange();
  await expect(deploy()).rejects.toThrow(text);
  expect(steps).toEqual([]);
});

it('stops nothing for a project that names another stack, which a failure would remove', async () => {
  await expect(deploy({ project: { ...PROJECT, stack: 'blog' } })).rejects.toThrow('must be the stack');
  expect(steps).toEqual([]);
});

it('deploys nothing if Compose does not stop', async () => {
  beforeOrder = async (action) => action === 'stop' && Promise.reject(new Error('no answer'));
  await expect(deploy()).rejects.toThrow('no answer');
  expect(steps).toEqual([]);
});

it('refuses another deployment before the takeover is stored', async () => {
  const takeover = deploy();
  await expect(deploy('none')).rejects.toThrow('is still adopting');
  await takeover;
});

it.each([SWITCHING, REVERTING])('refuses deployments and moves while Compose may start again: %i', async (state) => {
  await addTakeover(state);
  await store.update((tx) => putDataRecord(tx, random, create(DataRecordSchema, { volume: 'own', stack: 'shop' })));
  const move = (volume: string) => () =>
    store.view((tx: ReadTransaction) => adoptedVolumes.checkMayLeave(tx, volume, 'w2'));
  await expect(deploy('none')).rejects.toThrow('is still adopting');
  expect(move('claimed')).toThrow('is still adopting');
  expect(move('own')).toThrow('is still adopting');
  expect(move('other')).not.toThrow();
});
