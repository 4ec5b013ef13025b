import { readFileSync } from 'node:fs';

import { expect, it } from 'vitest';

import { runCommand, words } from '../../support/engines/docker-cli.js';
import { doctorFindings, doctorFinds, runOn } from '../../support/lab/doctor.js';
import { useLab } from '../../support/lab/lab.js';
import { requires } from '../../support/runner/requirements.js';
import { converged, nodes } from '../../support/lab/swarm.js';
import { init, join, restart, shows, SLOW, swarmInfo, TestSwarm, type Member } from '../../support/lab/test-swarm.js';
import { waitFor } from '../../support/lab/wait.js';

const NEEDS = { cli: true, root: true, netns: true };

function hostOf({ addr }: Member, offset = 0): string {
  return addr.replace(/(\d+):\d+$/, (_, last) => String(Number(last) + offset));
}

/** Replaces the address of a machine by one that is `offset` above its first. */
async function renumber(member: Member, offset: number): Promise<string> {
  const host = hostOf(member, offset);
  for (const change of ['flush', `add ${host}/24`]) {
    expect(await runCommand('ip', words(`-n ${member.netns} address ${change} dev eth0`))).toMatchObject({ code: 0 });
  }
  return host;
}

async function apply(member: Member, command: readonly string[]): Promise<void> {
  expect(await runOn(member, command)).toMatchObject({ code: 0, stdout: expect.stringContaining('has applied it') });
}

async function managersAreAt(asked: Member, hosts: readonly string[]): Promise<void> {
  const inspect = words(
    'node inspect --format {{.ManagerStatus.Addr}},{{.ManagerStatus.Reachability}},{{.Status.State}} m1 m2 m3',
  );
  await waitFor(
    'the new addresses',
    async () => {
      expect((await asked.docker.ok(inspect)).split('\n')).toEqual(hosts.map((host) => `${host}:2377,reachable,ready`));
      return true;
    },
    SLOW,
  );
}

requires(NEEDS)('three managers with fixed addresses', () => {
  const swarm = new TestSwarm(useLab());

  it('follow one that moves by the command of the doctor, and find each other after all have moved', async () => {
    const all = await Promise.all([swarm.machine('m1'), swarm.machine('m2'), swarm.machine('m3')]);
    const [m1, m2, m3] = all;
    await init(m1, '--autolock');
    for (const other of [m2, m3]) await join(other, m1, 'manager');
    await shows(m3, { m1: 'Manager', m2: 'Manager', m3: 'Manager' });

    const host = await renumber(m3, 100);
    const { what, command } = await doctorFinds(m1, 'manager-moved');
    expect(what).toBe(`manager m3 (${m3.addr}) is no longer at the address that it advertises, but at ${host}`);
    await apply(m3, command);
    await managersAreAt(m3, [hostOf(m1), hostOf(m2), host]);

    const hosts = await Promise.all(all.map((member) => renumber(member, 200)));
    await Promise.all(
      all.map((member) => apply(member, words(`swarmd set-address --advertise-addr eth0 --manager ${hosts[0]}`))),
    );
    await managersAreAt(m2, hosts);
  });
});

requires(NEEDS)('a single manager with a fixed address', () => {
  const swarm = new TestSwarm(useLab());

  it('gets a new address and its worker back by the commands of the doctor, and keeps its task', async () => {
    const [manager, worker] = await Promise.all([swarm.machine('m'), swarm.machine('w')]);
    await init(manager, '--data-path-addr', hostOf(manager));
    await join(worker, manager, 'worker');
    await manager.docker.ok(
      words('service create --detach --name web --constraint node.hostname==m busybox sleep 999'),
    );
    const tasks = await converged(manager.docker, 'web', 1);

    const host = await renumber(manager, 100);
    await restart(manager);
    const mistyped = await runOn(manager, words(`swarmd set-address --advertise-addr ${hostOf(manager, 101)}`));
    expect(mistyped).toMatchObject({ code: 1, stderr: expect.stringContaining(`it has ${host}`) });
    await apply(manager, (await doctorFinds(manager, 'manager-moved')).command);
    const misled = await runOn(worker, words(`swarmd set-address --manager ${hostOf(manager, 101)}`));
    expect(misled.stderr).toContain(`no manager answers at ${hostOf(manager, 101)}:2377`);
    await apply(worker, (await doctorFinds(manager, 'nodes-not-ready')).command);
    await waitFor(
      'both nodes',
      async () => (await nodes(manager.docker)).every(({ Status }) => Status === 'Ready'),
      SLOW,
    );

    await restart(manager);
    expect((await swarmInfo(manager)).NodeAddr).toBe(host);
    expect((await swarmInfo(worker)).RemoteManagers).toMatchObject([{ Addr: `${host}:2377` }]);
    expect(JSON.parse(readFileSync(`${manager.swarmDir}/docker-state.json`, 'utf8'))).toMatchObject({
      DataPathAddr: host,
    });
    expect(await nodes(manager.docker)).toHaveLength(2);
    expect(await converged(manager.docker, 'web', 1)).toEqual(tasks);
    expect((await doctorFindings(manager)).map(({ code }) => code)).not.toContain('manager-moved');
  });
});
