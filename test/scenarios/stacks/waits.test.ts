import { describe, expect, it } from 'vitest';

import { containerOfSpec, taskState, TaskState, type Task } from '../../../src/api/index.js';
import { by } from '../../../src/store/index.js';
import { RestoreSwarm } from '../backups/restore-swarm.js';

const actionOf = ({ spec }: Task) => containerOfSpec(spec)?.args[0];
const unlocks = (swarm: RestoreSwarm) => swarm.jobs.filter((task) => actionOf(task) === 'unlock');

async function timed(swarm: RestoreSwarm, command: string) {
  const startMs = swarm.cluster.clock.monotonicMs();
  const outcome = await swarm.run(command);
  return { ...outcome, seconds: (swarm.cluster.clock.monotonicMs() - startMs) / 1_000 };
}

async function runningRestore(swarm: RestoreSwarm): Promise<Task> {
  Object.assign(swarm.home.executor.options, { containerStatus: true });
  swarm.fill = {};
  await swarm.succeed('data restore shop_uploads --yes --detach');
  const isFilling = (task: Task) => actionOf(task) === 'restore' && taskState(task) === TaskState.RUNNING;
  const find = () => swarm.cluster.view((tx) => tx.find('task', by.all()).find(isFilling));
  await swarm.until('the restore runs', () => find() !== undefined);
  swarm.fill = { runMs: 500 };
  return find() as Task;
}

describe('--timeout', () => {
  it('is shared by all backups of a stack', async () => {
    const swarm = await RestoreSwarm.start();
    swarm.backupMs = 25_000;
    const { code, out, err, seconds } = await timed(swarm, 'data backup --stack shop --timeout 40s');
    expect([code, out]).toEqual([1, 'shop_pg is backed up\n']);
    expect(err).toMatch(/gave up waiting: 1\/1 running/);
    expect(seconds).toBeLessThan(42);
  });

  it('ends the wait for a restore, which continues', async () => {
    const swarm = await RestoreSwarm.start();
    swarm.fill = { runMs: 100_000 };
    const { code, err, seconds } = await timed(swarm, 'data restore shop_pg --yes --timeout 30s');
    expect(code).toBe(1);
    expect(err).toMatch(/gave up waiting for the restore\nthe restore continues.*\n$/);
    expect(seconds).toBeLessThan(32);
    expect((await swarm.succeed('data restore shop_pg --yes')).out).toContain('shop_pg is restored');
  });

  it('restarts no further service while the last one may be down', async () => {
    const swarm = await RestoreSwarm.start();
    swarm.service = { startMs: 100_000 };
    const { code, err } = await swarm.run('service restart shop_db shop_web --timeout 10s');
    expect([code, err]).toEqual([1, expect.stringMatching(/shop_db: gave up waiting[^]*left out: shop_web\n$/)]);
    expect(swarm.cluster.view((tx) => tx.find('service', by.name('shop_web')))[0]?.previousSpec).toBeUndefined();
  });
});

describe('the lock of a killed task', () => {
  it('is removed once, when its node is back and has seen that the container has ended', async () => {
    const swarm = await RestoreSwarm.start();
    const dead = await runningRestore(swarm);
    await swarm.lose(swarm.home);
    expect(unlocks(swarm)).toEqual([]);
    swarm.cluster.start(swarm.home);
    await swarm.cluster.step(120_000);
    const hostname = `sim-${dead.id}`.slice(0, 12);
    expect(unlocks(swarm).map(({ spec }) => containerOfSpec(spec))).toMatchObject([{ hostname, mounts: [] }]);
    expect((await swarm.run('service ls')).out).not.toContain('unlock');
    expect(swarm.cluster.errors).toEqual([]);
  });

  it('is tried again less and less often, while the repository does not answer', async () => {
    const swarm = await RestoreSwarm.start();
    const dead = await runningRestore(swarm);
    swarm.fill = { runMs: 500, exitCode: 104 };
    swarm.home.executor.crash(dead.id, 137);
    await swarm.cluster.step(120_000);
    expect(unlocks(swarm)).toHaveLength(4);
    swarm.fill = { runMs: 500 };
    await swarm.cluster.step(400_000);
    expect(unlocks(swarm)).toHaveLength(5);
  });
});
