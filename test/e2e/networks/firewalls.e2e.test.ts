import { beforeAll, describe, expect, it } from 'vitest';

import type { Finding } from '../../../src/api/index.js';
import { commandLine } from '../../../src/base/index.js';
import { words } from '../../support/engines/docker-cli.js';
import {
  addSwarmd,
  MACHINES,
  startMachine,
  startSite,
  viewFrom,
  type MachineOptions,
  type OurMachine,
} from '../../support/installation/machines.js';
import { useLab } from '../../support/lab/lab.js';
import type { TestNetwork } from '../../support/lab/network.js';
import { swarmctlInside } from '../../support/lab/swarmctl.js';
import { Firewalls } from '../../support/networks/firewalls.js';
import { eventually, OUTSIDE, site } from '../../support/networks/probes.js';
import { requires } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const PLAIN_PORT = 7000;
const MESH_PORT = 8080;

const NATIVE_INPUT = `nft 'table ip filter { chain INPUT { type filter hook input priority 0; policy accept;
  ct state established,related accept; }; }'`;

requires({ ...MACHINES, firewalls: true })('published ports', () => {
  const lab = useLab();
  let lan: TestNetwork;
  beforeAll(async () => void (lan = await lab.network()));

  /** A swarm of one node, with a plain container and a service that each publish a port. */
  async function startNode(name: string, options: MachineOptions): Promise<OurMachine> {
    const node = await addSwarmd(lab, await startMachine(lab, lan, name, options));
    await node.docker.ok(words(`swarm init --advertise-addr ${node.address}`), HEAVY);
    await node.engine.ok([...words(`run --detach --publish ${PLAIN_PORT}:80`), ...site('plain')], HEAVY);
    await startSite(node, node, 'shop', `--publish ${MESH_PORT}:80`);
    return node;
  }

  /** The engine's own port and ours answer, and so do these. */
  async function expectPorts(node: OurMachine, more: Readonly<Record<number, string>> = {}): Promise<void> {
    const pages = Object.entries({ [PLAIN_PORT]: 'plain', [MESH_PORT]: 'shop', ...more });
    await OUTSIDE.sees(Object.fromEntries(pages.map(([port, text]) => [`page ${node.address} ${port}`, text])));
  }

  async function publish({ docker }: OurMachine, change: 'add' | 'rm', port: number): Promise<void> {
    await docker.ok(words(`service update --detach --publish-${change} ${port}:81 shop`));
  }

  async function networkProblems({ swarmd }: OurMachine): Promise<readonly Finding[]> {
    const { stdout } = await swarmctlInside(words(`--socket ${swarmd.controlSocket} cluster doctor --json`));
    return (JSON.parse(stdout) as { findings: Finding[] }).findings.filter(({ code }) => code === 'network-problem');
  }

  describe('beside native rules of nftables', () => {
    let node: OurMachine;

    beforeAll(async () => {
      const namespace = await lan.namespace();
      await viewFrom(namespace.name).run(NATIVE_INPUT);
      node = await startNode('native', { namespace });
      await node.view.run('iptables -P FORWARD DROP');
    });

    it('answer, open and close, and obey DOCKER-USER', async () => {
      await expectPorts(node);
      await publish(node, 'add', 8081);
      await expectPorts(node, { 8081: 'shop' });
      await node.view.run('nft add rule ip filter DOCKER-USER ct state new tcp dport 8081 drop');
      await expectPorts(node, { 8081: 'nothing' });
      await publish(node, 'rm', 8081);
      await node.view.run('nft flush chain ip filter DOCKER-USER');
      await eventually(async () => expect(await node.view.run('nft list table ip swarmkit-ts')).not.toContain('8081'));
    });

    it('answer after an older rule set is loaded again', async () => {
      const saved = `${lab.makeDirectory()}/saved`;
      await node.view.run(`{ echo flush ruleset; nft list ruleset; } >${saved}`);
      await publish(node, 'add', 8082);
      await expectPorts(node, { 8082: 'shop' });
      await node.view.run(`nft -f ${saved}`);
      await expectPorts(node, { 8082: 'shop' });
      expect(await networkProblems(node)).toEqual([]);
    });

    it('open although FORWARD takes no rule of iptables, which is a finding with a remedy that works', async () => {
      await node.view.run(`nft 'delete table ip filter
        table ip filter { chain FORWARD { type filter hook forward priority 10; }; }'`);
      await publish(node, 'add', 8083);
      await expectPorts(node, { 8083: 'shop' });
      let findings: readonly Finding[] = [];
      await eventually(async () => {
        findings = await networkProblems(node);
        expect(JSON.stringify(findings)).toContain('chain FORWARD of table ip filter');
      });
      const commands = findings[0]?.steps.flatMap(({ command }) => (command === undefined ? [] : commandLine(command)));
      expect(commands).toHaveLength(1);
      await node.view.run(commands?.[0] ?? '');
      await eventually(async () => expect(await networkProblems(node)).toEqual([]), HEAVY);
    });
  });

  describe('beside ufw', () => {
    let node: OurMachine;
    let firewalls: Firewalls;

    beforeAll(async () => {
      const namespace = await lan.namespace();
      firewalls = await Firewalls.mount(lab, namespace);
      await firewalls.run('ufw --force enable');
      node = await startNode('ufw', { namespace });
    });

    it.each(['ufw status', 'ufw reload', 'ufw disable; ufw --force enable'])('answer after %s', async (script) => {
      await firewalls.run(script);
      expect(await node.view.run('nft list chain ip filter INPUT')).toContain('policy drop');
      await expectPorts(node);
      await node.view.sees({ [`page 127.0.0.1 ${MESH_PORT}`]: 'shop' });
    });
  });

  describe('beside firewalld', () => {
    let node: OurMachine;
    let firewalls: Firewalls;

    beforeAll(async () => {
      const namespace = await lan.namespace();
      firewalls = await Firewalls.mount(lab, namespace);
      await firewalls.startFirewalld();
      node = await startNode('firewalld', { namespace, env: firewalls.engineEnv });
    });

    it.each(['--state', '--reload', '--complete-reload'])('answer after firewall-cmd %s', async (flag) => {
      await firewalls.run(`firewall-cmd ${flag}`);
      await eventually(async () => {
        expect(await firewalls.run('firewall-cmd --zone=docker --list-interfaces')).toContain('docker_gwbridge');
      });
      await expectPorts(node);
      await node.view.sees({ [`page 127.0.0.1 ${MESH_PORT}`]: 'shop' });
      expect(await networkProblems(node)).toEqual([]);
    });
  });
});
