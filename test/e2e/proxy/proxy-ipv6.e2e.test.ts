import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

import { beforeAll, describe, expect, it } from 'vitest';

import { useLab } from '../../support/lab/lab.js';
import { viewFrom } from '../../support/installation/machines.js';
import { curl, startPebble, type Pebble } from '../../support/proxy/pebble.js';
import { eventually, OUTSIDE } from '../../support/networks/probes.js';
import { Echo, keepPosting, seenBy, type Door } from '../../support/proxy/proxy-clients.js';
import { PROXY_LAB, ProxyLab } from '../../support/proxy/proxy-lab.js';
import { requires } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const CLIENT = '2001:db8::1';
const NODES = ['2001:db8::2', '2001:db8::3'];
const SHOP = 'https://shop.test';

requires(PROXY_LAB)('the proxy', () => {
  describe('for a name that has only AAAA records', () => {
    const lab = useLab();
    let swarm: ProxyLab;
    let pebble: Pebble;
    let doors: readonly Door[];

    beforeAll(async () => {
      swarm = await ProxyLab.start(lab, ['manager', 'worker']);
      const { address } = swarm.lan;
      await OUTSIDE.run(`ip address add ${CLIENT}/64 nodad dev $(ip -o address show to ${address} | cut -d' ' -f2)`);
      for (const [at, { namespace }] of swarm.hosts.entries()) {
        await viewFrom(namespace.name).run(`ip address add ${NODES[at]}/64 nodad dev eth0`);
      }
      pebble = await startPebble(lab, lab.makeDirectory(), address, '');
      await curl(`--data ${JSON.stringify({ host: 'shop.test', addresses: NODES })} http://127.0.0.1:8055/add-aaaa`);
      const ca = await readFile(pebble.issuingRoot, 'utf8');
      doors = NODES.map((node) => ({ address: node, ca }));
      const trusted = '--trusted-proxies 127.0.0.0/8,10.0.0.0/16,172.16.0.0/12';
      await swarm.enable(`--acme-directory ${pebble.directory} --acme-root ${pebble.serverRoot} ${trusted}`);
      await swarm.createSite('shop', '--label com.swarmkit.host=shop.test:8080');
    });

    it("gets a certificate, and shows the client's own address, whatever its headers say", async () => {
      const headers = { 'x-forwarded-for': '192.0.2.7' };
      await eventually(async () => {
        for (const door of doors) expect(await seenBy(door, SHOP, { headers })).toMatchObject({ client: CLIENT });
      }, HEAVY);
      expect(pebble.issued()).toBe(1);
    });

    it('believes no PROXY header that a client sends itself', async () => {
      const stranger = '10.99.0.7';
      const request = `PROXY TCP4 ${stranger} 10.0.0.1 1 80\\r\\nGET / HTTP/1.0\\r\\nHost: plain.test\\r\\n\\r\\n`;
      await swarm.createSite(
        'plain',
        '--label com.swarmkit.host=plain.test:8080 --label com.swarmkit.host.https=false',
      );
      const answerAt = (node: string) => OUTSIDE.run(`{ printf '${request}'; sleep 1; } | busybox nc ${node} 80`);
      await eventually(async () => {
        expect(await answerAt(swarm.manager.namespace.address)).toContain(`"client":"${swarm.lan.address}"`);
      });
      expect(await answerAt(NODES[0] ?? '')).toContain('400 Bad Request');
    });

    it('answers every POST, and keeps WebSockets open', async () => {
      const echoes = await Promise.all(doors.map((door) => Echo.open(door, SHOP)));
      const stop = keepPosting(doors, SHOP);
      await swarm.docker(
        'service update --detach --no-resolve-image --label-add com.swarmkit.host=plain.test:8080,other.test:8080 plain',
      );
      await sleep(5_000);
      const posts = await stop();
      process.stderr.write(`${posts.length} POSTs over IPv6\n`);
      expect(posts.filter(({ error }) => error !== undefined)).toEqual([]);
      for (const echo of echoes) expect(await echo.answers()).toBe(true);
    });
  });
});
