import { createSocket } from 'node:dgram';
import { writeFile } from 'node:fs/promises';

import { decode, encode, RECURSION_AVAILABLE } from 'dns-packet';
import { afterAll, beforeAll, expect, it } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { eventually } from '../../support/networks/probes.js';
import { ask } from '../../support/proxy/proxy-clients.js';
import { PROXY_LAB, ProxyLab, SITE_IMAGE } from '../../support/proxy/proxy-lab.js';
import { requires } from '../../support/runner/requirements.js';

const PUBLIC = { name: 'prod.example.test', data: '192.0.2.8' };
const NXDOMAIN = 3;

requires(PROXY_LAB)("names in the proxy's network", () => {
  const lab = useLab();
  const dns = createSocket('udp4');
  let swarm: ProxyLab;

  /** Each service answers with its full name. `far` runs on another node than the others. */
  async function deploy(stack: string): Promise<void> {
    const service = (name: string, node: string, hostname = name) => ({
      image: SITE_IMAGE,
      hostname,
      dns: [swarm.lan.address],
      command: [
        'sh',
        '-c',
        `wget -qO- http://api/ >/first 2>&1; echo ${stack}_${name} >/index.html; exec httpd -f -h /`,
      ],
      stop_signal: 'SIGKILL',
      deploy: {
        labels: { 'com.swarmkit.host': `${name}.${stack}.test`, 'com.swarmkit.host.https': 'false' },
        placement: { constraints: [`node.hostname==${node}`] },
      },
    });
    const services = {
      web: service('web', 'n1', `${stack}.example.test`),
      api: service('api', 'n1'),
      far: service('far', 'n2'),
    };
    const file = `${lab.makeDirectory()}/compose.yaml`;
    await writeFile(file, JSON.stringify({ services }));
    await swarm.swarmctl(`stack deploy ${stack} --yes --file ${file}`);
  }

  async function shell(service: string, script: string): Promise<string> {
    const { docker } = swarm.manager;
    return docker.ok(['exec', await docker.ok(words(`ps --quiet --filter name=^${service}.1.`)), 'sh', '-c', script]);
  }

  const answers = (service: string, name: string) =>
    shell(service, `for n in $(seq 20); do wget -qO- http://${name}/ 2>&1; done | sort -u`);

  beforeAll(async () => {
    swarm = await ProxyLab.start(lab, ['manager', 'worker']);
    dns.bind(53, swarm.lan.address).on('message', (message, { port, address }) => {
      const { id, questions = [] } = decode(message);
      const isKnown = questions[0]?.name === PUBLIC.name;
      const found = isKnown && questions[0]?.type === 'A' ? [{ type: 'A' as const, ...PUBLIC }] : [];
      const flags = RECURSION_AVAILABLE | (isKnown ? 0 : NXDOMAIN);
      dns.send(encode({ type: 'response', id, flags, questions, answers: found }), port, address);
    });
    await swarm.enable();
  });

  // The network of one stack sorts before the proxy's, and that of the other after it.
  beforeAll(() => deploy('prod'));
  beforeAll(() => deploy('test'));

  afterAll(() => void dns.close());

  it('stay within their stack', async () => {
    for (const stack of ['prod', 'test']) {
      for (const name of ['api', 'far']) {
        const page = () => ask({ address: swarm.manager.namespace.address, ca: '' }, `http://${name}.${stack}.test/`);
        await eventually(async () => expect((await page()).body).toBe(`${stack}_${name}\n`));
        expect(await answers(`${stack}_web`, name)).toBe(`${stack}_${name}`);
      }
    }
  });

  it("do not lead to another stack's service", async () => {
    for (const name of ['prod_api', 'prod_api.swarm-proxy', 'tasks.prod_far.swarm-proxy', 'api.swarm-proxy'])
      expect(await answers('test_web', name)).toContain('bad address');
  });

  it('hide no public name from another stack', async () => {
    expect(await shell('test_web', `nslookup -type=a ${PUBLIC.name}`)).toContain(PUBLIC.data);
    expect(await answers('prod_api', PUBLIC.name)).toBe('prod_web');
  });

  it('do not stand in for a service that has no task, even in the first instant of a container', async () => {
    await swarm.docker('service scale --detach prod_api=0 prod_far=0');
    for (const name of ['api', 'far']) {
      await eventually(async () => expect(await answers('prod_web', name)).toBe(`wget: bad address '${name}'`));
    }
    await swarm.swarmctl('service restart prod_web');
    await eventually(async () => expect(await shell('prod_web', 'cat /first')).toBe("wget: bad address 'api'"));
  });
});
