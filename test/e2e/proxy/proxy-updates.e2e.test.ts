import { writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

import { assert, beforeAll, describe, expect, it } from 'vitest';

import { useLab } from '../../support/lab/lab.js';
import { eventually } from '../../support/networks/probes.js';
import { Program } from '../../support/lab/program.js';
import { ask } from '../../support/proxy/proxy-clients.js';
import { PROXY_LAB, ProxyLab, SITE_IMAGE, TRAEFIK_IMAGE } from '../../support/proxy/proxy-lab.js';
import { REGISTRY, requires } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const HOST = 'com.swarmkit.host';

const WEB = String.raw`mkdir -p /tmp/cgi-bin && cat >/tmp/cgi-bin/index.cgi <<'END'
#!/bin/sh
[ $$PAGE = maintenance ] && printf 'Status: 503 Service Unavailable\r\nRetry-After: 600\r\n'
printf 'Content-Type: text/plain\r\n\r\n%s' $$PAGE
END
chmod +x /tmp/cgi-bin/index.cgi && sleep $$DELAY && exec busybox httpd -f -p 8080 -h /tmp`;

requires({ ...PROXY_LAB, registry: true })('updates behind the proxy, without a health check', () => {
  const lab = useLab(['--insecure-registry=10.213.0.0/16']);
  let swarm: ProxyLab;
  let file: string;

  async function deploy(page: string, { delay = 0, port = 8080, timeout = '' } = {}) {
    const labels = { [HOST]: `shop.test:${port}`, [`${HOST}.https`]: 'false', [`${HOST}.check-timeout`]: timeout };
    const web = {
      image: SITE_IMAGE,
      command: ['sh', '-c', WEB],
      environment: { PAGE: page, DELAY: `${delay}` },
      stop_grace_period: '2s',
      deploy: { labels, update_config: { order: 'start-first', monitor: '200ms' } },
    };
    await writeFile(file, JSON.stringify({ services: { web } }));
    const { code, stdout, stderr } = await swarm.trySwarmctl(`stack deploy shop --yes --file ${file}`);
    return { code, text: stdout + stderr };
  }

  const visit = (): Promise<string> =>
    ask({ address: swarm.manager.namespace.address, ca: '' }, 'http://shop.test').then(
      ({ status, body }) => `${status} ${body}`,
      String,
    );

  async function answersDuring(work: () => Promise<void>): Promise<readonly string[]> {
    const answers = [await visit()];
    const done = work().then(() => true);
    while (!(await Promise.race([done, sleep(100, false)]))) answers.push(await visit());
    return [...new Set([...answers, await visit()])];
  }

  const ended = (code: number, text: string | RegExp) => ({ code, text: expect.stringMatching(text) });

  beforeAll(async () => {
    swarm = await ProxyLab.start(lab, ['manager']);
    file = `${lab.makeDirectory()}/compose.yaml`;
    await swarm.enable();
  });

  it('starts a first deployment with a wrong port, and warns', async () => {
    expect(await deploy('one', { port: 81, timeout: '5s' })).toEqual(ended(0, 'has never worked'));
    expect(await deploy('one')).toEqual(ended(0, 'answers 200'));
  });

  it('loses no request to an application that needs 25 s to start', async () => {
    const update = async () => expect(await deploy('two', { delay: 25 })).toEqual(ended(0, 'answers 200'));
    expect(await answersDuring(update)).toEqual(['200 one', '200 two']);
  });

  it('names the open port of a new task whose label is wrong, and needs only the corrected label', async () => {
    const answers = await answersDuring(async () => {
      expect(await deploy('three', { port: 81, timeout: '10s' })).toEqual(
        ended(1, 'does not listen on 0.0.0.0:81, only on 0.0.0.0:8080: correct'),
      );
      expect((await swarm.trySwarmctl('cluster doctor --verbose')).stdout).toContain('0.0.0.0:81');
      expect(await deploy('three')).toEqual(ended(0, 'answers 200'));
    });
    expect(answers).toEqual(['200 two', '200 three']);
  });

  describe('of Traefik', () => {
    let registry: Program;
    let image: string;

    /** Moves the tag to a new image, which only the registry then has. Returns its digest. */
    async function publish(base: string): Promise<string> {
      await swarm.docker(`commit ${await swarm.docker(`create ${base} sh`)} ${image}`);
      const pushed = await swarm.docker(`push ${image}`);
      await swarm.docker(`rmi ${image}`);
      return /sha256:\w{64}/.exec(pushed)?.[0] ?? assert.fail(pushed);
    }

    const containers = () => swarm.docker('ps --quiet --filter name=swarm-proxy');

    beforeAll(async () => {
      const [directory, addr] = [lab.makeDirectory(), `${swarm.lan.address}:5000`];
      const config = { version: 0.1, storage: { filesystem: { rootdirectory: directory } }, http: { addr } };
      await writeFile(`${directory}/config.yml`, JSON.stringify(config));
      registry = lab.keepKilled(
        new Program({ name: 'registry', command: REGISTRY, args: ['serve', `${directory}/config.yml`] }),
      );
      registry.start();
      await eventually(async () => expect((await fetch(`http://${addr}/v2/`)).ok).toBe(true));
      image = `${addr}/traefik:v3`;
      await publish(TRAEFIK_IMAGE);
    });

    it('rolls out the current digest of its tag, and shows the version', async () => {
      await swarm.swarmctl(`proxy enable --image ${image}`);
      const digest = await publish(TRAEFIK_IMAGE);
      expect(await answersDuring(async () => void (await swarm.swarmctl('proxy enable --upgrade')))).toEqual([
        '200 three',
      ]);
      await eventually(
        async () => expect(await swarm.swarmctl('proxy status')).toContain(`Image: ${image}@${digest}\nTraefik: 3.`),
        HEAVY,
      );
    });

    it('goes back from an image that does not serve, and keeps its task without the registry', async () => {
      const [before, digest] = [await containers(), await publish(SITE_IMAGE)];
      const update = async () =>
        expect(await swarm.trySwarmctl('proxy enable')).toMatchObject({
          code: 1,
          stderr: expect.stringContaining('rolled back'),
        });
      expect(await answersDuring(update)).toEqual(['200 three']);
      const status = await swarm.swarmctl('proxy status');
      expect([status.includes('was rolled back'), status.includes(digest)]).toEqual([true, false]);
      await registry.kill();
      expect(await swarm.swarmctl('proxy enable --upgrade')).toContain(`n1 cannot look up ${image}`);
      expect(await containers()).toBe(before);
    });
  });

  it('only warns of a maintenance page', async () => {
    expect(await deploy('maintenance', { timeout: '5s' })).toEqual(ended(0, 'warning: .* 503 with Retry-After'));
    expect(await visit()).toBe('503 maintenance');
  });
});
