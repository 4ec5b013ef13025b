import { writeFileSync } from 'node:fs';

import { beforeAll, expect, it } from 'vitest';

import { useLab } from '../../support/lab/lab.js';
import { installedClis, requires, timeOfDayFrom } from '../../support/runner/requirements.js';
import { BRISK, converged, nodeIs, SHORT_HEARTBEAT } from '../../support/lab/swarm.js';
import { init, join, leaderAmong, shows, TestSwarm, type Member } from '../../support/lab/test-swarm.js';
import { waitFor } from '../../support/lab/wait.js';

const cliPath = installedClis().at(-1)?.path ?? '';

/** Waits until the CLI reports the update as completed. */
async function updateIsCompleted({ docker }: Member, service: string): Promise<void> {
  await waitFor(`the update of ${service}`, async () => {
    const state = await docker.ok(['service', 'inspect', '--format', '{{.UpdateStatus.State}}', service]);
    if (state === 'completed') return true;
    throw new Error(state);
  });
}

requires({ cli: true, faketime: true })('machines whose clocks are far apart', () => {
  const lab = useLab();
  let machines: readonly Member[];
  let m1: Member;
  let m2: Member;
  let setClock: (name: string, offset: string) => void;

  async function update(via: Member, value: string): Promise<void> {
    await via.docker.ok(['service', 'update', '--detach', '--env-add', `V=${value}`, 'web']);
    await updateIsCompleted(via, 'web');
    await converged(via.docker, 'web', 4);
  }

  beforeAll(async () => {
    const directory = lab.makeDirectory('clocks');
    setClock = (name, offset) => writeFileSync(`${directory}/${name}`, `${offset}\n`);
    const names = ['m1', 'm2', 'm3', 'w1'];
    for (const name of names) setClock(name, name === 'm1' ? '+20h' : '+0');
    const swarm = new TestSwarm(lab, { cliPath });
    machines = await Promise.all(names.map((name) => swarm.ours(name, { env: timeOfDayFrom(`${directory}/${name}`) })));
    [m1, m2] = machines as [Member, Member];
  });

  it('join a manager whose clock is 20 hours ahead', async () => {
    const [, , m3, w1] = machines as [Member, Member, Member, Member];
    await init(m1, ...SHORT_HEARTBEAT);
    for (const manager of [m2, m3]) await join(manager, m1, 'manager');
    await join(w1, m1, 'worker');
    const system = await m1.docker.ok(['info', '--format', '{{.SystemTime}}']);
    expect(Date.parse(system) - Date.now()).toBeGreaterThan(19 * 3_600_000);
    await shows(m2, { m1: 'Leader', m2: 'Reachable', m3: 'Reachable', w1: '' });
  });

  it('run and update a service while the clock of the leader is set back', async () => {
    const flags = ['--detach', '--replicas', '4', '--update-delay', '1s', '--restart-delay', '1s', ...BRISK];
    await m2.docker.ok(['service', 'create', '--name', 'web', ...flags, 'busybox', 'sleep', '1000']);
    await converged(m2.docker, 'web', 4);
    await update(m2, '1');
    await m2.docker.ok(['service', 'update', '--detach', '--env-add', 'V=2', 'web']);
    setClock('m1', '-3h');
    await updateIsCompleted(m2, 'web');
    await converged(m2.docker, 'web', 4);
    for (const { name } of machines) await nodeIs(m2.docker, name, 'Ready');
  });

  it('continue under a new leader, although existing timestamps are hours ahead', async () => {
    setClock('m1', '+20h');
    await update(m1, '3');
    await m1.process.kill();
    const leader = await leaderAmong(m2, machines.slice(1));
    await nodeIs(leader.docker, 'm1', 'Down', { timeoutMs: 60_000 });
    await update(leader, '4');
    await m1.process.start();
    await nodeIs(leader.docker, 'm1', 'Ready');
    await update(m1, '5');
  });
});
