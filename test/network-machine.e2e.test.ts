import { execFile, execFileSync } from 'node:child_process';
import { basename } from 'node:path';
import { promisify } from 'node:util';

import { expect, it, onTestFinished } from 'vitest';

import { SILENT_LOGGER } from '../src/base/index.js';
import { ENCRYPTION, FENCE, HOST, networkPlace, type Item, type Place } from '../src/overlay/index.js';
import { LinuxMachine } from '../src/platform/network/index.js';
import { namespacePath, ownNamespaceId } from '../src/platform/network/namespaces.js';
import { testNetworkMachine, GATEWAY_BRIDGE, type MachineFixture } from './support/network-machine-suite.js';
import { hasEsp, requires } from './support/requirements.js';
import { OWN_NETWORK } from './support/scratch.js';
import { waitFor } from './support/wait.js';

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
      await put(network, { kind: 'cable', name: cable, mtu: 1_450 });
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

function flushRules(place: Place): void {
  if (place.kind === 'network') run(`nsenter --net=${namespacePath(place.key)} nft flush ruleset`);
  else if (place.kind === 'container') run(`nsenter --net=${place.container.sandbox} nft flush ruleset`);
  else run('iptables --flush', 'nft flush ruleset');
}

function run(...commands: readonly string[]): void {
  execFileSync('sh', ['-ec', commands.join('\n')]);
}
