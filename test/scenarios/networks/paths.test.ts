import { assert, describe, expect, it } from 'vitest';

import type { PathProber } from '../../../src/agent/exec/index.js';
import { MTU_OPTION } from '../../../src/api/index.js';
import { aborted } from '../../../src/base/index.js';
import { PRESENT, type SimMachine } from '../../../src/sim/machine.js';
import { STOCK } from '../releases/stock-program.js';
import { World } from './world.js';
import { operated, swarm } from '../harness/operated-swarm.js';

/** Three nodes with network processes and kernels, and no service. */
async function three(role: 'manager' | 'worker' = 'worker') {
  const world = new World(1, false);
  for (const one of ['manager', role, role] as const) await world.addHost(one);
  await world.step(5_000);
  const [a, b, c] = world.hosts.map(({ machine }) => machine);
  assert(a && b && c);
  const tools = operated(world.cluster);
  const doctor = async (at?: SimMachine): Promise<string> => (await tools.run('cluster doctor --verbose', at)).out;
  return { ...tools, world, doctor, a, b, c };
}

/** What a manager lists without being asked to check. */
function listedAt({ life }: SimMachine): readonly string[] | undefined {
  return life?.node.readings().flatMap(({ labels }) => labels?.['code']?.match(/^path-.*/) ?? []);
}

describe('the paths between nodes', () => {
  it('are checked without a service, a wait or a write, and no socket stays', async () => {
    const { world, cluster, doctor } = await three();
    const [{ version }, { nowMs }] = [cluster.store, world];
    expect(await doctor()).toMatch(/^The swarm is healthy[^]*Paths between nodes: 6 of 6 checked.\nInbound/);
    expect(world.nowMs - nowMs).toBeLessThan(500);
    expect([cluster.store.version, world.sockets.open.size]).toEqual([version, 3]);
    await world.step(16_000);
    expect(world.sockets.open.size).toBe(0);
  });

  it('show which port is closed, and in which direction', async () => {
    const { world, findings, b, c } = await three();
    for (const [closed, port] of Object.entries({ vxlan: '4789/udp', tcp: '7946/tcp', udp: '7946/udp' })) {
      world.gossip.drops = ({ from, to, way }) => from === b.host && to === c.host && way === closed;
      expect(await findings()).toMatchObject([
        {
          id: `path-closed:${c.nodeId}`,
          what: `nothing passes on ${port} from ${b.name} to ${c.name}`,
          action: expect.stringMatching(`allow ${port} from ${b.host} to ${c.host} in the firewalls.* not checked`),
        },
      ]);
    }
  });

  it('get a note with the share of lost probes, until the link is sound', async () => {
    const { world, doctor, c } = await three();
    let count = 0;
    world.gossip.drops = ({ to, way, bytes }) => to === c.host && way === 'udp' && bytes < 20 && count++ % 4 === 0;
    expect(await doctor()).toContain(`Note: 25 % of the probes to ${c.name} were lost (16 of 64)`);
    world.gossip.drops = () => false;
    expect(await doctor()).not.toContain('were lost');
  });

  it('keep a finding at all managers, also under a new leader, until the port is open', async () => {
    const { world, cluster, doctor, a, b, c } = await three('manager');
    world.gossip.drops = ({ to, way }) => to === c.host && way === 'vxlan';
    expect(await doctor(b)).toContain(`WARNING: nothing passes on 4789/udp from ${a.name}, ${b.name} to ${c.name}`);
    await world.step(65_000);
    expect([a, b, c].map(listedAt)).toEqual([['path-closed'], ['path-closed'], ['path-closed']]);
    world.hosts[0]?.cutPower();
    await world.step(45_000);
    expect(listedAt(cluster.manager)).toEqual(['path-closed']);
    world.gossip.drops = () => false;
    await world.step(100_000);
    expect([b, c].map(listedAt)).toEqual([[], []]);
  });

  it('are tried with the largest packets of any network, and with encrypted ones', async () => {
    const { world, run, service, findings, b, c } = await three();
    for (const flags of [`jumbo --opts ${MTU_OPTION}=9000`, 'safe --opts encrypted=']) {
      expect(await run(`network create --driver overlay --name ${flags}`)).toMatchObject({ code: 0, err: '' });
    }
    await service('create --name web --image web --mode global --network jumbo --network safe');
    await world.step(15_000);
    expect(await findings()).toEqual([]);
    world.gossip.drops = ({ from, to, way, bytes }) =>
      from === b.host && to === c.host && (way === 'esp' || bytes > 1_500);
    expect(await findings()).toMatchObject([
      { what: `nothing passes on IP protocol 50 (ESP) from ${b.name} to ${c.name}` },
      {
        what: `only packets of up to 1500 bytes pass from ${b.name} to ${c.name}`,
        action: expect.stringMatching(
          /mtu 1500, or create jumbo again with --opt \S+mtu=1500 \(in a stack: driver_opts\)$/,
        ),
      },
    ]);
  });

  it('blame only the gossip if it keeps a new node from getting tunnels', async () => {
    const { world, doctor, a, b, c } = await three();
    const old = new Set([a.host, b.host, c.host]);
    world.gossip.drops = ({ from, to, way }) => way !== 'vxlan' && !(old.has(from) && old.has(to));
    await world.addHost('worker');
    await world.step(5_000);
    expect(await doctor()).toMatch(
      /: 1 finding\.\n[^]*6 of 12 checked.\n.*have not found each other[^]*on 7946\/tcp, 7946\/udp from /,
    );
  });

  it('raise no alarm while nodes join, reboot, or replace their processes', async () => {
    const { world, cluster, doctor } = await three();
    const [, host] = world.hosts;
    assert(host);
    const events = [
      () => host.processes.kill(),
      () => host.processes.handOver(),
      () => [host.killSwarmd(), host.startSwarmd()],
      () => [host.cutPower(), host.boot()],
    ];
    await world.addHost('worker');
    for (const event of events) {
      for (const afterMs of [10, 50, 75, 100]) {
        cluster.clock.setTimer(afterMs, event);
        for (let look = 0; look < 3; look++) expect(await doctor()).not.toContain(' pass');
        await world.step(2_000);
      }
    }
    await world.step(10_000);
    expect(await doctor()).toContain('12 of 12 checked');
  });
});

describe('doctor says why it has not checked', () => {
  it('a node', async () => {
    const { cluster, run } = await swarm();
    const add = (executor: { paths?: PathProber }): SimMachine => {
      const worker = cluster.addWorker();
      Object.assign(worker.executor, { usage: () => Promise.reject(new Error('unknown')), ...executor });
      return worker;
    };
    const [lost] = [add({}), add({})];
    add({ paths: { probe: (_step, _probes, signal) => aborted(signal).then(() => ({})) } });
    cluster.program = STOCK;
    cluster.addWorker();
    await cluster.step(5_000);
    expect((await run('cluster doctor')).out).toContain('The swarm is healthy. Some paths were not checked');
    cluster.crash(lost, 'machine');
    await cluster.step(30_000);
    const [paths = ''] = (await run('cluster doctor --verbose')).out.split('Inbound and outbound');
    expect(paths.match(/(?<=not checked: ).*/g)?.sort()).toEqual([
      'm1, w3: swarmd runs no overlay networks there',
      'w2: down',
      'w4: no answer in time',
      'w5: stock Docker, or a swarmd that is not connected',
    ]);
  });

  it('under a leader that does not know the call', async () => {
    const { cluster, run } = await swarm(2, STOCK);
    cluster.program = PRESENT;
    const follower = cluster.addPeerManager();
    await cluster.step(10_000);
    const out = expect.stringContaining('are not checked: this manager or the leader runs stock Docker');
    expect(await run('cluster doctor', follower)).toMatchObject({ code: 0, out });
  });
});
