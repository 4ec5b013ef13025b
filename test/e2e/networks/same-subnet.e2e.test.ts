import { beforeAll, expect, it } from 'vitest';

import { runCommand, words, type DockerCli } from '../../support/engines/docker-cli.js';
import type { Dockerd } from '../../support/engines/dockerd.js';
import { useLab } from '../../support/lab/lab.js';
import type { NetworkNamespace } from '../../support/lab/network.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { BRISK, containersOf, converged } from '../../support/lab/swarm.js';
import { waitFor } from '../../support/lab/wait.js';

const MACHINE = '10.0.0.5';
const ROUTER = '10.0.0.1';
const NEIGHBOUR = '10.0.0.6';

/** A shell command that serves a web page. */
const SITE = 'echo hello >/www/index.html; exec httpd -f -p 80 -h /www';

const STACK = `version: '3.8'
services:
  web:
    image: busybox
    command: ['sh', '-c', '${SITE}']
    ports: ['8080:80']
    stop_grace_period: 1s
networks:
  default:
    name: app
`;

/** Accepts only the ports in the manual. */
const FIREWALL = `iptables -A INPUT -i lo -j ACCEPT
iptables -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
iptables -A INPUT -p tcp -m multiport --dports 2377,7946,8080 -j ACCEPT
iptables -A INPUT -p udp -m multiport --dports 7946,4789 -j ACCEPT
iptables -P INPUT DROP
iptables -P FORWARD DROP`;

/** A network of a swarm whose state directory was deleted. The first network of the next swarm has the same number. */
const LEFT_BEHIND = 'ip link add vx-earlier type vxlan id 4097 dstport 4789 local 10.0.0.5 nolearning';

requires({ root: true, dockerd: true, netns: true, cli: true })('a machine whose LAN has a subnet of the swarm', () => {
  const lab = useLab();
  const cliPath = installedClis()[0]?.path ?? '';
  const lan = new Map<string, NetworkNamespace>();
  let dockerd: Dockerd;
  let docker: DockerCli;

  const at = async (address: string, command: string): Promise<string> => {
    const { name = '' } = lan.get(address) ?? {};
    return (await runCommand('nsenter', [`--net=/run/netns/${name}`, 'sh', '-c', command])).stdout;
  };
  const fetched = (host: string, port: number): string =>
    `printf 'GET / HTTP/1.0\\r\\n\\r\\n' | busybox nc -w 2 ${host} ${port}`;
  const macOf = async (address: string): Promise<string> =>
    (await at(address, 'ip link show eth0')).match(/ether (\S+)/)?.[1] ?? 'none';

  beforeAll(async () => {
    const network = await lab.network();
    for (const address of [MACHINE, ROUTER, NEIGHBOUR]) {
      lan.set(address, await network.namespace());
      await at(address, `ip address add ${address}/24 dev eth0`);
    }
    const netns = lan.get(MACHINE)?.name ?? '';
    dockerd = await lab.dockerd('engine', { netns });
    await at(MACHINE, FIREWALL);
    expect(await at(MACHINE, `${LEFT_BEHIND}; ip -br link`)).toContain('vx-earlier');
    const args = ['--engine-addr', `unix://${dockerd.socketPath}`];
    const swarmd = lab.swarmd('machine', { executor: 'docker', netns, args });
    await swarmd.start();
    docker = lab.cli(cliPath, swarmd);
    await docker.ok(['swarm', 'init', '--advertise-addr', MACHINE]);
    await docker.ok(words('stack deploy --compose-file - site'), { stdin: STACK });
    const create = ['service', 'create', '--detach', ...BRISK, '--network', 'app', '--name'];
    await docker.ok([...create, 'client', '--dns-option', 'ndots:1', 'busybox', 'sleep', '1000']);
    for (const name of ['site_web', 'client']) await converged(docker, name, 1);
  });

  const serves = async (): Promise<void> => {
    const [client] = await containersOf(docker, 'client');
    await waitFor('an answer of the service to a container', async () => {
      const { stdout } = await docker.run(['exec', client?.ID ?? '', 'sh', '-c', fetched('web', 80)]);
      return stdout.includes('hello');
    });
    for (const [from, to] of [
      [NEIGHBOUR, MACHINE],
      [MACHINE, '127.0.0.1'],
    ] as const) {
      await waitFor(`an answer to ${from}`, async () => (await at(from, fetched(to, 8080))).includes('hello'));
    }
  };

  it('serves names and published ports of a stack behind a closed firewall', serves);

  it('replaces devices that an earlier swarm has left', async () => {
    expect(await at(MACHINE, 'ip -br link')).not.toContain('vx-earlier');
  });

  it('reaches its router and neighbours, and answers no ARP requests for them', async () => {
    const routes = await at(MACHINE, 'ip -4 route; ip -4 address');
    expect(routes.match(/10\.0\.\d+\.\d+/g)?.filter((address) => !/^10\.0\.0\.(0|5|255)$/.test(address))).toEqual([]);
    for (const address of [ROUTER, NEIGHBOUR]) {
      expect(await at(MACHINE, `ip route get ${address}`)).toContain(`${address} dev eth0 src ${MACHINE}`);
    }
    const mac = await macOf(ROUTER);
    for (const from of [MACHINE, NEIGHBOUR]) {
      await at(from, `ip neigh flush dev eth0; ${fetched(ROUTER, 9)}`);
      expect(await at(from, `ip neigh show ${ROUTER}`)).toContain(`lladdr ${mac}`);
    }
  });

  it('is reachable for containers at the address where programs look for it', async () => {
    const [client] = await containersOf(docker, 'client');
    const { code, stderr } = await docker.run(['exec', client?.ID ?? '', ...words('nc -w 5 172.18.0.1 2377 -e true')]);
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  });

  it('connects services in a subnet that a local network also has', async () => {
    await docker.ok(words('network create --subnet 10.77.9.0/24 near'));
    await docker.ok(words('run --detach --name neighbour --network near busybox sleep 1000'));
    await docker.ok(words('network create --driver overlay --subnet 10.77.9.0/24 far'));
    const create = ['service', 'create', '--detach', ...BRISK, '--network', 'far', '--name'];
    await docker.ok([...create, 'shop', 'busybox', 'sh', '-c', SITE]);
    await docker.ok([...create, 'buyer', 'busybox', 'sleep', '1000']);
    for (const name of ['shop', 'buyer']) await converged(docker, name, 1);
    const [buyer] = await containersOf(docker, 'buyer');
    await waitFor('an answer over the network', async () => {
      const { stdout } = await docker.run(['exec', buyer?.ID ?? '', 'sh', '-c', fetched('shop', 80)]);
      return stdout.includes('hello');
    });
    expect(await docker.ok(words('exec neighbour ip -4 address'))).toContain('10.77.9.');
  });

  it('shows containers with their swarm networks', async () => {
    const id = await docker.ok(words('network inspect --format {{.ID}} app'));
    expect(await docker.lines(['ps', '--quiet', '--filter', `network=${id}`])).toHaveLength(2);
    const [web] = await containersOf(docker, 'site_web');
    const format = '{{range $name, $one := .NetworkSettings.Networks}}{{$name}}={{$one.NetworkID}} {{end}}';
    const shown = await docker.ok(['inspect', '--format', format, web?.ID ?? '']);
    expect(shown).toContain(`app=${id} ingress=`);
    // Programs tell others this address. It must not be the one for published ports.
    const own = await docker.ok(['inspect', '--format', '{{.NetworkSettings.Networks.app.IPAddress}}', web?.ID ?? '']);
    expect((await docker.ok(['exec', web?.ID ?? '', 'cat', '/etc/hosts'])).match(/^10\.\S+/gm)).toEqual([own]);
  });

  it('serves the stack again after a restart of its firewall has removed all rules', async () => {
    await at(MACHINE, 'nft flush ruleset');
    expect(await at(MACHINE, 'nft list tables')).not.toContain('nat');
    await serves();
  });
});
