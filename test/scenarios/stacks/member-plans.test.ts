import { describe, expect, it } from 'vitest';

import { imageOfSpec, serviceNameOf, type Task } from '../../../src/api/index.js';
import { isUp } from '../../../src/manager/orchestrator/task.js';
import { by } from '../../../src/store/index.js';
import { request } from '../data/docker.js';
import { ComposeSwarm } from '../takeovers/swarm.js';

/** @param replicas of each service, by its name. All are members of one group. */
function deployment(swarm: ComposeSwarm, tag: string, replicas: Readonly<Record<string, number>>): string {
  const services = Object.entries(replicas).map(([name, count]) => {
    const deploy = { replicas: count, update_config: { parallelism: 2 }, labels: { 'com.swarmkit.member-of': 'db' } };
    return [name, { image: `member:${tag}`, restart: 'always', deploy }] as const;
  });
  const file = swarm.checkOut({ file: { services: Object.fromEntries(services), volumes: {} }, tracked: [] });
  return `stack deploy shop --file ${file}`;
}

it('plans an outage for the only member of a group, and one wave for each of several', async () => {
  const swarm = await new ComposeSwarm().start();
  await swarm.succeed(`${deployment(swarm, '1', { db: 1 })} --yes`);
  expect(await swarm.succeed(`${deployment(swarm, '2', { db: 1 })} --plan`)).toContain('restart, with a short outage');
  await swarm.succeed(`${deployment(swarm, '1', { db: 3 })} --yes`);
  const plan = await swarm.succeed(`${deployment(swarm, '2', { db: 3 })} --plan --verbose`);
  expect(plan.match(/wave \d/g)).toEqual(['wave 1', 'wave 2', 'wave 3']);
});

it('plans no wait for members whose group keeps its majority without a node that is down', async () => {
  const swarm = await new ComposeSwarm().start(['m1', 'w2', 'w3', 'w4', 'w5']);
  const five = { db1: 1, db2: 1, db3: 1, db4: 1, db5: 1 };
  await swarm.succeed(`${deployment(swarm, '1', five)} --yes`);
  swarm.cluster.crash(swarm.machine('w5'), 'machine');
  await swarm.cluster.step(60_000);
  const plan = await swarm.succeed(`${deployment(swarm, '2', five)} --plan`);
  expect(plan).toMatch(/^warning: the update of db\d will wait for node w5, which is down$/m);
  expect(plan).not.toContain('cannot be scheduled');
});

interface GroupFile {
  readonly names?: readonly string[];
  readonly tag?: string;
  readonly networks?: readonly string[];
  readonly group?: string;
  readonly hasCheck?: boolean;
}

/** A deployment of a group with one service for each member. */
function groupDeployment(swarm: ComposeSwarm, given: GroupFile = {}): string {
  const { names = ['db1', 'db2', 'db3'], tag = '1', networks = ['old'], group = 'db', hasCheck = true } = given;
  const member = {
    image: `member:${tag}`,
    restart: 'always',
    networks: Object.fromEntries(networks.map((name) => [name, null])),
    ...(hasCheck && { healthcheck: { test: ['CMD', 'joined'] } }),
    deploy: { labels: { 'com.swarmkit.member-of': group }, update_config: { failure_action: 'pause' } },
  };
  const file = {
    services: Object.fromEntries(names.map((name) => [name, member])),
    networks: Object.fromEntries(networks.map((name) => [name, { name: `shop_${name}` }])),
    volumes: {},
  };
  return `stack deploy shop --file ${swarm.checkOut({ file, tracked: [] })} --yes`;
}

describe('a group of three', () => {
  async function deployed(file: GroupFile = {}): Promise<ComposeSwarm> {
    const swarm = await new ComposeSwarm().start(['m1', 'w2', 'w3']);
    await swarm.succeed(groupDeployment(swarm, file));
    return swarm;
  }

  const runningTasks = (swarm: ComposeSwarm) => swarm.cluster.view((tx) => tx.find('task', by.all())).filter(isUp);

  it('is warned of a move to another network, and makes it in two steps', async () => {
    const swarm = await deployed();
    const plan = await swarm.succeed(`${groupDeployment(swarm, { networks: ['new'] })} --plan`);
    expect(plan).toMatch(/warning: an updated member.*never ends.*first give the members both/s);
    for (const networks of [['old', 'new'], ['new']])
      expect(await swarm.succeed(groupDeployment(swarm, { networks }))).not.toContain('share no network');
    expect(runningTasks(swarm).map(({ spec }) => spec?.networks.length)).toEqual([1, 1, 1]);
  });

  it('is refused such a move without health checks too', async () => {
    const swarm = await deployed({ hasCheck: false });
    const { code, text } = await swarm.run(groupDeployment(swarm, { hasCheck: false, networks: ['new'] }));
    expect([code, text]).toEqual([1, expect.stringContaining('an updated member of db would share no network')]);
  });

  it('is refused the removal of a failed member, unless the version is corrected', async () => {
    const swarm = await deployed();
    const isNew = (task: Task): boolean => imageOfSpec(task.spec).startsWith('member:2');
    swarm.script = (task) => (isNew(task) ? { unhealthy: true } : {});
    await swarm.succeed(`${groupDeployment(swarm, { tag: '2' })} --detach`);
    await swarm.cluster.step(60_000);
    const names = runningTasks(swarm)
      .filter((task) => !isNew(task))
      .map((task) => serviceNameOf(task).replace('shop_', ''));
    const refused = await swarm.run(`${groupDeployment(swarm, { names, tag: '2' })} --prune`);
    expect([refused.code, refused.text]).toEqual([1, expect.stringContaining('the version that has failed on it')]);
    await swarm.succeed(`${groupDeployment(swarm, { names, tag: '3' })} --prune`);
  });

  it('loses its majority to service rm only with a name for that, but may go as a whole or member by member', async () => {
    const swarm = await deployed();
    const { code, text } = await swarm.run('service rm shop_db1 shop_db2');
    expect([code, text]).toEqual([1, expect.stringContaining('--lose db.majority@')]);
    expect(runningTasks(swarm)).toHaveLength(3);
    await swarm.succeed('service rm shop_db1');
    await swarm.succeed('service rm shop_db2 shop_db3');
  });

  it('keeps its majority through docker service rm, but goes as a whole with docker stack rm', async () => {
    const swarm = await deployed();
    const remove = (given: string) => swarm.cluster.wait(request(swarm.shell.api, 'DELETE', `/services/${given}`));
    expect((await remove('shop_db1')).status).toBe(200);
    expect((await remove('shop_db2')).text).toContain('swarmctl service rm shop_db2 --lose db.majority@');
    for (const { id } of swarm.cluster.view((tx) => tx.find('service', by.all())))
      expect((await remove(id)).status).toBe(200);
  });

  it('keeps its majority through docker stack deploy --prune', async () => {
    const swarm = await deployed();
    const connection = { address: '', closeWith: () => undefined };
    const send = (method: string, path: string) =>
      swarm.cluster.wait(request(swarm.shell.api, method, path, undefined, connection));
    const [first, second] = swarm.cluster.view((tx) => tx.find('service', by.all()));
    await send('GET', '/info');
    expect((await send('DELETE', `/services/${first?.id}`)).status).toBe(200);
    expect((await send('DELETE', `/services/${second?.id}`)).text).toContain('--lose db.majority@');
  });

  it('keeps its majority through scaling to 0, unless a deployment stops all members', async () => {
    const swarm = await deployed();
    await swarm.succeed('service scale shop_db1=0 --yes --lose none');
    expect((await swarm.run('service scale shop_db2=0 --yes --lose none')).text).toContain('--lose db.majority@');
    await swarm.succeed(`${deployment(swarm, '1', { db1: 0, db2: 0, db3: 0 })} --yes --lose none`);
  });

  it('keeps its majority through scaling down, but may shrink member by member', async () => {
    const swarm = await new ComposeSwarm().start(['m1', 'w2', 'w3']);
    await swarm.succeed(`${deployment(swarm, '1', { db: 3 })} --yes`);
    for (const command of ['service scale shop_db=1', deployment(swarm, '1', { db: 1 })])
      expect((await swarm.run(`${command} --yes --lose none`)).text).toContain('--lose db.majority@');
    await swarm.succeed('service scale shop_db=2 --yes --lose none');
    await swarm.succeed('service scale shop_db=0 --yes --lose none');
  });

  it.for(['w2', 'w3'])('may shrink by the replica that is missing, if %s is down', async (node) => {
    const swarm = await new ComposeSwarm().start(['m1', 'w2', 'w3']);
    await swarm.succeed(`${deployment(swarm, '1', { db: 3 })} --yes`);
    swarm.cluster.crash(swarm.machine(node), 'machine');
    await swarm.cluster.step(60_000);
    await swarm.succeed('service scale shop_db=2 --yes --lose none');
  });

  it('may not shrink if the replica that stays with the volume is the one that is missing', async () => {
    const swarm = await new ComposeSwarm().start(['m1', 'w2', 'w3']);
    const withVolume = (replicas: number): string => {
      const volumes = [{ type: 'volume', source: 'files', target: '/files' } as const];
      const labels = { 'com.swarmkit.member-of': 'db' };
      const db = {
        image: 'member:1',
        restart: 'always',
        healthcheck: { test: ['CMD', 'true'] },
        volumes,
        deploy: { replicas, labels, placement: { max_replicas_per_node: 1 } },
      };
      const file = swarm.checkOut({ file: { services: { db }, volumes: { files: {} } }, tracked: [] });
      return `stack deploy shop --file ${file} --yes`;
    };
    await swarm.succeed(withVolume(1));
    const homeId = runningTasks(swarm)[0]?.nodeId;
    const { text } = await swarm.run(withVolume(3));
    await swarm.succeed(`${withVolume(3)} ${/--lose \S+/.exec(text)?.[0]}`);
    // An earlier crash would roll the deployment back.
    await swarm.cluster.step(150_000);
    const atHome = runningTasks(swarm).find(({ nodeId }) => nodeId === homeId);
    swarm.script = ({ slot }) => (slot === atHome?.slot ? { unhealthy: true } : {});
    for (const machine of swarm.cluster.machines.values())
      if (machine.nodeId === atHome?.nodeId) machine.executor.crash(atHome.id, 1);
    await swarm.cluster.step(60_000);
    expect((await swarm.run('service scale shop_db=2 --detach --yes --lose none')).text).toContain(
      '--lose db.majority@',
    );
  });

  it('is refused if --prune takes its majority', async () => {
    const swarm = await deployed();
    const plan = (names: readonly string[]) => swarm.succeed(`${groupDeployment(swarm, { names })} --prune --plan`);
    expect(await plan(['a1', 'a2', 'a3'])).toContain('without a healthy majority');
    expect((await swarm.run(`${groupDeployment(swarm, { names: ['db1'] })} --prune`)).text).toContain(
      '--lose db.majority@',
    );
    expect(await plan(['db1', 'db2'])).not.toContain('without a healthy majority');
    await swarm.succeed('stack stop shop shop_db2');
    expect(await plan(['db1', 'db2'])).toContain('without a healthy majority');
  });

  it('is told which of too many members come from earlier deployments', async () => {
    const swarm = await deployed();
    const { text } = await swarm.run(`${groupDeployment(swarm, { names: ['a1', 'a2', 'a3'] })} --plan`);
    expect(text).toContain('db has 6 members, counting shop_db1');
  });

  it('plans no outage for a new name of the group', async () => {
    const swarm = await deployed();
    const plan = await swarm.succeed(`${groupDeployment(swarm, { group: 'pg', tag: '2' })} --plan`);
    expect(plan.match(/one member at a time/g)).toHaveLength(3);
  });
});
