import { writeFileSync } from 'node:fs';

import { expect, it } from 'vitest';

import type { Finding } from '../../src/api/index.js';
import { ESP_PROBE_SCRIPT } from '../../src/platform/network/esp-support.js';
import { useLab } from '../support/lab/lab.js';
import { requires } from '../support/runner/requirements.js';
import { IMAGE } from './host.js';
import { answersAt, CLEAR_TEXT, SERVER, type Client } from './requests.js';
import { EMULATOR, ENCRYPTED, expectAnswers, NAMES, prepare, Swarm, type Name } from './swarm.js';

const CLIENT = '192.0.2.1';
const PORTS = { web: 8080, proxy: 8081 };

/** Like the usual page, but its last line is the client's address. */
const CLIENT_PAGE = `echo; busybox yes ${CLEAR_TEXT} | busybox head -n 400; echo $$REMOTE_ADDR`;
const CLIENT_SERVER = `busybox mkdir -p /srv/cgi-bin; cd /srv/cgi-bin
  printf '%s\\n' '#!/bin/sh' 'echo Content-Type: text/plain' '${CLIENT_PAGE}' >index.cgi
  busybox chmod +x index.cgi; exec httpd -f -p 0.0.0.0:80 -h /srv`;

/** It says nothing about networks. */
const STACK = {
  version: '3.8',
  services: {
    web: {
      image: IMAGE,
      command: ['sh', '-c', SERVER],
      hostname: '{{.Node.Hostname}}',
      ports: [`${PORTS.web}:80`],
      stop_grace_period: '1s',
      deploy: { mode: 'global' },
    },
    proxy: {
      image: IMAGE,
      command: ['sh', '-c', CLIENT_SERVER],
      labels: { 'com.swarmkit.client-ip': 'keep' },
      ports: [`${PORTS.proxy}:80`],
      stop_grace_period: '1s',
      deploy: { placement: { constraints: ['node.hostname==ours-2'] } },
    },
  },
};

requires(EMULATOR)("a swarm with --network-opt encrypted, on Debian's kernel", () => {
  const lab = useLab();
  let swarm: Swarm;

  const outside: Client = (command) => swarm.guest.run(command);
  const taskOn =
    (name: Name): Client =>
    (command) =>
      swarm.hosts[name].runInTask('shop_web', command);

  const throughPort = (entry: Name, port: number, answers: readonly string[]) =>
    swarm.crossing(() => expectAnswers(outside, `${swarm.addresses[entry]}:${port}`, answers), entry);

  async function networkFindings(): Promise<readonly Finding[]> {
    const report = await swarm.manager.swarmctl('cluster doctor --json || true');
    const { findings, paths } = JSON.parse(report) as { findings: Finding[]; paths: { checked: number } };
    expect(paths.checked, report).toBeGreaterThan(0);
    return findings.filter(({ code }) => /^(path-(closed|mtu)|way-|network|clear-text|encryption)/.test(code));
  }

  prepare(lab, async () => {
    swarm = await Swarm.start(lab);
    const { manager } = swarm;
    expect(await manager.swarmctl('cluster update --network-opt encrypted 2>&1')).toContain('was created again');
    const file = `${lab.makeDirectory()}/stack.yml`;
    writeFileSync(file, JSON.stringify(STACK));
    await manager.docker(`stack deploy --resolve-image never --compose-file ${file} shop`);
    await swarm.untilRunning('shop_web', NAMES.length);
    await swarm.untilRunning('shop_proxy', 1);
  });

  it('has a kernel that passes the probe for ESP, which leaves nothing', async () => {
    expect(await swarm.guest.run(`${ESP_PROBE_SCRIPT}\nip xfrm state`)).toBe('');
  });

  it.each(NAMES)('carries requests by name from %s to all nodes only as ESP', async (name) => {
    expect(await swarm.crossing(() => expectAnswers(taskOn(name), 'web', NAMES))).toEqual(ENCRYPTED);
  });

  it.each(NAMES)('carries requests from the published port of %s to all nodes only as ESP', async (name) => {
    expect(await throughPort(name, PORTS.web, NAMES)).toEqual(ENCRYPTED);
  });

  it("shows a task on another node the client's address, and sends the answers only as ESP", async () => {
    expect(await throughPort('ours-1', PORTS.proxy, [CLIENT])).toEqual(ENCRYPTED);
  });

  it('goes on sending to a stock node when the packet numbers of a key are used up', async () => {
    const host = swarm.hosts['ours-2'];
    const ends = `src ${swarm.addresses['ours-2']} dst ${swarm.addresses.stock} proto esp`;
    const [, id, algorithm] = /(spi \S+) reqid[^]*(aead .*)/.exec(await host.run(`ip xfrm state list ${ends}`)) ?? [];
    const worn = await host.run(`ip -batch - <<'END'
xfrm state delete ${ends} ${id}
xfrm state add ${ends} ${id} reqid 0xd0c4e3 mode transport ${algorithm} replay-oseq 0xffffffff
xfrm state list ${ends}
END`);
    expect(worn).toContain('oseq 0xffffffff');
    expect(await swarm.crossing(() => expectAnswers(taskOn('ours-2'), 'web', NAMES))).toEqual(ENCRYPTED);
  });

  it('sends no clear text while a firewall blocks ESP, and the doctor names it', async () => {
    const host = swarm.hosts['ours-2'];
    expect(await networkFindings()).toEqual([]);
    await host.run('iptables -I INPUT -p 50 -j DROP');
    try {
      const blocked = await swarm.crossing(async () => {
        expect(await answersAt(outside, `${swarm.addresses['ours-1']}:${PORTS.proxy}`, 2)).toEqual([
          'failed',
          'failed',
        ]);
        expect(await networkFindings()).toMatchObject([
          { code: 'path-closed', subject: 'ours-2', what: expect.stringContaining('IP protocol 50 (ESP)') },
        ]);
      }, 'ours-1');
      expect(blocked).toMatchObject({ bareVxlan: false, clearText: false });
    } finally {
      await host.run('iptables -D INPUT -p 50 -j DROP');
    }
    expect(await throughPort('ours-1', PORTS.web, NAMES)).toEqual(ENCRYPTED);
  });
});
