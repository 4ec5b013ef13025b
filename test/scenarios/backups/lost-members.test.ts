import { describe, expect, it } from 'vitest';

import { serviceNameOf, type Finding } from '../../../src/api/index.js';
import { dataRecord } from '../../../src/features/data/model/index.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { MEMBER_OF_LABEL } from '../../../src/specs/labels.js';
import { by } from '../../../src/store/index.js';
import { filesOf, RestoreSwarm } from './restore-swarm.js';

const SLOTS = [1, 2, 3];
const PATRONI = 'patroni:4';
const FIXED_PRIMARY = 'postgres:17';
const REPLACEMENT = ['node demote m3', 'node rm --force m3', 'node add HOST --manager', 'data restore --stack ha'];

/** The stack `ha` has a member of `db` and one of `etcd` on each of three managers. */
class Groups {
  constructor(readonly swarm: RestoreSwarm) {}

  static async start(image = PATRONI, hasBackups = false): Promise<Groups> {
    const swarm = await RestoreSwarm.start(3, { db: { volumes: ['pg', 'uploads'] } });
    const member = (group: string, slot: number) => ({
      volumes: [`${group}${slot}`],
      labels: { [MEMBER_OF_LABEL]: group },
      constraint: 'node.role==manager',
      image: group === 'db' ? image : 'etcd',
      target: group === 'db' ? '/var/lib/postgresql/data' : '/var/lib/etcd',
    });
    const all = ['db', 'etcd'].flatMap((group) => SLOTS.map((slot) => [`${group}${slot}`, member(group, slot)]));
    await swarm.deploy(Object.fromEntries(all), 'ha');
    for (const slot of hasBackups ? SLOTS : [])
      await swarm.succeed(`data backup ha_db${slot} --secret keys --schedule @yearly`);
    swarm.snapshots = hasBackups ? SLOTS.map((slot) => ({ id: `a${slot}`, stack: 'ha', key: `db${slot}` })) : [];
    return new Groups(swarm);
  }

  machine(name: string): SimMachine {
    return this.swarm.cluster.machines.get(name) as SimMachine;
  }

  volumeOn(name: string, group = 'db'): string {
    const volumes = SLOTS.map((slot) => `ha_${group}${slot}`);
    return volumes.find((volume) => this.swarm.machineOf(volume).name === name) ?? '';
  }

  async lose(name: string): Promise<void> {
    await this.swarm.lose(this.machine(name));
    await this.swarm.cluster.step(45_000);
  }

  async addManager(): Promise<string> {
    const { name } = this.swarm.cluster.addPeerManager();
    await this.swarm.cluster.step(10_000);
    return name;
  }

  /** The doctor's findings other than notes, each as the text that a user reads. */
  async doctor(): Promise<readonly string[]> {
    const { out } = await this.swarm.run('cluster doctor');
    return out.split('\n\n').filter((block) => /^(WARNING|CRITICAL)/.test(block));
  }

  async findings(): Promise<readonly Finding[]> {
    return JSON.parse((await this.swarm.run('cluster doctor --json')).out).findings;
  }

  /** Runs the commands as they were printed, and agrees when they ask. Returns what the last one has printed. */
  async paste(commands: readonly string[]): Promise<string> {
    let printed = '';
    for (const command of commands) {
      if (command.startsWith('node add ')) {
        await this.addManager();
        continue;
      }
      const { code, err } = await this.swarm.run(command, ...(command.startsWith('node rm ') ? [] : ['y']));
      expect(code, `${command}: ${err}`).toBe(0);
      printed = err;
    }
    return printed;
  }

  async expectWhole(): Promise<void> {
    await this.swarm.cluster.step(20_000);
    const aboutMembers = (await this.findings()).filter(({ id, severity }) => severity !== 'note' && /ha[_/]/.test(id));
    expect(aboutMembers).toEqual([]);
    for (const group of ['db', 'etcd']) {
      const homes = this.swarm.cluster.view((tx) => SLOTS.map((slot) => dataRecord(tx, `ha_${group}${slot}`)?.nodeId));
      expect(new Set(homes).size).toBe(3);
      for (const slot of SLOTS)
        expect((await this.swarm.succeed(`service ps ha_${group}${slot}`)).out).toMatch(/running +running/i);
    }
  }
}

/** The commands of swarmctl that have a line of their own. */
function commandsIn(text = ''): readonly string[] {
  return text.match(/(?<=^ +swarmctl ).*/gm) ?? [];
}

function commandsOf({ steps }: Finding): readonly string[] {
  return steps.flatMap(({ command = [] }) => (command[0] === 'swarmctl' ? command.slice(1).join(' ') : []));
}

describe.each([
  ['Patroni with backups', PATRONI, true],
  ['Patroni without backups', PATRONI, false],
  ['a fixed primary with backups', FIXED_PRIMARY, true],
  ['a fixed primary without backups', FIXED_PRIMARY, false],
])('a lost member of %s', (_name, image, hasBackups) => {
  const isRestored = image === FIXED_PRIMARY && hasBackups;
  const filesAfter = (volume: string) => (isRestored ? filesOf(`a${volume.at(-1)}`) : []);

  it('has one finding while its node is down, whose remedy works', async () => {
    const groups = await Groups.start(image, hasBackups);
    const volume = groups.volumeOn('m3');
    await groups.lose('m3');
    const [finding, ...others] = await groups.doctor();
    expect(others).toEqual([]);
    expect(finding).toMatch(/^WARNING: node m3 is down/);
    expect(commandsIn(finding)).toEqual(REPLACEMENT);
    expect(finding?.includes('make another member')).toBe(image === FIXED_PRIMARY);
    expect(finding?.includes(`restore ${volume}`)).toBe(isRestored);
    await groups.paste(REPLACEMENT);
    await groups.expectWhole();
    expect(groups.swarm.found(volume)).toEqual(filesAfter(volume));
  });

  it('gets the rest of that remedy from the removal of its node, and from the doctor', async () => {
    const groups = await Groups.start(image, hasBackups);
    const volume = groups.volumeOn('m3');
    await groups.lose('m3');
    expect(commandsIn((await groups.swarm.run('node rm --force m3')).err)).toEqual(REPLACEMENT);
    const removed = await groups.paste(REPLACEMENT.slice(0, 2));
    expect(commandsIn(removed)).toEqual(REPLACEMENT.slice(2));
    expect(removed).not.toMatch(/cannot run|data assign/);
    await groups.swarm.cluster.step(5_000);
    const aboutMembers = (await groups.doctor()).filter((finding) => finding.includes('ha_'));
    expect(aboutMembers.map((finding) => commandsIn(finding))).toEqual([REPLACEMENT.slice(2)]);
    await groups.paste(REPLACEMENT.slice(2));
    await groups.expectWhole();
    expect(groups.swarm.found(volume)).toEqual(filesAfter(volume));
  });

  it("has the same remedy in its task's error if only its volume is gone", async () => {
    const groups = await Groups.start(image, hasBackups);
    const { swarm } = groups;
    const volume = groups.volumeOn('m3');
    await swarm.succeed(`service scale ${volume}=0 --yes`);
    groups.machine('m3').executor.localVolumes.volumes.delete(volume);
    await swarm.succeed(`service scale ${volume}=1 --yes --detach`);
    await swarm.cluster.step(130_000);
    expect((await swarm.succeed(`service ps ${volume} --json`)).out).toContain('swarmctl data restore --stack ha');
    expect([...new Set(commandsIn((await groups.doctor()).join('\n')))]).toEqual(REPLACEMENT.slice(3));
    await groups.paste(REPLACEMENT.slice(3));
    await groups.expectWhole();
    expect([swarm.machineOf(volume).name, swarm.found(volume)]).toEqual(['m3', filesAfter(volume)]);
  });
});

it.each([PATRONI, FIXED_PRIMARY])('a drain and the doctor agree on a member of %s', async (image) => {
  const groups = await Groups.start(image);
  const { err } = await groups.swarm.succeed('node drain m3 --wait');
  const commands = ['node activate m3', 'node add HOST --manager', 'node drain m3 --move-data'];
  expect(err).toContain('the other members carry on');
  expect(err).not.toContain('cannot run');
  expect(commandsIn(err)).toEqual(commands);
  await groups.swarm.cluster.step(75_000);
  expect((await groups.doctor()).map((finding) => commandsIn(finding))).toEqual([commands]);
  await groups.paste(commands.slice(1));
  await groups.expectWhole();
});

it('asks for no further node if one is free', async () => {
  const groups = await Groups.start();
  await groups.addManager();
  await groups.addManager();
  await groups.lose('m3');
  const commands = commandsIn((await groups.doctor())[0]);
  expect(commands).toEqual(REPLACEMENT.toSpliced(2, 1));
  await groups.paste(commands);
  await groups.expectWhole();
});

it('keeps every finding for programs, each with its cause', async () => {
  const groups = await Groups.start();
  await groups.lose('m3');
  const findings = (await groups.findings()).filter(({ severity }) => severity !== 'note');
  const [cause, ...more] = findings.filter(({ causeId }) => causeId === undefined);
  expect([cause?.code, more]).toEqual(['nodes-not-ready', []]);
  const consequences = findings.filter(({ causeId }) => causeId === cause?.id);
  const codes = ['manager-unreachable', 'no-margin', 'service-down', 'service-down'];
  expect(consequences.map(({ code }) => code).sort()).toEqual(codes);
  for (const finding of consequences.filter(({ serviceId }) => serviceId))
    expect(commandsOf(finding)).toEqual(REPLACEMENT);
});

it('calls the lost node critical once a group has no majority', async () => {
  const groups = await Groups.start();
  await groups.swarm.succeed(`stack stop ha ${groups.volumeOn('m2').slice('ha_'.length)}`);
  await groups.lose('m3');
  expect(await groups.doctor()).toEqual([expect.stringMatching(/^CRITICAL: node m3 is down.*1 of the 3 members/s)]);
});

it('names the other member before an assignment to its node', async () => {
  const groups = await Groups.start();
  const [lost, other] = [groups.volumeOn('m3'), groups.volumeOn('m2')];
  await groups.lose('m3');
  const warning = `warning: m2 has ${other}, another member of db`;
  const declined = await groups.swarm.run(`data assign ${lost} --node m2`, 'n');
  expect([declined.code, declined.err]).toEqual([1, expect.stringContaining(warning)]);
  const free = await groups.addManager();
  expect((await groups.swarm.run(`data assign ${lost} --node ${free}`, 'n')).err).not.toContain('another member');
  expect((await groups.swarm.succeed(`data assign ${lost} --node m2 --yes`)).err).toContain(warning);
});

it('shows no earlier failure while a member starts after a move or a restore', async () => {
  const groups = await Groups.start();
  const { swarm } = groups;
  const [moved, lost] = [groups.volumeOn('m2'), groups.volumeOn('m3')];
  for (const task of swarm.cluster.view((tx) => tx.find('task', by.all()))) {
    if ([moved, lost].includes(serviceNameOf(task))) swarm.cluster.machineOf(task.nodeId)?.executor.crash(task.id, 255);
  }
  const free = await groups.addManager();
  swarm.service = { startMs: 25_000 };
  const move = await groups.paste([`data move ${moved} --to ${free}`]);
  await groups.lose('m3');
  const restore = await groups.paste(REPLACEMENT.slice(2));
  const shown = [move, restore].map((progress) => [
    progress.includes('1 starting'),
    /task failed.*/.exec(progress)?.[0],
  ]);
  expect(shown).toEqual([
    [true, undefined],
    [true, undefined],
  ]);
});

it('undoes for a majority of the members what one restore has done, but not what several have', async () => {
  const { swarm } = await Groups.start(FIXED_PRIMARY, true);
  const undo = 'data restore ha_db2 ha_db3 --undo --yes';
  await swarm.succeed('data restore ha_db1 ha_db2 ha_db3 --yes');
  await swarm.succeed(undo);
  await swarm.succeed('data restore ha_db2 --yes');
  expect((await swarm.run(undo)).err).toContain('take the majority');
});

it('offers the return to a copy only while no other member is on its node', async () => {
  const groups = await Groups.start(FIXED_PRIMARY, true);
  const { swarm } = groups;
  const [restored, other] = [groups.volumeOn('m3'), groups.volumeOn('m2')];
  const newerCopy = async (): Promise<Finding> => {
    await swarm.cluster.step(65_000);
    return (await groups.findings()).find(({ code }) => code === 'data-newer-copy') as Finding;
  };
  await groups.paste([`data restore ${restored} --to ${await groups.addManager()}`]);
  await swarm.cluster.step(20_000);
  await groups.paste([`data move ${other} --to m3`]);
  expect((await newerCopy()).action).toContain(`first move ${other} to another node`);
  expect(commandsOf(await newerCopy())).toEqual([`data prune ${restored} --node m3`]);

  await groups.paste([`data move ${other} --to m2 --replace`]);
  await groups.paste(commandsOf(await newerCopy()).slice(0, 1));
  expect(swarm.machineOf(restored).name).toBe('m3');
});

it('offers no undo while the group cannot spare the member', async () => {
  const groups = await Groups.start(FIXED_PRIMARY, true);
  const restored = groups.volumeOn('m3');
  await groups.paste([`data restore ${restored} --to ${await groups.addManager()}`]);
  await groups.lose('m2');
  await groups.swarm.cluster.step(65_000);
  const finding = (await groups.findings()).find(({ code }) => code === 'data-newer-copy') as Finding;
  expect(commandsOf(finding)).toEqual([`data prune ${restored} --node m3`]);
  expect((await groups.swarm.run(`data restore ${restored} --undo --yes`)).err).toContain('its group lacks');
});
