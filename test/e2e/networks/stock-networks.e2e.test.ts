import { beforeAll, expect, it } from 'vitest';

import { words, type DockerCli } from '../../support/engines/docker-cli.js';
import { startEngines, type PlacedEngine } from '../../support/engines/engines.js';
import { useLab } from '../../support/lab/lab.js';
import type { TestNetwork } from '../../support/lab/network.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { BRISK, containersOf, converged, nodeIs, tasksOf } from '../../support/lab/swarm.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { waitFor } from '../../support/lab/wait.js';

interface NetworkJson {
  readonly Id: string;
  readonly Name: string;
  readonly Scope: string;
  readonly Driver: string;
  readonly IPAM: { readonly Config: readonly { readonly Subnet: string; readonly Gateway: string }[] };
  readonly Options: Readonly<Record<string, string>>;
}

requires({ root: true, dockerd: true, netns: true, cli: true })('networks over stock engines', () => {
  const lab = useLab();
  const cliPath = installedClis()[0]?.path ?? '';
  let network: TestNetwork;
  let manager: Swarmd;
  let docker: DockerCli;
  let workers: readonly PlacedEngine[] = [];

  const create = async (name: string, ...flagsAndImage: readonly string[]): Promise<void> => {
    await docker.ok(['service', 'create', '--detach', '--name', name, ...BRISK, ...flagsAndImage]);
  };
  const on = (at: number): readonly string[] => ['--constraint', `node.hostname==worker-${at + 1}`];
  /** Runs a command in the only container of a service, on whichever worker has it. */
  const inside = async (service: string, ...command: readonly string[]): Promise<string> => {
    for (const { docker: own } of workers) {
      const [container] = await containersOf(own, service);
      if (container !== undefined) return (await own.run(['exec', container.ID, ...command])).stdout;
    }
    throw new Error(`${service} has no container`);
  };
  const inspect = async (name: string): Promise<NetworkJson> => {
    const [found] = await docker.json<NetworkJson[]>(['network', 'inspect', name]);
    if (found === undefined) throw new Error(`there is no network ${name}`);
    return found;
  };

  beforeAll(async () => {
    network = await lab.network();
    manager = lab.swarmd('manager');
    await manager.start();
    docker = lab.cli(cliPath, manager);
    const flags = await lab.initFlags(network.address);
    await docker.ok(['swarm', 'init', '--availability', 'drain', ...flags]);
    const token = await docker.ok(['swarm', 'join-token', '--quiet', 'worker']);
    workers = await startEngines(lab, network, ['worker-1', 'worker-2']);
    for (const { name, docker: own } of workers) {
      await own.ok(['swarm', 'join', '--token', token, flags.at(-1) ?? '']);
      await nodeIs(docker, name, 'Ready');
    }
  });

  it('creates the ingress network at first, and adds it to each worker', async () => {
    expect(await docker.lines(['network', 'ls', '--format', '{{.Name}} {{.Driver}} {{.Scope}}'])).toEqual([
      'ingress overlay swarm',
    ]);
    expect(await inspect('ingress')).toMatchObject({
      Ingress: true,
      IPAM: { Driver: 'default', Config: [{ Subnet: '10.0.0.0/24', Gateway: '10.0.0.1' }] },
      Options: { 'com.docker.network.driver.overlay.vxlanid_list': '4096' },
    });
    for (const { docker: own } of workers) {
      await waitFor('the ingress network on the worker', async () => {
        const [ingress] = JSON.parse(
          (await own.run(['network', 'inspect', 'ingress'])).stdout || '[]',
        ) as NetworkJson[];
        return ingress?.IPAM.Config[0]?.Subnet === '10.0.0.0/24';
      });
    }
  });

  it('lets tasks on two nodes find and reach each other by name', async () => {
    await docker.ok(['network', 'create', '--driver', 'overlay', '--subnet', '10.77.5.0/24', 'blue']);
    await create(
      'site',
      ...words('--network blue --endpoint-mode dnsrr'),
      ...on(0),
      ...words('--hostname site'),
      'busybox',
      'sh',
      '-c',
      'echo hello from site > /www/index.html; exec httpd -f -p 80 -h /www',
    );
    await create('caller', ...words('--network blue'), ...on(1), 'busybox', 'sleep', '1000');
    await converged(docker, 'site', 1);
    await converged(docker, 'caller', 1);
    const siteAddress = (await inside('site', 'ip', '-4', 'addr')).match(/10\.77\.5\.\d+/)?.[0] ?? 'none';
    for (const name of ['site', 'tasks.site']) {
      await waitFor(`${name} to be known`, async () =>
        (await inside('caller', 'nslookup', name)).includes(siteAddress),
      );
      // In the static busybox, only nslookup can resolve names.
      const ask = `echo 'GET / HTTP/1.0' | nc -w 3 ${siteAddress} 80`;
      const text = await waitFor(`an answer from ${name}`, async () => {
        const answer = await inside('caller', 'sh', '-c', ask);
        return answer !== '' && answer;
      });
      expect(text).toContain('hello from site');
    }
    const [seen] = await (workers[0]?.docker ?? docker).json<NetworkJson[]>(['network', 'inspect', 'blue']);
    expect(seen).toMatchObject({
      Id: (await inspect('blue')).Id,
      IPAM: { Config: [{ Subnet: '10.77.5.0/24', Gateway: '10.77.5.1' }] },
    });
  });

  it('resolves the name of a service to its virtual address', async () => {
    const [service] = await docker.json<{ Endpoint: { VirtualIPs: { Addr: string }[] } }[]>([
      'service',
      'inspect',
      'caller',
    ]);
    const address = service?.Endpoint.VirtualIPs[0]?.Addr.split('/')[0] ?? 'none';
    expect(address).toMatch(/^10\.77\.5\./);
    await waitFor('the virtual address', async () => (await inside('site', 'nslookup', 'caller')).includes(address));
  });

  it('accepts ports published in ingress mode', async () => {
    await create(
      'shop',
      ...words('--publish 8081:80 --publish mode=host,target=81,published=8082'),
      'busybox',
      'sleep',
      '1000',
    );
    await converged(docker, 'shop', 1);
    expect(await docker.ok(['service', 'ls', '--filter', 'name=shop', '--format', '{{.Ports}}'])).toBe(
      '*:8081->80/tcp',
    );
    const [service] = await docker.json<object[]>(['service', 'inspect', 'shop']);
    const ingress = await inspect('ingress');
    expect(service).toMatchObject({
      Endpoint: {
        Ports: expect.arrayContaining([
          { Protocol: 'tcp', TargetPort: 80, PublishedPort: 8081, PublishMode: 'ingress' },
        ]),
        VirtualIPs: [{ NetworkID: ingress.Id, Addr: expect.stringMatching(/^10\.0\.0\.\d+\/24$/) }],
      },
    });
  });

  it('deploys a stack with a network of its own', async () => {
    const directory = lab.makeDirectory('stack');
    const file = `${directory}/stack.yml`;
    const { writeFile } = await import('node:fs/promises');
    await writeFile(
      file,
      [
        'version: "3.8"',
        'services:',
        '  web:',
        '    image: busybox',
        '    command: sleep 1000',
        '  db:',
        '    image: busybox',
        '    command: sleep 1000',
        '    networks: { back: { aliases: [data] } }',
        'networks:',
        '  back: { attachable: true, labels: { tier: data } }',
        '',
      ].join('\n'),
    );
    await docker.ok(['stack', 'deploy', '--compose-file', file, 'st']);
    await converged(docker, 'st_web', 1);
    await converged(docker, 'st_db', 1);
    const names = await docker.lines([
      'network',
      'ls',
      '--filter',
      'label=com.docker.stack.namespace=st',
      '--format',
      '{{.Name}}',
    ]);
    expect(names.toSorted()).toEqual(['st_back', 'st_default']);
    await docker.ok(['stack', 'rm', 'st']);
    await waitFor('the networks to be gone', async () => {
      await docker.run(['stack', 'rm', 'st']);
      return (
        (await docker.lines(['network', 'ls', '--filter', 'label=com.docker.stack.namespace=st', '--quiet'])).length ===
        0
      );
    });
  });

  it('refuses to remove a network in use, and later removes it from every node', async () => {
    expect(await docker.refused(['network', 'rm', 'blue'])).toMatch(
      /FailedPrecondition desc = network [0-9a-z]{25} is in use by service/,
    );
    await docker.ok(['service', 'rm', 'site', 'caller']);
    await waitFor('blue to be free', async () => (await docker.run(['network', 'rm', 'blue'])).code === 0);
    await waitFor('blue to be gone', async () => {
      const left = await Promise.all(
        workers.map(({ docker: own }) => own.lines(['network', 'ls', '--quiet', '--filter', 'name=blue'])),
      );
      return left.flat().length === 0;
    });
  });

  it('keeps every address when the manager restarts', async () => {
    await docker.ok(['network', 'create', '--driver', 'overlay', 'green']);
    await create('many', ...words('--replicas 3 --network green'), 'busybox', 'sleep', '1000');
    await converged(docker, 'many', 3);
    const state = async (): Promise<string> => {
      const ids = (await tasksOf(docker, 'many')).map(({ ID }) => ID).sort();
      const parts = await docker.json<unknown[]>(['inspect', '--type', 'task', ...ids]);
      const service = await docker.json<unknown[]>(['service', 'inspect', '--format', '{{json .Endpoint}}', 'many']);
      return JSON.stringify([
        parts.map((task) => (task as { NetworksAttachments: unknown }).NetworksAttachments),
        service,
        await inspect('green'),
      ]);
    };
    const before = await state();
    await manager.kill();
    await manager.startActive();
    await nodeIs(docker, 'worker-1', 'Ready');
    expect(await state()).toBe(before);
    await docker.ok(['service', 'scale', '--detach', 'many=5']);
    await converged(docker, 'many', 5);
    const addresses = await docker.lines([
      'inspect',
      '--type',
      'task',
      '--format',
      '{{range .NetworksAttachments}}{{.Addresses}}{{end}}',
      ...(await tasksOf(docker, 'many')).map(({ ID }) => ID),
    ]);
    expect(new Set(addresses).size).toBe(5);
  });
});
