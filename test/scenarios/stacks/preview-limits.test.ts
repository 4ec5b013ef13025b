import type { MessageInitShape } from '@bufbuild/protobuf';
import { assert, expect, it } from 'vitest';

import {
  create,
  Deployments,
  hasEnded,
  isRunnable,
  NAMESPACE_LABEL,
  ServiceSpecSchema,
  TaskState,
  taskState,
  type Service,
  type StackItemSchema,
  type Task,
} from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { createClient } from '../../../src/rpc/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { NODE_OUT_OF_MEMORY } from '../../../src/specs/shortage-words.js';
import { by } from '../../../src/store/index.js';
import { imageOf, operated } from '../harness/operated-swarm.js';
import { admin } from '../users/user-access.js';

const MIB = 2n ** 20n;
const GIB = 2 ** 30;

interface Wish {
  readonly replicas?: number;
  readonly host?: string;
  readonly image?: string;
  readonly resources?: object;
  readonly mode?: object;
}

/** The services of a stack, by their keys. */
type Project = Readonly<Record<string, Wish>>;

function itemsOf(stack: string, project: Project): MessageInitShape<typeof StackItemSchema>[] {
  const own = { [NAMESPACE_LABEL]: stack };
  const network = { annotations: { name: `${stack}_default`, labels: own }, driverConfig: { name: 'overlay' } };
  const services = Object.entries(project).map(([key, { replicas = 1, host, image = 'a', resources, mode }]) => {
    const route = host && { 'com.swarmkit.host': `${host}:80`, 'com.swarmkit.host.check': 'false' };
    const value = {
      annotations: {
        name: `${stack}_${key}`,
        labels: { ...own, ...route, ...(host && { 'com.swarmkit.host.https': 'false' }) },
      },
      task: {
        runtime: { case: 'container' as const, value: { image } },
        networks: [{ target: `${stack}_default` }],
        ...(resources && { resources }),
      },
      mode: (mode ?? { case: 'replicated', value: { replicas: BigInt(replicas) } }) as never,
    };
    return { object: { case: 'service' as const, value } };
  });
  return [{ object: { case: 'network', value: network } }, ...services];
}

/** One node. Stacks with `-pr-` in their names are previews. */
async function begin() {
  const starved = { startError: `killed for lack of memory: it has no limit, so ${NODE_OUT_OF_MEMORY}` };
  const cluster = new SimCluster({ seed: 1, script: ({ spec }) => (imageOf(spec) === 'starved' ? starved : {}) });
  await cluster.wait(cluster.addManager().life?.node.ready ?? Promise.resolve());
  const world = operated(cluster);
  await cluster.step(5_000);
  let orders = 0;
  const deploy = async (stack: string, project: Project): Promise<void> => {
    const declared = { items: itemsOf(stack, project), previewMs: stack.includes('-pr-') ? 86_400_000 : 0 };
    const request = ReadableStream.from([{ stack, declared, order: { id: `o${++orders}` }, takeOver: true }]);
    const channel = cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET);
    await cluster.wait(createClient(Deployments, channel).deployStack(request, { signal: NEVER }));
    await cluster.step(10_000);
  };
  const stored = (name: string): Service =>
    cluster.store.view((tx) => tx.find('service', by.name(name)))[0] ?? expect.unreachable(name);
  const tasks = (name: string): readonly Task[] =>
    cluster.store
      .view((tx) => tx.find('task', by.service(stored(name).id)))
      .filter((task) => isRunnable(task) && !hasEnded(task));
  const running = (name: string): readonly Task[] =>
    tasks(name).filter((task) => taskState(task) === TaskState.RUNNING);
  const errors = (name: string): readonly string[] => [
    ...new Set(tasks(name).flatMap(({ status }) => status?.err || [])),
  ];
  const crash = async (...names: readonly string[]): Promise<void> => {
    for (const { id } of names.flatMap(running)) cluster.manager.executor.crash(id, 1);
    await cluster.step(20_000);
  };
  /** As a leader without the limits would. */
  const scaleUnchecked = async (name: string, replicas: bigint): Promise<void> => {
    const service = stored(name);
    const { mode } = create(ServiceSpecSchema, { mode: { case: 'replicated', value: { replicas } } });
    const spec = service.spec && { ...service.spec, mode };
    await cluster.wait(cluster.store.update((tx) => tx.update('service', { ...service, spec })));
    await cluster.step(10_000);
  };
  const findingAbout = async (subject: string): Promise<string> => {
    await cluster.step(70_000);
    const finding = (await world.findings()).find((one) => one.subject === subject);
    return `${finding?.why} -> ${finding?.action}`;
  };
  return { ...world, deploy, stored, tasks, running, errors, crash, scaleUnchecked, findingAbout };
}

async function beginWithProxy() {
  const world = await begin();
  expect(await world.run('proxy enable --acme-directory none --detach')).toMatchObject({ code: 0 });
  await world.cluster.step(5_000);
  return world;
}

it("reserves nothing, so that production's task gets its memory back", async () => {
  const { cluster, run, deploy, running, crash } = await begin();
  const [node] = cluster.store.view((tx) => tx.find('node', by.all()));
  const { memoryBytes = 0n, nanoCpus = 0n } = node?.description?.resources ?? {};
  assert(memoryBytes > 0n);
  const project = { db: { resources: { reservations: { memoryBytes: (memoryBytes * 2n) / 3n, nanoCpus } } } };
  await deploy('shop-pr-1', project);
  await deploy('shop', project);
  await deploy('shop-pr-2', project);
  const counts = () => ['shop_db', 'shop-pr-1_db', 'shop-pr-2_db'].map((name) => running(name).length);
  expect(counts()).toEqual([1, 1, 1]);
  await crash('shop_db');
  const before = running('shop_db').map(({ id }) => id);
  // A change of the node makes the leader count its reservations again, the oldest first.
  expect(await run(`node update ${cluster.manager.name} --label-add a=b`)).toMatchObject({ code: 0 });
  await cluster.step(20_000);
  expect(counts()).toEqual([1, 1, 1]);
  expect(running('shop_db').map(({ id }) => id)).toEqual(before);
});

it('refuses more than 100 tasks by every way, but lets a preview shrink that has more', async () => {
  const { cluster, run, deploy, scaleUnchecked, service, stored } = await begin();
  await run(`node pause ${cluster.manager.name}`);
  await deploy('shop-pr-1', { a: { replicas: 1 }, b: { replicas: 2 } });
  const tooMany = 'a preview can have 100 tasks, and shop-pr-1 would have 101';
  expect((await run('service scale shop-pr-1_a=99 --detach')).err).toContain(tooMany);
  await expect(deploy('shop-pr-1', { a: { replicas: 99 }, b: { replicas: 2 } })).rejects.toThrow(tooMany);
  const job = (maxConcurrent: bigint) => ({ case: 'replicatedJob', value: { maxConcurrent, totalCompletions: 98n } });
  await expect(deploy('shop-pr-1', { c: { mode: job(98n) } })).rejects.toThrow(tooMany);
  await deploy('shop-pr-2', { c: { mode: job(2n) }, d: { replicas: 3 } });
  await service('scale shop-pr-1_b=99');
  await expect(deploy('shop-pr-1', { c: { mode: { case: 'global', value: {} } } })).rejects.toThrow(tooMany);
  // The sum after the deployment counts.
  await deploy('shop-pr-1', { a: { replicas: 3 }, b: { replicas: 1 } });
  await scaleUnchecked('shop-pr-1_a', 120n);
  await service('scale shop-pr-1_a=110');
  await service('scale shop-pr-1_a=1');
  expect((await run('service rollback shop-pr-1_a --detach')).err).toContain('would have 111');
  expect(stored('shop-pr-1_a').spec?.mode.value).toMatchObject({ replicas: 1n });
  await deploy('shop', { a: { replicas: 101 } });
});

it("gives previews together half of the proxy's addresses", async () => {
  const { cluster, run, deploy, service } = await beginWithProxy();
  await run(`node pause ${cluster.manager.name}`);
  await deploy('shop-pr-1', { web: { host: 'shop-pr-1.test', replicas: 99 } });
  await deploy('shop-pr-2', { web: { host: 'shop-pr-2.test', replicas: 27 }, db: {} });
  const refusal =
    'previews together can have 128 addresses in network swarm-proxy, and the previews shop-pr-1, shop-pr-2 would need';
  expect((await run('service scale shop-pr-2_web=28 --detach')).err).toContain(`${refusal} 129`);
  const routing = 'service update shop-pr-2_db --detach --label-add com.swarmkit.host=db.shop-pr-2.test:80';
  expect((await run(routing)).err).toContain(`${refusal} 130`);
  await service('scale shop-pr-2_db=5');
  await expect(deploy('blog', { web: { host: 'blog.test', replicas: 130 } })).rejects.toThrow(
    'scale down or remove the previews shop-pr-1, shop-pr-2',
  );
});

it('leaves addresses to production even if an earlier leader has accepted 300 replicas', async () => {
  const { run, deploy, running, errors, crash, scaleUnchecked, service, findingAbout, cluster, reboot } =
    await beginWithProxy();
  await deploy('shop', { web: { host: 'shop.test', replicas: 2 } });
  await deploy('shop-pr-4', { web: { host: 'shop-pr-4.test' } });
  await scaleUnchecked('shop-pr-4_web', 200n);
  const share = 'previews have used up their share of the addresses in network swarm-proxy';
  expect([running('shop-pr-4_web').length, errors('shop-pr-4_web')]).toEqual([128, [share]]);
  await reboot();
  await cluster.step(40_000);
  expect([running('shop-pr-4_web').length, errors('shop-pr-4_web')]).toEqual([128, [share]]);

  await service('scale shop_web=130');
  expect(await findingAbout('shop_web')).toMatch(
    /no address is free in network swarm-proxy; some are held by the preview shop-pr-4.* -> remove the preview: swarmctl stack rm shop-pr-4/,
  );
  expect((await run('task why shop_web.130')).out).toContain('shop-pr-4');

  // What the preview sets free goes to production, and the last addresses stay free.
  for (const { id } of running('shop-pr-4_web').slice(0, 20)) cluster.manager.executor.crash(id, 1);
  await cluster.step(20_000);
  expect([running('shop_web').length, running('shop-pr-4_web').length]).toEqual([130, 108]);
  expect(errors('shop-pr-4_web')).toEqual(['the last addresses in network swarm-proxy are not for previews']);
  await service('scale shop_web=2');
  await crash('shop_web');
  expect([running('shop_web').length, running('shop-pr-4_web').length]).toEqual([2, 128]);
});

it('starts no task of a preview on a disk that is nearly full, not even a replacement', async () => {
  const { cluster, deploy, running, errors, crash, service, findingAbout } = await begin();
  let freeGib = 50;
  const { manager } = cluster;
  manager.executor.space = async () => ({
    freeBytes: freeGib * GIB,
    totalBytes: 100 * GIB,
    freeInodes: 0,
    totalInodes: 0,
  });
  const setFree = async (gib: number): Promise<void> => {
    freeGib = gib;
    await cluster.step(30_000);
  };
  cluster.crash(manager, 'machine');
  cluster.start(manager);
  await cluster.step(20_000);
  await deploy('shop', { web: {} });
  await deploy('shop-pr-1', { web: {}, db: {} });
  await setFree(3.9);
  expect(running('shop-pr-1_web')).toHaveLength(1);
  await service('scale shop_web=2');
  await crash('shop-pr-1_web');
  const noSpace = ['no suitable node (too little disk space for a preview on 1 node)'];
  expect([running('shop_web').length, errors('shop-pr-1_web')]).toEqual([2, noSpace]);

  await setFree(1);
  await service('scale shop_web=3');
  expect(await findingAbout('shop_web')).toMatch(
    /full disks are shared with the preview shop-pr-1 -> remove the preview/,
  );
  expect(await findingAbout(manager.name)).toContain('it runs the preview shop-pr-1');
  expect(errors('shop-pr-1_web')).toEqual(noSpace);
  await setFree(5.9);
  expect([running('shop_web').length, errors('shop-pr-1_web')]).toEqual([3, noSpace]);
  await setFree(6);
  expect(running('shop-pr-1_web')).toHaveLength(1);
});

it('names the previews on a node that has no memory left for production', async () => {
  const { deploy, findingAbout, service } = await begin();
  await service('create --name shop_db --image starved');
  expect(await findingAbout('shop_db')).not.toContain('preview');
  await deploy('shop-pr-1', { web: {} });
  await deploy('shop-pr-2', { web: {}, db: { image: 'starved' } });
  expect(await findingAbout('shop_db')).toMatch(
    /that node also runs the previews shop-pr-1, shop-pr-2 -> remove previews, such as: swarmctl stack rm shop-pr-1/,
  );
  expect(await findingAbout('shop-pr-2_db')).not.toContain('shop-pr-1');
});

it('gives every service of a preview the memory limit and the constraint of its grant', async () => {
  const { cluster, run, deploy, stored, running, service } = await begin();
  const user = async (args: string) => admin(cluster).run(`user ${args}`);
  const limitsOf = (name: string) => {
    const { resources, placement } = stored(name).spec?.task ?? {};
    return [(resources?.limits?.memoryBytes ?? 0n) / MIB, ...(placement?.constraints ?? [])];
  };
  await deploy('shop-pr-1', { web: {} });
  await cluster.step(60_000);
  const added = await user('add ci --role deploy --previews shop-pr-* --preview-memory 64m --out ci');
  expect(added.err).toContain('the limits apply to the preview shop-pr-1 only from the next deployment on');
  expect((await user('update ci --preview-constraint node.labels.pr==1')).err).toContain(
    'no node meets node.labels.pr==1',
  );
  expect((await user('ls')).out).toMatch(/preview memory 64 MiB;\s+preview\s+constraint\s+node.labels.pr==1/);
  await run(`node update ${cluster.manager.name} --label-add pr=1`);

  const project = {
    web: { image: 'b' },
    small: { resources: { limits: { memoryBytes: 32n * MIB }, swapBytes: -1n } },
    large: { resources: { limits: { memoryBytes: 65n * MIB } } },
  };
  for (const stack of ['shop-pr-1', 'blog-pr-1']) await deploy(stack, project);
  expect(['web', 'small', 'large'].map((key) => limitsOf(`shop-pr-1_${key}`))).toEqual(
    [64n, 32n, 64n].map((mib) => [mib, 'node.labels.pr==1']),
  );
  expect(stored('shop-pr-1_small').spec?.task?.resources?.swapBytes).toBe(64n * MIB);
  expect(limitsOf('blog-pr-1_web')).toEqual([0n]);
  const before = running('shop-pr-1_web');
  await deploy('shop-pr-1', project);
  expect(running('shop-pr-1_web')).toEqual(before);

  expect((await run('stack rollback shop-pr-1 --yes')).err).toContain(
    "lacks the memory limit or the constraint of the preview's grant",
  );
  await service('rollback shop-pr-1_web');
  expect(limitsOf('shop-pr-1_web')).toEqual([64n, 'node.labels.pr==1']);
  await service('update shop-pr-1_web --memory-limit 1g --constraint-rm node.labels.pr==1');
  expect(limitsOf('shop-pr-1_web')).toEqual([64n, 'node.labels.pr==1']);

  await user('update ci --host-add a.test --preview-constraint none');
  await deploy('shop-pr-1', project);
  expect(limitsOf('shop-pr-1_web')).toEqual([64n]);
  await user('update ci --preview-memory none');
  await deploy('shop-pr-1', project);
  expect(limitsOf('shop-pr-1_web')).toEqual([0n]);

  for (const [flags, text] of [
    ['--preview-memory 512', 'at least 6m'],
    ['--preview-memory much', 'such as 512m'],
    ['--preview-constraint small', 'such as node.labels.previews==true'],
    ['--preview-constraint NODE.id==a', 'lowercase'],
    ['--stack-add shop --previews-rm shop-pr-* --preview-memory 1g', 'only for a user with previews'],
  ])
    expect((await user(`update ci ${flags}`)).err).toContain(text);
});

it("advises another domain if production's wildcard covers the preview's name", async () => {
  const { deploy } = await beginWithProxy();
  await deploy('shop', { web: { host: '*.shop.test' } });
  await expect(deploy('shop-pr-1', { web: { host: 'shop-pr-1.shop.test' } })).rejects.toThrow(
    /belongs to stack shop .*: give the preview another domain/,
  );
  await deploy('shop-pr-1', { web: { host: 'shop-pr-1.preview.test' } });
});

it('says how to free a name for which somebody has stored variables', async () => {
  const { run, deploy } = await begin();
  await run('stack env set shop-pr-1 A=1');
  await expect(deploy('shop-pr-1', { web: {} })).rejects.toThrow(
    'choose another name, or remove the variables with swarmctl stack env rm',
  );
  expect(await run('stack env rm shop-pr-1 A')).toMatchObject({ code: 0 });
  await deploy('shop-pr-1', { web: {} });
});

it('lists a broken preview as a warning, after the problems of production', async () => {
  const { cluster, deploy, findings, service } = await begin();
  await deploy('shop-pr-1', { web: { image: 'starved' } });
  await cluster.step(70_000);
  await service('create --name idle --image a --mode global --constraint node.labels.no==1');
  await cluster.step(70_000);
  expect((await findings()).map(({ severity, subject }) => `${severity} ${subject}`)).toEqual([
    'warning idle',
    'warning shop-pr-1_web',
  ]);
});
