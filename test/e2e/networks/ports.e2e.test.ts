import { beforeAll, describe, expect, it } from 'vitest';

import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import {
  addSwarmd,
  inside,
  joinWorker,
  MACHINES,
  startMachine,
  viewFrom,
  type Machine,
  type OurMachine,
} from '../../support/installation/machines.js';
import type { TestNetwork } from '../../support/lab/network.js';
import { eventually, OUTSIDE, type Viewpoint } from '../../support/networks/probes.js';
import { Program } from '../../support/lab/program.js';
import { requires } from '../../support/runner/requirements.js';
import { remainsOf } from '../../support/runner/scratch.js';
import { BRISK, converged, runningTasks } from '../../support/lab/swarm.js';
import { swarmctlInside } from '../../support/lab/swarmctl.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { Application, SCRIPTS } from '../../support/traffic/application.js';

const KEEP = 'com.swarmkit.client-ip=keep';
/** Its registry refuses at once. */
const IMAGE = '127.0.0.1:1/busybox';
const STRICT = 'echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter';
/** The address of a node in the ingress network. */
const REWRITTEN = /^10\.0\.0\.\d\d?$/;

requires(MACHINES)('ports', () => {
  const lab = useLab();
  let lan: TestNetwork;
  let application: Application;
  /** The worker has the machine's engine, which may be as old as 20.10. */
  let manager: OurMachine;
  let worker: OurMachine;

  const docker = (command: string): Promise<string> => manager.docker.ok(words(command));
  const swarmctl = async (command: string): Promise<string> =>
    words((await swarmctlInside(words(`--socket ${manager.swarmd.controlSocket} ${command}`))).stdout).join(' ');
  const createMirror = (name: string, flags: string): Promise<string> =>
    manager.docker.ok([
      ...words(`service create --detach --no-resolve-image --name ${name} --update-order start-first ${flags}`),
      ...words('--restart-delay 1s --health-interval 2s --health-retries 100 --health-cmd'),
      'test -e /tmp/ready',
      ...BRISK,
      ...application.container('mirror', IMAGE),
    ]);
  /** Waits until the old containers are gone too. */
  const update = async (name: string, flags: string): Promise<void> => {
    const old = (await runningTasks(manager.docker, name)).map(({ ID }) => ID);
    await docker(`service update --detach --no-resolve-image ${flags} ${name}`);
    await eventually(async () => {
      for (const id of old)
        expect(await manager.docker.engine.json('GET', `/tasks/${id}`)).toMatchObject({
          Status: { State: 'shutdown' },
        });
    }, HEAVY);
    await converged(manager.docker, name, old.length);
  };

  beforeAll(async () => {
    [lan, application] = await Promise.all([lab.network(), Application.install(lab)]);
    const start = async (name: string, options = {}) => addSwarmd(lab, await startMachine(lab, lan, name, options));
    [manager, worker] = await Promise.all([start('manager'), start('worker', { engine: 'machine' })]);
    for (const { view, engine } of [manager, worker]) {
      await view.run(STRICT);
      await engine.ok(['tag', 'busybox', IMAGE]);
    }
    await docker(`swarm init --advertise-addr ${manager.address} --dispatcher-heartbeat 1m`);
    await joinWorker(manager, worker);
    await docker('network create --driver overlay --subnet 10.0.9.0/24 blue');
  });

  describe('on one address', () => {
    const publish = (name: string, ports: string, flags: string) =>
      createMirror(name, `--container-label com.swarmkit.publish=${ports} ${flags}`);
    const ANSWER = [expect.stringMatching(/^[\d.]+$/)];

    beforeAll(async () => {
      await createMirror('admin', '--mode global --publish 8080:80');
      await publish('db', '127.0.0.1:5432:80', '--network blue --constraint node.hostname==worker');
      await Promise.all([converged(manager.docker, 'admin', 2), converged(manager.docker, 'db', 1)]);
    });

    it('take the place of a port in the routing mesh, task by task', async () => {
      await expectAnswers(OUTSIDE, [`tcp ${worker.address} 8080`], ANSWER);
      const ports = `127.0.0.1:8080:80,[::1]:8080:80,${lan.address}/24:9099-9100:79-80/udp`;
      await update('admin', `--publish-rm 80 --container-label-add com.swarmkit.publish=${ports}`);
    });

    it("answer at that address of the task's node, and at no other", async () => {
      for (const { view, address } of [manager, worker]) {
        for (const host of ['127.0.0.1', '::1']) await expectAnswers(view, [`tcp ${host} 8080`], ANSWER);
        await expectAnswers(OUTSIDE, [`udp ${address} 9100`], [lan.address]);
        await expectAnswers(OUTSIDE, [`tcp ${address} 8080`, `tcp ${address} 5432`], ['ECONNREFUSED']);
      }
      await expectAnswers(worker.view, ['tcp 127.0.0.1 5432'], ANSWER);
      await expectAnswers(manager.view, ['tcp 127.0.0.1 5432', 'udp 127.0.0.1 9100'], ['ECONNREFUSED']);
      expect(await swarmctl('service ps db')).toContain('127.0.0.1:5432->80/tcp');
    });

    it('stay closed to a neighbour that routes through the node, also after their rules were removed', async () => {
      const neighbour = viewFrom((await lan.namespace()).name);
      await neighbour.run(`ip address flush dev lo; ip route add default via ${worker.address}
        echo 1 >/proc/sys/net/ipv4/conf/all/route_localnet`);
      await worker.view.run('nft delete table inet swarmkit-ts-private');
      await eventually(async () => expect(await worker.view.run('nft list tables')).toContain('swarmkit-ts-private'));
      const targets = ['tcp 127.0.0.1 8080'];
      for (const name of ['admin', 'db']) {
        const addresses = await (await inside(worker, name)).run('ip -4 address');
        targets.push(`tcp ${/inet (172[\d.]+)/.exec(addresses)?.[1]} 80`);
      }
      for (const target of targets) await expectAnswers(worker.view, [target], ANSWER);
      await expectAnswers(neighbour, [`udp ${worker.address} 9100`], ANSWER);
      const answers = await Promise.all(targets.map((target) => ask(neighbour, [target])));
      expect(answers.flat()).toEqual(targets.map((target) => `nothing from ${target}`));
    });

    it('let a start-first update finish on their only node', async () => {
      await update('db', '--force');
      await expectAnswers(worker.view, ['tcp 127.0.0.1 5432'], ANSWER);
    });

    it('reject the task until the node has the address', async () => {
      await publish('vpn', '10.8.0.0/24:8081:80', '--constraint node.hostname==manager');
      await eventually(async () =>
        expect(await docker('service ps --no-trunc vpn')).toContain('this node has no address in 10.8.0.0/24'),
      );
      await manager.view.run('ip address add 10.8.0.7/24 dev eth0');
      await expectAnswers(manager.view, ['tcp 10.8.0.7 8081'], ANSWER);
    });

    it('leave no rules behind', async () => {
      await docker('service rm admin db vpn');
      for (const { view } of [manager, worker]) {
        await eventually(async () => expect(await view.run('nft list tables')).not.toContain('swarmkit-ts-private'));
      }
    });
  });

  describe("that keep the client's address", () => {
    const through = (...nodes: readonly Pick<Machine, 'address'>[]): readonly string[] =>
      nodes.flatMap(({ address }) => [
        `tcp ${address} 8000`,
        `tcp ${address} 8001`,
        `udp ${address} 8000`,
        `udp ${address} 8000`,
      ]);
    const expectKept = (...nodes: readonly Machine[]) => expectAnswers(OUTSIDE, through(...nodes), [lan.address]);
    const expectRewritten = (from: Viewpoint, targets: readonly string[]) =>
      expectAnswers(from, targets, [expect.stringMatching(REWRITTEN)]);
    const answersDuring = async (firstPort: number, work: () => Promise<void>): Promise<readonly string[]> => {
      const args = [`${SCRIPTS}/mirror-client.mjs`, `${firstPort}`, ...through(manager, worker)];
      const client = lab.keepKilled(new Program({ name: 'client', command: process.execPath, args }));
      client.start();
      await client.waitForOutput(/asking/);
      await work();
      process.kill(client.pid, 'SIGTERM');
      return JSON.parse((await client.waitForOutput(/\[.*\]/))[0]) as string[];
    };

    beforeAll(async () => {
      const ports = '--publish 8000:80 --publish 8001:80 --publish 8000:80/udp';
      const flags =
        '--mode global --constraint node.hostname!=late --network blue --sysctl net.ipv4.conf.all.rp_filter=1';
      await createMirror('edge', `--container-label ${KEEP} ${ports} ${flags}`);
      await converged(manager.docker, 'edge', 2);
    });

    it('show it through every node, even if the client uses one port for all', async () => {
      await expectKept(manager, worker);
    });

    it('serve clients on a node and in its containers', async () => {
      for (const [own, other] of [
        [manager, worker],
        [worker, manager],
      ] as const) {
        const container = await inside(own, 'edge');
        await expectAnswers(own.view, through(own, other), [own.address]);
        await expectAnswers(container, through(other), [own.address]);
        await expectRewritten(own.view, through({ address: '127.0.0.1' }));
        await expectRewritten(container, through(own));
      }
      await worker.engine.ok(words('run --detach --stop-timeout 0 --name plain busybox sleep 1000'));
      await expectRewritten(await inside(worker, 'plain'), through(worker));
    });

    it.for(['10.0.0.200', '10.0.9.200'])("rewrite %s, which lies in one of the task's networks", async (address) => {
      const client = viewFrom((await lan.namespace()).name);
      await client.run(
        `ip address flush dev eth0; ip address add ${address} dev eth0; ip route add ${worker.address} dev eth0`,
      );
      await worker.view.run(`ip route add ${address} dev eth0`);
      await expectRewritten(client, through(worker));
    });

    it('show it in every request during an update', async () => {
      expect(await answersDuring(1_024, () => update('edge', '--force --update-parallelism 0'))).toEqual([lan.address]);
    });

    it('answer every request while the label goes and returns', async () => {
      const answers = await answersDuring(12_000, async () => {
        await update('edge', '--container-label-rm com.swarmkit.client-ip');
        await expectRewritten(OUTSIDE, through(worker));
        await update('edge', `--container-label-add ${KEEP} --update-parallelism 1`);
      });
      expect(answers.filter((answer) => !REWRITTEN.test(answer))).toEqual([lan.address]);
      await expectKept(manager, worker);
    });

    it('get their rules back from a new network process', async () => {
      await (await inside(worker, 'edge')).run('nft delete table ip swarmkit-ts-clients; ip rule delete priority 53');
      for (const { pid, command } of remainsOf(lab.directory).processes) {
        if (command.includes('swarmd-network') && command.includes(worker.swarmd.stateDir))
          process.kill(pid, 'SIGKILL');
      }
      await eventually(async () =>
        expect(await (await inside(worker, 'edge')).run('nft list tables')).toContain('swarmkit-ts-clients'),
      );
      await expectKept(manager, worker);
    });

    it('show it through a node that joins later, and forget that node when it leaves', async () => {
      const late = await addSwarmd(lab, await startMachine(lab, lan, 'late'));
      await joinWorker(manager, late);
      await expectKept(late, manager, worker);
      await late.docker.ok(words('swarm leave'));
      const task = await inside(manager, 'edge');
      await eventually(async () => expect((await task.run('ip rule')).match(/fwmark/g)).toHaveLength(2));
    });

    it('are known to a stock node, which gets no task and is named in a finding', async () => {
      const stock = await startMachine(lab, lan, 'stock');
      await joinWorker(manager, stock);
      await eventually(async () => {
        expect((await stock.engine.ok(words('network inspect --verbose ingress'))).match(/"edge\./g)).toHaveLength(2);
      });
      await eventually(async () =>
        expect(await swarmctl('cluster doctor --verbose')).toContain('clients that connect through stock'),
      );
      expect(await docker('service ps edge')).not.toContain('stock');
    });
  });
});

/** The different answers. */
async function ask({ netns }: Viewpoint, targets: readonly string[]): Promise<unknown> {
  const args = [`--net=${netns}`, process.execPath, `${SCRIPTS}/mirror-client.mjs`, 'once', ...targets];
  return JSON.parse((await runCommand('nsenter', args)).stdout);
}

function expectAnswers(from: Viewpoint, targets: readonly string[], answers: readonly unknown[]): Promise<void> {
  return eventually(async () => expect(await ask(from, targets), targets.join()).toEqual(answers));
}
