import { connect, type Socket } from 'node:net';
import { fileURLToPath } from 'node:url';

import { afterAll, beforeAll, describe, expect, it } from 'vitest';

import { runCommand, type DockerCli } from '../../support/engines/docker-cli.js';
import { NO_FIREWALL, type Dockerd } from '../../support/engines/dockerd.js';
import { startEngines } from '../../support/engines/engines.js';
import { useLab } from '../../support/lab/lab.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { BRISK, nodeIs, SHORT_HEARTBEAT, tasksOf } from '../../support/lab/swarm.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { waitFor } from '../../support/lab/wait.js';

const SWARMCTL = fileURLToPath(new URL('../../../bin/swarmctl', import.meta.url));

/** Prints ten numbered lines, alternating between the two streams, then runs `after`. */
const TALK = (after: string): readonly string[] => [
  'sh',
  '-c',
  `for i in 0 1 2 3 4; do echo "out $i"; sleep 0.1; echo "err $i" >&2; sleep 0.1; done; ${after}`,
];

interface Place {
  readonly name: string;
  /** The manager for creating services and reading their logs. */
  readonly manager: string;
  readonly node: string;
}

requires({ root: true, dockerd: true, netns: true, cli: true })('the logs of services', () => {
  const lab = useLab(NO_FIREWALL);
  const clis = installedClis();
  const managers = new Map<string, DockerCli[]>();
  const places: readonly Place[] = [
    { name: 'a stock engine in a stock swarm', manager: 'stock', node: 'stock' },
    { name: 'a stock engine as our worker', manager: 'ours', node: 'worker' },
    { name: 'our docker executor', manager: 'ours', node: 'ours' },
    { name: 'our process executor', manager: 'ours', node: 'processes' },
  ];
  let ours: Swarmd;
  let worker: Dockerd;
  let processes: Swarmd;
  const cli = (manager: string): DockerCli => managers.get(manager)?.[0] as DockerCli;

  beforeAll(async () => {
    const network = await lab.network();
    const [stock, joined, bare] = await startEngines(lab, network, ['stock', 'worker', 'bare']);
    worker = joined.dockerd;
    managers.set(
      'stock',
      clis.map(({ path }) => lab.cli(path, stock.dockerd)),
    );
    await cli('stock').ok(['swarm', 'init', '--advertise-addr', stock.namespace.address]);
    ours = lab.swarmd('ours', { executor: 'docker', args: ['--engine-addr', `unix://${bare.dockerd.socketPath}`] });
    processes = lab.swarmd('processes');
    await ours.start();
    await processes.start();
    managers.set(
      'ours',
      clis.map(({ path }) => lab.cli(path, ours)),
    );
    const flags = await lab.initFlags(network.address);
    await cli('ours').ok(['swarm', 'init', ...flags]);
    const token = await cli('ours').ok(['swarm', 'join-token', '--quiet', 'worker']);
    for (const engine of [joined.dockerd, processes]) {
      const own = lab.cli(clis[0]?.path ?? '', engine);
      await own.ok(['swarm', 'join', '--token', token, '--advertise-addr', network.address, flags.at(-1) ?? '']);
    }
    for (const name of ['worker', 'processes']) await nodeIs(cli('ours'), name, 'Ready');
  });

  afterAll(async () => {
    for (const [cliOf] of managers.values()) {
      const services = (await cliOf?.lines(['service', 'ls', '--quiet'])) ?? [];
      if (services.length > 0) await cliOf?.ok(['service', 'rm', ...services]);
    }
  });

  /** Creates a service and waits until this many tasks have reached a state. */
  async function talks(manager: string, name: string, state: RegExp, count: number, ...rest: readonly string[]) {
    const docker = cli(manager);
    const create = ['service', 'create', '--detach', '--name', name, '--network', 'host'];
    await docker.ok([...create, ...BRISK, ...rest]);
    await waitFor(`tasks of ${name}`, async () => {
      const tasks = await tasksOf(docker, name);
      if (tasks.filter((task) => state.test(task.CurrentState)).length >= count) return true;
      throw new Error(JSON.stringify(tasks));
    });
    return tasksOf(docker, name);
  }

  /** Waits until the output of {@link TALK} has this many lines in the log. */
  async function hasSaid({ engine }: DockerCli, service: string, count: number): Promise<void> {
    const probe = async (): Promise<boolean> => {
      const { text } = await engine.request('GET', `/services/${service}/logs?stdout=1&stderr=1`);
      return text.match(/(out|err) \d/g)?.length === count;
    };
    await waitFor(`${count} lines of ${service}`, probe);
  }

  /** Waits for this many log lines. Collecting the output takes a moment. */
  function lines(docker: DockerCli, args: readonly string[], count: number): Promise<readonly string[]> {
    return waitFor(`${count} lines of ${args.join(' ')}`, async () => {
      const { stdout, stderr } = await docker.run(['service', 'logs', ...args]);
      const found = `${stdout}${stderr}`.split('\n').filter((line) => line !== '');
      if (found.length === count) return found;
      throw new Error(JSON.stringify(found));
    });
  }

  describe.each(places)('on $name', ({ manager, node }) => {
    const here = ['--constraint', `node.hostname==${node}`];
    const service = `talker-${node}`;

    it('are read by both CLIs: complete, with --tail, of one task, with times and details', async () => {
      const tasks = await talks(
        manager,
        service,
        /^Running/,
        2,
        '--replicas',
        '2',
        ...here,
        'busybox',
        ...TALK('sleep 1000'),
      );
      await hasSaid(cli(manager), service, 20);
      for (const docker of managers.get(manager) ?? []) {
        const all = await lines(docker, ['--raw', service], 20);
        expect(all.filter((line) => line === 'out 4')).toHaveLength(2);
        expect(await lines(docker, ['--raw', '--tail', '0', service], 0)).toEqual([]);
        const last = await lines(docker, ['--raw', '--tail', '2', service], 4);
        expect([...last].sort()).toEqual(['err 4', 'err 4', 'out 4', 'out 4']);
        expect(await lines(docker, ['--raw', tasks[0]?.ID ?? ''], 10)).toHaveLength(10);
        expect(await lines(docker, ['--raw', '--tail', '1', tasks[0]?.ID ?? ''], 1)).toEqual(['err 4']);
        expect(await lines(docker, ['--raw', '--since', '1h', service], 20)).toHaveLength(20);
        expect(
          await lines(docker, ['--raw', '--since', new Date(Date.now() + 60_000).toISOString(), service], 0),
        ).toEqual([]);
        const [named] = await lines(docker, ['--no-trunc', '--tail', '1', service], 2);
        expect(named).toMatch(new RegExp(`^${service}\\.[12]\\.[0-9a-z]{25}@${node}\\s+\\| err 4$`));
        for (const line of await lines(docker, ['--raw', '--timestamps', service], 20)) {
          expect(line).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z (out|err) \d$/);
        }
        const [detailed] = await lines(docker, ['--details', '--tail', '1', service], 2);
        expect(detailed).toMatch(/\|.* err 4$/);
      }
    });

    it('are followed until the reader leaves', async () => {
      const name = `follow-${node}`;
      const talk = ['sh', '-c', 'i=0; while :; do i=$((i+1)); echo "line $i"; sleep 0.1; done'];
      await talks(manager, name, /^Running/, 1, ...here, 'busybox', ...talk);
      const follower = lab.keep(
        cli(manager).background(`follower-${node}`, ['service', 'logs', '-f', '--raw', '--tail', '1', name]),
      );
      follower.start();
      await waitFor('followed lines', () => follower.output.split('\n').length > 8);
      const numbers = [...follower.output.matchAll(/line (\d+)/g)].map(([, number]) => Number(number));
      expect(numbers).toEqual(numbers.map((_, at) => (numbers[0] ?? 0) + at));
      await follower.stop();
      await cli(manager).ok(['service', 'rm', name]);
    });

    it('are kept as long as their tasks, even after these have ended', async () => {
      const name = `ended-${node}`;
      await talks(
        manager,
        name,
        /^(Complete|Shutdown)/,
        1,
        '--restart-condition',
        'none',
        ...here,
        'busybox',
        ...TALK('exit 0'),
      );
      expect(await lines(cli(manager), ['--raw', name], 10)).toContain('out 0');
    });
  });

  it('continue for a follower when the agent restarts, without repeated lines', async () => {
    const talk = ['sh', '-c', 'i=0; while :; do i=$((i+1)); echo "line $i"; sleep 0.1; done'];
    await talks('ours', 'steady', /^Running/, 1, '--constraint', 'node.hostname==processes', 'busybox', ...talk);
    const follower = lab.keep(cli('ours').background('steady follower', ['service', 'logs', '-f', '--raw', 'steady']));
    follower.start();
    const numbers = (): readonly number[] =>
      [...follower.output.matchAll(/line (\d+)\n/g)].map(([, number]) => Number(number));
    await waitFor('followed lines', () => numbers().length > 10);
    await processes.kill();
    await processes.start();
    const before = numbers().length;
    await waitFor('lines after the restart', () => numbers().length > before + 20);
    expect(numbers()).toEqual(numbers().map((_, at) => at + 1));
    await follower.stop();
    await cli('ours').ok(['service', 'rm', 'steady']);
  });

  it('can be limited to one stream in the API, and include details', async () => {
    for (const { manager, node } of places.filter((place) => place.manager === 'ours')) {
      const only = await ours.engine.request('GET', `/services/talker-${node}/logs?stderr=1`);
      expect([manager, only.text.match(/err \d/g)?.length, only.text.match(/out/g)]).toEqual([manager, 10, null]);
      const details = await ours.engine.request('GET', `/services/talker-${node}/logs?stderr=1&tail=1&details=1`);
      expect(details.text).toMatch(
        /com\.docker\.swarm\.node\.id=\w{25},com\.docker\.swarm\.service\.id=\w{25},com\.docker\.swarm\.task\.id=\w{25} err 4/,
      );
    }
  });

  it('are shown by swarmctl too', async () => {
    const logs = (...args: readonly string[]) =>
      runCommand(SWARMCTL, ['-s', ours.controlSocket, 'service', 'logs', ...args]);
    for (const node of ['worker', 'ours', 'processes']) {
      const { code, stdout, stderr } = await logs(`talker-${node}`, '--tail', '2');
      expect([code, stdout.match(/❯ out 4/g)?.length, stderr.match(/❯ err 4/g)?.length]).toEqual([0, 2, 2]);
    }
  });

  it('of many services are delivered even if one client does not read', async () => {
    // More than all buffers on the way hold.
    const flood = ['sh', '-c', `busybox yes ${'0123456789'.repeat(100)} | busybox head -c 8000000; exec sleep 1000`];
    const names = ['worker', 'ours', 'processes'].map((node) => [`flood-${node}`, node] as const);
    for (const [name, node] of names) {
      await talks('ours', name, /^Running/, 1, '--constraint', `node.hostname==${node}`, 'busybox', ...flood);
    }
    const stuck = await Promise.all(
      names.map(([name]) => unread(ours.socketPath, `/services/${name}/logs?stdout=1&follow=1`)),
    );
    try {
      for (let round = 0; round < 3; round++) {
        const read = await Promise.all(
          ['worker', 'ours', 'processes'].map((node) => lines(cli('ours'), ['--raw', `talker-${node}`], 20)),
        );
        expect(read.map((found) => found.length)).toEqual([20, 20, 20]);
      }
      const states = await cli('ours').lines(['node', 'ls', '--format', '{{.Status}}']);
      expect(states).toEqual(['Ready', 'Ready', 'Ready']);
    } finally {
      for (const socket of stuck) socket.destroy();
      await cli('ours').ok(['service', 'rm', ...names.map(([name]) => name)]);
    }
  });

  it('of an unreachable node are reported as missing, and the others are delivered', async () => {
    await cli('ours').ok(['swarm', 'update', ...SHORT_HEARTBEAT]);
    const id = await cli('ours').ok(['node', 'inspect', '--format', '{{.ID}}', 'worker']);
    await talks('ours', 'everywhere', /^Running/, 3, '--mode', 'global', 'busybox', ...TALK('sleep 1000'));
    await hasSaid(cli('ours'), 'everywhere', 30);
    await lines(cli('ours'), ['--raw', 'everywhere'], 30);
    await worker.kill();
    for (const docker of managers.get('ours') ?? []) {
      const { code, stdout, stderr } = await waitFor('the node to be missed', async () => {
        const outcome = await docker.run(['service', 'logs', '--raw', 'everywhere']);
        return outcome.code !== 0 && outcome;
      });
      expect([code, stdout.match(/out/g)?.length]).toEqual([1, 10]);
      expect(stderr).toContain(
        `warning: incomplete log stream. some logs could not be retrieved for the following reasons: node ${id} is not available`,
      );
    }
    const { code, stdout, stderr } = await runCommand(SWARMCTL, [
      '-s',
      ours.controlSocket,
      'service',
      'logs',
      'everywhere',
    ]);
    expect([code, stdout.match(/❯ out/g)?.length]).toEqual([1, 10]);
    expect(stderr).toContain(`node ${id} is not available`);
  });
});

/** Sends a request without ever reading the response. */
async function unread(socketPath: string, path: string): Promise<Socket> {
  const socket = connect(socketPath);
  socket.pause();
  await new Promise<void>((resolve, reject) => socket.once('connect', resolve).once('error', reject));
  socket.write(`GET ${path} HTTP/1.1\r\nHost: docker\r\n\r\n`);
  return socket;
}
