import { readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { setTimeout } from 'node:timers/promises';
import { connect } from 'node:tls';

import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';

import type { Finding } from '../../../src/api/index.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab, type Lab } from '../../support/lab/lab.js';
import { curl, startPebble, type Pebble } from '../../support/proxy/pebble.js';
import { eventually } from '../../support/networks/probes.js';
import { PROXY_LAB, ProxyLab } from '../../support/proxy/proxy-lab.js';
import { requires } from '../../support/runner/requirements.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import type { Host } from '../../support/traffic/host.js';

const [SHOP, BLOG] = ['shop.example.test', 'blog.example.test'];
const OF_CERTIFICATES = ['host-elsewhere', 'certificate-missing', 'certificate-expires'];

let swarm: ProxyLab;
let pebble: Pebble;
let folder: string;

async function begin(lab: Lab, roles: readonly ('manager' | 'worker')[]): Promise<void> {
  [swarm, folder] = [await ProxyLab.start(lab, roles), lab.makeDirectory()];
  pebble = await startPebble(lab, folder, swarm.lan.address, '', { env: { PEBBLE_WFE_NONCEREJECT: '20' } });
  await swarm.enable(`--email ops@example.test --acme-directory ${pebble.directory} --acme-root ${pebble.serverRoot}`);
}

function point(name: string, hosts: readonly Host[] = swarm.hosts): Promise<void> {
  return pebble.point(name, ...hosts.map(({ namespace }) => namespace.address));
}

function route(...names: readonly string[]): Promise<string> {
  return swarm.docker(
    `service update --detach --label-add com.swarmkit.host=${names.map((name) => `${name}:8080`).join()} web`,
  );
}

/** The serial number of the certificate that a node serves. Throws unless it is valid for the name. */
async function serialAt({ namespace }: Host, servername: string, root: string): Promise<string> {
  const socket = connect({ host: namespace.address, port: 443, servername, ca: await readFile(root), timeout: 3_000 });
  return new Promise<string>((resolve, reject) => {
    socket.on('secureConnect', () => resolve(socket.getPeerCertificate().serialNumber));
    socket.on('error', reject).on('timeout', () => reject(new Error('no handshake')));
  }).finally(() => socket.destroy());
}

/** Waits until these nodes serve the same valid certificate, which is not `old`. Returns its serial number. */
async function served(
  name: string,
  {
    hosts = swarm.hosts,
    old = '',
    root = pebble.issuingRoot,
  }: { hosts?: readonly Host[]; old?: string; root?: string } = {},
): Promise<string> {
  let serials: readonly string[] = [];
  await eventually(async () => {
    serials = await Promise.all(hosts.map((host) => serialAt(host, name, root)));
    expect(new Set(serials).size).toBe(1);
    expect(serials).not.toContain(old);
  }, HEAVY);
  return serials[0] ?? '';
}

async function findings(): Promise<readonly Finding[]> {
  const report = JSON.parse((await swarm.trySwarmctl('cluster doctor --json')).stdout) as { findings: Finding[] };
  return report.findings.filter(({ code }) => OF_CERTIFICATES.includes(code));
}

async function leader(): Promise<Host> {
  let found: Host | undefined;
  await eventually(async () => {
    const name = /^(\S+) Leader$/m.exec(
      await swarm.manager.docker.ok(['node', 'ls', '--format', '{{.Hostname}} {{.ManagerStatus}}']),
    )?.[1];
    found = swarm.hosts.find((host) => host.name === name);
    expect(found).toBeDefined();
  }, HEAVY);
  return found ?? swarm.manager;
}

/** Commands go to one of the others from now on. */
function without(lost: Host): readonly Host[] {
  const others = swarm.hosts.filter((host) => host !== lost);
  swarm.manager = others[0] ?? lost;
  return others;
}

requires(PROXY_LAB)('certificates', () => {
  describe('that survive', () => {
    const lab = useLab();
    let serial: string;

    beforeAll(async () => {
      await begin(lab, ['manager', 'manager', 'manager']);
      await swarm.createSite('web', '--network swarm-proxy');
      for (const name of [SHOP, BLOG]) await point(name);
    });

    it.each([
      ['while the CA validates', [SHOP], /Attempting to validate w\/ HTTP: http:\/\/shop/],
      ['after the CA has issued', [SHOP, BLOG], /(Issued certificate[^]*){2}/],
    ])('the death of the leader %s', async (_, names, moment) => {
      const old = await leader();
      const got = (): number => old.swarmd.logged(/got a certificate/).length;
      const before = got();
      without(old);
      await Promise.all([route(...names), pebble.program.waitForOutput(moment, HEAVY).then(() => old.swarmd.kill())]);
      expect(got()).toBe(before);
      await old.swarmd.start();
      for (const name of names.toReversed()) serial = await served(name);
      expect([pebble.orders(), pebble.issued()]).toEqual([names.length, names.length]);
      const page = `--cacert ${pebble.issuingRoot} --location --connect-to ::${old.namespace.address}: http://${SHOP}/`;
      await eventually(async () =>
        expect(JSON.parse(await curl(page))).toMatchObject({ site: 'web', scheme: 'https' }),
      );
    });

    it("the loss of the leader's node, and are renewed without it", async () => {
      const lost = await leader();
      const hosts = without(lost);
      await lost.cutPower();
      expect(await served(SHOP, { hosts })).toBe(serial);
      await point(SHOP, hosts);
      await eventually(async () => expect(await swarm.swarmctl('certificate ls')).toContain(SHOP), HEAVY);
      expect(pebble.orders()).toBe(2);
      await swarm.swarmctl(`certificate renew ${SHOP}`);
      serial = await served(SHOP, { hosts, old: serial });
      expect([pebble.orders(), pebble.issued()]).toEqual([3, 3]);
    });

    it('a restore, with their account', async () => {
      await writeFile(`${folder}/key`, 'the passphrase of this test\n', { mode: 0o600 });
      await swarm.swarmctl(`cluster backup ${folder}/backup --key-file ${folder}/key`);
      for (const host of swarm.hosts) if (host.swarmd.program.isRunning) await host.cutPower();
      const host = swarm.manager;
      await host.powerOn();
      await host.dockerd.start();
      for (const name of [SHOP, BLOG]) await point(name, [host]);
      const restore = `--restore ${folder}/backup --restore-key-file ${folder}/key --advertise-remote-api ${host.namespace.address}:2377`;
      const args = words(`--engine-addr unix://${host.dockerd.socketPath} ${restore}`);
      const restored = lab.swarmd('restored', {
        executor: 'docker',
        netns: host.namespace.name,
        args,
        path: swarm.swarmd,
      });
      await restored.startActive();
      expect(await served(SHOP, { hosts: [host] })).toBe(serial);
      await served(BLOG, { hosts: [host] });
      expect([pebble.orders(), pebble.issued()]).toEqual([3, 3]);
      await runCommand(SWARMCTL, words(`--socket ${restored.controlSocket} certificate renew ${SHOP}`));
      await served(SHOP, { hosts: [host], old: serial });
      expect([pebble.issued(), pebble.program.output.match(/accounts in memory/g)?.length]).toEqual([4, 1]);
    });
  });

  describe('after mistakes', () => {
    const lab = useLab();

    beforeAll(() => begin(lab, ['manager', 'worker', 'worker']));

    it('come without a command when a wrong A record is removed', async () => {
      const { address } = swarm.lan;
      const stranger = createServer((_request, response) => response.end('MARKER')).listen(80, address);
      onTestFinished(() => void stranger.close());
      await pebble.point(SHOP, swarm.manager.namespace.address, address);
      await swarm.createSite('web', `--label com.swarmkit.host=${SHOP}:8080`);
      const why = `the leader gets no answer from this swarm's proxy at ${address}, port 80, and a CA may issue no certificate`;
      await eventually(async () => expect(await findings()).toMatchObject([{ code: 'host-elsewhere', why }]), HEAVY);
      expect(pebble.orders()).toBe(0);
      expect(await swarm.swarmctl('proxy status')).toContain('DNS does not always point to this swarm');
      await point(SHOP);
      await served(SHOP);
      expect([await findings(), pebble.orders()]).toEqual([[], 1]);
    });

    it("are not ordered for the names of a user's wildcard", async () => {
      const [cert, key] = [`${folder}/own.pem`, `${folder}/own.key`];
      const subject = '-subj /CN=own -addext subjectAltName=DNS:*.lan.test';
      await runCommand(
        'openssl',
        words(`req -x509 -newkey rsa:2048 -nodes -days 365 ${subject} -keyout ${key} -out ${cert}`),
      );
      const both = `\ufeff${await readFile(key, 'utf8')}${await readFile(cert, 'utf8')}`;
      await writeFile(`${folder}/both.pem`, both.replaceAll('\n', '\r\n'));
      await swarm.swarmctl(`certificate add --cert ${folder}/both.pem`);
      await point('wiki.lan.test');
      await route(SHOP, 'wiki.lan.test');
      await served('wiki.lan.test', { root: cert });
      expect(pebble.orders()).toBe(1);
    });

    it('come without a command when a stopped CA returns, and are renewed in time', async () => {
      await pebble.program.kill();
      await point(BLOG);
      await route(SHOP, 'wiki.lan.test', BLOG);
      const missing = { code: 'certificate-missing', subject: BLOG, why: expect.stringContaining('ECONNREFUSED') };
      await eventually(async () => expect(await findings()).toMatchObject([missing]), HEAVY);
      await served(SHOP);
      await pebble.restart(45);
      const first = await served(BLOG);
      expect(await findings()).toEqual([]);
      // Each handshake throws if the certificate has expired.
      while ((await serialAt(swarm.manager, BLOG, pebble.issuingRoot)) === first) await setTimeout(200);
      await served(BLOG, { old: first });
    });
  });
});
