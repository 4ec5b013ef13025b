import { writeFile } from 'node:fs/promises';

import { expect, it, onTestFinished } from 'vitest';

import { shellQuoted } from '../../../src/base/index.js';
import { useLab } from '../../support/lab/lab.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { eventually } from '../../support/networks/probes.js';
import { startRevoker } from '../../support/proxy/before-pebble.js';
import { DNS_LAB, startDnsChallenge } from '../../support/proxy/dns-challenge.js';
import { curl } from '../../support/proxy/pebble.js';
import { ProxyLab } from '../../support/proxy/proxy-lab.js';
import { requires, timeOfDayFrom } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const [WILDCARD, SHOP] = ['*.preview.example.test', 'shop.preview.example.test'];
const LONG = { timeout: 420_000 };

requires({ ...DNS_LAB, faketime: true })('a certificate by the DNS challenge', () => {
  const lab = useLab();

  it('is replaced within hours when its CA asks for that', LONG, async () => {
    const directory = lab.makeDirectory();
    const [clock, program] = [`${directory}/clock`, `${directory}/swarmd`];
    const variables = Object.entries(timeOfDayFrom(clock)).map(([name, value]) => shellQuoted(`${name}=${value}`));
    await writeFile(clock, '+0\n');
    await writeFile(program, `#!/bin/sh\nexec env ${variables.join(' ')} ${shellQuoted(SWARMD)} "$@"\n`, {
      mode: 0o755,
    });
    const swarm = await ProxyLab.start(lab, ['manager'], [], program);
    const dns = await startDnsChallenge(lab, swarm);
    const revoker = await startRevoker(dns.pebble);
    onTestFinished(() => void revoker.close());
    await swarm.enable(`--acme-directory ${revoker.directory} --acme-root ${dns.pebble.serverRoot}`);
    await swarm.swarmctl(`certificate order ${WILDCARD} ${dns.orderFlags}`);
    await swarm.createSite('web', `--label com.swarmkit.host=${SHOP}:8080`);
    const served = async (): Promise<bigint> => {
      const resolve = `--resolve ${SHOP}:443:${swarm.manager.namespace.address}`;
      const answer = await curl(`--cacert ${dns.pebble.issuingRoot} ${resolve} --write-out %{certs} https://${SHOP}/`);
      return BigInt(`0x${/Serial Number:(.*)/.exec(answer)?.[1]?.replaceAll(/\W/g, '')}`);
    };
    await eventually(async () => expect(await served()).toBeGreaterThan(0n), HEAVY);
    const first = await served();

    // A running leader would notice the jump of its clock only minutes later.
    await swarm.manager.swarmd.stop();
    await writeFile(clock, '+7h\n');
    await swarm.manager.swarmd.start();
    await eventually(async () => expect(await served()).not.toBe(first), HEAVY);
    const serials = revoker.askedIds.map((id) => Buffer.from(id.split('.')[1] ?? '', 'base64url').toString('hex'));
    expect([serials.map((hex) => BigInt(`0x${hex}`)), dns.pebble.issued()]).toEqual([[first], 2]);
  });
});
