import { beforeAll, expect, it } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { requires } from '../../support/runner/requirements.js';
import { swarmctl } from '../../support/lab/swarmctl.js';
import { BRISK, converged, runningTasks, type TaskLine } from '../../support/lab/swarm.js';
import {
  configNames,
  HOST_NETWORK_ONLY,
  init,
  join,
  leaderAmong,
  shows,
  statuses,
  STOCK_ELECTION,
  TestSwarm,
  type Member,
} from '../../support/lab/test-swarm.js';
import { waitFor } from '../../support/lab/wait.js';

async function create({ docker }: Member, name: string, replicas: number): Promise<void> {
  const flags = ['--detach', '--name', name, '--replicas', String(replicas), '--network', 'host', ...BRISK];
  await docker.ok(['service', 'create', ...flags, 'busybox', 'sleep', '9999'], { timeoutMs: 60_000 });
}

/** Writes a config through this member, and reads it through all members. */
async function writesThrough(member: Member, all: readonly Member[], name: string): Promise<void> {
  await waitFor(
    `a write through ${member.name}`,
    async () => {
      const { code, stderr } = await member.docker.run(['config', 'create', name, '-'], { stdin: name });
      if (code === 0 || stderr.includes('already exists')) return true;
      throw new Error(stderr);
    },
    STOCK_ELECTION,
  );
  for (const other of all) {
    expect(await configNames(other), other.name).toContain(name);
  }
}

/** Creates cron jobs while a stock manager leads: one with a schedule that our managers would refuse. */
async function createCronJobs(member: Member): Promise<void> {
  const { docker } = member;
  const create = words('service create --detach --replicas 0 --network host --name');
  await docker.ok([...create, 'wrong', '--label', 'com.swarmkit.cron=hourly', 'busybox', 'true']);
  await docker.ok([...create, 'right', '--label', 'com.swarmkit.cron=0 0 1 1 *', 'busybox', 'true']);
  await expect(swarmctl(member, words('service run right'))).rejects.toThrow('runs stock Docker');
  expect(await docker.ok(words('service inspect right'))).not.toContain('PreviousSpec');
  await docker.ok(words('service update --detach --label-add com.swarmkit.cron.run=now right'));
}

/** Checks the cron jobs of {@link createCronJobs} with our manager as the leader. */
async function checkCronJobs(member: Member): Promise<void> {
  const { docker } = member;
  const { code, stderr } = await docker.run(words('service update --detach --env-add A=1 wrong'));
  expect({ code, stderr }).toEqual({
    code: 0,
    stderr: expect.stringContaining('without effect: label com.swarmkit.cron'),
  });
  expect(await swarmctl(member, words('service inspect wrong'))).toMatch(
    /Without effect +: label com.swarmkit.cron="hourly"/,
  );
  const services = (): Promise<readonly string[]> => docker.lines(words('service ls --format {{.Name}}'));
  await docker.ok(words('service update --detach --env-add A=1 right'));
  expect(await services()).toEqual(['kept', 'right', 'wrong']);
  await docker.ok(words('service update --detach --label-add com.swarmkit.cron.run=now right'));
  expect(await services()).toEqual(['kept', 'right', expect.stringMatching(/^right-\d{8}-\d{4}a$/), 'wrong']);
}

function identities(tasks: readonly TaskLine[]): readonly string[] {
  return tasks.map(({ ID, Node }) => `${ID} ${Node}`).sort();
}

const e2e = requires({ root: true, dockerd: true, netns: true, cli: true });

e2e('stock managers in a swarm that our manager created', () => {
  const swarm = new TestSwarm(useLab(HOST_NETWORK_ONLY), { withStock: true });
  let ours: Member;
  let stock1: Member;
  let stock2: Member;

  beforeAll(async () => {
    [ours, stock1, stock2] = await Promise.all([
      swarm.ours('ours'),
      swarm.stock('stock-1', { engine: 'machine' }),
      swarm.stock('stock-2', { engine: 'machine' }),
    ]);
    await init(ours);
  });

  it('join, follow, and forward requests', async () => {
    await join(stock1, ours, 'manager');
    await shows(ours, { ours: 'Leader', 'stock-1': 'Reachable' });
    await join(stock2, stock1, 'manager');
    for (const member of [ours, stock1, stock2]) {
      await shows(member, { ours: 'Leader', 'stock-1': 'Reachable', 'stock-2': 'Reachable' });
    }
    await writesThrough(stock1, [ours, stock1, stock2], 'through-stock-follower');
    await writesThrough(ours, [ours, stock1, stock2], 'through-our-leader');
    await create(stock2, 'kept', 2);
    await converged(ours.docker, 'kept', 2);
  });

  it('take over when our leader is killed, which then returns as a follower', async () => {
    const before = identities(await runningTasks(ours.docker, 'kept'));
    await ours.process.kill();
    const leader = await leaderAmong(stock1, [stock1, stock2]);
    await writesThrough(leader, [stock1, stock2], 'through-stock-leader');
    await ours.process.start();
    await shows(stock1, { ours: 'Reachable', [leader.name]: 'Leader' });
    await shows(ours, { ours: 'Reachable', [leader.name]: 'Leader' });
    await writesThrough(ours, [ours, stock1, stock2], 'through-our-follower');
    expect(identities(await converged(ours.docker, 'kept', 2, STOCK_ELECTION))).toEqual(before);
    await createCronJobs(ours);
  });

  it('return the leadership when they are demoted, and can be promoted again', async () => {
    const leader = await leaderAmong(stock1, [stock1, stock2]);
    const other = leader === stock1 ? stock2 : stock1;
    await ours.docker.ok(['node', 'demote', other.name]);
    await shows(ours, { [other.name]: '', [leader.name]: 'Leader' });
    await ours.docker.ok(['node', 'demote', leader.name], { timeoutMs: 60_000 });
    await shows(ours, { ours: 'Leader', [leader.name]: '', [other.name]: '' });
    await writesThrough(ours, [ours], 'alone-again');
    await checkCronJobs(ours);
    await ours.docker.ok(['node', 'promote', stock1.name, stock2.name]);
    // A promoted engine counts as reachable before it can serve swarm requests.
    for (const member of [ours, stock1, stock2]) {
      await shows(member, { ours: 'Leader', 'stock-1': 'Reachable', 'stock-2': 'Reachable' });
    }
    await writesThrough(stock1, [ours, stock1, stock2], 'promoted');
  });
});

e2e('the migration of three stock managers to ours', () => {
  const swarm = new TestSwarm(useLab(HOST_NETWORK_ONLY), { withStock: true });
  const stock: Member[] = [];
  const ours: Member[] = [];
  let before: readonly string[];

  const first = (members: readonly Member[]): Member => {
    const [member] = members;
    if (member === undefined) throw new Error('there is none');
    return member;
  };
  const moveTo = async (to: Member, from: Member): Promise<void> => {
    await join(to, from, 'manager');
    await shows(to, { [to.name]: 'Reachable' });
    await to.docker.ok(['node', 'demote', from.name], { timeoutMs: 60_000 });
    await shows(to, { [from.name]: '' });
  };

  beforeAll(async () => {
    const [worker, ...managers] = await Promise.all([
      swarm.stock('worker'),
      swarm.stock('stock-1'),
      swarm.stock('stock-2'),
      swarm.stock('stock-3'),
    ]);
    stock.push(...managers);
    await init(first(stock));
    for (const member of stock.slice(1)) await join(member, first(stock), 'manager');
    await join(worker, first(stock), 'worker');
    await create(first(stock), 'app', 4);
    before = identities(await converged(first(stock).docker, 'app', 4, STOCK_ELECTION));
  });

  it('replaces one manager at a time, without restarting a task', async () => {
    for (const [at, from] of stock.toReversed().entries()) {
      const to = await swarm.ours(`ours-${at + 1}`);
      ours.push(to);
      await moveTo(to, from);
    }
    await leaderAmong(first(ours), ours);
    expect(Object.entries(await statuses(first(ours))).filter(([, status]) => status !== '').length).toBe(3);
    expect(identities(await converged(first(ours).docker, 'app', 4, STOCK_ELECTION))).toEqual(before);
    await writesThrough(first(ours), ours, 'all-ours');
  });
});
