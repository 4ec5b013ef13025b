import { expect, it } from 'vitest';

import { ACCOUNTS, HOST_RECORDS } from '../../../src/features/proxy/model/certificates.js';
import { SimAcmeCa } from '../../../src/sim/acme-ca.test-helper.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { abilityLabels, CONTAINERS_ABILITY } from '../../../src/specs/abilities.js';
import { operated } from '../harness/operated-swarm.js';

const SHOP = 'shop.example.org';

it('issues each certificate once while leaders crash at every step of an order', async () => {
  const cluster = new SimCluster({ seed: 1 });
  for (let at = 0; at < 3; at++) {
    const machine = at === 0 ? cluster.addManager() : cluster.addPeerManager();
    Object.assign(machine.executor.description.engine ?? {}, { labels: abilityLabels([CONTAINERS_ABILITY]) });
    await cluster.wait(machine.life?.node.ready ?? Promise.resolve());
  }
  const { run, service, findings } = operated(cluster);
  const { internet } = cluster.web;
  const ca = new SimAcmeCa('ca.test', internet, cluster.clock);
  const { code, err } = await run(`proxy enable --acme-directory ${ca.directory} --detach`);
  expect(code, err).toBe(0);
  await cluster.step(5_000);
  const served = () => cluster.store.view((tx) => HOST_RECORDS.get(tx, SHOP))?.ordered?.certificate?.names;
  const thumbprint = cluster.store.view((tx) => ACCOUNTS.get(tx, ''))?.thumbprint;
  internet.dns = new Map([[SHOP, ['192.0.2.1']]]);
  internet.servers.set('192.0.2.1', ({ url }) => ({
    status: 200,
    headers: {},
    body: `${url.split('/').at(-1)}.${thumbprint}`,
  }));
  const fatal = ['new-account', 'new-order', 'challenge', 'finalize', 'certificate'];
  ca.after = (step) => {
    if (step !== fatal[0]) return;
    fatal.shift();
    const leader = cluster.manager;
    cluster.crash(leader, 'machine');
    cluster.clock.setTimer(3_000, () => cluster.start(leader));
  };
  await run(`service create --name web --image a --label com.swarmkit.host=${SHOP} --detach`);
  // These proxies never confirm their routes, so each leader waits for them first.
  await cluster.step(240_000);
  expect([fatal, served(), ca.issued.length, ca.accounts.size]).toEqual([[], [SHOP], 1, 1]);
  await service(`update web --add-label com.swarmkit.host=${SHOP},www.example.org`);
  await cluster.step(60_000);
  for (const machine of cluster.serving) {
    expect((await findings(machine)).map((finding) => finding.code)).toContain('host-elsewhere');
    expect((await run('certificate ls -q', machine)).out).toBe(`${SHOP}\nwww.example.org\n`);
  }
});
