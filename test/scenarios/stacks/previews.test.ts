import type { MessageInitShape } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import {
  Control,
  Deployments,
  Mount_Type,
  nameOf,
  NAMESPACE_LABEL,
  type StackItemSchema,
} from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { createClient, type RpcChannel } from '../../../src/rpc/index.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { swarm } from '../harness/operated-swarm.js';
import { admin, admit, channelOf } from '../users/user-access.js';

const MINUTE_MS = 60_000;
const CALL = { signal: NEVER };

interface Wish {
  readonly container?: object;
  readonly labels?: Readonly<Record<string, string>>;
  readonly network?: string;
  readonly ports?: { readonly targetPort: number }[];
}

/** A database on the worker, with a volume, a network and a secret. */
function itemsOf(
  stack: string,
  { container, labels, network, ports = [] }: Wish,
): MessageInitShape<typeof StackItemSchema>[] {
  const own = { [NAMESPACE_LABEL]: stack };
  const named = (key: string, more = {}) => ({ name: `${stack}_${key}`, labels: { ...own, ...more } });
  const value = {
    image: 'a',
    mounts: [{ ...volume(`${stack}_pg`), volumeOptions: { labels: own } }],
    secrets: [secret(`${stack}_key`)],
    ...container,
  };
  const task = {
    runtime: { case: 'container' as const, value },
    placement: { constraints: ['node.role==worker'] },
    networks: [{ target: network ?? `${stack}_default` }],
  };
  const mode = { case: 'replicated' as const, value: { replicas: 1n } };
  const annotations = named('db', { ...(container === undefined && { 'com.swarmkit.data': 'stay' }), ...labels });
  return [
    { object: { case: 'network', value: { annotations: named('default'), driverConfig: { name: 'overlay' } } } },
    { object: { case: 'secret', value: { annotations: named('key'), data: Uint8Array.of(1) } } },
    { object: { case: 'service', value: { annotations, task, mode, endpoint: { ports } } } },
  ];
}

function volume(source: string) {
  return { type: Mount_Type.VOLUME, source, target: '/data' };
}

function secret(secretName: string) {
  return { secretName, target: { case: 'file' as const, value: { name: 'key', uid: '0', gid: '0' } } };
}

/** The stack `shop` is production. */
async function begin(managers = 1) {
  const { cluster } = await swarm(managers);
  const worker = cluster.addWorker();
  await cluster.step(5_000);
  const dial = (): RpcChannel => cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET);
  const asCi = (): RpcChannel => channelOf(cluster.manager);
  const run = async (command: string, expected = 0, channel = dial()): Promise<string> => {
    const shell = Object.assign(new TestWorld(), { clock: cluster.clock, channel });
    const { code, out, err } = await cluster.wait(shell.run(command), 5 * MINUTE_MS);
    expect(code, out + err).toBe(expected);
    return out + err;
  };
  let orders = 0;
  const deploy = async (stack: string, minutes: number, wish: Wish = {}, channel = dial()): Promise<void> => {
    const declared = { items: itemsOf(stack, wish), previewMs: minutes * MINUTE_MS };
    const request = ReadableStream.from([{ stack, declared, order: { id: `o${++orders}` }, takeOver: true }]);
    await cluster.wait(createClient(Deployments, channel).deployStack(request, CALL));
    await cluster.step(3_000);
  };
  const volumes = () => [...worker.executor.localVolumes.volumes.keys()].sort();
  const objects = () =>
    cluster.store
      .view((tx) => [
        ...(['service', 'network', 'secret', 'config'] as const).flatMap((table) =>
          tx.find(table, by.all()).map(nameOf),
        ),
        ...tx.find('resource', by.all()).map(({ annotations }) => annotations?.name),
        ...tx.find('task', by.all()).map(({ id }) => id),
        ...volumes(),
      ])
      .sort((a = '', b = '') => a.localeCompare(b));
  await deploy('shop', 0);
  await cluster.step(20_000);
  return { cluster, worker, dial, asCi, run, deploy, volumes, objects };
}

it('is renewed by a deployment, waits for the end of a hold, and expires under another leader', async () => {
  const { cluster, run, deploy, volumes, objects } = await begin(3);
  const before = objects();
  await deploy('shop-pr-1', 1);
  expect(await run('stack env set shop-pr-1 A=1')).toContain('stack deploy shop-pr-1 --preview');
  await cluster.step(40_000);
  await deploy('shop-pr-1', 1);
  await cluster.step(40_000);
  expect(await run('stack ls')).toMatch(/^shop-pr-1 +1 .* UTC/m);
  await run('cluster hold');
  await cluster.step(MINUTE_MS);
  expect(await run('stack ls')).toMatch(/^shop-pr-1 +1 .* expired/m);
  await deploy('shop-pr-1', 1);
  await run('cluster release');
  const leader = cluster.manager;
  cluster.crash(leader, 'machine');
  await cluster.step(45_000);
  expect(volumes()).toEqual(['shop-pr-1_pg', 'shop_pg']);
  await cluster.step(MINUTE_MS);
  expect(volumes()).toEqual(['shop_pg']);
  cluster.start(leader);
  await cluster.step(20_000);
  expect(objects()).toEqual(before);
});

it('is removed by the command that an unfinished removal prints', async () => {
  const { cluster, worker, run, deploy, volumes } = await begin();
  await deploy('shop-pr-1', 60);
  cluster.crash(worker, 'machine');
  const [, command = ''] = /and run:\s+swarmctl (.*)/.exec(await run('stack rm shop-pr-1 --timeout 2s', 1)) ?? [];
  expect(command).toBe('stack rm --volumes shop-pr-1');
  cluster.start(worker);
  await cluster.step(20_000);
  await run(`${command} --yes`);
  expect(volumes()).toEqual(['shop_pg']);
});

it('leaves nothing of 50 previews', async () => {
  const { cluster, run, deploy, objects } = await begin();
  const before = objects();
  for (let number = 1; number <= 50; number++) {
    await deploy(`shop-pr-${number}`, 1);
    if (number % 2 === 0) expect(await run(`stack rm shop-pr-${number}`)).toContain('removed the preview');
  }
  await cluster.step(2 * MINUTE_MS);
  expect(objects()).toEqual(before);
});

it('names a node that is down, and deletes its volume when it is back', async () => {
  const { cluster, worker, run, deploy, volumes, objects } = await begin();
  await deploy('shop-pr-1', 60);
  cluster.crash(worker, 'machine');
  await cluster.step(MINUTE_MS);
  expect(await run('stack rm shop-pr-1')).toMatch(/as soon as it can: node \S+ is down/);
  expect(await run('stack ls')).toMatch(/^shop-pr-1 +0 .*being removed: node/m);
  await expect(deploy('shop-pr-1', 60)).rejects.toThrow(/still has the volume shop-pr-1_pg \(node \S+ is down/);
  await cluster.step(10 * MINUTE_MS);
  expect(volumes()).toContain('shop-pr-1_pg');
  cluster.start(worker);
  await cluster.step(30_000);
  expect(objects().join()).not.toContain('shop-pr-1');
});

it('can be deployed again while a node without its volumes is down', async () => {
  const { cluster, run, deploy, volumes } = await begin();
  await deploy('shop-pr-1', 60);
  const other = cluster.addWorker();
  await cluster.step(5_000);
  cluster.crash(other, 'machine');
  await cluster.step(MINUTE_MS);
  await run('stack rm shop-pr-1');
  expect(volumes()).toEqual(['shop_pg']);
  await deploy('shop-pr-1', 60);
  cluster.start(other);
  await cluster.step(MINUTE_MS);
  expect(volumes()).toEqual(['shop-pr-1_pg', 'shop_pg']);
  expect(await run('stack ls')).toMatch(/^shop-pr-1 +1 .* UTC/m);
});

it('keeps volumes that it has not created, even one that it has mounted', async () => {
  const { cluster, worker, run, deploy, volumes } = await begin();
  for (const name of ['old_pg', 'old_files', 'old_x.swarmkit-replaced'])
    await cluster.wait(worker.executor.localVolumes.create(name, { [NAMESPACE_LABEL]: 'old' }, NEVER));
  const before = volumes();
  await deploy('old', 1);
  await cluster.step(2 * MINUTE_MS);
  expect(await run('stack ls')).not.toMatch(/^old/m);
  expect(volumes()).toEqual(before);
});

it('refuses whatever ties a preview to production, and changes nothing then', async () => {
  const { run, deploy, objects, cluster } = await begin();
  await deploy('shop-pr-1', 60);
  await run('stack env set blog A=1');
  await cluster.step(20_000);
  const before = objects();
  const bound = { driverConfig: { name: 'local', options: { o: 'bind', device: '/srv' } } };
  for (const [wish, text] of [
    [{ container: { mounts: [volume('shop_pg')] } }, 'the volume shop_pg'],
    [{ container: { mounts: [volume('{{"shop"}}_pg')] } }, 'not its own'],
    [{ container: { mounts: [{ ...volume('/srv'), type: Mount_Type.BIND }] } }, 'a host path'],
    [{ container: { mounts: [{ ...volume('shop-pr-2_pg'), volumeOptions: bound }] } }, 'a host path'],
    [{ container: { secrets: [secret('shop_key')] } }, 'the secret shop_key'],
    [{ container: { capabilityAdd: ['CAP_CHOWN', 'CAP_NET_ADMIN'] } }, 'CAP_NET_ADMIN'],
    [{ container: { labels: { 'com.swarmkit.privileged': 'true' } } }, 'privileges'],
    [{ container: { labels: { 'com.swarmkit.publish': '127.0.0.1:80:80' } } }, 'the label com.swarmkit.publish'],
    [{ labels: { 'traefik.enable': 'true' } }, 'the label traefik.enable'],
    [{ labels: { 'com.swarmkit.host': 'shop.test' } }, 'like shop-pr-2.shop.test'],
    [{ network: 'shop_default' }, 'the network shop_default'],
    [{ network: 'shop-pr-1_default' }, 'the network shop-pr-1_default'],
    [{ ports: [{ targetPort: 80 }] }, 'published ports'],
  ] satisfies [Wish, string][])
    await expect(deploy('shop-pr-2', 60, wish)).rejects.toThrow(text);
  const create = `service create --name shop-pr-1_a --image a --label ${NAMESPACE_LABEL}=shop-pr-1`;
  expect(await run(create, 1)).toContain('without a network');
  await expect(deploy('shop', 60)).rejects.toThrow('ordinary stack with the service shop_db');
  await expect(deploy('blog', 60)).rejects.toThrow('stored variables');
  await expect(deploy('shop_pr', 60)).rejects.toThrow('lowercase letters');
  for (const minutes of [0.5, -1, NaN, 1e6])
    await expect(deploy('shop-pr-2', minutes)).rejects.toThrow('from 1m to 90d');
  await expect(deploy('shop-pr-1', 0)).rejects.toThrow('add --preview');
  await expect(deploy('shop', 0, { network: 'shop-pr-1_default' })).rejects.toThrow('is deleted when the preview');
  for (const [service, stack] of [
    ['shop_db', 'shop-pr-1'],
    ['shop-pr-1_db', 'shop'],
  ])
    expect(await run(`service update ${service} --label-add ${NAMESPACE_LABEL}=${stack}`, 1)).toContain(
      'and no others',
    );
  expect(objects()).toEqual(before);
  await run('stack rm shop');
  await expect(deploy('shop', 60)).rejects.toThrow('ordinary stack with the volume shop_pg');
});

it('does not inherit the revisions of a removed stack, to which it could roll back', async () => {
  const { cluster, run, deploy } = await begin();
  await deploy('blog', 0, { container: { mounts: [] } });
  await run('cluster hold');
  await run('stack rm blog');
  await expect(deploy('blog', 60)).rejects.toThrow('with revisions');
  await run('cluster release');
  await cluster.step(MINUTE_MS);
  await deploy('blog', 60);
});

it('lets a grant create and remove ten previews, and nothing else', async () => {
  const { cluster, asCi, run, deploy, volumes } = await begin();
  expect((await admin(cluster).run('user add ci --role deploy --previews * --out ci')).err).toContain("'shop-pr-*'");
  await admin(cluster).run('user add ci --role deploy --previews shop-pr-* --out ci');
  await deploy('shop-pr-stays', 0);
  const pass = admit(cluster.manager);
  await expect(deploy('shop-pr-1', 0, {}, asCi())).rejects.toThrow('only as a preview: add --preview');
  await expect(deploy('blog-pr-1', 60, {}, asCi())).rejects.toThrow(
    /only names like shop-pr-\*.*--previews-add 'blog-pr-\*'/,
  );
  for (const stack of ['shop', 'shop-pr-stays', 'shop-pr-1_x']) {
    for (const minutes of [0, 60]) await expect(deploy(stack, minutes, {}, asCi())).rejects.toThrow('not granted');
    expect(await run(`stack env ls ${stack}`, 1, asCi())).toContain('not granted');
  }
  expect(await run('stack rm shop-pr-stays', 1, asCi())).toContain('not granted');
  for (const command of ['stack env ls shop', 'user ls']) {
    const refused = await run(command, 1, asCi());
    expect(refused).toContain('only for previews with unused names like shop-pr-*');
    expect(refused).not.toContain('swarmctl user update');
  }
  expect(await run('stack env set shop-pr-1 A=1', 1, asCi())).toContain('deploy the preview');
  const spec = {
    annotations: { name: 'shop-pr-1_a', labels: { [NAMESPACE_LABEL]: 'shop-pr-1' } },
    data: Uint8Array.of(1),
  };
  await expect(cluster.wait(createClient(Control, asCi()).createSecret({ spec }, CALL))).rejects.toThrow('not granted');

  for (let number = 1; number <= 10; number++) await deploy(`shop-pr-${number}`, 60, {}, asCi());
  await expect(deploy('shop-pr-11', 60, {}, asCi())).rejects.toThrow('at most 10 previews');
  await deploy('shop-pr-10', 60, {}, asCi());
  await run('stack rm shop-pr-1', 0, asCi());
  expect(volumes()).not.toContain('shop-pr-1_pg');
  expect(await run('stack rm shop-pr-1', 0, asCi())).toContain('nothing to remove');
  await deploy('shop-pr-11', 60, {}, asCi());
  expect(pass?.signal.aborted).toBe(false);
});
