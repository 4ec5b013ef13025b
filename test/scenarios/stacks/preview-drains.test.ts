import { clone } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import {
  Control,
  isRunnable,
  NodeSchema,
  serviceNameOf,
  TaskState,
  taskState,
  type Task,
} from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { parseMembers } from '../../../src/features/machines/client/survey.js';
import { listMembers } from '../../../src/features/machines/client/swarm-view.js';
import { createClient } from '../../../src/rpc/index.js';
import type { SimScript } from '../../../src/sim/index.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { request } from '../data/docker.js';
import { HANGING_TAG, MISSING_TAG, type Checkout } from '../takeovers/project.js';
import { ComposeSwarm, NODES } from '../takeovers/swarm.js';
import { shopHa } from './examples.js';

const PREVIEW = 'shop-pr-2';
const MEMBERS = ['db1', 'db2', 'db3', 'etcd1', 'etcd2', 'etcd3'];
const ON_W3 = { placement: { constraints: ['node.hostname==w3'] } };
const HOUR_MS = 3_600_000;

async function begin(nodes: readonly string[] = NODES, script: (task: Task) => SimScript = () => ({})) {
  const swarm = new ComposeSwarm();
  swarm.hasRegistry = true;
  swarm.script = (task) => ({ ...(serviceNameOf(task).endsWith('_migrate') && { runMs: 1_000 }), ...script(task) });
  await swarm.start(nodes);
  await swarm.succeed('proxy enable --acme-directory none --detach');
  const deploy = (stack: string, checkout: Checkout, flags = '') =>
    swarm.run(`stack deploy ${stack} --yes --timeout 60s --file ${swarm.checkOut(checkout)} ${flags}`);
  const preview = (checkout: Checkout) => deploy(PREVIEW, checkout, '--preview 3d');
  /** The nodes on which the service runs. */
  const nodesOf = (service: string): readonly string[] =>
    swarm.cluster.store
      .view((tx) => tx.find('task', by.all()))
      .filter((task) => serviceNameOf(task) === service && isRunnable(task) && taskState(task) === TaskState.RUNNING)
      .map((task) => swarm.nodeOf(task));
  return { swarm, deploy, preview, nodesOf };
}

function only(service: object): Checkout {
  const app = { image: 'app:1', restart: 'always', ...service };
  return { file: { services: { app }, volumes: { files: {} } }, tracked: [] };
}

it('brings up a preview of the highly available shop on a single node, and the doctor finds nothing in it', async () => {
  const { swarm, preview, nodesOf } = await begin(['m1']);
  const { code, text } = await preview(shopHa());
  expect(code, text).toBe(0);
  expect(text).not.toMatch(/member|scheduled/);
  for (const member of MEMBERS) expect(nodesOf(`${PREVIEW}_${member}`)).toEqual(['m1']);
  expect(nodesOf(`${PREVIEW}_web`)).toEqual(['m1', 'm1', 'm1']);
  await swarm.cluster.step(300_000);
  expect((await swarm.run('cluster doctor --verbose')).text).not.toContain(PREVIEW);
});

it("drains a node although a preview's member is broken, and still waits for a member of production", async () => {
  const { swarm, deploy, preview, nodesOf } = await begin();
  expect((await deploy('shop', shopHa())).code).toBe(0);
  expect((await preview(shopHa({ tags: { db3: MISSING_TAG } }))).code).toBe(1);
  const [node = ''] = ['db1', 'db2'].flatMap((name) => nodesOf(`${PREVIEW}_${name}`)).filter((one) => one !== 'm1');
  const text = await swarm.succeed(`node drain ${node} --wait --timeout 60s`);
  expect(text).toContain(`the drain does not wait for the preview ${PREVIEW}`);
  const second = await swarm.run(`node drain ${node === 'w2' ? 'w3' : 'w2'} --wait --timeout 20s`);
  expect(second.text).toMatch(/shop_\w+ waits for member shop_/);
  expect(second.code).toBe(1);
});

it.each(['--wait', '--move-data --yes'])(
  'stops a preview that may run nowhere else with node drain %s, and starts it again with its data',
  async (flags) => {
    const { swarm, deploy, preview, nodesOf } = await begin();
    expect((await preview(shopHa({ deploy: ON_W3 }))).code).toBe(0);
    expect((await deploy('wiki', only({ volumes: [{ type: 'volume', source: 'files', target: '/f' }] }))).code).toBe(0);
    const isMoving = flags !== '--wait';
    await swarm.run(`data move wiki_files --to ${isMoving ? 'w3' : 'w2'}`);
    swarm.files('w3', `${PREVIEW}_db1`)?.push('orders');
    const text = await swarm.succeed(`node drain w3 ${flags} --timeout 60s`);
    expect(text.split(`the drain does not wait for the preview ${PREVIEW}`)).toHaveLength(2);
    expect(text).toContain(`${PREVIEW}_db1`);
    expect(text).not.toContain('warning');
    await swarm.cluster.step(10_000);
    expect(nodesOf(`${PREVIEW}_db1`)).toEqual([]);
    expect(nodesOf('wiki_app')).toEqual([expect.stringMatching(/m1|w2/)]);
    await swarm.succeed('node activate w3');
    await swarm.cluster.step(30_000);
    for (const member of MEMBERS) expect(nodesOf(`${PREVIEW}_${member}`)).toEqual(['w3']);
    expect(swarm.files('w3', `${PREVIEW}_db1`)).toContain('orders');
  },
);

const THREE = { replicas: 3 };

it.each<[string, object, SimScript]>([
  ['must never move', { deploy: { ...THREE, labels: { 'com.swarmkit.move': 'never' } } }, {}],
  ['never starts', { image: `app:${HANGING_TAG}`, deploy: { ...THREE, update_config: { order: 'start-first' } } }, {}],
  ['takes an hour to stop', { deploy: THREE, stop_grace_period: '2h' }, { shutdownMs: HOUR_MS }],
  ['is a long job', { restart: 'no', deploy: { mode: 'replicated-job', ...ON_W3 } }, { runMs: HOUR_MS }],
  ['has a volume on each node', { deploy: THREE, volumes: [{ type: 'volume', source: 'files', target: '/f' }] }, {}],
])("does not wait for a preview's service that %s", async (_, service, script) => {
  const { swarm, preview } = await begin(NODES, (task) => (serviceNameOf(task).startsWith(PREVIEW) ? script : {}));
  await preview(only(service));
  expect(await swarm.succeed('node drain w3 --move-data --yes --timeout 20s')).toContain(`the preview ${PREVIEW}`);
});

it('starts the tasks of a preview on another node after a drain, if they can run there', async () => {
  const { swarm, preview, nodesOf } = await begin();
  await preview(only({ deploy: THREE }));
  await swarm.succeed('node drain w3 --wait --timeout 20s');
  await swarm.cluster.step(15_000);
  expect(nodesOf(`${PREVIEW}_app`)).toHaveLength(3);
});

it("does not follow a preview's broken service whose volume has left the node before", async () => {
  const { swarm, preview } = await begin();
  const volumes = [{ type: 'volume', source: 'files', target: '/f' }];
  await preview(only({ volumes }));
  for (const node of ['w3', 'w2']) await swarm.run(`data move ${PREVIEW}_files --to ${node}`);
  expect((await preview(only({ volumes, image: `app:${HANGING_TAG}` }))).code).toBe(1);
  await swarm.succeed('node drain w3 --move-data --yes --timeout 20s');
});

it('leaves it to a stock leader to move the volumes of a preview, and promises nothing else', async () => {
  const { swarm, preview } = await begin();
  await preview(only({ volumes: [{ type: 'volume', source: 'files', target: '/f' }] }));
  await swarm.run(`data move ${PREVIEW}_files --to w3`);
  const announceStock = swarm.cluster.store.update((tx) => {
    const node = clone(NodeSchema, tx.get('node', swarm.machine('m1').nodeId) ?? expect.unreachable());
    Object.assign(node.description?.engine ?? {}, { labels: {} });
    tx.update('node', node);
  });
  await swarm.cluster.wait(announceStock);
  const text = await swarm.succeed('node drain w3 --move-data --plan');
  expect(text).toMatch(/shop-pr-2_files .* (m1|w2) /);
  expect(text).not.toContain('does not wait');
});

it('never runs two tasks of one member at once, although a preview updates all members together', async () => {
  const { swarm, preview } = await begin(['m1']);
  const deploy = { labels: { 'com.swarmkit.member-of': 'app' }, update_config: { order: 'start-first' } };
  await preview(only({ deploy }));
  const file = swarm.checkOut(only({ image: 'app:2', deploy }));
  expect(await swarm.succeed(`stack deploy ${PREVIEW} --preview 3d --plan --verbose --file ${file}`)).toMatch(
    /stop \w+ on m1, then start on m1/,
  );
});

it("shows node upgrade only production's members, through a context and through docker on a manager", async () => {
  const { swarm, deploy, preview } = await begin();
  const member = only({ deploy: { ...THREE, labels: { 'com.swarmkit.member-of': 'app' } } });
  await deploy('shop', member);
  await preview(member);
  const { cluster, shell } = swarm;
  const control = createClient(Control, cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET));
  const listed = await cluster.wait(listMembers({ control, call: { signal: NEVER } }));
  expect(listed.map(({ name }) => name)).toEqual(['shop_app', 'shop_app', 'shop_app']);
  const inspect = async (path: string) => (await cluster.wait(request(shell.api, 'GET', path))).text;
  const services = await inspect('/services?filters={"label":["com.swarmkit.member-of"]}');
  expect(services).toContain(PREVIEW);
  const parsed = parseMembers(`[${services}, ${await inspect('/tasks')}]`);
  expect(parsed?.map(({ name }) => name)).toEqual(['shop_app', 'shop_app', 'shop_app']);
});
