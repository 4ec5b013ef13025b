import { writeFile } from 'node:fs/promises';

import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';

import { startScript } from '../../support/networks/datagrams.js';
import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import {
  addSwarmd,
  createSite,
  inside,
  joinWorker,
  MACHINES,
  startMachine,
  startSite,
  type Machine,
} from '../../support/installation/machines.js';
import { countAddresses, serveNames } from '../../support/networks/name-servers.js';
import type { TestNetwork } from '../../support/lab/network.js';
import { eventually, OUTSIDE, site, type Viewpoint } from '../../support/networks/probes.js';
import { Program } from '../../support/lab/program.js';
import { requires } from '../../support/runner/requirements.js';
import { BRISK, containersOf, converged, tasksOf } from '../../support/lab/swarm.js';
import { waitFor } from '../../support/lab/wait.js';

const KINDS = ['stock', 'ours'] as const;
type Kind = (typeof KINDS)[number];

/** Stock needs IPVS for virtual addresses, which not every kernel has. */
const DNSRR = '--endpoint-mode dnsrr';

/** The first three numbers of each network's subnet. */
const SUBNETS = { na: '10.70.1', nb: '10.70.2', internal: '10.70.3', dual: '10.70.4' };

/** Asks once for each name, as a backup job does at its start. */
const firstLookUps = (...names: readonly string[]): string =>
  `${names.map((name) => `address ${name} >/tmp/${name} &`).join(' ')} wait`;

/** Asks for `far` again and again from one port, as HAProxy does. */
const STEADY_RESOLVER = `
  const query = Buffer.from('000101000001000000000000036661720000010001', 'hex');
  const socket = require('node:dgram').createSocket('udp4', (answer) => console.log(answer[7] + ' addresses'));
  setInterval(() => socket.send(query, 53, '127.0.0.11', () => undefined), 100);
`;

const addressIn = (network: keyof typeof SUBNETS, container: Viewpoint): Promise<string> =>
  container.output(`ip -o -4 address | awk -F '[ /]+' '/ ${SUBNETS[network]}[.]/ { print $4 }'`);

const macOf = (address: string): string =>
  ['02', '42', ...address.split('.').map((byte) => Number(byte).toString(16).padStart(2, '0'))].join(':');

/** Commands whose output must be the same in both swarms, but for what {@link settingsOf} replaces. */
const SETTINGS = [
  `ip -o link | awk '{ sub(/@.*/, "", $2); print $2, $3, $4, $5 }'`,
  `ip -o address | awk '{ print $2, $4 }'`,
  'ip route',
  'ip -6 route',
  'cat /etc/resolv.conf',
  'sed "s/$(hostname)/HOSTNAME/" /etc/hosts',
];

/** What stays different: a command in a task of a service, and its output in both swarms. */
const DIFFERENCES = [
  {
    reason: 'our name server listens at the gateway',
    service: 'client',
    command: `nslookup -type=a -timeout=1 far ${SUBNETS.na}.1 2>&1 | grep -c ^Name`,
    stock: '0',
    ours: '1',
  },
];

/** Replaces what differs between two runs on stock too: assigned addresses, and the order of several networks. */
async function settingsOf(container: Viewpoint, hasOneNetwork: boolean): Promise<readonly (readonly string[])[]> {
  return Object.values(await container.look(SETTINGS)).map((output) =>
    output
      .replaceAll(/\b((?:10\.70|172\.18)\.\d+)\.(?![01]\b)\d+/g, '$1.X')
      .replaceAll(/\b(fd|fe8)[\da-f]+:[\da-f:]+/g, '$1X')
      .replaceAll(/eth\d/g, (device) => (hasOneNetwork ? device : 'ethX'))
      .split('\n')
      .sort(),
  );
}

requires(MACHINES)('what a container sees', () => {
  const lab = useLab();
  let lan: TestNetwork;
  let swarms: Record<Kind, readonly [Machine, Machine]>;
  const inLan = (host: number): string => lan.address.replace(/\d+$/, `${host}`);

  const servePage = async ({ netns }: Viewpoint, text: string): Promise<void> => {
    const directory = lab.makeDirectory();
    await writeFile(`${directory}/index.html`, `${text}\n`);
    const args = words(`--net=${netns} busybox httpd -f -p 80 -h ${directory}`);
    lab.keepKilled(new Program({ name: text, command: 'nsenter', args })).start();
  };

  /** The ids of `na` and `nb` get the opposite order of their names. */
  const createNetworks = async ({ docker }: Machine): Promise<void> => {
    const create = (name: keyof typeof SUBNETS, flags: string): Promise<string> =>
      docker.ok(words(`network create --driver overlay --subnet ${SUBNETS[name]}.0/24 ${flags} ${name}`));
    await create('internal', '--internal');
    await create('dual', '--ipv6');
    await waitFor('ids in the opposite order', async () => {
      const first = await create('na', '--attachable');
      if (first > (await create('nb', '--attachable --opt com.docker.network.driver.mtu=1400'))) return true;
      await docker.ok(words('network rm na nb'));
      return false;
    });
  };

  const startSwarm = async (kind: Kind): Promise<readonly [Machine, Machine]> => {
    const start = async (number: number): Promise<Machine> => {
      const machine = await startMachine(lab, lan, `${kind}-${number}`, { nameServers: [201, 202, 203].map(inLan) });
      return kind === 'ours' ? addSwarmd(lab, machine) : machine;
    };
    const [here, there] = await Promise.all([start(1), start(2)]);
    await here.docker.ok(words(`swarm init --advertise-addr ${here.address}`));
    await joinWorker(here, there);
    await createNetworks(here);
    await servePage(here.view, 'machine');
    const options = '--dns-option ndots:2 --dns-search corp.test --host extra:192.0.2.9';
    await Promise.all([
      startSite(here, there, 'far', `${DNSRR} --network name=na,alias=db --hostname db-{{.Task.Slot}}`),
      startSite(here, here, 'near', `${DNSRR} --network name=nb,alias=db`),
      startSite(here, here, 'tuned', `${DNSRR} --network na ${options}`),
      startSite(here, here, 'hidden', `${DNSRR} --network internal --publish mode=host,published=8300,target=80`),
      startSite(here, here, 'six', `${DNSRR} --network dual --publish mode=host,published=8301,target=80`),
    ]);
    await (await inside(here, 'tuned')).sees({ 'page far.': 'far' });
    await startSite(here, here, 'client', `${DNSRR} --network na --network nb`, firstLookUps('far', 'near'));
    return [here, there];
  };

  beforeAll(async () => {
    lan = await lab.network();
    for (const host of [201, 202, 203, 204]) await OUTSIDE.run(`ip address add ${inLan(host)}/32 dev lo`);
    const long = Array.from({ length: 200 }, (_, at) => `192.0.2.${at + 1}`);
    await serveNames(lab, OUTSIDE.netns, [
      { address: inLan(201), otherwise: 'REFUSED' },
      { address: inLan(202), otherwise: 'SERVFAIL' },
      { address: inLan(203), otherwise: 'NXDOMAIN', names: { 'wiki.corp.test': [lan.address], 'long.test': long } },
      { address: inLan(204), otherwise: 'NXDOMAIN', names: { 'chosen.test': ['192.0.2.4'] } },
    ]);
    await servePage(OUTSIDE, 'lan');
    const [stock, ours] = await Promise.all([startSwarm('stock'), startSwarm('ours')]);
    swarms = { stock, ours };
  });

  it.each([
    ['one network', 'near'],
    ['two networks', 'client'],
    ['an internal network', 'hidden'],
    ['IPv6', 'six'],
    ['resolver options and further hosts', 'tuned'],
  ])('has the devices, routes, resolv.conf and hosts of stock, with %s', async (_, service) => {
    const settings = async (kind: Kind): ReturnType<typeof settingsOf> =>
      settingsOf(await inside(swarms[kind][0], service), service !== 'client');
    const stock = await settings('stock');
    expect(stock.flat()).toContain('nameserver 127.0.0.11');
    expect(await settings('ours')).toEqual(stock);
  });

  it.each(DIFFERENCES)('differs from stock, as $reason', async ({ service, command, ...outputs }) => {
    for (const kind of KINDS) await (await inside(swarms[kind][0], service)).sees({ [command]: outputs[kind] });
  });

  describe.each(KINDS)('on %s', (kind) => {
    let here: Machine;
    let there: Machine;
    let client: Viewpoint;
    /** Addresses of the tasks of these services. */
    let far: string;
    let near: string;

    const taskName = async (service: string): Promise<string> =>
      `${service}.1.${(await converged(here.docker, service, 1))[0]?.ID}`;
    const runPlain = async (on: Machine, name: string, flags: string, first?: string): Promise<Viewpoint> => {
      await on.docker.ok([...words(`run --detach --name ${name} ${flags}`), ...site(name, first)]);
      return inside(on, name);
    };
    const removeLater = (service: string): void =>
      onTestFinished(async () => void (await here.docker.run(['service', 'rm', service])));

    beforeAll(async () => {
      [here, there] = swarms[kind];
      client = await inside(here, 'client');
      far = await addressIn('na', await inside(there, 'far'));
      near = await addressIn('nb', await inside(here, 'near'));
    });

    it('finds names of all its networks at its very start', async () => {
      await client.sees({ 'cat /tmp/far': far, 'cat /tmp/near': near });
    });

    it('finds its own full name at its very start, as a plain container', async () => {
      const plain = await runPlain(here, 'early', '--network na', firstLookUps('early.na'));
      await plain.sees({ 'cat /tmp/early.na': await addressIn('na', plain) });
      await here.docker.ok(words('rm --force early'));
    });

    it('finds services and tasks of its own networks only', async () => {
      const task = await taskName('far');
      const names = ['far', 'FAR', 'far.na', 'tasks.far', 'tasks.far.na', 'tasks.db', task, `${task}.na`];
      await client.sees({
        ...Object.fromEntries(names.map((name) => [`address ${name}`, far])),
        'address near.nb': near,
        'address $(hostname)': await addressIn('na', client),
        'address far.nb': 'NXDOMAIN',
        'address hidden': 'NXDOMAIN',
      });
    });

    it('gets no IPv6 address or mail server for a service, and its other records from outside', async () => {
      await client.sees({ 'ask -type=aaaa far': '', 'ask -type=mx far': '', 'ask -type=txt far': 'NXDOMAIN' });
    });

    it('finds a task of another node by its hostname and its container id', async () => {
      const [container] = await containersOf(there.engine, 'far');
      await client.sees({ 'address db-1': far, [`address ${container?.ID.slice(0, 12)}`]: far });
    });

    it('takes a name that two networks have from the one with the first name', async () => {
      await client.sees({ 'address db': far, 'address db.nb': near });
    });

    it('gets the same reverse names for tasks of this node and of others', async () => {
      await client.sees({
        [`name ${far}`]: `${await taskName('far')}.na`,
        [`name ${near}`]: `${await taskName('near')}.nb`,
      });
    });

    it("asks the engine's name servers, and goes on after REFUSED and SERVFAIL", async () => {
      await client.sees({ 'address wiki.corp.test': lan.address, 'address chosen.test': 'NXDOMAIN' });
    });

    it('gets a long answer of an outside server over TCP', async () => {
      expect(await countAddresses(client.netns, 'long.test')).toBe('200 addresses');
    });

    it('finds services and outside names with ndots and a search domain', async () => {
      await (await inside(here, 'tuned')).sees({ 'page far': 'far', 'page wiki': 'lan' });
    });

    it('asks its own name servers from its very start, also those that only it reaches', async () => {
      const serve = ({ netns }: Viewpoint, address: string, name: string): Promise<void> =>
        serveNames(lab, netns, [{ address, otherwise: 'REFUSED', names: { [name]: ['192.0.2.5'] } }]);
      await serve(await inside(there, 'far'), far, 'task.test');
      const flags = `${DNSRR} --network na --dns 127.0.0.1 --dns ${far} --dns ${inLan(204)}`;
      const asker = await startSite(here, here, 'asker', flags, firstLookUps('chosen.test'));
      await serve(asker, '127.0.0.1', 'local.test');
      await asker.sees({
        'cat /tmp/chosen.test': '192.0.2.4',
        'address task.test': '192.0.2.5',
        'address local.test': '192.0.2.5',
        'address wiki.corp.test': 'NXDOMAIN',
      });
    });

    it('finds only healthy tasks, of all nodes, if their hostname is the name of the service', async () => {
      removeLater('api');
      const flags = `--name api --hostname api --mode global --network na ${DNSRR} --health-interval 1s --health-retries 300`;
      const create = words(`service create --detach --no-resolve-image ${flags}`);
      await here.docker.ok([...create, ...BRISK, '--health-cmd', 'test -e /ok', ...site('api')]);
      const tasks = await waitFor('both containers', () => Promise.all([inside(there, 'api'), inside(here, 'api')]));
      const healthy: string[] = [];
      for (const task of tasks) {
        await task.output('touch /ok');
        healthy.push(await addressIn('na', task));
        await client.sees({ 'address api': healthy.toSorted().join(' ') });
      }
    });

    it('reaches its networks with packets of full size, the LAN, and the machine at its gateway', async () => {
      await client.sees({
        'page far': 'far',
        'page near': 'near',
        [`ping -c 1 -W 2 -s 3000 ${far} | grep -c 'bytes from'`]: '1',
        [`page ${lan.address}`]: 'lan',
        [`page ${here.address}`]: 'machine',
        'page $(gateway)': 'machine',
      });
    });

    it('is not reached from other networks or from the default bridge', async () => {
      const six = await inside(here, 'six');
      const addresses = words(await six.output(`ip -o -4 address | awk -F '[ /]+' '/eth/ { print $4 }'`));
      expect(addresses).toHaveLength(2);
      const pages = (text: string): Record<string, string> =>
        Object.fromEntries(addresses.map((address) => [`page ${address} 81`, text]));
      await six.sees(pages('six'));
      const strangers = [client, await runPlain(here, 'stranger', '')];
      await Promise.all(strangers.map((one) => one.sees({ ...pages('nothing'), [`page ${lan.address}`]: 'lan' })));
    });

    it('has no way in or out in an internal network', async () => {
      await Promise.all([
        (await inside(here, 'hidden')).sees({
          'page hidden': 'hidden',
          'address wiki.corp.test': 'SERVFAIL',
          [`page ${lan.address}`]: 'nothing',
          [`page ${here.address}`]: 'nothing',
        }),
        OUTSIDE.sees({ [`page ${here.address}`]: 'machine', [`page ${here.address} 8300`]: 'nothing' }),
      ]);
    });

    it('has its port on the node in a network with IPv6', async () => {
      expect(await here.docker.ok(['port', await taskName('six')])).toContain('80/tcp -> 0.0.0.0:8301');
      await OUTSIDE.sees({ [`page ${here.address} 8301`]: 'six' });
    });

    it('keeps the port of a bridge network when it joins an overlay network', async () => {
      await here.docker.ok(words('network create wiki'));
      const joiner = await runPlain(here, 'joiner', '--network wiki --network-alias pages --publish 8302:80');
      const steady = startScript('resolver that keeps its port', joiner.netns, STEADY_RESOLVER);
      await steady.waitForOutput(/0 addresses/);
      await here.docker.ok(words('network connect na joiner'));
      await steady.waitForOutput(/1 addresses/);
      expect(await here.docker.ok(words('port joiner'))).toContain('80/tcp -> 0.0.0.0:8302');
      await OUTSIDE.sees({ [`page ${here.address} 8302`]: 'joiner' });
      const mac = macOf(await addressIn('na', joiner));
      await joiner.sees({ 'page far': 'far', 'page pages': 'joiner', 'cat /sys/class/net/eth1/address': mac });
    });

    it('finds names at its very start as a plain container, and is found by its hostname', async () => {
      const flags = '--network na --network nb --hostname desk';
      const plain = await runPlain(here, 'plain', flags, firstLookUps('far', 'near'));
      await plain.sees({ 'cat /tmp/far': far, 'cat /tmp/near': near });
      await (await inside(there, 'far')).sees({ 'page plain': 'plain', 'page desk': 'plain' });
    });

    it('has a MAC address that follows from its address, also after a restart', async () => {
      const mac = 'cat /sys/class/net/eth0/address';
      await (await inside(there, 'far')).sees({ [mac]: macOf(far) });
      const check = async (container: Viewpoint): Promise<void> => {
        expect(await container.output(mac)).toBe(macOf(await addressIn('na', container)));
        await client.sees({ 'page again': 'again' });
      };
      await check(await runPlain(there, 'again', '--network na'));
      await there.docker.ok(words('restart again'));
      await check(await inside(there, 'again'));
    });

    it('is in the LAN, with its default route, by a macvlan network with --config-from', async () => {
      removeLater('exposed');
      const range = `--subnet ${inLan(0)}/24 --ip-range ${inLan(kind === 'ours' ? 64 : 128)}/28 --gateway ${lan.address}`;
      await here.docker.ok(words(`network create --config-only ${range} --opt parent=eth0 vlan-config`));
      await here.docker.ok(words('network create --driver macvlan --scope swarm --config-from vlan-config vlan'));
      const exposed = await startSite(here, here, 'exposed', `${DNSRR} --network vlan --network na`);
      await exposed.sees({ gateway: lan.address, [`page ${lan.address}`]: 'lan', 'page far': 'far' });
    });

    it('runs as a plain container in a bridge network with --config-from', async () => {
      await here.docker.ok(words('network create --config-only --subnet 10.71.0.0/24 own-config'));
      await here.docker.ok(
        words('network create --driver bridge --scope swarm --attachable --config-from own-config own'),
      );
      await (await runPlain(here, 'bridged', '--network own')).sees({ gateway: '10.71.0.1' });
    });

    it('is rejected if its subnet overlaps docker_gwbridge', async () => {
      removeLater('clash');
      await here.docker.ok(words('network create --driver overlay --subnet 172.18.0.0/24 clash'));
      await createSite(here, here, 'clash', `${DNSRR} --network clash --restart-condition none`);
      await eventually(async () => {
        const [task] = await tasksOf(here.docker, 'clash');
        expect(`${task?.CurrentState}: ${task?.Error}`).toMatch(/^Rejected: .*overlaps/);
      });
    });

    it('keeps docker_gwbridge from being removed', async () => {
      expect(await there.engine.refused(words('network rm docker_gwbridge'))).toContain('has active endpoints');
      expect(await there.engine.ok(words('network prune --force'))).not.toContain('docker_gwbridge');
      await (await inside(there, 'far')).sees({ [`page ${lan.address}`]: 'lan' });
    });
  });

  it('finds names at its very start on an older engine, on a node that is new to its networks', async () => {
    const [here, there] = swarms.ours;
    const older = await addSwarmd(lab, await startMachine(lab, lan, 'older', { engine: 'machine' }));
    await joinWorker(here, older);
    const wanted = {
      'cat /tmp/far': await addressIn('na', await inside(there, 'far')),
      'cat /tmp/near': await addressIn('nb', await inside(here, 'near')),
      'cat /tmp/chosen.test': '192.0.2.4',
    };
    const flags = `--network na --network nb --dns ${inLan(204)}`;
    for (const name of ['first', 'second']) {
      await (await startSite(here, older, name, flags, firstLookUps('far', 'near', 'chosen.test'))).sees(wanted);
    }
  });
});
