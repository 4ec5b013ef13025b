import { writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

import { beforeAll, expect, it } from 'vitest';

import { useLab } from './support/lab.js';
import { ask } from './support/proxy-clients.js';
import { PROXY_LAB, ProxyLab, SITE_IMAGE } from './support/proxy-lab.js';
import { requires } from './support/requirements.js';

const HOST = 'com.swarmkit.host';

const WEB = String.raw`mkdir -p /tmp/cgi-bin && cat >/tmp/cgi-bin/index.cgi <<'END'
#!/bin/sh
[ $$PAGE = maintenance ] && printf 'Status: 503 Service Unavailable\r\nRetry-After: 600\r\n'
printf 'Content-Type: text/plain\r\n\r\n%s' $$PAGE
END
chmod +x /tmp/cgi-bin/index.cgi && sleep $$DELAY && exec busybox httpd -f -p 8080 -h /tmp`;

requires(PROXY_LAB)('updates behind the proxy, without a health check', () => {
  const lab = useLab();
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
    expect(await deploy('three', { port: 81, timeout: '10s' })).toEqual(
      ended(1, 'does not listen on 0.0.0.0:81, only on 0.0.0.0:8080: correct'),
    );
    expect((await swarm.trySwarmctl('cluster doctor')).stdout).toContain('0.0.0.0:81');
    expect(await deploy('three')).toEqual(ended(0, 'answers 200'));
    expect(await visit()).toBe('200 three');
  });
});
