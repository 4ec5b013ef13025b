import { symlink } from 'node:fs/promises';
import { Agent } from 'node:http';
import { connect } from 'node:net';

import { io } from 'socket.io-client';
import { beforeAll, expect, onTestFinished } from 'vitest';

import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { eventually } from '../../support/networks/probes.js';
import { ask, failedPosts, sharesOfTasks, type Door } from '../../support/proxy/proxy-clients.js';
import { PROXY_LAB, ProxyLab, swarmdAsking } from '../../support/proxy/proxy-lab.js';
import { REPOSITORY } from '../../support/runner/repository.js';
import { requires } from '../../support/runner/requirements.js';
import { containersOf, converged } from '../../support/lab/swarm.js';
import { HEAVY, TIMEOUT_MS } from '../../support/runner/time-limits.js';
import { installEarlier } from '../../support/traffic/builds.js';
import type { Host } from '../../support/traffic/host.js';

const HOST = 'com.swarmkit.host';
const SHOP = 'http://shop.test';
const CLIENTS = 20;

requires({ ...PROXY_LAB, earlierRelease: true })('replicas behind the proxy on three nodes', () => {
  const lab = useLab();
  const step = useSteps();
  let swarm: ProxyLab;

  const hostAt = (at: number) => swarm.hosts[at % swarm.hosts.length] as Host;
  const doors = (): readonly Door[] => swarm.hosts.map(({ namespace: { address } }) => ({ address, ca: '' }));
  const doctor = async () => (await swarm.trySwarmctl('cluster doctor --json')).stdout;
  const expectNoLoss = async (what: string, work: () => Promise<unknown>) =>
    expect(await failedPosts(what, doors(), SHOP, work)).toEqual([]);
  /** Each node sends its connections to the three proxies in turn. */
  const expectServing = (tasks: number) =>
    eventually(async () => {
      const shares = await Promise.all(swarm.hosts.map(() => sharesOfTasks(doors()[0] as Door, SHOP, 12, 100)));
      expect(shares.map((ofProxy) => ofProxy.filter((share) => share >= 0.25).length)).toEqual([tasks, tasks, tasks]);
    }, HEAVY);
  const untilContainers = (count: number, hosts: readonly Host[] = swarm.hosts) =>
    eventually(async () => {
      const containers = await Promise.all(hosts.map(({ docker }) => containersOf(docker, 'shop')));
      expect(containers.flat()).toHaveLength(count);
    }, HEAVY);

  async function upgrade(host: Host): Promise<void> {
    host.install(await swarmdAsking(swarm.lan.address, lab.makeDirectory()));
    await host.swarmd.stop();
    await host.swarmd.start();
    await eventually(async () => expect(await swarm.swarmctl('proxy status')).toContain('Nodes: n1, n2, n3\n'), HEAVY);
  }

  async function replicas() {
    const format = '{{.State.Pid}} {{index .Config.Labels "com.docker.swarm.task.name"}}';
    const found = [];
    for (const { docker } of swarm.hosts) {
      for (const { ID } of await containersOf(docker, 'shop')) {
        const [pid, name] = (await docker.ok(['inspect', '--format', format, ID])).split(' ');
        found.push({ pid: Number(pid), name });
      }
    }
    return found;
  }

  beforeAll(async () => {
    swarm = await ProxyLab.start(lab, ['manager', 'worker', 'worker'], [], await installEarlier(lab));
    await swarm.enable();
    await swarm.createSite('shop', `-l ${HOST}=shop.test:8080 -l ${HOST}.https=false`, 3);
    await eventually(async () => expect(await swarm.swarmctl('proxy status')).toContain('Nodes: n1, n2, n3\n'), HEAVY);
  }, STEP_TIMEOUT_MS);

  step('lose no request in the upgrade from the previous release, nor in an update halfway through it', async () => {
    const proxies = () => swarm.docker('service ps --quiet swarm-proxy');
    const before = await proxies();
    await expectNoLoss('an upgrade of a worker and the leader', () =>
      upgrade(hostAt(1)).then(() => upgrade(hostAt(0))),
    );
    await expectNoLoss('an update with a node of the previous release', () =>
      swarm.swarmctl('service update shop --force'),
    );
    await expectNoLoss('the upgrade of the last node', () => upgrade(hostAt(2)));
    expect(await proxies()).toBe(before);
  });

  step('each get a quarter of ten requests a second, or more', () => expectServing(3));

  step('lose no request in a release with a new port, in its rollback, or if it fails', async () => {
    const release = `service update shop --label-add ${HOST}=shop.test:9090 --env-add PORT=9090`;
    await expectNoLoss('a changed port', () => swarm.swarmctl(release));
    await expectNoLoss('a rollback', () => swarm.swarmctl('service rollback shop'));
    await expectNoLoss('a failed release', async () => {
      expect((await swarm.trySwarmctl(`${release}x`)).code).toBe(1);
      expect(await swarm.swarmctl('proxy status')).not.toContain('refuses');
      await swarm.swarmctl('service rollback shop');
    });
    await untilContainers(3);
  });

  step('leave the rotation while they fail or hang, and return', async () => {
    const [broken = expect.unreachable(), hung = expect.unreachable()] = await replicas();
    process.kill(broken.pid, 'SIGUSR2');
    process.kill(hung.pid, 'SIGSTOP');
    await eventually(async () => {
      await Promise.allSettled(doors().map((door) => ask(door, SHOP, { signal: AbortSignal.timeout(3_000) })));
      const findings = await doctor();
      expect(findings).toMatch(new RegExp(`task ${broken.name} on n. answers 500`));
      expect(findings).toMatch(new RegExp(`task ${hung.name} on n. does not answer`));
    }, HEAVY);
    await expectServing(1);
    process.kill(broken.pid, 'SIGUSR2');
    process.kill(hung.pid, 'SIGCONT');
    await expectServing(3);
    await eventually(async () => expect(await doctor()).not.toContain('replica-failing'));
  });

  step('keep the sessions of Socket.IO clients that change nodes with every request', async () => {
    // The path of the repository may contain a space.
    const modules = `${lab.makeDirectory()}/modules`;
    await symlink(`${REPOSITORY}/node_modules`, modules);
    const mount = `--mount type=bind,source=${modules},target=/node_modules,readonly`;
    await swarm.createSite('chat', `${mount} -l ${HOST}=chat.test:8080 -l ${HOST}.https=false`, 3, 'chat');
    await swarm.swarmctl(`service update chat --label-add ${HOST}.sticky=true`);
    let turn = 0;
    const agent = Object.assign(new Agent(), { createConnection: () => connect(80, hostAt(turn++).namespace.address) });
    const transportOptions = { polling: { agent }, websocket: { agent } };
    const options = { transportOptions, withCredentials: true, reconnection: false, forceNew: true };
    const clients = Array.from({ length: CLIENTS }, () => io('http://chat.test', options));
    onTestFinished(() => clients.forEach((client) => client.close()));
    const tasks = () =>
      Promise.all(clients.map((client): Promise<unknown> => client.timeout(TIMEOUT_MS).emitWithAck('who')));
    const first = await tasks();
    expect(new Set(first).size).toBe(3);
    await eventually(async () => {
      expect(clients.filter((client) => client.io.engine.transport.name === 'websocket')).toHaveLength(CLIENTS);
    });
    expect(await tasks()).toEqual(first);
    await swarm.docker('service rm chat');
  });

  step('lose no request in a scale-down or a drain', async () => {
    await expectNoLoss('a scale-down', () => swarm.swarmctl('service scale shop=2').then(() => untilContainers(2)));
    await swarm.swarmctl('service scale shop=3');
    // The drain also stops the node's proxy, which may reset a client's kept connection.
    const failures = await failedPosts('a drain', doors(), SHOP, async () => {
      await swarm.swarmctl('node drain n3 --now');
      await untilContainers(0, [hostAt(2)]);
      await converged(swarm.manager.docker, 'shop', 3, HEAVY);
    });
    expect(failures.filter(({ isKept, error = '' }) => !isKept || !/ECONNRESET|EPIPE|hang up/.test(error))).toEqual([]);
  });

  step('are avoided after a crash, although no leader sends new routes', async () => {
    const [lost = expect.unreachable()] = await replicas();
    await swarm.manager.swarmd.stop();
    process.kill(lost.pid, 'SIGKILL');
    await expectServing(2);
  });
});
