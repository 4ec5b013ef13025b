import { execFile, execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { promisify } from 'node:util';

import { beforeAll, expect, it, onTestFinished, vi } from 'vitest';

import { HOUR_MS, SILENT_LOGGER } from '../../../src/base/index.js';
import { difference } from '../../../src/overlay/difference.js';
import { ENCRYPTION, FENCE, HOST, networkPlace, type Item, type Place } from '../../../src/overlay/index.js';
import { LinuxMachine } from '../../../src/platform/network/index.js';
import { hasLink } from '../../../src/platform/network/links.js';
import { namespacePath, ownNamespaceId } from '../../../src/platform/network/namespaces.js';
import { NativeSockets } from '../../../src/platform/network/native-sockets.js';
import { Shells } from '../../../src/platform/network/shells.js';
import { TOOL_ENVIRONMENT, TOOL_TIMEOUT_MS } from '../../../src/platform/network/tools.js';
import {
  testNetworkMachine,
  GATEWAY_BRIDGE,
  SAMPLES,
  type MachineFixture,
} from '../../support/networks/network-machine-suite.js';
import { hasEsp, requires } from '../../support/runner/requirements.js';
import { OWN_NETWORK } from '../../support/runner/scratch.js';
import { waitFor } from '../../support/lab/wait.js';

/** Asks where a container has the engine's resolver. */
const LOOK_UP = `dns.setServers(['127.0.0.11']); dns.promises.resolve4(process.argv[1]).then((all) => console.log(...all))`;

/** Sends so many queries from one port, without a pause. It ends when all are sent, or when all are answered. */
const SEND = `const [count, until] = process.argv.slice(1), socket = dgram.createSocket('udp4');
let left = Number(count);
const onOne = () => --left === 0 && process.exit();
if (until === 'answered') socket.on('message', onOne);
socket.connect(53, '127.0.0.11', () => {
  for (let sent = 0; sent < count; sent++) socket.send('?', until === 'sent' ? onOne : undefined);
})`;

requires({ root: true, netns: true })('the real machine', () => testNetworkMachine(realFixture, hasEsp()));

requires({ root: true, netns: true })('the real machine without Koffi', () => {
  beforeAll(() => {
    const library = vi.spyOn(NativeSockets, 'shared').mockReturnValue(undefined);
    return () => library.mockRestore();
  });
  testNetworkMachine(realFixture, hasEsp());
});

requires({ root: true, netns: true })('a machine that is set up', () => {
  const inNetwork = (command: string): string => `nsenter --net=${namespacePath('blue')} ${command}`;

  /** Fills a network, a container, the host and the fence, and reads them once. */
  async function setUp() {
    const fixture = realFixture();
    const machine = fixture.open();
    onTestFinished(() => Promise.resolve(machine.close()).then(() => fixture.discard?.()));
    const network = networkPlace({ key: 'blue' });
    const container = fixture.addContainer();
    const returnRoutes: Item = {
      kind: 'return-routes',
      name: '',
      address: '10.0.1.5',
      subnets: ['10.0.1.0/24'],
      udpPorts: [],
      entries: [{ address: '10.0.1.2', mac: '02:42:0a:00:01:02' }],
    };
    const wanted = new Map<Place, readonly Item[]>([
      [network, SAMPLES.network.items],
      [HOST, SAMPLES.host.items],
      [FENCE, SAMPLES.fence.items],
      [{ kind: 'container', container }, [...SAMPLES.container.items, returnRoutes]],
    ]);
    for (const [place, items] of wanted) {
      await machine.apply(place, { put: items, remove: [] });
      if (place === network) fixture.plug(container, network, 'veth-one', '10.0.1.5');
    }
    /** Does what the loops of the places do, and returns the kinds of the items that it had to put. */
    const repair = async (): Promise<readonly string[]> => {
      const kinds: string[] = [];
      await machine.linkMtu(GATEWAY_BRIDGE.gateway);
      for (const [place, items] of wanted) {
        const changes = difference(items, await machine.read(place));
        await machine.apply(place, changes);
        kinds.push(...changes.put.map(({ kind }) => kind));
      }
      return kinds.toSorted();
    };
    const programs = vi.spyOn(Shells.prototype, 'run');
    onTestFinished(() => programs.mockRestore());
    // The kernel reports the carrier of a new device up to a second later.
    let quietSinceMs = Date.now();
    await waitFor('the last report of the kernel', async () => {
      expect(await repair()).toEqual([]);
      if (programs.mock.calls.length > 0) quietSinceMs = Date.now();
      programs.mockClear();
      return Date.now() - quietSinceMs > 1_100;
    });
    return { machine, network, container, repair, programs };
  }

  it('starts no program to check it, also with traffic and other devices, until an hour has passed', async () => {
    const { container, repair, programs } = await setUp();
    const send = `dgram.createSocket('udp4').send('?', 9, '10.0.1.1', () => process.exit())`;
    execFileSync('nsenter', [`--net=${container.sandbox}`, process.execPath, '-e', send]);
    run('ip link add other up type bridge', 'ip link delete other');
    expect(await repair()).toEqual([]);
    expect(programs.mock.calls).toEqual([]);
    await waitFor('the end of all programs', () => children().length === 0);
    const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + HOUR_MS);
    await repair().finally(() => clock.mockRestore());
    expect(programs).toHaveBeenCalled();
  });

  it('notices and repairs what other programs change', async () => {
    const { container, repair } = await setUp();
    const inContainer = (command: string): string => `nsenter --net=${container.sandbox} ${command}`;
    const damages = [
      [inNetwork('ip neighbour flush dev vx-blue nud permanent'), 'neighbour'],
      [inNetwork('bridge fdb delete 02:42:0a:00:01:06 dev vx-blue self'), 'forward'],
      [inNetwork('ip address delete 10.0.1.2/32 dev br0'), 'address'],
      [inNetwork('ip route delete default'), 'uplink'],
      ['ip link set su-blue type bridge_slave hairpin off', 'uplink'],
      [inNetwork('ip link delete vx-blue'), 'forward', 'neighbour', 'tunnel'],
      [inNetwork('nft flush chain ip swarmkit-ts answers'), 'balancer'],
      [inNetwork('tee /proc/sys/net/ipv4/ip_forward_use_pmtu <<END\n0\nEND'), 'tuning'],
      [inContainer('ip rule delete priority 53'), 'return-routes'],
      [inContainer('nft delete table ip swarmkit-ts-names'), 'names'],
      ['iptables --flush FORWARD', 'pass'],
    ];
    for (const [command = '', ...kinds] of damages) {
      run(command);
      expect(await repair(), command).toEqual(kinds);
      expect(await repair(), command).toEqual([]);
    }
  });

  it("keeps its rule between the operator's and the engine's in a table that only nft can list", async () => {
    const { machine, repair } = await setUp();
    onTestFinished(() => run('nft delete table ip filter'));
    const forward = () =>
      execFileSync('nft', ['list chain ip filter FORWARD'], { encoding: 'utf8' }).match(/ct (state|mark)|DOCKER-\w+/g);
    const damages = [
      [
        `iptables -N DOCKER-USER; iptables -N DOCKER-FORWARD; iptables -A FORWARD -j DOCKER-USER
        iptables -A FORWARD -j DOCKER-FORWARD; nft insert rule ip filter FORWARD ct state established accept`,
        'pass',
      ],
      ['saved="$(nft list ruleset)"; nft flush ruleset; echo "$saved" | nft -f -'],
      [
        'nft add rule ip filter FORWARD ct mark 0x53574b accept; nft flush chain ip swarmkit-ts answers',
        'entrance',
        'pass',
      ],
    ];
    for (const [command = '', ...kinds] of damages) {
      run(command);
      expect(await repair(), command).toEqual(kinds);
      expect(await repair(), command).toEqual([]);
      expect(forward(), command).toEqual(['ct state', 'DOCKER-USER', 'ct mark', 'DOCKER-FORWARD']);
    }
    await machine.apply(HOST, { put: [], remove: await machine.read(HOST) });
    expect(forward()).toEqual(['ct state', 'DOCKER-USER', 'DOCKER-FORWARD']);
  });

  it('adds its rule only once if nft cannot show the matches of iptables', async () => {
    const { repair, programs } = await setUp();
    onTestFinished(() => run('nft delete table ip filter'));
    programs.mockRestore();
    const shells = new Shells({ env: TOOL_ENVIRONMENT, timeoutMs: TOOL_TIMEOUT_MS });
    const runProgram = shells.run.bind(shells);
    const plainNft = vi.spyOn(Shells.prototype, 'run').mockImplementation(async (command, input) => {
      const result = await runProgram(command, input);
      return { ...result, output: result.output.replaceAll('ct mark 0x53574b', 'xt match "connmark"') };
    });
    onTestFinished(() => plainNft.mockRestore());
    run('iptables --flush FORWARD', 'nft insert rule ip filter FORWARD ct state established accept');
    expect([await repair(), await repair()]).toEqual([['pass'], []]);
  });

  it('repairs its table although no program can list FORWARD', async () => {
    const { machine, repair, programs } = await setUp();
    run('nft flush chain ip swarmkit-ts answers');
    programs.mockRestore();
    const shells = new Shells({ env: TOOL_ENVIRONMENT, timeoutMs: TOOL_TIMEOUT_MS });
    const runProgram = shells.run.bind(shells);
    const broken = vi
      .spyOn(Shells.prototype, 'run')
      .mockImplementation((command, input) =>
        runProgram(/--list-rules|list table ip filter/.test(command.join(' ')) ? ['false'] : command, input),
      );
    try {
      const changes = difference(SAMPLES.host.items, await machine.read(HOST));
      await expect(machine.apply(HOST, changes)).rejects.toThrow('chain FORWARD of table ip filter');
    } finally {
      broken.mockRestore();
    }
    expect(await repair()).toEqual([]);
  });

  it("gives the machine its end of a veth pair, also while this thread is in a network's namespace", async () => {
    const { machine, network } = await setUp();
    const veth = { kind: 'veth', name: 'veth-race', mtu: 1_450 } as const;
    const stayInside = (): void =>
      NativeSockets.shared()?.inside(namespacePath('blue'), () => void execFileSync('sleep', ['0.2']));
    const staying = setInterval(stayInside, 1);
    await machine.apply(network, { put: [veth], remove: [] }).finally(() => clearInterval(staying));
    expect(hasLink(veth.name)).toBe(true);
  });

  it('adds the endpoints of many tasks with one ip and one bridge', async () => {
    const { machine, network, programs } = await setUp();
    const earlier = children();
    const started = new Set<string>();
    for (let task = 10; task < 20; task++) {
      const mac = `02:42:0a:00:01:${task}`;
      const put: readonly Item[] = [
        { kind: 'neighbour', name: `10.0.1.${task} dev vx-blue`, tunnel: 'vx-blue', mac },
        { kind: 'forward', name: `${mac} dev vx-blue`, tunnel: 'vx-blue', host: '192.0.2.2' },
      ];
      await machine.apply(network, { put, remove: [] });
      for (const pid of children()) if (!earlier.includes(pid)) started.add(pid);
    }
    expect(started.size).toBe(2);
    expect(programs.mock.calls).toEqual([]);
    expect((await machine.read(network)).filter(({ kind }) => kind === 'forward')).toHaveLength(11);
  });
});

requires({ root: true, netns: true })('an address that gets another MAC address', () => {
  const [network, address] = [networkPlace({ key: 'blue' }), '10.0.1.3'];
  const rules = {
    kind: 'balancer',
    name: '',
    balancer: '10.0.1.2',
    isInternal: false,
    ports: [],
    services: [],
  } as const;
  const nobody: Item = { ...rules, endpoints: [] };
  /** The items that give the address to each kind of holder. */
  const holders = {
    'the load balancer': (): readonly Item[] => [nobody, { kind: 'address', name: `${address}/32` }],
    'a task here': (mac: string): readonly Item[] => [
      { ...rules, endpoints: [address] },
      { kind: 'local-mac', name: address, mac },
    ],
    'a task elsewhere': (mac: string): readonly Item[] => [
      { ...rules, endpoints: [address] },
      { kind: 'neighbour', name: `${address} dev vx-blue`, tunnel: 'vx-blue', mac },
    ],
  };
  const names = Object.keys(holders) as (keyof typeof holders)[];
  const moves = names
    .flatMap((from) => names.map((to) => ({ from, to })))
    .filter(({ from, to }) => from !== 'the load balancer' || to !== from);

  it.for(moves)('leaves the ARP cache of a container: from $from to $to', async ({ from, to }) => {
    const fixture = realFixture();
    const machine = fixture.open();
    onTestFinished(() => Promise.resolve(machine.close()).then(() => fixture.discard?.()));
    const devices = SAMPLES.network.items.filter(({ kind }) => ['bridge', 'tunnel', 'veth'].includes(kind));
    await machine.apply(network, { put: devices, remove: [] });
    const client = fixture.addContainer();
    fixture.plug(client, network, 'veth-one', '10.0.1.5');
    await machine.read({ kind: 'container', container: client });
    const inClient = (command: string): string =>
      execFileSync('ip', ['-n', basename(client.sandbox), ...command.split(' ')], { encoding: 'utf8' });
    const [oldMac, newMac] = ['02:42:0a:00:01:03', '02:00:00:00:00:01'];
    const [before, after] = [holders[from](oldMac), holders[to](newMac)];

    await machine.apply(network, difference(before, []));
    // The old holder usually ends a moment before the new one starts.
    await machine.apply(network, difference([nobody], before));
    inClient(`neighbour replace ${address} dev veth-one lladdr ${oldMac} nud stale`);
    await machine.apply(network, difference(after, [nobody]));
    await expect.poll(() => inClient(`neighbour show ${address}`), { timeout: 60_000 }).not.toContain(oldMac);
  });
});

requires({ root: true, netns: true })('a container that floods the name server', () => {
  it("loses its own look-ups and not its neighbour's, and none while the server keeps up", async () => {
    const fixture = realFixture();
    const machine = fixture.open();
    onTestFinished(() => Promise.resolve(machine.close()).then(() => fixture.discard?.()));
    const [network, gateway, flooder, neighbour] = [networkPlace({ key: 'blue' }), '10.0.1.1', '10.0.1.5', '10.0.1.6'];
    const askers: string[] = [];
    machine.listen({
      onFirewallChanged: () => undefined,
      onQuestion: ({ asker, message }) => (askers.push(asker) > 0 ? message : undefined),
    });
    const put = (place: Place, ...items: readonly Item[]) => machine.apply(place, { put: items, remove: [] });
    await put(
      network,
      { kind: 'bridge', name: '', mac: '02:42:0a:00:01:02' },
      { kind: 'address', name: `${gateway}/24` },
      { kind: 'name-server', name: gateway },
    );
    const senderAt = async (address: string): Promise<readonly string[]> => {
      const [container, cable] = [fixture.addContainer(), `veth-${address.at(-1)}`];
      await put(network, { kind: 'veth', name: cable, mtu: 1_450 });
      fixture.plug(container, network, cable, address);
      await put({ kind: 'container', container }, { kind: 'names', name: '', address, gateway });
      return [`--net=${container.sandbox}`, process.execPath, '-e', SEND];
    };
    const [loud, quiet] = [await senderAt(flooder), await senderAt(neighbour)];
    await promisify(execFile)('nsenter', [...loud, '200', 'answered']);
    askers.length = 0;
    // The server is in this process, so it reads nothing meanwhile.
    execFileSync('nsenter', [...loud, '10000', 'sent']);
    execFileSync('nsenter', [...quiet, '20', 'sent']);
    const countOf = (address: string): number => askers.filter((asker) => asker === address).length;
    await waitFor("the neighbour's queries", () => countOf(neighbour) === 20);
    expect(countOf(flooder)).toBeLessThan(10_000);
  });
});

function realFixture(): MachineFixture {
  if (process.env[OWN_NETWORK] !== '1') throw new Error('this test flushes the firewall, so it needs its own network');
  const { bridge, gateway } = GATEWAY_BRIDGE;
  const containers = new Set<string>();
  run(`ip link add ${bridge} up type bridge`, `ip address add ${gateway}/24 dev ${bridge}`);
  return {
    open: () => new LinuxMachine(SILENT_LOGGER),
    addContainer: () => {
      const name = `container-${ownNamespaceId()}-${containers.size}`;
      containers.add(name);
      run(`ip netns add ${name}`, `ip -n ${name} link set lo up`);
      return { sandbox: `/run/netns/${name}` };
    },
    removeContainer: ({ sandbox }) => {
      containers.delete(basename(sandbox));
      run(`ip netns delete ${basename(sandbox)}`);
    },
    plug: ({ sandbox }, _network, cable, address) => {
      const name = basename(sandbox);
      run(
        `ip link set ${cable} netns ${name}`,
        `ip -n ${name} address add ${address}/24 dev ${cable}`,
        `ip -n ${name} link set ${cable} up`,
      );
    },
    setLinkMtu: (mtu) => run(`ip link set ${bridge} mtu ${mtu}`),
    flushRules,
    lookUp: async ({ sandbox }, name) => {
      const { stdout } = await promisify(execFile)('nsenter', [
        `--net=${sandbox}`,
        process.execPath,
        '-e',
        LOOK_UP,
        name,
      ]);
      return stdout.trim().split(' ');
    },
    discard: async () => {
      const machine = new LinuxMachine(SILENT_LOGGER);
      for (const place of [HOST, FENCE, ENCRYPTION, ...machine.networks().map((key) => networkPlace({ key }))]) {
        await machine.apply(place, { put: [], remove: await machine.read(place) });
      }
      run(`ip link delete ${bridge}`, ...[...containers].map((name) => `ip netns delete ${name}`));
    },
  };
}

/** The ids of the programs that this process runs. */
function children(): readonly string[] {
  return readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').match(/\d+/g) ?? [];
}

function flushRules(place: Place): void {
  if (place.kind === 'network') run(`nsenter --net=${namespacePath(place.key)} nft flush ruleset`);
  else if (place.kind === 'container') run(`nsenter --net=${place.container.sandbox} nft flush ruleset`);
  else run('iptables --flush', 'nft flush ruleset');
}

function run(...commands: readonly string[]): void {
  execFileSync('sh', ['-ec', commands.join('\n')]);
}
