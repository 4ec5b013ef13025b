import { readFile, writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, expect, it } from 'vitest';

import type { Finding } from '../../../src/api/index.js';
import { isLegoProvider, LEGO_VERSION } from '../../../src/features/proxy/manager/lego-providers.js';
import { DNS_LAB, startDnsChallenge } from '../../support/proxy/dns-challenge.js';
import { runCommand } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { curl } from '../../support/proxy/pebble.js';
import { eventually } from '../../support/networks/probes.js';
import { ProxyLab } from '../../support/proxy/proxy-lab.js';
import { RATE_LIMIT, startRateLimiter } from '../../support/proxy/before-pebble.js';
import { LEGO, requires } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const [WILDCARD, SHOP] = ['*.preview.example.test', 'shop.preview.example.test'];
const LIMITED = 'limited.example.test';

requires(DNS_LAB)('a certificate by the DNS challenge', () => {
  const lab = useLab();
  let swarm: ProxyLab;
  let dns: Awaited<ReturnType<typeof startDnsChallenge>>;
  let limiter: Awaited<ReturnType<typeof startRateLimiter>>;
  let variables: string;

  beforeAll(async () => {
    swarm = await ProxyLab.start(lab, ['manager']);
    dns = await startDnsChallenge(lab, swarm);
    variables = await readFile(dns.envFile, 'utf8');
    limiter = await startRateLimiter(dns.pebble, LIMITED);
    await swarm.enable(`--acme-directory ${limiter.directory} --acme-root ${dns.pebble.serverRoot}`);
  });

  afterAll(() => void limiter.close());

  async function order(text: string, flags = ''): Promise<void> {
    await writeFile(dns.envFile, text);
    await swarm.swarmctl(`certificate order ${WILDCARD} ${dns.orderFlags} ${flags}`);
  }

  async function reasons(): Promise<readonly string[]> {
    const report = JSON.parse((await swarm.trySwarmctl('cluster doctor --json')).stdout) as { findings: Finding[] };
    return report.findings.filter(({ code }) => /^(certificate|host)-/.test(code)).map(({ why }) => why);
  }

  function reported(reason: RegExp): Promise<void> {
    return eventually(async () => expect(await reasons()).toEqual([expect.stringMatching(reason)]), HEAVY);
  }

  /** The serial number of the certificate. Throws unless the site answers, and Pebble's root verifies it. */
  async function serialOf(name: string): Promise<string | undefined> {
    const resolve = `--resolve ${name}:443:${swarm.manager.namespace.address}`;
    const answer = await curl(`--cacert ${dns.pebble.issuingRoot} ${resolve} --write-out %{certs} https://${name}/`);
    return /Serial Number:(.*)/.exec(answer)?.[1];
  }

  it("runs the default image's release of lego, and knows its providers", async () => {
    expect((await runCommand(LEGO, ['--version'])).stdout).toContain(`version ${LEGO_VERSION} `);
    // Debian leaves out some providers.
    const providers = /providers:\s+(.*)/.exec((await runCommand(LEGO, ['dnshelp'])).stdout)?.[1]?.split(', ');
    expect(providers?.filter((code) => !isLegoProvider(code))).toEqual([]);
  });

  it('reports a misspelt provider', async () => {
    await order(variables, '--dns rfc2163');
    await reported(/^lego says: unrecognized DNS provider: rfc2163$/);
  });

  it('hides a value that the provider quotes', async () => {
    await order(String.raw`EXEC_PATH="/it's/a[1]*\$key\\&"`, '--dns exec');
    await reported(/fork\/exec <EXEC_PATH>: no such file/);
  });

  it('quotes the name server after a wrong key, and orders nothing for the covered names', async () => {
    await order(variables.replace(dns.key, btoa('a wrong key')));
    await swarm.createSite('web', `--label com.swarmkit.host=${SHOP}:8080,${WILDCARD}:8080`);
    await reported(/^lego says: .*dnsupdate: .*DNS update failed/);
    expect(await swarm.swarmctl('certificate ls -q')).toBe(`${WILDCARD}\n`);
  });

  it('is served after the correction', async () => {
    await order(variables);
    await eventually(async () => expect(await serialOf(SHOP)).toBeDefined(), HEAVY);
    expect(await serialOf('other.preview.example.test')).toBe(await serialOf(SHOP));
    await eventually(async () => expect(await reasons()).toEqual([]), HEAVY);
  });

  it('is renewed with the same account, and leaves no job and no key behind', async () => {
    const old = await serialOf(SHOP);
    await swarm.swarmctl(`certificate renew ${WILDCARD}`);
    await eventually(async () => expect(await serialOf(SHOP)).not.toBe(old), HEAVY);
    expect(dns.pebble.issued()).toBe(2);
    expect(dns.pebble.program.output.match(/\d+ accounts in memory/g)).toEqual(['1 accounts in memory']);
    await eventually(async () => expect(await swarm.docker('ps --all')).not.toContain('lego'), HEAVY);
    expect(await swarm.docker('service ls')).not.toContain('lego');
    const shown = [
      await swarm.swarmctl('cluster history'),
      await swarm.swarmctl('certificate ls --json'),
      JSON.stringify(swarm.manager.swarmd.logged(/./)),
    ].join();
    expect(shown).toContain(`certificate order ${WILDCARD}`);
    for (const secret of [dns.key, btoa('a wrong key'), 'PRIVATE KEY']) expect(shown).not.toContain(secret);
  });

  it('ends the job at a rate limit, quotes the CA, waits until its time, and orders other names', async () => {
    const old = await serialOf(SHOP);
    await swarm.swarmctl(`certificate order ${LIMITED} ${dns.orderFlags}`);
    await eventually(async () => expect(limiter.refusals()).toBe(1), HEAVY);
    await swarm.swarmctl(`certificate renew ${WILDCARD} ${LIMITED}`);
    await eventually(async () => expect(await serialOf(SHOP)).not.toBe(old), HEAVY);
    expect(await reasons()).toEqual([`lego says: acme: error: 429 :: ${RATE_LIMIT.type} :: ${RATE_LIMIT.detail}`]);
    expect((await swarm.trySwarmctl('cluster doctor --verbose')).stdout).toMatch(/as\s+the\s+CA\s+asks/);
    await eventually(async () => expect(await swarm.docker('ps --all')).not.toContain('lego'), HEAVY);
    expect(limiter.refusals()).toBe(1);
  });
});
