// No task starts on an empty or older copy of a volume, unless the user was told before which copy is left behind.
import { describe, expect, it } from 'vitest';

import {
  Control,
  create as createMessage,
  isOnNode,
  isRunnable,
  serviceNameOf,
  ServiceSpecSchema,
} from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { dataRecords, spreadRecords } from '../../../src/features/data/model/index.js';
import { deploymentsOf } from '../../../src/features/stacks/model/index.js';
import { createClient } from '../../../src/rpc/index.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { runDocker } from '../data/docker.js';
import { printed, type ComposeFile } from '../takeovers/project.js';
import { ComposeSwarm, NODES } from '../takeovers/swarm.js';

const ONE_PER_NODE = { max_replicas_per_node: 1 };
const PER_SLOT = { name: 'shop_kv-{{.Task.Slot}}' };
const ACCEPTING = '--yes --lose PRINTED';
const UPLOADS = { type: 'bind', source: './uploads', target: '/uploads' } as const;

function kvFile(deploy: object = {}, kv: object = {}): ComposeFile {
  const volumes = [{ type: 'volume', source: 'kv', target: '/kv' } as const];
  return { services: { kv: { image: 'kv:1', volumes, deploy } }, volumes: { kv } };
}

const spread = (replicas: number, kv: object = {}) => kvFile({ replicas, placement: ONE_PER_NODE }, kv);

function uploadsFile(settings?: object): ComposeFile {
  const folders = settings && { 'x-swarmkit-folders': { './uploads': settings } };
  return { services: { web: { image: 'web:1', volumes: [UPLOADS] } }, volumes: {}, ...folders };
}

async function start() {
  const swarm = await new ComposeSwarm().start();
  swarm.hasRegistry = true;
  const line = (file: ComposeFile, stack = 'shop', flags = '--yes') =>
    `stack deploy ${stack} ${flags} --file ${swarm.checkOut({ file, tracked: ['uploads/logo'] }, '/srv/shop')}`;
  const oneLine = (text: string): string => text.replaceAll(/\s+/g, ' ');
  return {
    swarm,
    line,
    deploy: async (...args: Parameters<typeof line>) => oneLine(await swarm.succeed(line(...args))),
    run: async (command: string) => oneLine(await swarm.succeed(command)),
    /** The nodes of a service's tasks, in the order of their slots. */
    places: (service = 'shop_kv') =>
      swarm.cluster
        .view((tx) => tx.find('task', by.all()))
        .filter((task) => serviceNameOf(task) === service && isOnNode(task) && isRunnable(task))
        .sort((a, b) => Number(a.slot - b.slot))
        .map((task) => swarm.nodeOf(task)),
    create: (node: string, volume: string) => {
      swarm.machine(node).executor.localVolumes.ensure(volume, {});
      swarm.files(node, volume)?.push(`row of ${volume} on ${node}`);
    },
  };
}

describe('volumes that exist without a record', () => {
  it('get the replicas of their slots, also those that scaling adds later', async () => {
    const { deploy, run, places, create } = await start();
    for (const [at, node] of ['w3', 'm1', 'w2'].entries()) create(node, `shop_kv-${at + 1}`);
    expect(await deploy(spread(2, PER_SLOT))).toContain('kv of replica 1: the volume shop_kv-1 on w3');
    expect(places()).toEqual(['w3', 'm1']);
    await run('service scale shop_kv=3');
    expect(places()).toEqual(['w3', 'm1', 'w2']);
  });

  it('get the replica that service scale adds, unless two nodes have one', async () => {
    const { swarm, deploy, run, places, create } = await start();
    await deploy(kvFile({ replicas: 1 }, PER_SLOT));
    const [first = ''] = places();
    create(first, 'shop_kv-2');
    for (const node of ['w2', 'w3']) create(node, 'shop_kv-3');
    const { code, text } = await swarm.run('service scale shop_kv=3');
    expect([code, text]).toEqual([1, expect.stringContaining('w2 and w3 each have a volume shop_kv-3')]);
    await run('data assign shop_kv-3 --node w3 --yes');
    await run('service scale shop_kv=3');
    expect(places()).toEqual([first, first, 'w3']);
  });

  it.each(NODES)('get the replica that any client adds, as docker service scale does: on %s', async (node) => {
    const { swarm, deploy, places, create } = await start();
    const { cluster } = swarm;
    await deploy(kvFile({ replicas: 1 }, PER_SLOT));
    create(node, 'shop_kv-2');
    const channel = cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET);
    const [service] = cluster.view((tx) => tx.find('service', by.name('shop_kv')));
    const { mode } = createMessage(ServiceSpecSchema, { mode: { case: 'replicated', value: { replicas: 2n } } });
    const spec = service?.spec && { ...service.spec, mode };
    const request = { serviceId: service?.id ?? '', serviceVersion: service?.meta?.version, spec };
    await cluster.wait(createClient(Control, channel).updateService(request, { signal: NEVER }));
    await cluster.step(5_000);
    expect(places()[1]).toBe(node);
  });

  it('get the replica that a deployment adds to a service that is not spread', async () => {
    const { deploy, places, create } = await start();
    await deploy(kvFile({ replicas: 1 }, PER_SLOT));
    const [first = ''] = places();
    create(first, 'shop_kv-2');
    await deploy(kvFile({ replicas: 2 }, PER_SLOT));
    expect(places()).toEqual([first, first]);
  });

  it.each(NODES)('get the single replica of a spread service on %s, which can still be scaled', async (node) => {
    const { deploy, run, places, create } = await start();
    create(node, 'shop_kv');
    expect(await deploy(spread(1))).toContain(`kv: the volume shop_kv on ${node}`);
    expect(places()).toEqual([node]);
    await run(`service scale shop_kv=3 ${ACCEPTING}`);
    expect(places().sort()).toEqual(NODES);
  });

  it('get the replicas of a spread service that share their name', async () => {
    const { deploy, places, create } = await start();
    for (const node of ['m1', 'w3']) create(node, 'shop_kv');
    await deploy(spread(2));
    expect(places().sort()).toEqual(['m1', 'w3']);
  });

  it('are not chosen by chance if two nodes have one', async () => {
    const { swarm, line, deploy, run, places, create } = await start();
    for (const node of ['w2', 'w3']) create(node, 'shop_kv-1');
    const { code, text } = await swarm.run(line(spread(1, PER_SLOT)));
    expect([code, text]).toEqual([1, expect.stringContaining('w2 and w3 each have a volume shop_kv-1')]);
    await run('data assign shop_kv-1 --node w3 --yes');
    await deploy(spread(1, PER_SLOT));
    expect(places()).toEqual(['w3']);
  });

  it('are named if the constraints exclude their node', async () => {
    const { deploy, create } = await start();
    create('w3', 'shop_kv');
    const said = await deploy(
      kvFile({ placement: { constraints: ['node.hostname==w2'] } }),
      'shop',
      '--yes --lose PRINTED',
    );
    expect(said).toMatch(/warning: shop_kv on w3 .*EMPTY/);
  });
});

describe('a plain service', () => {
  const CREATE = 'service create --name shop_kv --image kv:1 --volume kv:/kv';

  it.each(NODES)('starts on %s, which has its volume from before', async (node) => {
    const { run, places, create } = await start();
    create(node, 'kv');
    await run(CREATE);
    expect(places()).toEqual([node]);
  });

  it('is refused if two nodes have files in its volume, unless its constraints choose one', async () => {
    const { swarm, run, places, create } = await start();
    for (const node of ['m1', 'w3']) create(node, 'kv');
    const { code, text } = await swarm.run(CREATE);
    expect([code, text]).toEqual([1, expect.stringContaining('m1 and w3 each have a volume kv')]);
    await run(`${CREATE} --constraint node.role==worker`);
    expect(places()).toEqual(['w3']);
  });

  it.each(['removed', 'made anew'])('starts afresh if its volume was %s after the service was removed', async (how) => {
    const { swarm, run, places, create } = await start();
    await run(CREATE);
    const [node = ''] = places();
    await run('service rm shop_kv');
    await swarm.cluster.step(20_000);
    swarm.machine(node).executor.localVolumes.volumes.delete('kv');
    if (how === 'made anew') create(node, 'kv');
    await run(`${CREATE} --timeout 30s`);
    expect(places()).toEqual([how === 'made anew' ? node : expect.any(String)]);
  });
});

it('names the volume of each slot that a deployment removes', async () => {
  const { deploy } = await start();
  await deploy(spread(3, PER_SLOT));
  const said = await deploy(spread(1, PER_SLOT));
  expect(said.match(/warning: shop_kv-\d/g)).toEqual(['warning: shop_kv-2', 'warning: shop_kv-3']);
});

it.each(['service scale', 'stack deploy'])("refuses %s to drop an image's volume", async (way) => {
  const swarm = new ComposeSwarm();
  swarm.reportsFiles = true;
  swarm.script = () => ({ imageVolumes: ['/kv'] });
  await swarm.start();
  const line = (replicas: number) => {
    const file = { services: { kv: { image: 'kv:1', deploy: { replicas } } }, volumes: {} };
    return `stack deploy shop --yes --file ${swarm.checkOut({ file, tracked: [] })}`;
  };
  await swarm.succeed(line(1));
  await swarm.cluster.step(10_000);
  const { code, text } = await swarm.run(way === 'service scale' ? 'service scale shop_kv=2' : line(2));
  expect([code, text]).toEqual([1, expect.stringMatching(/stay with one replica[^]*--lose/)]);
});

it('refuses another volume for a service whose stack was removed, but only once', async () => {
  const { swarm, deploy, run } = await start();
  const renamed = kvFile({}, { name: 'shop_other' });
  const remove = async (): Promise<void> => {
    await swarm.cluster.step(30_000);
    await run('stack rm shop');
  };
  await deploy(kvFile());
  await remove();
  await expect(deploy(renamed)).rejects.toThrow(/starts with shop_other instead[^]*--lose shop_kv@/);
  await deploy(kvFile());
  await remove();
  await deploy(renamed, 'shop', ACCEPTING);
  await remove();
  await deploy(renamed);
});

it('refuses the docker command to rename a service and its volume together', async () => {
  const { swarm } = await start();
  const deploy = async (name: string) => {
    const service = { image: 'kv:1', volumes: [{ type: 'volume', source: name, target: '/kv' }] };
    const file = JSON.stringify({ services: { [name]: service }, volumes: { [name]: { name: `shop_${name}` } } });
    const result = await swarm.cluster.wait(runDocker(swarm.shell.api, ['stack', 'deploy', '--prune', 'shop'], file));
    await swarm.cluster.step(30_000);
    return result;
  };
  await deploy('kv');
  expect(await deploy('cache')).toMatchObject({ code: 1, err: expect.stringContaining('shop_kv@') });
  expect(await deploy('kv')).toMatchObject({ code: 0 });
});

describe('a spread service with one name for its volumes', () => {
  it('gets a second copy without a name only for a cache', async () => {
    const { deploy, run } = await start();
    await deploy(kvFile({ placement: ONE_PER_NODE, labels: { 'com.swarmkit.data.keep': 'false' } }));
    expect(await run('service scale shop_kv=2')).not.toContain('warning');
  });

  it.each(['service scale', 'stack deploy'])('names the copy that %s leaves, and returns to it', async (way) => {
    const { swarm, deploy, run, places } = await start();
    const scale = (replicas: number, flags = '--yes') =>
      way === 'service scale'
        ? run(`service scale shop_kv=${replicas} ${flags}`)
        : deploy(spread(replicas), 'shop', flags);
    await deploy(spread(1));
    const [first = ''] = places();
    await expect(scale(2)).rejects.toThrow('--lose shop_kv@');
    expect(await scale(2, ACCEPTING)).toContain(`on ${first} would have the files of volume shop_kv`);
    const [, second = ''] = places();
    swarm.files(second, 'shop_kv')?.push('row');
    const said = await scale(1);
    expect(said).toMatch(new RegExp(`warning: shop_kv on ${second} .*swarmctl service scale shop_kv=2`));
    expect(said).not.toContain(`shop_kv on ${first}`);
    expect(places()).toEqual([first]);
    expect(await run('data ls')).toMatch(new RegExp(`shop_kv ${first} .*shop_kv ${second} `));
    await scale(2);
    expect(places()).toEqual([first, second]);
  });

  it('keeps its replicas on their nodes in an update, even if a constraint would move one', async () => {
    const { swarm, deploy, run, places } = await start();
    await deploy(spread(2));
    const before = places();
    for (let round = 0; round < 3; round++) {
      expect(await run('service update shop_kv --force')).not.toContain('warning');
      expect(places()).toEqual(before);
    }
    await swarm.run(`service update shop_kv --constraint node.hostname!=${before[0]} --detach`);
    await swarm.cluster.step(60_000);
    expect(before).toEqual(expect.arrayContaining(places()));
  });

  it.each(['service scale shop_kv=1', 'data forget shop_kv'])(
    'runs again after "%s", which the doctor advises if an assignment leaves a replica no node',
    async (command) => {
      const { swarm, deploy, run, places } = await start();
      await deploy(spread(2));
      const [, second = ''] = places();
      await run(`data assign shop_kv --node ${second} --yes`);
      await swarm.cluster.step(90_000);
      expect(places()).toEqual([second]);
      expect((await swarm.run('cluster doctor')).text).toContain(`swarmctl ${command}`);
      await run(command);
      await swarm.cluster.step(10_000);
      expect(places()).toContain(second);
      expect(places()).toHaveLength(command.includes('forget') ? 2 : 1);
    },
  );

  it('runs again after the advice of the doctor, if a backup job leaves a replica no node', async () => {
    const { swarm, deploy, run, places } = await start();
    await deploy(spread(1));
    await run(
      'service create --name job --image job:1 --replicas 0 --volume shop_kv:/kv --label com.swarmkit.data=stay',
    );
    await swarm.run(`service scale shop_kv=2 --timeout 1s ${ACCEPTING}`);
    await swarm.cluster.step(90_000);
    expect(places()).toHaveLength(1);
    expect((await swarm.run('cluster doctor')).text).toMatch(/service scale shop_kv=1[^]*away\s+from\s+job/);
  });

  it('returns to a first node that has joined again, and names the other copy when it is created anew', async () => {
    const { swarm, deploy, run, places, create } = await start();
    create('w2', 'shop_kv');
    await deploy(spread(1));
    swarm.cluster.crash(swarm.machine('w2'), 'machine');
    await run('node rm w2 --force');
    swarm.machine('w2').wipe();
    swarm.cluster.start(swarm.machine('w2'));
    await swarm.cluster.step(10_000);
    await run('node pause w2');
    await run('service scale shop_kv=2');
    await run('node activate w2');
    await run('service scale shop_kv=3');
    await run('stack rm shop');
    expect(await deploy(spread(1))).toMatch(/warning: shop_kv on w3 may have .* no replica of shop_kv will use it/);
    expect(places()).toEqual(['w2']);
  });

  it('names the lost first copy, and an outdated one that a replica uses, before an assignment leaves them', async () => {
    const { swarm, deploy, run, places, create } = await start();
    create('m1', 'shop_kv');
    await deploy(spread(1));
    await run('data move shop_kv --to w2');
    await deploy(spread(3), 'shop', ACCEPTING);
    swarm.cluster.crash(swarm.machine('w2'), 'machine');
    await swarm.cluster.step(60_000);
    expect(places().sort()).toEqual(['m1', 'w3']);
    const assignment = swarm.begin('data assign shop_kv --node w3 --yes');
    await assignment.end();
    expect(assignment.losses?.map(({ hostname }) => hostname)).toEqual(['m1', 'w2']);
  });

  it('leaves nothing when the stack is removed with its volumes', async () => {
    const { swarm, deploy, run } = await start();
    await deploy(spread(1));
    await deploy(spread(2), 'shop', ACCEPTING);
    await run('stack rm shop --volumes --yes');
    expect(NODES.filter((node) => swarm.files(node, 'shop_kv') !== undefined)).toEqual([]);
    expect(swarm.cluster.view((tx) => [...dataRecords(tx), ...spreadRecords(tx)])).toEqual([]);
  });
});

it('goes back to Compose on the node of the first replica, and asks only about the copies of the others', async () => {
  const { swarm, deploy, places } = await start();
  await deploy(spread(1));
  await deploy(spread(2), 'shop', ACCEPTING);
  const [first, second] = places();
  const said = await swarm.succeed(`stack rm shop --to-compose ${ACCEPTING}`);
  expect(said).toContain(`shop_kv on ${second} has the current files`);
  expect(said).not.toContain(`shop_kv on ${first} has`);
  expect(said).toContain(`and run on ${first}`);
});

describe('a takeover', () => {
  const ADOPT = '--yes --adopt=shop@w2';
  const underCompose = async (file: ComposeFile) => {
    const started = await start();
    const { swarm } = started;
    await swarm.cluster.wait(swarm.compose('w2').up(printed(file, 'shop', '/srv/shop'), '/srv/shop'));
    return started;
  };

  it('of a spread service keeps its replica with the data, and lets it spread later', async () => {
    const { deploy, run, places } = await underCompose(spread(1));
    await deploy(spread(1), 'shop', ADOPT);
    expect(places()).toEqual(['w2']);
    await run(`service scale shop_kv=3 ${ACCEPTING}`);
    expect(places().sort()).toEqual(NODES);
    await run(`service scale shop_kv=1 ${ACCEPTING}`);
    expect(places()).toEqual(['w2']);
  });

  it('keeps together the replicas that have shared a volume, while they fit on its node', async () => {
    const twoPerNode = (replicas: number) => kvFile({ replicas, placement: { max_replicas_per_node: 2 } });
    const { deploy, places } = await underCompose(twoPerNode(2));
    await deploy(twoPerNode(2), 'shop', ADOPT);
    await deploy(twoPerNode(2));
    expect(places()).toEqual(['w2', 'w2']);
    await deploy(twoPerNode(3), 'shop', ACCEPTING);
    expect(places()).toEqual(['w2', 'w2', expect.not.stringMatching('w2')]);
  });

  it('finds the volume of a slot on another node than the project', async () => {
    const { deploy, places, create } = await underCompose({ services: { kv: { image: 'kv:1' } }, volumes: {} });
    create('w3', 'shop_kv-1');
    await deploy(kvFile({}, PER_SLOT), 'shop', ADOPT);
    expect(places()).toEqual(['w3']);
  });

  it('of an outdated copy is refused before Compose stops, until the user assigns it', async () => {
    const { swarm, line, deploy, run, places } = await underCompose(kvFile());
    await deploy(kvFile(), 'shop', ADOPT);
    await run('data move shop_kv --to w3');
    await run('stack rm shop');
    await run('data forget shop_kv --yes');
    await swarm.cluster.wait(swarm.compose('w2').up(printed(kvFile(), 'shop', '/srv/shop'), '/srv/shop'));
    const { code, text } = await swarm.run(line(kvFile(), 'shop', ADOPT));
    expect([code, text]).toEqual([1, expect.not.stringContaining('stopping')]);
    expect(text).toMatch(/shop_kv on w2 is outdated[^]*swarmctl data assign shop_kv --node w2/);
    await run('data assign shop_kv --node w2 --yes');
    await deploy(kvFile(), 'shop', ADOPT);
    expect(places()).toEqual(['w2']);
  });
});

describe('a stack that is removed and deployed again', () => {
  it('does not call an outdated copy that it waits for the current files', async () => {
    const { swarm, line, deploy, run, create } = await start();
    create('w2', 'shop_kv');
    await deploy(kvFile());
    await run('data move shop_kv --to w3');
    await run('stack rm shop');
    await run('data forget shop_kv');
    await run('node rm w3 --force');
    await swarm.run(line(kvFile(), 'shop', '--yes --timeout 5s'));
    const removal = swarm.begin('stack rm shop --volumes --yes');
    await removal.end();
    expect(removal.losses).toMatchObject([{ text: expect.stringContaining('has outdated files'), isUncertain: true }]);
  });

  it('has no way back to a revision whose network is gone', async () => {
    const { swarm, deploy, run } = await start();
    const wayBack = () => swarm.cluster.view((tx) => deploymentsOf(tx, 'shop').at(-1)?.wayBack);
    await deploy(kvFile());
    await deploy(kvFile({ replicas: 2 }));
    expect(wayBack()).toBe(1);
    await run('stack rm shop');
    await deploy(kvFile());
    expect(wayBack()).toBe(0);
  });

  it('runs with its volume, if it was taken over on a node that has left', async () => {
    const { swarm, deploy, run, places } = await start();
    await swarm.cluster.wait(swarm.compose('w2').up(printed(spread(1), 'shop', '/srv/shop'), '/srv/shop'));
    await deploy(spread(1), 'shop', '--yes --adopt=shop@w2');
    await run('stack rm shop');
    await run('data move shop_kv --to w3');
    await run('node rm w2 --force');
    await deploy(spread(1));
    expect(places()).toEqual(['w3']);
  });
});

describe('another name', () => {
  it('for a volume is named before the deployment and before its rollback, and nothing else is', async () => {
    const { deploy, run, places } = await start();
    await deploy(kvFile());
    const [first] = places();
    expect(await deploy(kvFile({ replicas: 2 }))).not.toContain('warning');
    const said = await deploy(kvFile({}, { name: 'shop_kv2' }), 'shop', '--yes --lose PRINTED');
    expect(said).toMatch(new RegExp(`warning: shop_kv on ${first} .*"name: shop_kv".* running`));
    expect(said.match(/warning:|changes from volume shop_kv to shop_kv2/g)).toHaveLength(2);
    const rolledBack = await run('stack rollback shop --yes --lose PRINTED');
    expect(rolledBack).toMatch(/warning: shop_kv2 on .* running/);
    expect(rolledBack.match(/warning:|changes from volume shop_kv2 to shop_kv,/g)).toHaveLength(2);
  });

  it('for the volumes of slots names each of them', async () => {
    const { deploy } = await start();
    await deploy(spread(2, PER_SLOT));
    const said = await deploy(spread(2, { name: 'other-{{.Task.Slot}}' }), 'shop', '--plan');
    expect(said.match(/warning: shop_kv-\d on/g)).toHaveLength(2);
    expect(said).toContain(`"name: ${PER_SLOT.name}"`);
  });

  it('for a stack names its volumes, unless they keep their names', async () => {
    const { swarm, deploy, run, places } = await start();
    await deploy(kvFile());
    const [first = ''] = places();
    swarm.files(first, 'shop_kv')?.push('row');
    await run('stack rm shop');
    expect(await deploy(kvFile(), 'store', '--plan')).toMatch(
      new RegExp(`warning: shop_kv on ${first} .*"name: shop_kv"`),
    );
    expect(await deploy(kvFile({}, { name: 'shop_kv' }), 'store')).not.toContain('starts without');
    expect(places('store_kv')).toEqual([first]);
  });

  it('for a stack advises the name that its volume had, if the new one is for each replica', async () => {
    const { deploy, run } = await start();
    await deploy(kvFile());
    await run('stack rm shop');
    expect(await deploy(kvFile({}, { name: 'rows-{{.Task.Slot}}' }), 'store', '--plan')).toContain('"name: shop_kv"');
  });

  it('for a stack leaves nothing of a folder that is still in its directory', async () => {
    const { deploy, run } = await start();
    await deploy(uploadsFile());
    await run('stack rm shop');
    expect(await deploy(uploadsFile(), 'store')).not.toContain('warning');
    await run('stack rm store');
    expect(await deploy(uploadsFile(), 'store')).not.toContain('warning');
  });

  it('for a stack names the copy of each replica that was spread', async () => {
    const { deploy, run, places, swarm } = await start();
    await deploy(spread(1));
    await deploy(spread(2), 'shop', ACCEPTING);
    const nodes = places();
    for (const node of nodes) swarm.files(node, 'shop_kv')?.push(`row on ${node}`);
    await run('stack rm shop');
    const said = await deploy(spread(2), 'store', '--plan');
    for (const node of nodes) expect(said).toContain(`warning: shop_kv on ${node} `);
  });

  it.each([
    ['names the folder of another checkout', true],
    ['says nothing of a folder that was renamed too', false],
  ])('for a stack %s', async (_, isKept) => {
    const { swarm, deploy, run } = await start();
    await deploy(uploadsFile());
    await run('stack rm shop');
    if (!isKept) {
      swarm.checkOut({ file: uploadsFile(), tracked: [] }, '/srv/shop');
      swarm.machine('m1').executor.localVolumes.directories.delete('/srv/shop/uploads');
    }
    const file = swarm.checkOut({ file: uploadsFile(), tracked: ['uploads/logo'] }, '/srv/store');
    const said = await run(`stack deploy store --plan --file ${file}`);
    expect(said.includes('warning: shop_folder.uploads on m1 (the folder /srv/shop/uploads)')).toBe(isKept);
  });

  it('for a stack serves no outdated directory, unless the file asks for it', async () => {
    const { swarm, line, deploy, run, places } = await start();
    await deploy(uploadsFile());
    await run('data move shop_folder.uploads --to w2');
    swarm.files('w2', 'shop_folder.uploads')?.push('photo');
    await run('stack rm shop');
    const { code, text } = await swarm.run(line(uploadsFile(), 'store'));
    expect(code).toBe(1);
    expect(text.replaceAll(/\s+/g, ' ')).toMatch(/\/srv\/shop\/uploads on m1 is outdated.* name: shop_folder.uploads /);
    const chosen = await deploy(uploadsFile({ from: '/srv/shop/uploads' }), 'store', '--plan');
    expect(chosen).toMatch(/warning: shop_folder.uploads on w2 .* is outdated/);
    expect(await deploy(uploadsFile({ name: 'shop_folder.uploads' }), 'store')).not.toContain('outdated');
    expect(places('store_web')).toEqual(['w2']);
  });

  it.each([
    ['still has the directory', false],
    ['has moved too', true],
  ])('for a stack that continues on one of two volumes of its folder names the other, which %s', async (_, isMoved) => {
    const { swarm, deploy, run, line } = await start();
    await deploy(uploadsFile());
    await run('data move shop_folder.uploads --to w2');
    await run('stack rm shop');
    await deploy(uploadsFile({ from: '/srv/shop/uploads' }), 'store', ACCEPTING);
    if (isMoved) await run('data move store_folder.uploads --to w3');
    await run('stack rm store');
    // With another image, nothing else shows that the stacks are the same project.
    const { services, ...rest } = uploadsFile({ name: 'shop_folder.uploads' });
    const file = { ...rest, services: { web: { ...services.web, image: 'other:1' } } };
    const { code, text } = await swarm.run(line(file, 'mall'));
    expect([code, text]).toEqual([1, expect.stringContaining('--lose store_folder.uploads@')]);
    await deploy(file, 'mall', ACCEPTING);
    expect(await deploy(file, 'mall')).not.toContain('store_folder');
  });
});

it('restarts no stack while its folder is gone', async () => {
  const { swarm, deploy, run } = await start();
  await deploy(uploadsFile());
  const { directories } = swarm.machine('m1').executor.localVolumes;
  const files = directories.get('/srv/shop/uploads') ?? [];
  directories.delete('/srv/shop/uploads');
  expect(await swarm.run('stack restart shop')).toMatchObject({
    code: 1,
    text: expect.stringMatching(/nothing was restarted[^]*put \/srv\/shop\/uploads back/),
  });
  directories.set('/srv/shop/uploads', files);
  await run('stack restart shop');
});

describe('a folder whose volume was removed', () => {
  const [VOLUME, DIRECTORY] = ['shop_folder.uploads', '/srv/shop/uploads'];

  async function startWithoutVolume() {
    const world = await start();
    await world.deploy(uploadsFile());
    await world.run('service scale shop_web=0');
    await world.swarm.cluster.step(5_000);
    const { localVolumes } = world.swarm.machine('m1').executor;
    localVolumes.volumes.delete(VOLUME);
    return { ...world, localVolumes };
  }

  it.each(['m1', 'w2'])('is named before an assignment to %s, and is outdated afterwards', async (node) => {
    const { swarm, line, run } = await startWithoutVolume();
    const said = await run(`data assign ${VOLUME} --node ${node} --yes`);
    expect(said).toMatch(new RegExp(`warning: ${DIRECTORY} on m1 .*docker volume create .*device=${DIRECTORY} `));
    await run('service scale shop_web=1');
    expect(await run(`data assign ${VOLUME} --node w3 --yes`)).not.toContain(DIRECTORY);
    await run('stack rm shop');
    await run(`data assign ${VOLUME} --node ${node} --yes`);
    expect((await swarm.run(line(uploadsFile(), 'store'))).text).toContain(`${DIRECTORY} on m1 is outdated`);
  });

  it('stays known when the stack is removed with its volumes', async () => {
    const { swarm, run } = await startWithoutVolume();
    await run('stack rm shop --volumes --yes');
    expect(swarm.cluster.view(dataRecords)).toMatchObject([{ volume: VOLUME }]);
  });

  it('is named by the doctor, which does not call its files gone', async () => {
    const { swarm, run } = await startWithoutVolume();
    await run('service scale shop_web=1 --detach');
    await swarm.cluster.step(60_000);
    const { text } = await swarm.run('cluster doctor');
    expect(text.replaceAll(/\s+/g, ' ')).toContain(`its files may still be in the folder ${DIRECTORY}`);
  });

  it('is served again without a warning once the volume is bound anew', async () => {
    const { run, localVolumes, places } = await startWithoutVolume();
    localVolumes.bind(VOLUME, DIRECTORY, 'true');
    expect(await run(`data assign ${VOLUME} --node m1 --yes`)).not.toContain('warning');
    await run('service scale shop_web=1');
    expect(places('shop_web')).toEqual(['m1']);
  });
});

describe('stack rm', () => {
  it('names the nodes that have the volumes, and counts the old copies', async () => {
    const { deploy, run, places, swarm } = await start();
    await deploy(spread(1));
    await deploy(spread(2), 'shop', ACCEPTING);
    const nodes = places().sort();
    await deploy(spread(1));
    await swarm.cluster.step(10_000);
    expect(await run('stack rm shop')).toContain(`kept volume shop_kv on ${nodes.join(', ')} `);
    await run(`data move shop_kv --to ${NODES.find((node) => !nodes.includes(node))}`);
    expect(await run('stack rm shop')).toContain('kept 1 old copy; see swarmctl data ls');
  });

  it('keeps no volume that its node no longer has', async () => {
    const { deploy, run, places, swarm } = await start();
    await deploy(kvFile());
    const [node = ''] = places();
    swarm.machine(node).executor.localVolumes.volumes.delete('shop_kv');
    expect(await run('stack rm shop')).not.toContain('kept');
  });

  it('warns of the directory of a folder that has moved away and back', async () => {
    const { deploy, run } = await start();
    await deploy(uploadsFile());
    for (const node of ['w2', 'm1']) await run(`data move shop_folder.uploads --to ${node} --replace`);
    expect(await run('stack rm shop')).toContain('warning: /srv/shop/uploads on m1 is outdated');
  });

  it('warns of an outdated directory, also while a node is down', async () => {
    const { deploy, run, swarm } = await start();
    await deploy(uploadsFile());
    await run('data move shop_folder.uploads --to w2');
    swarm.cluster.crash(swarm.machine('w2'), 'machine');
    await swarm.cluster.step(60_000);
    expect(await run('stack rm shop')).toContain('warning: /srv/shop/uploads on m1 is outdated');
  });
});

describe('the finding data-left-behind', () => {
  it.each(['removed', 'down'])('is not raised by a source of a move that is %s, and has joined again', async (how) => {
    const { deploy, run, swarm } = await start();
    await deploy(kvFile({ placement: { constraints: ['node.role==worker'] } }));
    await run('data assign shop_kv --node w2 --yes');
    await swarm.cluster.step(10_000);
    await run('data move shop_kv --to w3 --replace');
    if (how === 'removed') await run('node rm w2 --force');
    const machine = swarm.machine('w2');
    swarm.cluster.crash(machine, 'machine');
    machine.wipe();
    swarm.cluster.start(machine);
    await swarm.cluster.step(30_000);
    expect((await swarm.run('cluster doctor --verbose')).text).not.toContain('has left shop_kv behind');
  });
});

describe('a folder whose place a new clone has taken', () => {
  const CHANGED = { services: { web: { image: 'web:2', volumes: [UPLOADS] } }, volumes: {} };

  /** Its node reports another stamp. */
  async function cloned() {
    const started = await start();
    await started.deploy(uploadsFile());
    const { volumes, directories } = started.swarm.machine('m1').executor.localVolumes;
    const volume = volumes.get('shop_folder.uploads');
    if (volume?.stamp === undefined) throw new Error('the folder has no volume with a stamp');
    const { stamp } = volume;
    volume.stamp = { id: 'clone', movedTo: '' };
    return { ...started, directories, putBack: () => void (volume.stamp = stamp) };
  }

  it('gets no task and is not moved, until it is put back', async () => {
    const { swarm, line, deploy, run, putBack } = await cloned();
    const said = await swarm.run(line(CHANGED, 'shop', '--yes --timeout 1m'));
    expect(said).toMatchObject({ code: 1, text: expect.stringContaining('web runs its old version') });
    expect((await swarm.run('data move shop_folder.uploads --to w2')).code).toBe(1);
    await swarm.cluster.step(120_000);
    putBack();
    await deploy(CHANGED);
    await run('data move shop_folder.uploads --to w2');
  });

  it('is restarted only after the printed assignment', async () => {
    const { swarm, run } = await cloned();
    const assignment = 'data assign shop_folder.uploads --node m1';
    expect(await swarm.run('stack restart shop')).toMatchObject({ code: 1, text: expect.stringContaining(assignment) });
    await run(`${assignment} --yes --lose PRINTED`);
    await run('stack restart shop');
  });

  it('is used once a deployment has named that loss', async () => {
    const { swarm, run, directories } = await cloned();
    directories.delete('/srv/shop/uploads');
    const file = swarm.checkOut({ file: CHANGED, tracked: [] }, '/srv/shop');
    expect(await run(`stack deploy shop ${ACCEPTING} --timeout 2m --file ${file}`)).toContain('is deployed');
  });
});
