import { afterEach, beforeAll, expect, it, onTestFinished } from 'vitest';

import type { Finding } from '../../../src/api/index.js';
import { words } from '../../support/engines/docker-cli.js';
import { runOn } from '../../support/lab/doctor.js';
import { useLab } from '../../support/lab/lab.js';
import {
  addSwarmd,
  inside,
  joinWorker,
  MACHINES,
  startMachine,
  startSite,
  type Machine,
  type OurMachine,
} from '../../support/installation/machines.js';
import { watchPackets, eventually, OUTSIDE } from '../../support/networks/probes.js';
import { requires } from '../../support/runner/requirements.js';
import { swarmctlInside } from '../../support/lab/swarmctl.js';

/** The addresses of both machines on a second link, which joins them directly. */
const DIRECT = ['10.214.0.1', '10.214.0.2'] as const;
const PUBLIC = ['198.51.100.1', '198.51.100.2'] as const;

/** The exit code of a command that `timeout` has ended. */
const TIMED_OUT = '143';

/** Replaces the rules of the router between the machines. */
async function filter(rules: string): Promise<void> {
  const chain = `chain link { type filter hook forward priority filter; ${rules}\n}`;
  await OUTSIDE.run(`nft 'add table ip link; delete table ip link; table ip link { ${chain}; }'`);
}

requires(MACHINES)('the addresses that overlay networks use between machines', () => {
  const lab = useLab();
  let manager: OurMachine;
  let worker: OurMachine;

  /** Each machine has a LAN of its own. The test's namespace routes between them. */
  const start = async (name: string, legacyFor: 'engine' | 'swarmd'): Promise<OurMachine> => {
    const lan = await lab.network();
    const machine = await startMachine(lab, lan, name, { legacyFor });
    await machine.view.run(`for to in 10.213.0.0/16 198.51.100.0/24; do ip route add $to via ${lan.address}; done`);
    return addSwarmd(lab, machine);
  };

  /** What doctor finds once it has checked both paths. On a busy machine, a node may answer too late for one check. */
  const pathFindings = async (): Promise<readonly Finding[]> => {
    let found: readonly Finding[] = [];
    await eventually(async () => {
      const { stdout } = await swarmctlInside(words(`--socket ${manager.swarmd.controlSocket} cluster doctor --json`));
      const { paths, findings } = JSON.parse(stdout) as { paths: object; findings: Finding[] };
      expect(paths).toMatchObject({ checked: 2, unchecked: [] });
      found = findings.filter(({ code }) => code.startsWith('path-'));
    });
    return found;
  };

  const setLinks = async (setting: string): Promise<void> => {
    for (const { view } of [manager, worker]) await view.run(`ip link set eth0 ${setting}`);
  };

  const expectTasksToMeet = async (initFlags: string, joinFlags: string): Promise<void> => {
    await manager.docker.ok(words(`swarm init ${initFlags}`));
    await joinWorker(manager, worker, joinFlags);
    await manager.docker.ok(words('network create --driver overlay blue'));
    const [left, right] = await Promise.all([
      startSite(manager, manager, 'left', '--network blue'),
      startSite(manager, worker, 'right', '--network blue --publish 8080:80'),
    ]);
    await left.sees({ 'page right': 'right' });
    await right.sees({ 'page left': 'left' });
    expect(await pathFindings()).toEqual([]);
  };

  /** Overlay packets must arrive on one link only. Gossip may use others too: its answers go to the sender's address. */
  const expectLinks = async ({ view }: Machine, overlay: string, gossip: string): Promise<void> => {
    const match = (port: number, link: string): string => `udp dport ${port} iifname ${link}`;
    const seen = await watchPackets(view, 'input', [match(4789, 'eth0'), match(4789, 'direct'), match(7946, gossip)]);
    await OUTSIDE.sees({ [`page ${manager.address} 8080`]: 'right' });
    await eventually(async () => expect(await seen()).toEqual([match(4789, overlay), match(7946, gossip)]));
  };

  beforeAll(async () => {
    manager = await start('manager', 'engine');
    worker = await start('worker', 'swarmd');
    await manager.view.run(`ip link add direct type veth peer name direct netns ${worker.name}`);
    for (const [at, { view }] of [manager, worker].entries()) {
      await view.run(`ip address add ${DIRECT[at]}/24 dev direct; ip link set direct up`);
    }
  });

  afterEach(async () => {
    await Promise.all([worker, manager].map(({ docker }) => docker.run(words('swarm leave --force'))));
  });

  it('sends overlay packets to the data path address, and gossip to the advertised one', async () => {
    await expectTasksToMeet(
      `--advertise-addr ${manager.address} --data-path-addr ${DIRECT[0]}`,
      `--data-path-addr direct ${manager.address}`,
    );
    for (const machine of [manager, worker]) await expectLinks(machine, 'direct', 'eth0');
  });

  it("sends both to a worker's advertised address, although it reaches the manager from another", async () => {
    await expectTasksToMeet(`--advertise-addr ${manager.address}`, `--advertise-addr ${DIRECT[1]} ${manager.address}`);
    await expectLinks(worker, 'direct', 'direct');
  });

  it('moves both to the addresses that swarmd set-address gives, while the tasks keep running', async () => {
    await expectTasksToMeet(
      `--advertise-addr ${manager.address}`,
      `--advertise-addr ${worker.address} ${manager.address}`,
    );
    const tasks = await manager.docker.ok(words('service ps --quiet left right'));
    for (const { swarmd, name } of [manager, worker]) {
      const node = { swarmDir: `${swarmd.stateDir}/swarm`, netns: name };
      expect(await runOn(node, words('swarmd set-address --advertise-addr direct'))).toMatchObject({ code: 0 });
    }
    await filter('meta l4proto { tcp, udp } drop');
    onTestFinished(() => filter(''));
    await expectLinks(worker, 'direct', 'direct');
    expect(await manager.docker.ok(words('service ps --quiet left right'))).toBe(tasks);
  });

  it('opens published ports although the engine uses the other iptables, and restores its rule there', async () => {
    const sets = [
      [manager, 'iptables-legacy --wait'],
      [worker, 'iptables-nft'],
    ] as const;
    for (const [{ view }, iptables] of sets) await view.run(`${iptables} --policy FORWARD DROP`);
    await expectTasksToMeet(`--advertise-addr ${manager.address}`, manager.address);
    for (const [{ view, address, docker }, iptables] of sets.toReversed()) {
      const ours = `${iptables} --list-rules FORWARD | sed -n 's/^-A \\(.*connmark\\)/\\1/p'`;
      await OUTSIDE.sees({ [`page ${address} 8080`]: 'right' });
      await view.run(`${iptables} --delete $(${ours})`);
      await eventually(async () => expect(await view.run(ours)).toContain('ACCEPT'));
      if (address !== manager.address) continue;
      await docker.ok(words('swarm leave --force'));
      expect(await view.run(ours)).toBe('');
    }
  });

  it('follows a worker to its new address', async () => {
    const move = (from: string, to: string) =>
      worker.view.run(`ip address delete ${from}/24 dev direct; ip address add ${to}/24 dev direct`);
    await expectTasksToMeet(`--advertise-addr ${DIRECT[0]}`, DIRECT[0]);
    await move(DIRECT[1], '10.214.0.3');
    onTestFinished(async () => void (await move('10.214.0.3', DIRECT[1])));
    await manager.view.sees({ [`page ${DIRECT[0]} 8080`]: 'right' });
    await (await inside(manager, 'left')).sees({ 'page right': 'right' });
    await (await inside(worker, 'right')).sees({ 'page left': 'left' });
  });

  it('joins and promotes a node by IPv6, with the default listen address', async () => {
    for (const [at, { view }] of [manager, worker].entries()) {
      await view.run(`ip address add fd00:8::${at + 1}/64 dev direct nodad`);
    }
    await manager.docker.ok(words('swarm init --advertise-addr fd00:8::1'));
    await joinWorker(manager, worker, '[fd00:8::1]');
    await manager.docker.ok(words('node promote worker'));
    const status = words('node inspect --format {{.ManagerStatus.Addr}},{{.ManagerStatus.Reachability}} worker');
    await eventually(async () => expect(await worker.docker.ok(status)).toBe('[fd00:8::2]:2377,reachable'));
  });

  it('takes the address of an interface without a carrier', async () => {
    await manager.view.run('ip link add idle type veth; ip address add 10.215.0.1/24 dev idle; ip link set idle up');
    await manager.docker.ok(words('swarm init --advertise-addr idle'));
    expect(await manager.docker.ok(words('info --format {{.Swarm.NodeAddr}}'))).toBe('10.215.0.1');
  });

  it('has doctor name closed ports and a link that drops large packets, with remedies that work', async () => {
    onTestFinished(() => filter(''));
    // Otherwise the router would see many segments as one packet.
    await setLinks('gso_max_segs 1');
    await manager.docker.ok(words(`swarm init --advertise-addr ${manager.address} --data-path-port 7789`));
    await joinWorker(manager, worker);
    expect(await pathFindings()).toEqual([]);
    await startSite(manager, worker, 'web', '--publish 8080:80', 'seq 5000 >/www/large');
    const small = `page ${manager.address} 8080`;
    const large = `timeout 3 wget -qO /dev/null http://${manager.address}:8080/large 2>&- & wait $! 2>&-; echo $?`;
    await manager.view.sees({ [small]: 'web', [large]: '0' });

    await filter(`ip daddr ${worker.address} udp dport 7789 drop; ip daddr ${manager.address} tcp dport 7946 drop`);
    expect(await pathFindings()).toMatchObject([
      {
        code: 'path-closed',
        what: expect.stringMatching(/(?=.*on 7789.udp from manager to worker)(?=.*on 7946.tcp from worker to manager)/),
      },
    ]);
    expect(await manager.view.output(small)).toBe('nothing');

    // As on a VPN that adjusts TCP between the machines, but cannot look into their tunnel.
    await filter('meta l4proto udp meta length > 1400 drop');
    const found = await pathFindings();
    expect(found).toMatchObject([{ what: expect.stringContaining('only packets of up to 1400 bytes pass from') }]);
    await manager.view.sees({ [small]: 'web', [large]: TIMED_OUT });

    await setLinks('mtu 1400');
    await manager.view.sees({ [large]: '0' });
    expect(await pathFindings()).toEqual([]);
    await setLinks('mtu 1500');

    await manager.docker.ok(words('service update --detach --publish-rm 80 web'));
    const commands = found[0]?.steps.flatMap(({ command }) => (command?.[0] === 'docker' ? [command.slice(1)] : []));
    expect(commands).toHaveLength(2);
    for (const command of commands ?? []) {
      await eventually(async () => void (await manager.docker.ok(command, { stdin: 'y\n' })));
    }
    await manager.docker.ok(words('service update --detach --publish-add 8080:80 web'));
    await manager.view.sees({ [small]: 'web', [large]: '0' });
    expect(await pathFindings()).toEqual([]);
  });

  it('connects machines behind 1:1 NAT', async () => {
    await manager.view.run('ip link set direct down');
    // Unlike a wire, a veth delivers packets whose checksums are unfinished. The NAT of Linux 6.18 then spoils the outer
    // checksum of VXLAN, so the router removes that. It is optional.
    await OUTSIDE.run(`nft 'table ip cloud {
      chain wire {
        type filter hook prerouting priority raw
        udp dport 4789 udp checksum set 0
      }
      chain in {
        type nat hook prerouting priority dstnat
        dnat to ip daddr map { ${PUBLIC[0]} : ${manager.address}, ${PUBLIC[1]} : ${worker.address} }
      }
      chain private {
        type filter hook forward priority filter; policy drop
        ct status dnat accept
      }
      chain out {
        type nat hook postrouting priority srcnat
        snat to ip saddr map { ${manager.address} : ${PUBLIC[0]}, ${worker.address} : ${PUBLIC[1]} }
      }
    }'`);
    await expectTasksToMeet(`--advertise-addr ${PUBLIC[0]}`, `--advertise-addr ${PUBLIC[1]} ${PUBLIC[0]}`);
    await worker.view.sees({ [`page ${PUBLIC[0]} 8080`]: 'right' });
  });
});
