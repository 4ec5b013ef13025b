import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

import { beforeAll, expect, it } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { curl, startPebble, type Pebble } from '../../support/proxy/pebble.js';
import { eventually } from '../../support/networks/probes.js';
import { ask, Echo, failedPosts, open, seenBy, type Door } from '../../support/proxy/proxy-clients.js';
import { PROXY_LAB, ProxyLab, SITE_IMAGE } from '../../support/proxy/proxy-lab.js';
import { requires } from '../../support/runner/requirements.js';
import { converged, nodeIs } from '../../support/lab/swarm.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { NODE } from '../../support/traffic/application.js';
import type { Host } from '../../support/traffic/host.js';

const HOST = 'com.swarmkit.host';
const SHOP = 'https://shop.test';
/** Overloaded nodes avoid a dead one after this time, which is still before a manager marks it as down. */
const RECOVERY_MS = 14_000;
/** Longer than Traefik's own limit for a request. */
const UPLOAD_MS = 65_000;

requires(PROXY_LAB)('the proxy on three nodes', () => {
  const lab = useLab();
  let swarm: ProxyLab;
  let pebble: Pebble;
  let directory: string;
  let ca: string;

  const doorOf = ({ namespace: { address } }: Host): Door => ({ address, ca });
  const doors = (): readonly Door[] => swarm.hosts.map(doorOf);
  const door = (): Door => doorOf(swarm.manager);
  const openEchoes = () => Promise.all([...doors(), ...doors(), ...doors()].map((one) => Echo.open(one, SHOP)));
  const findings = async () => (await swarm.trySwarmctl('cluster doctor --verbose')).stdout;
  const expectSite = (url: string, site: string) =>
    eventually(async () => {
      for (const one of doors()) expect(await seenBy(one, url)).toMatchObject({ site });
    });

  /** Writes a Compose project whose service has a replica on each node. It is a stack file too. */
  async function project(host: string, place: 'deploy' | 'container' = 'deploy'): Promise<string> {
    const labels = { labels: { [HOST]: host } };
    const web = {
      image: SITE_IMAGE,
      command: [...NODE, '/app/site.mjs'],
      environment: { SITE: 'shop' },
      volumes: [`${swarm.application.directory}:/app:ro`],
      healthcheck: { test: 'wget -q -O /dev/null http://127.0.0.1:8080/', start_period: '1m', start_interval: '300ms' },
      deploy: {
        mode: 'global',
        update_config: { order: 'start-first', monitor: '200ms' },
        ...(place === 'deploy' && labels),
      },
      ...(place === 'container' && labels),
    };
    await writeFile(`${directory}/compose.yaml`, JSON.stringify({ services: { web } }));
    return `--file ${directory}/compose.yaml`;
  }

  const failuresDuring = (what: string, work: () => Promise<unknown>, through = doors()) =>
    failedPosts(what, through, SHOP, work);

  beforeAll(async () => {
    [swarm, directory] = [await ProxyLab.start(lab, ['manager', 'manager', 'manager']), lab.makeDirectory()];
    pebble = await startPebble(lab, directory, swarm.lan.address, swarm.hosts[1]?.namespace.address ?? '');
    ca = await readFile(pebble.issuingRoot, 'utf8');
    await swarm.enable(`--acme-directory ${pebble.directory} --acme-root ${pebble.serverRoot}`);
  });

  beforeAll(async () => {
    const output = await swarm.swarmctl(`stack deploy shop --yes ${await project('shop.test:8080')}`);
    expect(output).toContain(`${SHOP} -> shop_web:8080`);
    // The nodes have the site's image, and no registry does.
    expect(output).not.toMatch(/warning: (?!no registry gave the digest)/i);
    // The deployment has waited for its routes, but not for the certificate.
    for (const one of doors()) expect(await ask(one, 'http://shop.test/a')).toMatchObject({ location: `${SHOP}/a` });
    await expectSite(SHOP, 'shop');
  });

  it("shows the client's address through every node, and streams answers", async () => {
    const headers = { 'x-forwarded-for': '192.0.2.7' };
    for (const one of doors()) {
      expect(await seenBy(one, SHOP, { headers })).toMatchObject({ client: swarm.lan.address, scheme: 'https' });
      expect((await ask(one, 'http://shop.test/.well-known/acme-challenge/token')).body).toMatch(/^token\.[\w-]{43}$/);
    }
    const target = `--cacert ${pebble.issuingRoot} --connect-to ::${door().address}:`;
    expect(await curl(`--location ${target} http://shop.test`)).toContain('"site":"shop"');
    const [answer] = (await once(open(door(), `${SHOP}/stream`).end(), 'response')) as [IncomingMessage];
    expect((await answer.setEncoding('utf8').toArray()) as string[]).toEqual(['first\n', 'last\n']);
  });

  it('refuses a second copy with the same name, and a label in the wrong place', async () => {
    const taken = 'shop.test belongs to stack shop';
    const flags = await project('shop.test:8080');
    for (const how of ['--plan', '--yes']) {
      const { stdout, stderr } = await swarm.trySwarmctl(`stack deploy staging ${how} ${flags}`);
      expect((stdout + stderr).replaceAll(/\s+/g, ' ')).toContain(taken);
    }
    await expect(
      swarm.docker(`stack deploy --resolve-image never -c ${directory}/compose.yaml staging`),
    ).rejects.toThrow(taken);
    const misplaced = await swarm.trySwarmctl(
      `stack deploy staging --yes ${await project('staging.test', 'container')}`,
    );
    expect((misplaced.stdout + misplaced.stderr).replaceAll(/\s+/g, ' ')).toContain('with deploy.labels');
    expect(await swarm.swarmctl(`stack deploy shop --plan --verbose ${await project('shop.test:8080')}`)).not.toContain(
      'update',
    );
  });

  it("refuses ci another stack's name by create, update, rollback and a longer path", async () => {
    await swarm.swarmctl(`user add ci --role deploy --stack blog --host shop.test,old.test --out ${directory}/ci`);
    const env = {
      DOCKER_HOST: `tcp://${door().address}:2376`,
      DOCKER_TLS_VERIFY: '1',
      DOCKER_CERT_PATH: `${directory}/ci`,
    };
    const ci = async (command: string) => {
      const { code, stderr } = await swarm.manager.docker.run(words(`service ${command}`), { env });
      return code === 0 ? 'ok' : stderr;
    };
    const create = (host: string) =>
      ci(
        `create -d --no-resolve-image --name blog_web --replicas 0 -l com.docker.stack.namespace=blog -l ${HOST}=${host} ${SITE_IMAGE}`,
      );
    const relabel = (host: string) => ci(`update -d --label-add ${HOST}=${host} blog_web`);
    expect(await create('bank.test')).toContain('swarmctl user update ci --host-add bank.test');
    for (const host of ['shop.test', 'shop.test/cart']) expect(await create(host)).toContain('belongs to stack shop');
    expect(await create('old.test')).toBe('ok');
    expect(await relabel('shop.test/cart')).toContain('belongs to stack shop');
    expect(await relabel('shop.test.example')).toContain('is not granted');
    await swarm.swarmctl('user update ci --host-add new.test');
    expect(await relabel('new.test')).toBe('ok');
    await swarm.docker(
      `service create -d --no-resolve-image --name taker --replicas 0 -l ${HOST}=old.test ${SITE_IMAGE}`,
    );
    expect(await ci('rollback -d blog_web')).toContain('old.test belongs to service taker');
    await swarm.docker('service rm taker blog_web');
  });

  it('loses nothing in thirty changes of routes and a renewal, and reports a wrong port meanwhile', async () => {
    const upload = open(door(), SHOP, { method: 'POST', headers: { 'content-length': '2' } });
    const [uploaded, uploadEnd] = [once(upload, 'response'), sleep(UPLOAD_MS)];
    upload.write('a');
    const echoes = await openEchoes();
    const flags = `-l com.docker.stack.namespace=shop -l ${HOST}=shop.test:81/api`;
    await swarm.createSite('shop_api', flags);
    await eventually(async () => expect(await findings()).toContain('shop_api refuses connections to port 81'), HEAVY);
    const issued = pebble.issued();
    const routes = ['shop.test:8080/api'];
    const failures = await failuresDuring('thirty changes of routes and a renewal', async () => {
      for (let change = 1; change <= 30; change++) {
        routes.push(`shop.test:8080/v${change}`);
        await swarm.docker(`service update -d --label-add ${HOST}=${routes.join()} shop_api`);
        await expectSite(`${SHOP}/v${change}`, 'shop_api');
      }
      await swarm.swarmctl('certificate renew shop.test');
      await eventually(async () => expect(pebble.issued()).toBe(issued + 1));
      await eventually(async () => expect(await swarm.swarmctl('proxy status')).toContain('Nodes: n1, n2, n3\n'));
    });
    expect(failures).toEqual([]);
    expect(await Promise.all(echoes.map((echo) => echo.answers()))).toEqual(echoes.map(() => true));
    for (const echo of echoes) echo.close();
    await expectSite(`${SHOP}/api/a`, 'shop_api');
    await expectSite(`${SHOP}/apiary`, 'shop');
    expect(await findings()).not.toContain('refuses connections');
    await swarm.docker('service rm shop_api');
    await uploadEnd;
    upload.end('b');
    expect(await text(((await uploaded) as [IncomingMessage])[0])).toContain('"bytes":2');
  });

  it('loses no request in an update of the service, and ends only the WebSockets of replaced tasks', async () => {
    await swarm.createSite('nas', `-l ${HOST}=*.lan.test:8080 -l ${HOST}.https=false`);
    await expectSite('http://nas.lan.test', 'nas');
    const [echoes, other] = [await openEchoes(), await Echo.open(door(), 'http://nas.lan.test')];
    const update = () => swarm.swarmctl('service update shop_web --force');
    expect(await failuresDuring('an update of the service', update)).toEqual([]);
    await eventually(async () => {
      expect(await Promise.all(echoes.map((echo) => echo.answers()))).toEqual(echoes.map(() => false));
    });
    expect(await other.answers()).toBe(true);
    other.close();
    await swarm.docker('service rm nas');
  });

  it('loses no new connection in an update of the proxy, which then trusts a proxy in front', async () => {
    const update = () => swarm.swarmctl(`proxy enable --trusted-proxies ${swarm.lan.address}/32`);
    expect((await failuresDuring('an update of the proxy', update)).filter(({ isKept }) => !isKept)).toEqual([]);
    const seen = await seenBy(door(), SHOP, { headers: { 'x-forwarded-for': '192.0.2.7' } });
    expect(seen).toMatchObject({ client: `192.0.2.7, ${swarm.lan.address}` });
  });

  it('answers everything again after the leader has lost its power, with no new order', async () => {
    const leader = /(\S+) Leader/.exec(
      await swarm.manager.docker.ok(['node', 'ls', '--format', '{{.Hostname}} {{.ManagerStatus}}']),
    );
    const lost = swarm.hosts.find(({ name }) => name === leader?.[1]) as Host;
    const others = swarm.hosts.filter((host) => host !== lost);
    const orders = pebble.orders();
    swarm.manager = others[0] as Host;
    let lostMs = 0;
    const outage = async () => {
      await sleep(1_000);
      lostMs = await lost.cutPower();
      await nodeIs(swarm.manager.docker, lost.name, 'Down', HEAVY);
    };
    const failures = await failuresDuring('a power cut', outage, others.map(doorOf));
    const lastMs = Math.max(0, ...failures.map(({ sentMs }) => sentMs - lostMs));
    process.stderr.write(`the last of them was sent ${lastMs} ms after it\n`);
    expect(lastMs).toBeLessThan(RECOVERY_MS);
    await lost.boot();
    for (const name of ['swarm-proxy', 'shop_web']) await converged(swarm.manager.docker, name, 3, HEAVY);
    await expectSite(SHOP, 'shop');
    expect(pebble.orders()).toBe(orders);
  });

  it('keeps serving on the workers while no manager runs', async () => {
    const workers = swarm.hosts.filter((host) => host !== swarm.manager);
    for (const { name } of workers) {
      await swarm.docker(`node demote ${name}`);
      await eventually(async () => expect(await swarm.docker(`node inspect ${name}`)).not.toContain('ManagerStatus'));
    }
    const echoes = await Promise.all(workers.map((host) => Echo.open(doorOf(host), SHOP)));
    const stop = () => swarm.manager.swarmd.stop().then(() => sleep(20_000));
    expect(await failuresDuring('no manager', stop, workers.map(doorOf))).toEqual([]);
    expect(await Promise.all(echoes.map((echo) => echo.answers()))).toEqual([true, true]);
    for (const echo of echoes) echo.close();
  });
});
