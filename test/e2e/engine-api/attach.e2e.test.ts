import { fileURLToPath } from 'node:url';

import { beforeAll, expect, it } from 'vitest';

import { answerNames } from '../../support/networks/datagrams.js';
import { runCommand, words, type DockerCli } from '../../support/engines/docker-cli.js';
import { NO_FIREWALL } from '../../support/engines/dockerd.js';
import { startEngines } from '../../support/engines/engines.js';
import { useLab } from '../../support/lab/lab.js';
import type { TestNetwork } from '../../support/lab/network.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { converged, nodeIs, runInside } from '../../support/lab/swarm.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { waitFor } from '../../support/lab/wait.js';

const SWARMCTL = fileURLToPath(new URL('../../../bin/swarmctl', import.meta.url));

interface AttachmentTask {
  readonly NodeID: string;
  readonly Spec: { readonly NetworkAttachmentSpec: { readonly ContainerID: string } };
  readonly Status: { readonly State: string };
  readonly NetworksAttachments: readonly { readonly Addresses: readonly string[] }[];
}

/** The address of the container at each engine. */
const ADDRESSES = { 'stock-1': '10.88.1.71', 'stock-2': '10.88.1.72', ours: '10.88.1.73' } as const;

requires({ root: true, dockerd: true, netns: true, cli: true })('containers without a service', () => {
  const lab = useLab();
  const cliPath = installedClis()[0]?.path ?? '';
  let network: TestNetwork;
  let manager: Swarmd;
  let agent: Swarmd;
  let docker: DockerCli;
  const workers = new Map<string, DockerCli>();
  /** A container that keeps the network on the engine `stock-1`. */
  let anchor: string;
  /** Direct access to the engines. */
  const engines = new Map<string, DockerCli>();
  const sockets = new Map<string, string>();

  beforeAll(async () => {
    network = await lab.network();
    manager = lab.swarmd('manager');
    await manager.start();
    docker = lab.cli(cliPath, manager);
    const flags = await lab.initFlags(network.address);
    await docker.ok(['swarm', 'init', '--availability', 'drain', ...flags]);
    const token = await docker.ok(['swarm', 'join-token', '--quiet', 'worker']);
    const args = (name: string): readonly string[] => (name === 'ours' ? [] : NO_FIREWALL);
    for (const engine of await startEngines(lab, network, ['stock-1', 'stock-2', 'ours'], args)) {
      const { name, namespace, dockerd } = engine;
      let own = engine.docker;
      engines.set(name, own);
      sockets.set(name, dockerd.socketPath);
      if (name === 'ours') {
        agent = lab.swarmd(name, {
          executor: 'docker',
          netns: namespace.name,
          args: ['--engine-addr', `unix://${dockerd.socketPath}`],
        });
        await agent.start();
        own = lab.cli(cliPath, agent);
      }
      await own.ok(['swarm', 'join', '--token', token, flags.at(-1) ?? '']);
      await nodeIs(docker, name, 'Ready');
      workers.set(name, own);
    }
    await docker.ok(words('network create --driver overlay --attachable --subnet 10.88.1.0/24 open'));
    // While a stock engine is removing a network, it refuses a new container, whose attachment then remains.
    anchor = await worker('stock-1').ok(words('run --detach --name anchor --network open busybox sleep 10000'));
    const web = words('service create --detach --name web --network open --constraint node.hostname==stock-1 busybox');
    await docker.ok([...web, 'sh', '-c', site('web')]);
    await converged(docker, 'web', 1);
  });

  const worker = (name: string): DockerCli => workers.get(name) as DockerCli;

  async function attachments(): Promise<readonly AttachmentTask[]> {
    const filters = encodeURIComponent(JSON.stringify({ runtime: ['attachment'] }));
    const tasks = await manager.engine.json<readonly AttachmentTask[]>('GET', `/tasks?filters=${filters}`);
    return tasks.filter(({ Spec }) => Spec.NetworkAttachmentSpec.ContainerID !== anchor);
  }

  async function attachmentsLeft(count: number): Promise<void> {
    await waitFor(`no more than ${count} attachments`, async () => {
      const found = await attachments();
      if (found.length === count) return true;
      throw new Error(JSON.stringify(found));
    });
  }

  /** A shell command that serves a web page. */
  const site = (name: string): string => `echo hello from ${name} > /www/index.html; exec httpd -f -p 80 -h /www`;
  /** Fetches a web page from inside a container. */
  const fetched = async (docker: DockerCli, container: string, address: string): Promise<string> => {
    const ask = `echo 'GET / HTTP/1.0' | nc -w 3 ${address} 80`;
    return (await runInside(docker, container, ['sh', '-c', ask]))?.stdout ?? '';
  };

  it('join a swarm network with an address of their own', async () => {
    await Promise.all(
      Object.entries(ADDRESSES).map(([name, address]) => {
        const flags = `run --detach --name at-${name} --network open --network-alias site-${name} --ip ${address}`;
        return worker(name).ok([...words(flags), 'busybox', 'sh', '-c', site(name)]);
      }),
    );
    const tasks = await waitFor('the attachments', async () => {
      const found = await attachments();
      if (found.length === 3 && found.every(({ Status }) => Status.State === 'running')) return found;
      throw new Error(JSON.stringify(found));
    });
    expect(new Set(tasks.map(({ NodeID }) => NodeID)).size).toBe(3);
    expect(tasks.flatMap((task) => task.NetworksAttachments.flatMap(({ Addresses }) => Addresses)).sort()).toEqual(
      Object.values(ADDRESSES).map((address) => `${address}/24`),
    );
  });

  it.each([
    ['stock-1', 'stock-2'],
    ['stock-1', 'ours'],
    ['ours', 'stock-1'],
  ] as const)('reach from %s those at %s', async (here, there) => {
    for (const address of [ADDRESSES[there], `at-${there}`, `site-${there}`]) {
      await waitFor(`an answer of ${address}`, async () =>
        (await fetched(worker(here), `at-${here}`, address)).includes(`hello from ${there}`),
      );
    }
  });

  it('leave the network when they are removed', async () => {
    await Promise.all(Object.keys(ADDRESSES).map((name) => worker(name).ok(words(`rm --force at-${name}`))));
    await attachmentsLeft(0);
  });

  it('find services by name, even if they run only for a moment', async () => {
    const ask = "echo 'GET / HTTP/1.0' | nc -w 3 web 80";
    await waitFor('an answer of the service', async () =>
      (await worker('ours').run([...words('run --rm --network open busybox sh -c'), ask])).stdout.includes(
        'hello from',
      ),
    );
  });

  const reachedFromStock = async (target: string): Promise<void> => {
    await waitFor(`${target} to be reached from a stock engine`, async () =>
      (await fetched(worker('stock-1'), 'anchor', target)).includes('hello from ours'),
    );
  };

  it('keep their address while they are stopped and while our agent restarts', async () => {
    const ours = worker('ours');
    const addressOf = async (): Promise<string> =>
      ours.ok([...words('inspect --format'), '{{.NetworkSettings.Networks.open.IPAddress}}', 'lasting']);
    await ours.ok([...words('run --detach --name lasting --network open busybox sh -c'), site('ours')]);
    const address = await addressOf();
    await ours.ok(words('stop --time 0 lasting'));
    // The end of another container must not remove the network.
    await ours.ok(words('run --rm --network open busybox true'));
    await attachmentsLeft(1);
    await agent.stop();
    await agent.startActive();
    await ours.ok(words('start lasting'));
    expect(await addressOf()).toBe(address);
    await reachedFromStock('lasting');
    await ours.ok(words('rm --force lasting'));
    await attachmentsLeft(0);
  });

  it('can be connected and disconnected while they run', async () => {
    const ours = worker('ours');
    await ours.ok([...words('run --detach --name mobile busybox sh -c'), site('ours')]);
    await ours.ok(words('network connect --ip 10.88.1.78 --alias shop open mobile'));
    for (const target of ['10.88.1.78', 'shop']) await reachedFromStock(target);
    const refused = await ours.refused(words('network connect --alias again open mobile'));
    expect(refused).toContain('mobile is already attached to network open');
    await ours.ok(words('network disconnect open mobile'));
    await attachmentsLeft(0);
    await ours.ok(words('rm --force mobile'));
  });

  it('find the names of a network that they join while they run, and still those of others', async () => {
    const ours = worker('ours');
    answerNames(network.address, '192.0.2.7');
    await ours.ok(words('network create near'));
    for (const name of ['neighbour', 'late'])
      await ours.ok(words(`run --detach --name ${name} --network near --dns ${network.address} busybox sleep 1000`));
    await ours.ok(words('run --detach --name plain busybox sleep 1000'));

    const finds = async (container: string, name: string): Promise<boolean> =>
      /^Name:/m.test((await runInside(ours, container, ['nslookup', name]))?.stdout ?? '');
    const findAll = async (container: string, ...names: readonly string[]): Promise<void> => {
      for (const name of names) await waitFor(`${name} to be found by ${container}`, () => finds(container, name));
    };
    for (const container of ['late', 'plain']) {
      await ours.ok(words(`network connect open ${container}`));
      await findAll(container, 'web', 'tasks.web', 'anchor', 'web.open');
      await waitFor(`an answer of the service to ${container}`, async () =>
        (await fetched(ours, container, 'web')).includes('hello from web'),
      );
    }
    await findAll('late', 'neighbour', 'plain', 'outside.example.com');

    await ours.ok(words('restart --time 0 late'));
    await findAll('late', 'web', 'neighbour', 'outside.example.com');
    await agent.stop();
    const direct = engines.get('ours') as DockerCli;
    const found = await direct.ok(words('exec late nslookup neighbour'));
    expect(found).toMatch(/^Name:/m);
    await agent.startActive();
    await findAll('late', 'web', 'neighbour');

    await docker.ok(words('network create --driver overlay --attachable --subnet 10.88.2.0/24 second'));
    await worker('stock-1').ok(words('run --detach --name farther --network second busybox sleep 1000'));
    await ours.ok(words(`run --detach --name moving --network open --dns ${network.address} busybox sleep 1000`));
    await ours.ok(words('network connect second moving'));
    await findAll('moving', 'web', 'farther', 'outside.example.com');
    await ours.ok(words('network disconnect open moving'));
    await findAll('moving', 'farther', 'outside.example.com');
    expect(await finds('moving', 'web')).toBe(false);

    await ours.ok(words('network disconnect open late'));
    await waitFor('the names of the network to be gone', async () => !(await finds('late', 'web')));
    await findAll('late', 'neighbour', 'outside.example.com');
    await ours.ok(words('rm --force late neighbour plain moving'));
    await ours.ok(words('network rm near'));
    await worker('stock-1').ok(words('rm --force farther'));
    await attachmentsLeft(0);
    await waitFor('the network to be free', async () => (await docker.run(words('network rm second'))).code === 0);
  });

  it.each(['stock-1', 'ours'])('are refused at %s if the network is unknown or not attachable', async (where) => {
    await docker.ok(words('network create --driver overlay closed'));
    const refused = await worker(where).run(words('run --rm --network closed busybox true'));
    expect(refused.code).not.toBe(0);
    expect(refused.stderr).toContain('network closed not manually attachable');
    const unknown = await worker(where).run(words('run --rm --network nowhere busybox true'));
    expect(unknown.stderr).toContain('network nowhere not found');
    expect(await attachments()).toEqual([]);
    await docker.ok(words('network rm closed'));
  });

  it('run images that swarmctl image push has copied from another engine', async () => {
    const [source, own] = [worker('stock-1'), engines.get('ours') as DockerCli];
    await source.ok(words('exec anchor touch /made-here'));
    await source.ok(words('commit anchor web:2'));
    const push = ['--socket', manager.controlSocket, 'image', 'push', 'web:2', '--engine'];
    const pushed = async (...flags: readonly string[]): Promise<string> =>
      (await runCommand(SWARMCTL, [...push, `unix://${sockets.get('stock-1')}`, ...flags])).stdout;
    expect(await pushed()).toBe('ours: received\n');
    expect(await own.ok(words('run --rm --network none web:2 ls /made-here'))).toBe('/made-here');
    expect(await runCommand(SWARMCTL, [...push, `unix://${sockets.get('stock-1')}`])).toEqual({
      code: 0,
      stdout: 'ours: has it already\n',
      stderr: expect.stringMatching(/not sent to .*stock-1, stock-2: .*docker save web:2/),
    });
    expect(await pushed('--node', 'stock-2')).toBe(
      'stock-2: its agent cannot receive images: it is stock, old or unreachable\n',
    );
  });

  it('release their network when they are removed', async () => {
    await docker.ok(words('service rm web'));
    await worker('stock-1').ok(words('rm --force anchor'));
    await waitFor('the network to be free', async () => (await docker.run(words('network rm open'))).code === 0);
  });
});
