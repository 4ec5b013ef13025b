import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';

import { expect, it } from 'vitest';

import { runCommand, words } from '../../support/engines/docker-cli.js';
import { doctorFinds, runOn } from '../../support/lab/doctor.js';
import { useLab } from '../../support/lab/lab.js';
import { requires } from '../../support/runner/requirements.js';
import { converged } from '../../support/lab/swarm.js';
import {
  configNames,
  init,
  join,
  leaderAmong,
  restart,
  shows,
  SLOW,
  swarmInfo,
  TestSwarm,
} from '../../support/lab/test-swarm.js';
import { waitFor } from '../../support/lab/wait.js';

const SEGMENT = 'wal/0000000000000001.wal';

requires({ cli: true })('a manager with a damaged log', () => {
  const swarm = new TestSwarm(useLab());

  it('recovers with the command that its refusal prints, as the same node with the same task', async () => {
    const [m1, m2, m3] = await Promise.all([swarm.ours('m1'), swarm.ours('m2'), swarm.ours('m3')]);
    // A slow restart must not make the node count as down.
    await init(m1, '--dispatcher-heartbeat', '60s');
    await join(m2, m1, 'manager');
    await join(m3, m1, 'manager');
    const { NodeID } = await swarmInfo(m3);
    await m1.docker.ok(words('service create --detach --name web --constraint node.hostname==m3 busybox sleep 999'));
    const tasks = await converged(m1.docker, 'web', 1);
    // The managers may write the node object at the same time.
    await waitFor(
      'the label',
      async () => (await m1.docker.run(words('node update --label-add zone=eu m3'))).code === 0,
    );
    await waitFor('m3 to save its peers', () => readFileSync(`${m3.swarmDir}/state.json`, 'utf8').includes(m2.addr));

    await m3.process.kill();
    const damaged = readFileSync(`${m3.swarmDir}/raft/${SEGMENT}`).fill('X', 80, 90);
    writeFileSync(`${m3.swarmDir}/raft/${SEGMENT}`, damaged);
    await m3.process.start();
    const refusal = await waitFor('the refusal', async () => (await swarmInfo(m3)).Error || false);
    expect(refusal).toContain(`${SEGMENT} is damaged`);
    expect(await m3.docker.refused(words('node ls'))).toContain(refusal);
    expect(await m3.docker.refused(['swarm', 'init', '--force-new-cluster', ...m3.flags])).toContain(refusal);

    expect((await doctorFinds(m1, 'manager-needs-recovery')).what).toContain('its log is damaged');

    const result = await runCommand('sh', ['-c', refusal.split('run: ')[1] ?? 'false'], SLOW);
    expect(result).toMatchObject({ code: 0, stderr: '', stdout: expect.stringContaining('raft.damaged-1') });
    await shows(m3, { m1: 'Manager', m2: 'Manager', m3: 'Manager' });
    expect(await m3.docker.ok(words('node inspect --format {{.ID}},{{.Spec.Labels.zone}} self'))).toBe(`${NodeID},eu`);
    expect(await converged(m3.docker, 'web', 1)).toEqual(tasks);
    expect(damaged.equals(readFileSync(`${m3.swarmDir}/raft.damaged-1/${SEGMENT}`))).toBe(true);
  });
});

requires({ cli: true })('a manager that goes back to a disk snapshot', () => {
  // The leader must stay in office on a busy machine. Under a new one, the manager would simply catch up.
  const options = { args: ['--raft-timing', 'stock'] };
  const swarm = new TestSwarm(useLab());

  it('stays out across a restart, and returns with the command that the doctor prints', async () => {
    const [m1, m2, m3] = await Promise.all([
      swarm.ours('m1', options),
      swarm.ours('m2', options),
      swarm.ours('m3', options),
    ]);
    await init(m1);
    await join(m2, m1, 'manager');
    await join(m3, m1, 'manager');
    const { NodeID } = await swarmInfo(m3);
    await m3.process.stop();
    cpSync(m3.swarmDir, `${m3.swarmDir}.snapshot`, { recursive: true });
    await m3.process.start();
    // Without m2, the change needs the acknowledgement of m3.
    await m2.process.stop();
    await m1.docker.ok(words('config create later -'), { stdin: 'later' });
    await m2.process.start();

    await m3.process.kill();
    rmSync(m3.swarmDir, { recursive: true });
    renameSync(`${m3.swarmDir}.snapshot`, m3.swarmDir);
    await m3.process.start();
    const { what, command } = await doctorFinds(m1, 'manager-needs-recovery');
    expect(what).toMatch(/^manager m3 .* disk snapshot$/);
    await restart(m3);
    expect((await swarmInfo(m3)).Error).toContain('has lost entries that this manager had acknowledged');

    expect(await runOn(m3, command)).toMatchObject({ code: 0, stderr: '' });
    await shows(m3, { m1: 'Manager', m2: 'Manager', m3: 'Manager' });
    await m1.process.stop();
    await shows(m3, { m1: 'Unreachable', m2: 'Manager', m3: 'Manager' });
    expect(await configNames(m3)).toEqual(['later']);
    expect(await swarmInfo(m3)).toMatchObject({ NodeID, Error: '' });
  });
});

requires({ cli: true })('three managers that go back to disk snapshots of different times', () => {
  const swarm = new TestSwarm(useLab());

  it('elect a leader without the newest if that starts last, which stops and can be recovered', async () => {
    const [a, b, c] = await Promise.all([swarm.ours('a'), swarm.ours('b'), swarm.ours('c')]);
    await init(a);
    await join(b, a, 'manager');
    await join(c, a, 'manager');
    await shows(a, { a: 'Manager', b: 'Manager', c: 'Manager' });
    for (const member of [b, c]) {
      await member.process.stop();
      cpSync(member.swarmDir, `${member.swarmDir}.snapshot`, { recursive: true });
      await member.process.start();
      await shows(member, { a: 'Manager', b: 'Manager', c: 'Manager' });
    }
    for (let i = 0; i < 20; i++) await a.docker.ok(words(`config create lost-${i} -`), { stdin: 'lost' });
    await Promise.all([a, b, c].map(({ process }) => process.kill()));
    for (const { swarmDir } of [b, c]) {
      rmSync(swarmDir, { recursive: true });
      renameSync(`${swarmDir}.snapshot`, swarmDir);
    }
    await Promise.all([b.process.start(), c.process.start()]);
    const leader = await leaderAmong(b, [b, c]);
    await b.docker.ok(words('config create kept -'), { stdin: 'kept' });
    await a.process.start();
    await restart(leader);
    await leaderAmong(b, [b, c]);

    const { what, command } = await doctorFinds(b, 'manager-needs-recovery');
    expect(what).toMatch(/^manager a .* has changes that the others lack/);
    expect((await swarmInfo(a)).Error).toContain('has changes that the other managers lack');
    expect(await runOn(a, command)).toMatchObject({ code: 0, stderr: '' });
    await shows(a, { a: 'Manager', b: 'Manager', c: 'Manager' });
    await b.process.stop();
    await shows(a, { a: 'Manager', b: 'Unreachable', c: 'Manager' });
    expect(await configNames(a)).toEqual(['kept']);
  });
});

requires({ cli: true })('a manager that goes back to a time with another member id', () => {
  const swarm = new TestSwarm(useLab());

  it('stops leading, and continues from its own state if it is forced', async () => {
    const [a, b, c] = await Promise.all([swarm.ours('a'), swarm.ours('b'), swarm.ours('c')]);
    await init(a);
    await join(b, a, 'manager');
    await join(c, a, 'manager');
    await a.docker.ok(words('node demote b c'), SLOW);
    await shows(a, { a: 'Leader', b: '', c: '' });
    await a.process.stop();
    cpSync(a.swarmDir, `${a.swarmDir}.snapshot`, { recursive: true });
    await a.process.start();
    await shows(a, { a: 'Leader', b: '', c: '' });
    await a.docker.ok(words('node promote b c'));
    await shows(a, { a: 'Manager', b: 'Manager', c: 'Manager' });
    await b.docker.ok(words('node demote a'), SLOW);
    await shows(b, { a: '', b: 'Manager', c: 'Manager' });
    await b.docker.ok(words('node promote a'));
    await shows(b, { a: 'Manager', b: 'Manager', c: 'Manager' });
    await b.docker.ok(words('config create later -'), { stdin: 'later' });

    await a.process.kill();
    rmSync(a.swarmDir, { recursive: true });
    renameSync(`${a.swarmDir}.snapshot`, a.swarmDir);
    await a.process.start();
    await waitFor('its stop', async () => (await swarmInfo(a)).Error.includes('The swarm has two histories'), SLOW);
    expect(await configNames(b)).toEqual(['later']);
    expect(await runOn(a, words(`swarmd set-address --manager ${b.addr}`))).toMatchObject({ code: 0 });
    expect((await doctorFinds(b, 'manager-needs-recovery')).what).toMatch(/^manager a .* changes that the others lack/);

    await Promise.all([b.process.stop(), c.process.stop()]);
    await a.docker.ok(['swarm', 'init', '--force-new-cluster', ...a.flags], SLOW);
    expect(await configNames(a)).toEqual([]);
  });
});
