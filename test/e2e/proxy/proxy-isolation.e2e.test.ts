import { beforeAll, expect } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { lostEchoes, startEcho } from '../../support/networks/echoes.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { eventually, Viewpoint, watchPackets } from '../../support/networks/probes.js';
import { failedPosts, seenBy } from '../../support/proxy/proxy-clients.js';
import { PROXY_LAB, ProxyLab } from '../../support/proxy/proxy-lab.js';
import { requires } from '../../support/runner/requirements.js';
import { containersOf } from '../../support/lab/swarm.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import type { Host } from '../../support/traffic/host.js';

const HOST = 'com.swarmkit.host';
const ECHO_PORT = 7_000;
const NODES = { shop_web: 'n1', blog_web: 'n2', pr1_api: 'n1', pr1_web: 'n2', pr2_web: 'n2' };
type Name = keyof typeof NODES;
const NAMES = Object.keys(NODES) as Name[];
const PREVIEWS = NAMES.filter((name) => name.startsWith('pr'));

const domainOf = (name: Name) => `${name.replace('_', '.')}.test`;

requires(PROXY_LAB)("previews in the proxy's network", () => {
  const lab = useLab();
  const step = useSteps();
  let swarm: ProxyLab;

  const hostOf = (name: Name) => swarm.hosts.find((host) => host.name === NODES[name]) as Host;
  const doors = () => swarm.hosts.map(({ namespace: { address } }) => ({ address, ca: '' }));
  const expectNoLoss = async (what: string, work: () => Promise<unknown>) =>
    expect(await failedPosts(what, doors(), `http://${domainOf('pr1_web')}`, work)).toEqual([]);

  /** Each node sends its connections to the two proxies in turn. */
  async function expectServed(): Promise<void> {
    for (const name of NAMES) {
      for (const door of [...doors(), ...doors()])
        expect(await seenBy(door, `http://${domainOf(name)}`)).toMatchObject({ site: name });
    }
  }

  async function inside(name: Name): Promise<Viewpoint> {
    const { docker } = hostOf(name);
    await eventually(async () => expect(await containersOf(docker, name)).toHaveLength(1), HEAVY);
    const pid = await docker.ok(words(`inspect --format {{.State.Pid}} ${(await containersOf(docker, name))[0]?.ID}`));
    return new Viewpoint(`/proc/${pid}/ns/net`, [`--target=${pid}`, '--mount']);
  }

  /** Starts an echo server beside a service's task. */
  async function listen(name: Name) {
    const view = await inside(name);
    await startEcho(view.netns, ECHO_PORT);
    const targets = async (command: string, pattern: RegExp) => {
      const address = pattern.exec(await view.output(command))?.[1] ?? expect.unreachable(command);
      return ['tcp', 'udp'].map((protocol) => `${protocol} ${address} ${ECHO_PORT}`);
    };
    const named = (prefix: string) => targets(`nslookup -type=a ${prefix}${name}.swarm-proxy.`, /Address: ([\d.]+)/);
    return {
      name,
      view,
      shared: [...(await named('')), ...(await named('tasks.'))],
      bridged: await targets(`ip route get ${swarm.lan.address}`, /src ([\d.]+)/),
      arrivals: await watchPackets(view, 'input', [`th dport ${ECHO_PORT}`]),
    };
  }

  /** Each task calls the others by TCP and UDP: at their own and their virtual addresses, and on the gateway bridge. */
  async function expectCutOff(isolated: readonly Name[]): Promise<void> {
    const tasks = await Promise.all(NAMES.map(listen));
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

  beforeAll(async () => {
    swarm = await ProxyLab.start(lab, ['manager', 'worker']);
    await swarm.enable();
    await swarm.docker('network create --driver overlay pr1_default');
    const created = NAMES.map((name) => {
      const [stack, alias] = name.split('_');
      const labels = `-l ${HOST}=${domainOf(name)}:8080 -l ${HOST}.https=false -l com.docker.stack.namespace=${stack}`;
      const network = stack === 'pr1' ? ` --network name=pr1_default,alias=${alias}` : '';
      return swarm.createSite(name, `${labels} --constraint node.hostname==${NODES[name]}${network}`);
    });
    await Promise.all(created);
    await eventually(expectServed, HEAVY);
  }, STEP_TIMEOUT_MS);

  step('reach all routed services while they lack the label', () => expectCutOff([]));

  step('get the label in a rolling update that loses no request and replaces no other task', async () => {
    const others = () => swarm.docker('service ps --quiet swarm-proxy shop_web blog_web');
    const before = await others();
    const label = (name: Name) =>
      swarm.docker(`service update --quiet --container-label-add com.swarmkit.preview=true ${name}`);
    await expectNoLoss('an update that adds the label', () => Promise.all(PREVIEWS.map(label)));
    await expectNoLoss('an update of a preview', () => swarm.swarmctl('service update pr1_web --force'));
    expect(await others()).toBe(before);
  });

  step('then exchange packets only with the proxy', async () => {
    await expectCutOff(PREVIEWS);
    await expectServed();
  });

  step('still reach their own services and published ports, but get no raw socket', async () => {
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
    const expectApart = async () => {
      await Promise.all([
        lostEchoes(preview.view.netns, neighbour.shared, [1]),
        lostEchoes(neighbour.view.netns, preview.shared, [1]),
      ]);
      expect([...(await preview.arrivals()), ...(await neighbour.arrivals())]).toEqual([]);
    };
    await swarm.manager.swarmd.stop();
    await worker.swarmd.kill();
    for (const pid of worker.networkPids()) process.kill(pid, 'SIGKILL');
    await Promise.all([expectApart(), worker.swarmd.start()]);
    await eventually(
      async () => expect(await preview.view.output('wget -qO- http://api:8080')).toContain('pr1_api'),
      HEAVY,
    );
    await expectApart();
    await eventually(expectServed, HEAVY);
  });
});
