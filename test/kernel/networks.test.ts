import { describe, expect, it } from 'vitest';

import { useLab } from '../support/lab/lab.js';
import { requires } from '../support/runner/requirements.js';
import { runningTasks } from '../support/lab/swarm.js';
import type { Guest } from './guest.js';
import { IMAGE, type Host } from './host.js';
import { answersAt, CLEAR_TEXT, REQUESTS, SERVER, untilAnswered, type Client } from './requests.js';
import { EMULATOR, expectAnswers, NAMES, prepare, Swarm, type Name } from './swarm.js';
import type { Wire } from './wire.js';

const PAIRS = NAMES.flatMap((from) => NAMES.filter((to) => to !== from).map((to) => [from, to] as const));
const PUBLISHED_PORT = 8080;

requires(EMULATOR)("on Debian's kernel", () => {
  const lab = useLab();
  let swarm: Swarm;
  let addresses: Swarm['addresses'];
  let guest: Guest;
  let wire: Wire;
  let hosts: Readonly<Record<Name, Host>>;
  let manager: Host;

  const outside: Client = (command) => guest.run(command);
  const taskOn =
    (name: Name): Client =>
    (command) =>
      hosts[name].runInTask('web', command);

  async function taskAddress(name: Name, network: string): Promise<string> {
    const task = (await runningTasks(manager.member, 'web')).find(({ Node }) => Node === name);
    if (task === undefined) throw new Error(`${name} runs no task`);
    const format = `{{range .NetworksAttachments}}{{if eq .Network.Spec.Name "${network}"}}{{index .Addresses 0}}{{end}}{{end}}`;
    return (await manager.docker(`inspect --type task ${task.ID} --format`, format)).replace(/\/\d+$/, '');
  }

  /** Sends requests from task to task, and tells how they crossed the wire. */
  async function traffic(from: Name, to: Name, network: string): Promise<Record<string, boolean>> {
    const target = await taskAddress(to, network);
    const option = '{{index .Options "com.docker.network.driver.overlay.vxlanid_list"}}';
    const vni = await manager.docker(`network inspect ${network} --format`, option);
    const { bytes, count } = await wire.record(() => expectAnswers(taskOn(from), target, [to]));
    return {
      requestsInEsp: (await count(`esp and src ${addresses[from]} and dst ${addresses[to]}`)) >= REQUESTS,
      answersInEsp: (await count(`esp and src ${addresses[to]} and dst ${addresses[from]}`)) >= REQUESTS,
      bareVxlan: (await count(`udp dst port 4789 and udp[12:4] >> 8 = ${vni}`)) > 0,
      clearText: bytes.includes(CLEAR_TEXT),
    };
  }
  const ENCRYPTED = { requestsInEsp: true, answersInEsp: true, bareVxlan: false, clearText: false };
  const READABLE = { requestsInEsp: false, answersInEsp: false, bareVxlan: true, clearText: true };

  prepare(lab, async () => {
    swarm = await Swarm.start(lab);
    ({ addresses, guest, wire, hosts, manager } = swarm);
    await manager.docker('network create --driver overlay plain');
    await manager.docker('network create --driver overlay --opt encrypted secret');
    await manager.docker(
      `service create --detach --no-resolve-image --name web --mode global --hostname {{.Node.Hostname}}
       --network plain --network secret --publish ${PUBLISHED_PORT}:80 --stop-grace-period 1s ${IMAGE} sh -c`,
      SERVER,
    );
    await swarm.untilRunning('web', NAMES.length);
  });

  function itCarriesRequests(pairs: typeof PAIRS): void {
    it.each(pairs)('a plain network carries requests from %s to %s in clear text', async (from, to) => {
      expect(await traffic(from, to, 'plain')).toEqual(READABLE);
    });

    it.each(pairs)('an encrypted network carries requests from %s to %s only as ESP', async (from, to) => {
      expect(await traffic(from, to, 'secret')).toEqual(ENCRYPTED);
    });

    it.each(NAMES)('the published port of %s leads to the tasks of all nodes', async (name) => {
      await expectAnswers(outside, `${addresses[name]}:${PUBLISHED_PORT}`, NAMES);
    });
  }

  describe('with all nodes on one link', () => {
    itCarriesRequests(PAIRS);

    it.each(NAMES)('a virtual address leads from %s to the tasks of all nodes', async (name) => {
      await expectAnswers(taskOn(name), 'web.plain', NAMES);
    });

    it.each(NAMES)('a virtual address of an encrypted network does so from %s without clear text', async (name) => {
      const { bytes } = await wire.record(() => expectAnswers(taskOn(name), 'web.secret', NAMES));
      expect(bytes.includes(CLEAR_TEXT)).toBe(false);
    });

    it("a task reaches its own node's published port while bridged packets pass the firewall", async () => {
      expect(await manager.run('cat /proc/sys/net/bridge/bridge-nf-call-iptables')).toBe('1');
      await expectAnswers(taskOn('ours-1'), `${addresses['ours-1']}:${PUBLISHED_PORT}`, NAMES);
    });

    it('encryption goes on while swarmd is away, and after its return', async () => {
      await hosts['ours-2'].killSwarmd();
      try {
        expect(await traffic('stock', 'ours-2', 'secret')).toEqual(ENCRYPTED);
      } finally {
        await hosts['ours-2'].startSwarmd();
      }
      expect(await traffic('ours-2', 'stock', 'secret')).toEqual(ENCRYPTED);
    });

    it('a node whose keys and policies are flushed sends no clear text, and restores them', async () => {
      await hosts['ours-2'].run('sh -ec "ip xfrm policy flush; ip xfrm state flush"');
      expect(await traffic('ours-2', 'stock', 'secret')).toEqual(ENCRYPTED);
    });

    it('a node whose rules are deleted sends no clear text, and restores its published port', async () => {
      await hosts['ours-2'].run('nft "delete table ip swarmkit-ts-encrypted; delete table ip swarmkit-ts"');
      expect(await traffic('ours-2', 'stock', 'secret')).toEqual(ENCRYPTED);
      await expectAnswers(outside, `${addresses['ours-2']}:${PUBLISHED_PORT}`, NAMES);
    });
  });

  describe('after ours-2 has left', () => {
    prepare(lab, async () => {
      await hosts['ours-2'].docker('swarm leave');
      await manager.docker('node rm --force ours-2');
    });

    it('its kernel keeps no key and no policy', async () => {
      expect(await hosts['ours-2'].run('sh -ec "ip xfrm state; ip xfrm policy"')).toBe('');
    });

    describe('and joined again from behind 1:1 NAT', () => {
      prepare(lab, async () => {
        addresses['ours-2'] = '192.0.2.22';
        await wire.moveBehindNat('ours-2', addresses['ours-2']);
        await swarm.join('ours-2');
        await swarm.untilRunning('web', NAMES.length);
      });

      itCarriesRequests(PAIRS.filter((pair) => pair.includes('ours-2')));
    });
  });

  // This is the last test, because a stock engine does not restore its policies.
  it('an encrypted network does not answer a node that sends in clear text', async () => {
    const target = await taskAddress('ours-1', 'secret');
    await untilAnswered(taskOn('stock'), target, ['ours-1']);
    await hosts.stock.run('ip xfrm policy flush');
    const { count } = await wire.record(async () => {
      expect(await answersAt(taskOn('stock'), target, 2)).toEqual(['failed', 'failed']);
    });
    expect(await count(`src ${addresses.stock} and udp dst port 4789`)).toBeGreaterThan(0);
  });
});
