import { setTimeout as delay } from 'node:timers/promises';

import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';

import { answerDatagrams, answerNames, askByDatagrams, startScript } from '../../support/networks/datagrams.js';
import { runCommand, words, type DockerCli } from '../../support/engines/docker-cli.js';
import { lostEchoes, startEcho } from '../../support/networks/echoes.js';
import { olderFor, startEngines, type PlacedEngine } from '../../support/engines/engines.js';
import { useLab } from '../../support/lab/lab.js';
import type { TestNetwork } from '../../support/lab/network.js';
import { eventually, OUTSIDE, Viewpoint } from '../../support/networks/probes.js';
import { hasEsp, installedClis, requires } from '../../support/runner/requirements.js';
import { remainsOf, spacesOf } from '../../support/runner/scratch.js';
import { BRISK, containersOf, converged, nodeIs, runInside, tasksOf } from '../../support/lab/swarm.js';
import { swarmctlInside } from '../../support/lab/swarmctl.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { waitFor } from '../../support/lab/wait.js';

interface Worker extends PlacedEngine {
  /** Our agent on this engine; undefined for a Docker worker. */
  readonly agent?: Swarmd;
  /** The client for swarm commands. */
  readonly member: DockerCli;
}

const OURS = ['ours-1', 'ours-2'];
const STOCK = 'stock';

/** A shell command that prints a web server's response. */
const fetching = (host: string, port = 80): string =>
  `printf 'GET / HTTP/1.0\\r\\n\\r\\n' | busybox nc -w 2 ${host} ${port}`;

/** Ends each connection as a task does that is killed with unread data. */
const RESETTING = `require('node:net')
  .createServer((socket) => socket.on('data', () => socket.resetAndDestroy()))
  .listen(9000, () => console.log('listening'))`;
const FROM_ONE_PORT = `require('node:net')
  .connect({ host: process.argv[1], port: 9000, localPort: 45454 })
  .on('error', ({ code }) => console.log(code))
  .write('?')`;

requires({ root: true, dockerd: true, netns: true, cli: true })('networks between our agents and stock engines', () => {
  const lab = useLab();
  const cliPath = installedClis()[0]?.path ?? '';
  let network: TestNetwork;
  let manager: Swarmd;
  let docker: DockerCli;
  const workers = new Map<string, Worker>();

  const create = async (name: string, ...flagsAndImage: readonly string[]): Promise<void> => {
    await docker.ok(['service', 'create', '--detach', '--name', name, ...BRISK, ...flagsAndImage]);
  };
  const site = async (name: string, node: string, ...flags: readonly string[]): Promise<void> => {
    const script = `echo ${name} on $(hostname) > /www/index.html; exec httpd -f -p 80 -h /www`;
    const where = ['--constraint', `node.hostname==${node}`, '--hostname', `{{.Node.Hostname}}-{{.Task.Slot}}`];
    await create(name, ...where, ...flags, 'busybox', 'sh', '-c', script);
  };
  /** Runs a command in a container of a service. */
  const inside = async (service: string, ...command: readonly string[]): Promise<string> => {
    for (const { docker: own } of workers.values()) {
      const result = await runInside(own, { service }, command);
      if (result !== undefined) return result.stdout;
    }
    throw new Error(`${service} has no container`);
  };
  const addressOf = async (service: string): Promise<string> =>
    /inet (10\.77\.\d+\.\d+)/.exec(await inside(service, 'ip', '-4', 'address'))?.[1] ?? 'none';
  const virtualAddressOf = async (service: string): Promise<string> => {
    const format = '{{range .Endpoint.VirtualIPs}}{{.Addr}} {{end}}';
    const addresses = await docker.ok(['service', 'inspect', '--format', format, service]);
    return /10\.77\.\d+\.\d+/.exec(addresses)?.[0] ?? 'none';
  };
  /** Path of the network namespace of a service's container on this worker. */
  const netnsOf = async (worker: string, service: string): Promise<string> => {
    const { docker: own } = workers.get(worker) as Worker;
    const [container] = await containersOf(own, service);
    const pid = await own.ok(['inspect', '--format', '{{.State.Pid}}', container?.ID ?? '']);
    return `/proc/${pid}/ns/net`;
  };
  const fetched = (from: string, address: string, port = 80): Promise<string> =>
    inside(from, 'sh', '-c', fetching(address, port));

  /** Fetches a web page from this machine. */
  const get = (host: string, port: number): Promise<string> =>
    fetch(`http://${host}:${port}/`, { signal: AbortSignal.timeout(2_000) }).then(
      (answer) => answer.text(),
      () => '',
    );
  /** Fetches a web page from a network namespace. */
  const getFrom = async (namespace: string, host: string, port: number): Promise<string> =>
    (await runCommand('nsenter', [`--net=/run/netns/${namespace}`, 'sh', '-c', fetching(host, port)])).stdout;

  /** Gives the links of the workers these MTUs, in their order, and the switch between them the first. */
  const setLinks = async (...mtus: readonly number[]): Promise<void> => {
    // Otherwise many segments would pass as one packet.
    const setting = (at: number): string => `mtu ${mtus[at] ?? mtus[0]} gso_max_segs 1`;
    await OUTSIDE.run(`for link in $(grep -o 'swk[^:]*' /proc/net/dev); do ip link set $link ${setting(0)}; done`);
    for (const [at, name] of [...OURS, STOCK].entries()) await viewOf(name).run(`ip link set eth0 ${setting(at)}`);
  };
  const viewOf = (worker: string): Viewpoint => new Viewpoint(`/run/netns/${workers.get(worker)?.namespace.name}`);
  /** A new network process takes over the running networks. It reads the link at once, and not within a minute. */
  const replaceNetworkProcess = async (worker: string, clamp: string): Promise<void> => {
    const { agent, namespace } = workers.get(worker) as Worker;
    for (const { pid, command } of remainsOf(lab.directory).processes) {
      if (command === `swarmd-network ${agent?.stateDir}`) process.kill(pid, 'SIGTERM');
    }
    for (const name of spacesOf(namespace.name)) {
      const rules = (): Promise<string> => new Viewpoint(`/run/netns/${name}`).run('nft list ruleset');
      await eventually(async () => expect(/(?<=maxseg size set )\d+/.exec(await rules())?.[0] ?? 'none').toBe(clamp));
    }
  };

  beforeAll(async () => {
    network = await lab.network();
    manager = lab.swarmd('manager');
    await manager.start();
    docker = lab.cli(cliPath, manager);
    const flags = await lab.initFlags(network.address);
    const address = flags.at(-1) ?? '';
    await docker.ok(['swarm', 'init', '--availability', 'drain', ...flags]);
    const token = await docker.ok(['swarm', 'join-token', '--quiet', 'worker']);
    for (const engine of await startEngines(lab, network, [...OURS, STOCK], () => [], olderFor('ours-2', STOCK))) {
      const { name, namespace, dockerd } = engine;
      if (name === STOCK) workers.set(name, { ...engine, member: engine.docker });
      else {
        const args = ['--engine-addr', `unix://${dockerd.socketPath}`];
        const agent = lab.swarmd(name, { executor: 'docker', netns: namespace.name, args });
        await agent.start();
        workers.set(name, { ...engine, agent, member: lab.cli(cliPath, agent) });
      }
      await workers.get(name)?.member.ok(['swarm', 'join', '--token', token, address]);
      await nodeIs(docker, name, 'Ready');
    }
    await docker.ok(words('network create --driver overlay --subnet 10.77.1.0/24 blue'));
  });

  it('connects tasks of three nodes by address and by name', async () => {
    for (const node of [...OURS, STOCK])
      await site(`at-${node}`, node, '--network', 'blue', '--endpoint-mode', 'dnsrr');
    for (const node of [...OURS, STOCK]) await converged(docker, `at-${node}`, 1);
    for (const to of [...OURS, STOCK]) {
      const address = await addressOf(`at-${to}`);
      for (const from of [...OURS, STOCK]) {
        await waitFor(`at-${to} to be known to at-${from}`, async () =>
          (await inside(`at-${from}`, 'nslookup', `at-${to}`)).includes(address),
        );
        await waitFor(`an answer of ${to} to ${from}`, async () =>
          (await fetched(`at-${from}`, address)).includes(`at-${to} on ${to}-1`),
        );
      }
    }
  });

  it('balances a service over its tasks on all nodes', async () => {
    const script = 'hostname > /www/index.html; exec httpd -f -p 80 -h /www';
    const flags = words('--replicas 4 --network blue --hostname {{.Node.Hostname}}-{{.Task.Slot}}');
    await create('many', ...flags, 'busybox', 'sh', '-c', script);
    const tasks = await converged(docker, 'many', 4);
    expect(new Set(tasks.map(({ Node }) => Node)).size).toBe(3);
    const address = await virtualAddressOf('many');
    expect(await inside('at-ours-1', 'nslookup', 'many')).toContain(address);
    const seen = new Set<string>();
    await waitFor('answers of all tasks', async () => {
      seen.add((await fetched('at-ours-1', address)).trim().split('\n').at(-1) ?? '');
      seen.delete('');
      return seen.size === 4;
    });
    await docker.ok(['service', 'rm', 'many']);
  });

  it('forwards published ports of each node to the service', async () => {
    const published = ['--publish', 'published=8088,target=80'];
    await site('shop', OURS[1] as string, ...published);
    await site('stall', STOCK, '--publish', 'published=8089,target=80');
    await converged(docker, 'shop', 1);
    await converged(docker, 'stall', 1);
    for (const node of OURS) {
      const { namespace } = workers.get(node) as Worker;
      for (const [name, port] of [
        ['shop', 8088],
        ['stall', 8089],
      ] as const) {
        await waitFor(`${name} at ${node}`, async () => (await get(namespace.address, port)).includes(`${name} on`));
        await waitFor(`${name} at localhost of ${node}`, async () =>
          (await getFrom(namespace.name, '127.0.0.1', port)).includes(`${name} on`),
        );
      }
    }
  });

  it('opens only the published ports of a container to other nodes', async () => {
    const { namespace, docker: own } = workers.get('ours-2') as Worker;
    const [container] = await containersOf(own, 'shop');
    const address = /inet (10\.0\.0\.\d+)/.exec(await inside('shop', 'ip', '-4', 'address'))?.[1] ?? 'none';
    await own.ok(['exec', '--detach', container?.ID ?? '', 'httpd', '-f', '-p', '81', '-h', '/www']);
    const ingress = await docker.ok(words('network inspect --format {{.ID}} ingress'));
    const within = spacesOf(namespace.name).find((name) => name.endsWith(ingress.slice(0, 12))) ?? '';
    const reached = async (port: number): Promise<boolean> => (await getFrom(within, address, port)).includes('shop');
    expect(await reached(80)).toBe(true);
    expect(await reached(8088)).toBe(true);
    expect(await reached(81)).toBe(false);
  });

  it('resolves external names with the DNS servers of the container', async () => {
    answerNames(network.address, '192.0.2.7');
    const placed = ['--constraint', 'node.hostname==ours-1', '--network', 'blue'];
    await create('asker', ...placed, '--dns', network.address, 'busybox', 'sleep', '1000');
    await converged(docker, 'asker', 1);
    expect(await inside('asker', 'nslookup', 'far.example.com')).toContain('192.0.2.7');
    expect(await inside('asker', 'nslookup', 'at-stock.blue')).toContain(await addressOf('at-stock'));
    expect(await inside('asker', 'nslookup', await addressOf('at-stock'))).toContain('at-stock.1.');
  });

  it('loses no connection while an agent restarts and tasks are replaced', async () => {
    const { agent, namespace } = workers.get('ours-2') as Worker;
    const [from, to] = ['at-ours-1', await addressOf('at-ours-2')];
    await agent?.kill();
    expect(await fetched(from, to)).toContain('at-ours-2');
    expect(await get(namespace.address, 8088)).toContain('shop on');
    await agent?.startActive();
    const seen = new Set<string>();
    const update = docker.ok(
      words('service update --quiet --update-monitor 200ms --update-order start-first --force shop'),
    );
    const updating = new AbortController();
    const updated = update.finally(() => updating.abort());
    while (!updating.signal.aborted) {
      seen.add((await get(namespace.address, 8088)).includes('shop on') ? 'answer' : 'none');
      await delay(20);
    }
    await updated;
    expect([...seen]).toEqual(['answer']);
    expect(await fetched(from, to)).toContain('at-ours-2');
  });

  it('forwards clients that keep their port to the next task', async () => {
    const flags = ['--network', 'blue', '--publish', 'published=8090,target=9000,protocol=udp'];
    await create('echo', '--constraint', 'node.hostname==ours-2', ...flags, 'busybox', 'sleep', '1000');
    const { namespace } = workers.get('ours-1') as Worker;
    const clients = [
      askByDatagrams(await netnsOf('ours-1', 'at-ours-1'), 9000, await virtualAddressOf('echo')),
      askByDatagrams('/proc/self/ns/net', 8090, namespace.address),
      askByDatagrams(`/run/netns/${namespace.name}`, 8090, '127.0.0.1'),
    ];
    for (const task of ['first', 'second']) {
      if (task !== 'first') await docker.ok(words('service update --quiet --force echo'));
      await converged(docker, 'echo', 1);
      answerDatagrams(await netnsOf('ours-2', 'echo'), 9000, task);
      for (const client of clients) await client.waitForOutput(new RegExp(task));
      await startScript('resets', await netnsOf('ours-2', 'echo'), RESETTING).waitForOutput(/listening/);
      // A reset connection is remembered for a second.
      if (task !== 'first') await delay(1_000);
      const [from, to] = [await netnsOf('ours-1', 'at-ours-1'), await virtualAddressOf('echo')];
      const client = startScript('connects', from, FROM_ONE_PORT, to);
      await client.waitForOutput(/ECONN/);
      expect(client.output).toContain('ECONNRESET');
    }
    await docker.ok(['service', 'rm', 'echo']);
  });

  it('passes requests of any size on narrow, wide and different links', async () => {
    onTestFinished(() => setLinks(1_500));
    const services = [
      ['plain', 'ours-2', 8091, ''],
      ['kept', 'ours-2', 8092, '--container-label com.swarmkit.client-ip=keep'],
      ['afar', STOCK, 8093, ''],
    ] as const;
    for (const [name, node, port, more] of services) {
      await site(name, node, ...words(`--network blue -p ${port}:9000 -p ${port}:9000/udp ${more}`.trim()));
    }
    for (const [name, node] of services) {
      await converged(docker, name, 1);
      await startEcho(await netnsOf(node, name), 9000);
    }
    const entry = workers.get('ours-1')?.namespace.address;
    const [ours, stock] = [await netnsOf('ours-1', 'at-ours-1'), await netnsOf(STOCK, `at-${STOCK}`)];
    const ownWays = [
      [ours, [`${await virtualAddressOf('plain')} 9000`, `${await addressOf('kept')} 9000`]],
      [OUTSIDE.netns, [`${entry} 8091`, `${entry} 8092`]],
    ] as const;
    const ways = [
      ...ownWays,
      [ours, [`${await virtualAddressOf('afar')} 9000`]],
      [OUTSIDE.netns, [`${entry} 8093`]],
      [stock, [`${await addressOf('plain')} 9000`]],
    ] as const;
    const lost = async (protocol: 'tcp' | 'udp', sizes: readonly number[]): Promise<readonly string[]> => {
      const asked = (protocol === 'tcp' ? ways : ownWays).map(([from, targets]) =>
        lostEchoes(
          from,
          targets.map((target) => `${protocol} ${target}`),
          sizes,
        ),
      );
      return (await Promise.all(asked)).flat();
    };
    const sizes = [1_000, 1_240, 1_300, 1_400, 2_000, 20_000];
    await eventually(async () => expect([await lost('tcp', [1]), await lost('udp', [1])]).toEqual([[], []]));

    await setLinks(1_420);
    expect.soft(await lost('tcp', [...sizes, 1_000_000]), 'before the nodes have noticed').toEqual([]);

    // Nothing tells a sender on the same switch that its packets are too large for the receiver.
    await setLinks(9_000, 1_340, 9_000);
    await replaceNetworkProcess('ours-2', '1250');
    expect.soft(await lost('tcp', [...sizes, 1_000_000]), 'different links').toEqual([]);

    await setLinks(1_280);
    await Promise.all(OURS.map((worker) => replaceNetworkProcess(worker, '1190')));
    expect.soft([await lost('udp', sizes), await lost('tcp', [...sizes, 1_000_000])], 'narrow links').toEqual([[], []]);

    await setLinks(1_500);
    await Promise.all(OURS.map((worker) => replaceNetworkProcess(worker, 'none')));
    await docker.ok(words('service rm plain kept afar'));
  });

  it('restores networks after a restart of the engine', async () => {
    const { dockerd } = workers.get('ours-2') as Worker;
    await dockerd.stop();
    await dockerd.start();
    await converged(docker, 'at-ours-2', 1);
    for (const [from, to] of [
      ['at-ours-1', 'at-ours-2'],
      ['at-ours-2', 'at-stock'],
      ['at-stock', 'at-ours-2'],
    ] as const) {
      await waitFor(`an answer of ${to} to ${from}`, async () =>
        (await fetched(from, await addressOf(to))).includes(to),
      );
    }
  });

  it.skipIf(hasEsp())('says why a task cannot be in an encrypted network on a kernel without ESP', async () => {
    await docker.ok(words('network create --driver overlay --opt encrypted secret'));
    await create('spy', '--constraint', 'node.hostname==ours-1', '--network', 'secret', 'busybox', 'sleep', '1000');
    const why = await waitFor(
      'the reason',
      async () => (await tasksOf(docker, 'spy')).find(({ Error }) => Error !== '')?.Error,
    );
    expect(why).toContain('network secret: it is encrypted, and the kernel of this node has no ESP');
  });

  it.runIf(hasEsp())('connects tasks in an encrypted network on a kernel with ESP', async () => {
    await docker.ok(words('network create --driver overlay --opt encrypted --subnet 10.77.3.0/24 secret'));
    const flags = words('--network secret --endpoint-mode dnsrr');
    for (const node of [...OURS, STOCK]) await site(`safe-${node}`, node, ...flags);
    for (const node of [...OURS, STOCK]) await converged(docker, `safe-${node}`, 1);
    for (const to of [...OURS, STOCK]) {
      const address = await addressOf(`safe-${to}`);
      for (const from of [...OURS, STOCK]) {
        await waitFor(`an answer of ${to} to ${from}`, async () =>
          (await fetched(`safe-${from}`, address)).includes(`safe-${to} on`),
        );
      }
    }
  });

  it('removes every trace of an unused network from the nodes', async () => {
    const spaces = (node: string): readonly string[] => spacesOf((workers.get(node) as Worker).namespace.name);
    expect(spaces('ours-1').length).toBeGreaterThan(1);
    const services = await docker.lines(words('service ls --quiet'));
    await docker.ok(['service', 'rm', ...services]);
    for (const node of OURS) {
      const { docker: own } = workers.get(node) as Worker;
      await waitFor(`only the ingress network on ${node}`, () => spaces(node).length === 1);
      await waitFor(`no copy on ${node}`, async () => !(await own.ok(words('network ls'))).includes('overlay-'));
    }
  });

  it.skipIf(hasEsp())('closes published ports until encryption is turned off, on a kernel without ESP', async () => {
    const cluster = (line: string) => swarmctlInside(words(`--socket ${manager.controlSocket} cluster ${line}`));
    const subnet = () => docker.ok([...words('network inspect ingress --format'), '{{json .IPAM.Config}}']);
    const before = await subnet();
    expect((await cluster('update --network-opt encrypted')).stderr).toMatch(
      /created again.*\nStill unencrypted.* blue/,
    );
    await site('shut', 'ours-1', '--publish', '8099:80');
    await eventually(async () => {
      const { stdout } = await cluster('doctor --verbose');
      expect(stdout).toContain('why: network ingress: it is encrypted, and the kernel of this node has no ESP');
      expect(stdout).toMatch(/Note: traffic between nodes is not encrypted in network blue/);
      expect((await tasksOf(docker, 'shut')).map(({ Error }) => Error).join()).toContain('has no ESP');
    });
    await docker.ok(words('service rm shut'));
    expect((await cluster('update --network-opt-rm encrypted')).stderr).toContain('created again');
    await site('open', 'ours-1', '--publish', '8099:80');
    const entry = workers.get('ours-2')?.namespace.address ?? '';
    await eventually(async () => expect(await get(entry, 8099)).toContain('open on ours-1'));
    expect(await subnet()).toBe(before);
    await docker.ok(words('service rm open'));
  });

  describe('where managers run tasks', () => {
    const [ours, stock] = ['ours-1', STOCK];

    beforeAll(async () => {
      for (const name of [ours, stock]) await workers.get(name)?.member.ok(['swarm', 'leave']);
    });

    it.each([
      { boss: stock, worker: ours },
      { boss: ours, worker: stock },
    ])('connects a manager of $boss and a worker of $worker, and is gone when a node leaves', async (names) => {
      const [boss, worker] = [workers.get(names.boss) as Worker, workers.get(names.worker) as Worker];
      const { member: manager } = boss;
      await manager.ok(['swarm', 'init', '--advertise-addr', boss.namespace.address]);
      const token = await manager.ok(words('swarm join-token --quiet worker'));
      await worker.member.ok(['swarm', 'join', '--token', token, `${boss.namespace.address}:2377`]);
      await manager.ok(words('network create --driver overlay --subnet 10.77.1.0/24 green'));
      const script = 'hostname > /www/index.html; exec httpd -f -p 80 -h /www';
      const flags = words('--mode global --endpoint-mode dnsrr --network green --hostname {{.Node.ID}}');
      const command = ['busybox', 'sh', '-c', script];
      await manager.ok([...words('service create --detach --name all'), ...BRISK, ...flags, ...command]);
      await converged(manager, 'all', 2);
      const ids = (await manager.lines(words('node ls --format {{.ID}}'))).toSorted();
      for (const { docker: engine } of [boss, worker]) {
        const seen = await waitFor('answers of both tasks', async () => {
          const found = (await runInside(engine, { service: 'all' }, ['nslookup', 'all']))?.stdout ?? '';
          const addresses = [...found.matchAll(/Address: (10\.77\.1\.\d+)/g)].map(([, address = '']) => address);
          const ask = addresses.map((address) => `${fetching(address)} | tail -1;`).join('');
          const answered = (await runInside(engine, { service: 'all' }, ['sh', '-c', ask]))?.stdout ?? '';
          const answers = new Set(answered.split('\n').filter((line) => line !== ''));
          return answers.size === 2 && [...answers];
        });
        expect(seen.toSorted()).toEqual(ids);
      }
      const { namespace, member, agent } = workers.get(ours) as Worker;
      await member.ok(['swarm', 'leave', '--force']);
      const { stdout: links } = await runCommand('ip', ['-n', namespace.name, '-br', 'link']);
      expect(links).not.toMatch(/^s[uw]-/m);
      const listing = [`--net=/run/netns/${namespace.name}`, 'nft', 'list', 'tables'];
      expect((await runCommand('nsenter', listing)).stdout).not.toContain('swarmkit-ts');
      expect(spacesOf(namespace.name)).toEqual([]);
      await waitFor('the end of the network process', () =>
        remainsOf(lab.directory).processes.every(({ command }) => command !== `swarmd-network ${agent?.stateDir}`),
      );
      await workers.get(stock)?.member.ok(['swarm', 'leave', '--force']);
    });
  });
});
