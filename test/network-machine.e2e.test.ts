import { execFile, execFileSync } from 'node:child_process';
import { basename } from 'node:path';
import { promisify } from 'node:util';

import { SILENT_LOGGER } from '../src/base/index.js';
import { ENCRYPTION, FENCE, HOST, networkPlace, type Place } from '../src/overlay/index.js';
import { LinuxMachine } from '../src/platform/network/index.js';
import { namespacePath, ownNamespaceId } from '../src/platform/network/namespaces.js';
import { testNetworkMachine, GATEWAY_BRIDGE, type MachineFixture } from './support/network-machine-suite.js';
import { hasEsp, requires } from './support/requirements.js';
import { OWN_NETWORK } from './support/scratch.js';

/** Asks where a container has the engine's resolver. */
const LOOK_UP = `dns.setServers(['127.0.0.11']); dns.promises.resolve4(process.argv[1]).then((all) => console.log(...all))`;

requires({ root: true, netns: true })('the real machine', () => testNetworkMachine(realFixture, hasEsp()));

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
