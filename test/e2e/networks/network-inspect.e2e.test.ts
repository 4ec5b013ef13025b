import { beforeAll, expect, it } from 'vitest';

import { runCommand, words, type DockerCli } from '../../support/engines/docker-cli.js';
import { startEngines } from '../../support/engines/engines.js';
import { useLab } from '../../support/lab/lab.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { BRISK, converged, nodeIs } from '../../support/lab/swarm.js';
import { waitFor } from '../../support/lab/wait.js';

interface Inspected {
  readonly Labels: object | null;
  readonly Containers: Readonly<Record<string, { readonly Name: string; readonly IPv4Address: string }>> | null;
  readonly Peers?: readonly { readonly Name: string; readonly IP: string }[];
  readonly Services?: Readonly<
    Record<
      string,
      { readonly LocalLBIndex: number; readonly Tasks: readonly { readonly Name: string }[]; readonly VIP: string }
    >
  >;
}

/** Fields that differ between nodes. */
const OWN = ['Containers', 'Created', 'EnableIPv4'];

const OURS = ['ours-manager', 'ours-worker'];
const STOCK = 'stock-worker';

type Endpoints = Readonly<Record<string, { readonly GlobalIPv6Address: string }>>;

requires({ root: true, dockerd: true, netns: true, cli: true })('overlay networks in the docker CLI', () => {
  const lab = useLab();
  const nodes = new Map<string, { readonly docker: DockerCli; readonly address: string }>();
  /** Where the stock engine keeps its network namespaces. */
  let spaces = '';
  const node = (name: string): DockerCli => nodes.get(name)?.docker as DockerCli;

  beforeAll(async () => {
    const network = await lab.network();
    const cliPath = installedClis()[0]?.path ?? '';
    let join: readonly string[] = [];
    for (const engine of await startEngines(lab, network, [...OURS, STOCK])) {
      const { name, dockerd } = engine;
      const { name: netns, address } = engine.namespace;
      let { docker } = engine;
      if (name !== STOCK) {
        const args = ['--engine-addr', `unix://${dockerd.socketPath}`];
        const agent = lab.swarmd(name, { executor: 'docker', netns, args });
        await agent.start();
        docker = lab.cli(cliPath, agent);
      }
      nodes.set(name, { docker, address });
      if (join.length === 0) {
        await docker.ok(['swarm', 'init', '--advertise-addr', address]);
        const token = await docker.ok(words('swarm join-token --quiet worker'));
        join = ['swarm', 'join', '--token', token, `${address}:2377`];
      } else await docker.ok(join);
      if (name === STOCK) spaces = `${dockerd.directory}/exec/netns`;
      await nodeIs(node(OURS[0] as string), name, 'Ready');
    }
  });

  const inspect = async (where: string, network: string, ...flags: readonly string[]): Promise<Inspected> => {
    const [found] = JSON.parse(await node(where).ok(['network', 'inspect', ...flags, network])) as Inspected[];
    return found as Inspected;
  };

  /** The part that must be the same on all nodes, sorted. Lamport clocks and load balancer indexes are excluded. */
  const common = ({ Peers = [], Services = {}, Labels, ...rest }: Inspected): object => ({
    ...Object.fromEntries(Object.entries(rest).filter(([name]) => !OWN.includes(name))),
    Labels: { ...Labels },
    Peers: Peers.toSorted((a, b) => a.Name.localeCompare(b.Name)),
    Services: Object.fromEntries(
      Object.entries(Services).map(([name, { LocalLBIndex: _index, Tasks, VIP, ...service }]) => [
        name,
        // Docker 29 and its clients use an empty text. This older engine prints Go's text for a missing address.
        { ...service, VIP: VIP.replace('<nil>', ''), Tasks: Tasks.toSorted((a, b) => a.Name.localeCompare(b.Name)) },
      ]),
    ),
  });

  it('show the same services and peers as on a stock engine', async () => {
    const manager = node(OURS[0] as string);
    await manager.ok(words('network create --driver overlay --attachable --label a=b --subnet 10.77.1.0/24 blue'));
    const serve = async (name: string, flags: string): Promise<void> => {
      const all = ['--detach', '--name', name, ...BRISK, ...words(flags)];
      await manager.ok(['service', 'create', ...all, 'busybox', 'sleep', '1000']);
    };
    await serve('web', '--mode global --network blue --publish 8088:80');
    await serve('direct', '--network blue --endpoint-mode dnsrr');
    await converged(manager, 'web', 3);
    await converged(manager, 'direct', 1);
    for (const name of [OURS[1] as string, STOCK])
      await node(name).ok(words(`run --detach --name plain-${name} --network blue busybox sleep 1000`));
    for (const network of ['blue', 'ingress']) {
      await waitFor(`${network} to look alike everywhere`, async () => {
        const theirs = await inspect(STOCK, network, '--verbose');
        expect(Object.keys(theirs.Services ?? {})).toContain('web');
        expect(theirs.Peers).toHaveLength(3);
        for (const name of OURS) {
          expect(common(await inspect(name, network, '--verbose'))).toEqual(common(theirs));
        }
        return true;
      });
    }
  });

  it('show their peers and local containers, even without --verbose', async () => {
    for (const name of [...OURS, STOCK]) {
      const { Containers, Peers, Services } = await inspect(name, 'blue');
      const names = Object.values(Containers ?? {}).map((container) => container.Name.replace(/\..*/, ''));
      expect(names).toEqual(expect.arrayContaining(['web', 'blue-endpoint']));
      expect(Containers?.['lb-blue']?.IPv4Address).toMatch(/^10\.77\.1\.\d+\/24$/);
      expect(Peers).toHaveLength(3);
      expect(Services).toBeUndefined();
      const listed = await node(name).lines(words('network ls --filter name=blue --format {{.Driver}}/{{.Scope}}'));
      expect(listed).toEqual(['overlay/swarm']);
    }
  });

  it('give containers IPv6 addresses, which also work between our nodes', async () => {
    const flags = '--driver overlay --attachable --ipv6 --subnet 10.77.6.0/24 --subnet fd00:77::/64';
    await node(OURS[0] as string).ok(words(`network create ${flags} six`));
    await node(OURS[0] as string).ok(words('run --detach --name far --network six busybox sleep 1000'));
    for (const name of [OURS[1] as string, STOCK]) {
      for (const container of ['one', 'two'])
        await node(name).ok(words(`run --detach --name ${container} --network six busybox sleep 1000`));
      const address = await waitFor(`the address of a container at ${name}`, async () => {
        const format = ['--format', '{{json .NetworkSettings.Networks}}'];
        const networks = await node(name).json<Endpoints>(['inspect', ...format, 'two']);
        if (networks['six'] === undefined) throw new Error(JSON.stringify(networks));
        return networks['six'].GlobalIPv6Address;
      });
      expect(address).toMatch(/^fd00:77::/);
      // An IPv6 address is only usable after duplicate address detection.
      await waitFor('an answer', () => node(name).ok(words(`exec one busybox ping -6 -c 1 ${address}`)));
      if (name === STOCK) continue;
      const ping = words(`exec far busybox ping -6 -c 1 -W 2 ${address}`);
      await waitFor('an answer to another node', async () => (await node(OURS[0] as string).run(ping)).code === 0);
    }
  });

  it('connect containers in different subnets, on all nodes', async () => {
    const flags = '--driver overlay --attachable --subnet 10.77.7.0/24 --subnet 10.77.8.0/24';
    await node(OURS[0] as string).ok(words(`network create ${flags} wide`));
    const containers = [
      { name: OURS[0] as string, address: '10.77.7.10' },
      { name: OURS[1] as string, address: '10.77.8.11' },
      { name: STOCK, address: '10.77.8.12' },
    ];
    for (const { name, address } of containers) {
      const flags = `--name at-${address} --network wide --ip ${address}`;
      await node(name).ok(words(`run --detach ${flags} busybox sleep 1000`));
    }
    // A real machine with an engine forwards in all its namespaces.
    const forward = 'echo 1 >/proc/sys/net/ipv4/ip_forward';
    await runCommand('sh', ['-c', `for one in ${spaces}/*; do nsenter --net=$one sh -c '${forward}'; done`]);
    for (const [at, { name, address: from }] of containers.entries()) {
      for (const { address: to } of containers.slice(at + 1)) {
        const ping = words(`exec at-${from} busybox ping -c 1 -W 2 ${to}`);
        await waitFor(`an answer of ${to} to ${from}`, async () => (await node(name).run(ping)).code === 0);
      }
    }
  });

  it('report why a container cannot join', async () => {
    for (const name of OURS) {
      const { stderr } = await node(name).run(words('run --network wide --ip 192.0.2.7 busybox true'));
      expect(stderr).toContain('invalid config for network wide: invalid endpoint settings:');
      expect(stderr).toContain('no configured subnet or ip-range contain the IP address 192.0.2.7');
    }
  });

  it('are unknown to workers without containers in them', async () => {
    const manager = node(OURS[0] as string);
    await manager.ok(words('network create --driver overlay idle'));
    expect(await inspect(OURS[0] as string, 'idle', '--verbose')).toMatchObject({ Containers: null });
    expect(await inspect(OURS[0] as string, 'idle', '--verbose')).not.toHaveProperty('Peers');
    for (const name of [OURS[1] as string, STOCK])
      expect(await node(name).refused(words('network inspect --verbose idle'))).toMatch(
        /No such network: idle|network idle not found/,
      );
  });
});
