import { beforeAll, expect, it, onTestFinished } from 'vitest';

import type { Finding } from '../../../src/api/index.js';
import { commandLine } from '../../../src/base/index.js';
import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import {
  addSwarmd,
  MACHINES,
  startMachine,
  startSite,
  viewFrom,
  type OurMachine,
} from '../../support/installation/machines.js';
import { eventually, OUTSIDE, type Viewpoint } from '../../support/networks/probes.js';
import { Program } from '../../support/lab/program.js';
import { requires } from '../../support/runner/requirements.js';
import { swarmctlInside } from '../../support/lab/swarmctl.js';

const FAR_END = '203.0.113.213';

const SITE = `require('node:http').createServer((_, response) => response.end('router')).listen(80)`;

const ownFirewall = (policy: string, rules: string): string =>
  `nft 'table inet own { chain forward { type filter hook forward priority 0; policy ${policy}; ${rules} }; }'`;

/** The rules of Engine 29 with the firewall backend nftables, as far as they concern the bridge. */
const ENGINE_29 = `nft 'table ip docker-bridges {
  chain filter-forward-in__docker_gwbridge {
    ct state established,related counter accept; counter drop comment "UNPUBLISHED PORT DROP"; }
  chain filter-FORWARD { type filter hook forward priority filter;
    oifname vmap { "docker_gwbridge" : jump filter-forward-in__docker_gwbridge }; }; }'`;

interface Fault {
  readonly fault: string;
  readonly breaks: string;
  readonly closed: readonly ('in' | 'out')[];
  readonly why: string;
  /** For a remedy that is no command: its words, and a command that does the same. */
  readonly remedy?: readonly [string, string];
}

const FAULTS: readonly Fault[] = [
  {
    fault: 'forwarding is turned off',
    breaks: 'echo 0 >/proc/sys/net/ipv4/ip_forward',
    closed: ['in', 'out'],
    why: 'IPv4 forwarding is off',
  },
  {
    fault: 'a forward chain has the policy drop',
    breaks: ownFirewall('drop', 'ct state established,related accept; iifname "docker0" accept;'),
    closed: ['in', 'out'],
    why: 'chain forward of table inet own',
  },
  {
    fault: 'the bridge is down',
    breaks: 'ip link set docker_gwbridge down; ip address flush dev docker_gwbridge',
    closed: ['in', 'out'],
    why: 'docker_gwbridge is down',
  },
  {
    fault: "Engine 29's table drops the mesh",
    breaks: ENGINE_29,
    closed: ['in'],
    why: 'firewall backend nftables',
    remedy: [
      '--bridge-accept-fwmark=0x53574b',
      'nft insert rule ip docker-bridges filter-forward-in__docker_gwbridge meta mark 0x53574b accept',
    ],
  },
  { fault: 'all rules are flushed', breaks: 'nft flush ruleset', closed: ['out'], why: 'masquerade rule' },
  {
    fault: 'FORWARD drops, and the engine has no rules there',
    breaks: 'iptables -P FORWARD DROP',
    closed: ['out'],
    why: 'chain FORWARD of table ip filter',
  },
];

requires(MACHINES)('doctor on a machine with a default route', () => {
  const lab = useLab();
  let node: OurMachine;
  let task: Viewpoint;
  /** The default gateway. It has a site, forwards nothing, and counts packets to and from the probes' address. */
  let router: Viewpoint;
  let routerAddress: string;

  const doctor = async () => {
    const { code, stdout } = await swarmctlInside(words(`--socket ${node.swarmd.controlSocket} cluster doctor --json`));
    const { findings, paths } = JSON.parse(stdout) as { findings: Finding[]; paths: { ways: { unchecked: string[] } } };
    const withCode = (wanted: string) => findings.filter((finding) => finding.code === wanted);
    const closed = withCode('way-closed').sort((a, b) => (a.id < b.id ? -1 : 1));
    return { code, closed, bypassed: withCode('firewall-bypassed'), unchecked: paths.ways.unchecked };
  };
  const expectRequests = async (closed: readonly string[]): Promise<void> => {
    await Promise.all([
      OUTSIDE.sees({ [`page ${node.address} 8080`]: closed.includes('in') ? 'nothing' : 'shop' }),
      task.sees({ [`page ${routerAddress} 80`]: closed.includes('out') ? 'nothing' : 'router' }),
    ]);
  };
  const expectWell = async (unchecked: readonly string[] = []): Promise<void> => {
    await expectRequests([]);
    await eventually(async () => {
      const report = await doctor();
      expect(report.closed).toEqual([]);
      expect(report.unchecked).toEqual(unchecked.map((text) => expect.stringContaining(text)));
    });
  };
  const change = async (script: string): Promise<void> => {
    onTestFinished(async () => void (await node.view.run('nft add table inet own; nft delete table inet own')));
    await node.view.run(script);
  };

  beforeAll(async () => {
    const lan = await lab.network();
    const { name, address } = await lan.namespace();
    [router, routerAddress] = [viewFrom(name), address];
    await router.run(`echo 0 >/proc/sys/net/ipv4/ip_forward
      nft 'table ip seen { chain arriving { type filter hook prerouting priority 0; ip daddr ${FAR_END} counter; }; }'`);
    const args = [`--net=${router.netns}`, process.execPath, '-e', SITE];
    const site = lab.keepKilled(new Program({ name: 'router', command: 'nsenter', args }));
    if (!site.isRunning) site.start();
    node = await addSwarmd(lab, await startMachine(lab, lan, 'node'));
    await node.view.run(`ip route add default via ${address}; echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter`);
    await node.docker.ok(words(`swarm init --advertise-addr ${node.address}`));
    task = await startSite(node, node, 'shop', '--publish 8080:80');
  });

  it('finds both ways open', async () => {
    await expectWell();
    expect((await doctor()).bypassed).toEqual([]);
  });

  it('passes a firewall that goes by interfaces, as clients do', async () => {
    await change(
      ownFirewall(
        'drop',
        'iifname "eth0" oifname "docker_gwbridge" accept; iifname "docker_gwbridge" oifname "eth0" accept;',
      ),
    );
    await expectWell();
  });

  it('says that it cannot tell if the firewall admits only some clients', async () => {
    await change(ownFirewall('drop', 'ip saddr 10.213.0.0/16 accept; iifname "docker_gwbridge" accept;'));
    await expectWell(['node: the way in: chain forward of table inet own admits only some traffic']);
  });

  it('says that it cannot tell if a rule in DOCKER-USER drops the probe', async () => {
    const rule = 'DOCKER-USER -i eth0 ! -s 10.213.0.0/16 -j DROP';
    onTestFinished(async () => void (await node.view.run(`iptables -D ${rule}`)));
    await node.view.run(`iptables -I ${rule}`);
    await expectWell(['node: the way in: a rule in chain DOCKER-USER of table ip filter drops the probe']);
  });

  it.each(FAULTS)('fails if $fault, with a remedy that works', async ({ breaks, closed, why, remedy }) => {
    await change(breaks);
    await expectRequests(closed);
    let findings: readonly Finding[] = [];
    await eventually(async () => {
      const report = await doctor();
      const wanted = closed.map((way) => ({
        id: expect.stringMatching(`:${way}$`),
        subject: 'node',
        why: expect.stringContaining(why),
      }));
      expect(report).toMatchObject({ code: 1, closed: wanted, unchecked: [] });
      findings = report.closed;
    });
    for (const { action, steps } of findings) {
      const commands = steps.flatMap(({ command }) => (command === undefined ? [] : commandLine(command)));
      expect(action).toContain(remedy?.[0] ?? commands[0]);
      await node.view.run(remedy?.[1] ?? `sysctl() { busybox sysctl "$@"; }; ${commands.join('; ')}`);
    }
    await expectWell();
  });

  it('notes that published ports bypass FORWARD while the engine has no rules, with a remedy that works', async () => {
    const [note] = (await doctor()).bypassed;
    expect(note).toMatchObject({ severity: 'note', subject: 'node' });
    await node.view.run(`${note?.steps[0]?.command?.join(' ')}; iptables -A DOCKER-USER -p tcp --dport 8080 -j DROP`);
    await expectRequests(['in']);
    await eventually(async () => expect(await doctor()).toMatchObject({ bypassed: [], closed: [] }));
  });

  it('has sent nothing, and leaves nothing behind', async () => {
    expect(await router.run('nft list table ip seen')).toContain('counter packets 0 ');
    await eventually(async () =>
      expect(await node.view.run('nft list tables; ip link')).not.toContain('swarmkit-probe'),
    );
  });
});
