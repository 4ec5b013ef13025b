import { beforeAll, expect } from 'vitest';

import { words, type DockerCli } from '../../support/engines/docker-cli.js';
import { lostEchoes, startEcho } from '../../support/networks/echoes.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { eventually, Viewpoint, watchPackets } from '../../support/networks/probes.js';
import { ask, failedPosts, seenBy, type Door } from '../../support/proxy/proxy-clients.js';
import { PROXY_LAB, ProxyLab, SITE_IMAGE, swarmdAsking } from '../../support/proxy/proxy-lab.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { containersOf, converged } from '../../support/lab/swarm.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { installEarlier } from '../../support/traffic/builds.js';
import type { Host } from '../../support/traffic/host.js';

const HOST = 'com.swarmkit.host';
const ECHO_PORT = 7_000;
const NODES = { shop_web: 'n1', blog_web: 'n2', wiki_web: 'n2', pr1_api: 'n1', pr1_web: 'n2' };
type Name = keyof typeof NODES;
const NAMES = Object.keys(NODES) as Name[];
const PREVIEWS = NAMES.filter((name) => name.startsWith('pr'));

const domainOf = (name: Name) => `${name.replace('_', '.')}.test`;

requires({ ...PROXY_LAB, earlierRelease: true })("tasks in the proxy's network", () => {
  const lab = useLab();
  const step = useSteps();
  let swarm: ProxyLab;

  const hostOf = (name: Name) => swarm.hosts.find((host) => host.name === NODES[name]) as Host;
  const doors = () => swarm.hosts.map(({ namespace: { address } }) => ({ address, ca: '' }));

  /** Sends requests to three sites meanwhile. */
  async function expectNoLoss(what: string, work: () => Promise<unknown>): Promise<void> {
    const working = work();
    const sites = (['shop_web', 'blog_web', 'pr1_web'] as const).map((name) =>
      failedPosts(`${what}, at ${name}`, doors(), `http://${domainOf(name)}`, () => working),
    );
    expect((await Promise.all(sites)).flat()).toEqual([]);
  }

  const updateSites = () =>
    Promise.all(['shop_web', 'blog_web', 'pr1_web'].map((name) => swarm.docker(`service update -q --force ${name}`)));

  async function upgrade(host: Host): Promise<void> {
    host.install(await swarmdAsking(swarm.lan.address, lab.makeDirectory()));
    await host.swarmd.stop();
    await host.swarmd.start();
    await eventually(async () => expect(await swarm.swarmctl('proxy status')).toContain('Nodes: n1, n2\n'), HEAVY);
  }

  /** Each node sends its connections to the two proxies in turn. */
  async function expectServed(): Promise<void> {
    for (const name of NAMES) {
      for (const door of [...doors(), ...doors()])
        expect(await seenBy(door, `http://${domainOf(name)}`)).toMatchObject({ site: name });
    }
  }

  async function inside(name: string, docker = hostOf(name as Name).docker): Promise<Viewpoint> {
    await eventually(async () => expect(await containersOf(docker, name)).toHaveLength(1), HEAVY);
    const pid = await docker.ok(words(`inspect --format {{.State.Pid}} ${(await containersOf(docker, name))[0]?.ID}`));
    return new Viewpoint(`/proc/${pid}/ns/net`, [`--target=${pid}`, '--mount']);
  }

  /** Starts an echo server beside a service's task. Only the proxy can tell its addresses. */
  async function listen(name: string, docker?: DockerCli) {
    const [view, proxy] = await Promise.all([inside(name, docker), inside('swarm-proxy', swarm.manager.docker)]);
    await startEcho(view.netns, ECHO_PORT);
    const targets = async (from: Viewpoint, command: string, pattern: RegExp) => {
      const output = await from.output(command);
      const address = pattern.exec(output)?.[1] ?? expect.unreachable(`${command}: ${output}`);
      return ['tcp', 'udp'].map((protocol) => `${protocol} ${address} ${ECHO_PORT}`);
    };
    const named = (prefix: string) => targets(proxy, `busybox nslookup -type=a ${prefix}${name}.`, /Address: ([\d.]+)/);
    return {
      view,
      shared: [...(await named('')), ...(await named('tasks.'))],
      bridged: await targets(view, `ip route get ${swarm.lan.address}`, /src ([\d.]+)/),
      arrivals: await watchPackets(view, 'input', [`th dport ${ECHO_PORT}`]),
    };
  }

  /** Each task calls the others by TCP and UDP: at their own and their virtual addresses, and on the gateway bridge. */
  async function expectCutOff(isolated: readonly Name[]): Promise<void> {
    const tasks = await Promise.all(NAMES.map(async (name) => ({ name, ...(await listen(name)) })));
    const calls = tasks.map(async ({ name, view }) => {
      const others = tasks.filter((other) => other.name !== name);
      const isCut = (other: Name) => isolated.includes(name) || isolated.includes(other);
      const open = others.flatMap((other) => (isCut(other.name) ? [] : other.shared));
      const closed = others
        .filter((other) => isCut(other.name))
        .flatMap((other) => [...other.shared, ...(NODES[other.name] === NODES[name] ? other.bridged : [])]);
      expect(await lostEchoes(view.netns, [...open, ...closed], [1]), name).toEqual(closed.map((one) => `${one}: 1`));
    });
    await Promise.all(calls);
    for (const { name, arrivals } of tasks)
      expect(await arrivals(), name).toHaveLength(isolated.includes(name) ? 0 : 1);
  }

  type Listener = Awaited<ReturnType<typeof listen>>;

  async function expectApart(one: Listener, other: Listener): Promise<void> {
    await Promise.all([lostEchoes(one.view.netns, other.shared, [1]), lostEchoes(other.view.netns, one.shared, [1])]);
    expect([...(await one.arrivals()), ...(await other.arrivals())]).toEqual([]);
  }

  beforeAll(async () => {
    swarm = await ProxyLab.start(lab, ['manager', 'worker'], [], await installEarlier(lab));
    await swarm.enable();
    await swarm.docker('network create --driver overlay pr1_default');
    const created = NAMES.map((name) => {
      const [stack, alias] = name.split('_');
      const labels = `-l ${HOST}=${domainOf(name)}:8080 -l ${HOST}.https=false -l com.docker.stack.namespace=${stack}`;
      const preview = ` --network name=pr1_default,alias=${alias} --container-label com.swarmkit.preview=true`;
      return swarm.createSite(
        name,
        `${labels} --constraint node.hostname==${NODES[name]}${stack === 'pr1' ? preview : ''}`,
      );
    });
    await Promise.all(created);
    await eventually(expectServed, HEAVY);
  }, STEP_TIMEOUT_MS);

  step('reach each other before the upgrade, except for previews', () => expectCutOff(PREVIEWS));

  step('lose no request in the upgrade, nor in updates halfway through it', async () => {
    const others = () => swarm.docker('service ps --quiet swarm-proxy wiki_web pr1_api');
    const before = await others();
    await expectNoLoss('the upgrade of the manager', () => upgrade(hostOf('shop_web')));
    await expectNoLoss('an update halfway', updateSites);
    await expectNoLoss('the upgrade of the worker', () => upgrade(hostOf('blog_web')));
    await expectNoLoss('an update', updateSites);
    expect(await others()).toBe(before);
  });

  step('then exchange packets only with the proxy', async () => {
    await expectCutOff(NAMES);
    await expectServed();
  });

  step('reach no other task in their first instant', async () => {
    const tasks = await Promise.all([listen('shop_web'), listen('blog_web')]);
    const addresses = new Set(tasks.flatMap(({ shared }) => shared.map((target) => target.split(' ')[1])));
    const calls = [...addresses].map((address) => `(timeout 2 nc ${address} ${ECHO_PORT}; echo ended $?) &`).join(' ');
    const flags = `-l ${HOST}=early.test -l ${HOST}.https=false --mode global --stop-signal SIGKILL`;
    const create = words(`service create --detach --no-resolve-image --name early ${flags} ${SITE_IMAGE} sh -c`);
    await swarm.manager.docker.ok([...create, `${calls} wait; exec sleep 1000`]);
    await converged(swarm.manager.docker, 'early', 2, HEAVY);
    const failures = async () => (await swarm.manager.docker.ok(words('service logs early'))).match(/ended (1|143)\b/g);
    await eventually(async () => expect(await failures()).toHaveLength(2 * addresses.size), HEAVY);
    for (const { arrivals } of tasks) expect(await arrivals()).toEqual([]);
    await swarm.docker('service rm early');
  });

  step('exchange no packet with a task on a stock node, which the proxy reaches', async () => {
    const { name: netns } = await swarm.lan.namespace();
    const stock = lab.cli(installedClis().at(-1)?.path ?? '', await lab.dockerd('stock', { netns }));
    const token = await swarm.docker('swarm join-token --quiet worker');
    await stock.ok(words(`swarm join --token ${token} ${swarm.manager.namespace.address}:2377`), HEAVY);
    const id = await stock.ok(words('info --format {{.Swarm.NodeID}}'));
    const flags = `-l ${HOST}=far.test -l ${HOST}.https=false --constraint node.id==${id} --stop-signal SIGKILL`;
    await swarm.docker(`service create --detach --no-resolve-image --name far ${flags} busybox httpd -f -h /etc`);
    const page = async () => (await ask(doors()[0] as Door, 'http://far.test/hosts')).body;
    await eventually(async () => expect(await page()).toContain('localhost'), HEAVY);
    await expectApart(await listen('far', stock), await listen('shop_web'));
  });

  step('still reach their own services and published ports, and a preview gets no raw socket', async () => {
    const view = await inside('pr1_web');
    for (const name of ['api', 'pr1_api'])
      expect(await view.output(`wget -qO- http://${name}:8080`)).toContain('pr1_api');
    for (const { address } of doors())
      expect(await view.output(`wget -qO- --header 'Host: shop.web.test' http://${address}`)).toContain('shop_web');
    const ping = async (name: Name) => {
      const { docker } = hostOf(name);
      const id = (await containersOf(docker, name))[0]?.ID ?? '';
      return docker.ok(['exec', id, 'sh', '-c', 'busybox ping -c 1 127.0.0.1 2>&1; true']);
    };
    expect(await ping('blog_web')).toContain('1 packets received');
    expect(await ping('pr1_web')).toContain('permission denied');
  });

  step('are served by new tasks of the proxy', async () => {
    await swarm.swarmctl('service update swarm-proxy --force');
    for (const { docker } of swarm.hosts)
      await eventually(async () => expect(await containersOf(docker, 'swarm-proxy')).toHaveLength(1), HEAVY);
    await expectServed();
  });

  step('stay apart when swarmd and the network process restart without a manager', async () => {
    const worker = hostOf('pr1_web');
    const [preview, neighbour] = await Promise.all([listen('pr1_web'), listen('blog_web')]);
    await swarm.manager.swarmd.stop();
    await worker.swarmd.kill();
    for (const pid of worker.networkPids()) process.kill(pid, 'SIGKILL');
    await Promise.all([expectApart(preview, neighbour), worker.swarmd.start()]);
    await eventually(
      async () => expect(await preview.view.output('wget -qO- http://api:8080')).toContain('pr1_api'),
      HEAVY,
    );
    await expectApart(preview, neighbour);
    await eventually(expectServed, HEAVY);
  });
});
