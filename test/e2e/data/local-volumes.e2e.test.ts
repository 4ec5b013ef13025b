import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { connect, createServer, type AddressInfo } from 'node:net';

import { afterAll, beforeAll, expect, it } from 'vitest';

import { standbyName } from '../../../src/features/data/model/restore-volumes.js';
import { words, type DockerCli } from '../../support/engines/docker-cli.js';
import { NO_FIREWALL, type Dockerd, type DockerdOptions } from '../../support/engines/dockerd.js';
import { useLab } from '../../support/lab/lab.js';
import type { TestNetwork } from '../../support/lab/network.js';
import type { Program } from '../../support/lab/program.js';
import { REPOSITORY } from '../../support/runner/repository.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { throttle } from '../../support/traffic/throttle.js';
import { converged, nodeIs, nodes, tasksOf } from '../../support/lab/swarm.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { shell } from '../../support/traffic/shell.js';
import { waitFor } from '../../support/lab/wait.js';

const WAIT_LIMIT = { timeoutMs: 120_000 };

/** Only w1 has it, and nothing listens at its registry. */
const IMAGE = '127.0.0.1:1/shop/db:1';

const STACK = `version: "3.8"
services:
  db:
    image: ${IMAGE}
    command: sleep 3600
    stop_grace_period: 0s
    networks: [host]
    volumes: ["pg:/pg"]
    deploy:
      labels: {com.swarmkit.data: stay}
      restart_policy: {delay: 0s}
networks: {host: {external: true}}
volumes: {pg: {labels: {com.swarmkit.standby: "off"}}}
`;

const WRITE = `cd "$root"; mkdir base empty; head -c 20M /dev/urandom >base/table; ln base/table hard; mkfifo pipe
  ln -s base/table soft; ln -s /nowhere dangling; echo a >"grüße und so"; echo b >$'\\xe4'; echo c >.wh.x
  echo d >base/$(printf 'long%.0s' {1..60}); echo e >tool; chown -R 999:998 .; chown -h 33:0 soft
  chown 3000000:5 tool; chmod 4751 tool; chmod 1777 empty; chmod 700 .; find . -exec touch -h -d @1600000000 {} +`;

const LIST = `cd "$root"; { find . -printf '%p %y %m %U:%G %n %Ts %l\\n'; find . -type f -exec sha1sum {} +; } | sort`;

interface Host {
  readonly name: string;
  readonly address: string;
  readonly netns: string;
  readonly swarmd: Swarmd;
  readonly docker: DockerCli;
}

type EngineHost = Host & { readonly dockerd: Dockerd };

requires({ root: true, dockerd: true, netns: true, cli: true })('a service that stays with its data', () => {
  const lab = useLab([...NO_FIREWALL, '--bridge=none']);
  const cli = installedClis().at(-1)?.path ?? '';
  const relays: ReturnType<typeof createServer>[] = [];
  let network: TestNetwork;
  let managers: readonly Host[];
  /** `w1` has the newest engine, and `w2` the machine's. */
  let [w1, w2] = [] as unknown as [EngineHost, EngineHost];
  let stock: { readonly docker: DockerCli; readonly address: string };
  let docker: DockerCli;
  let swarmctl: DockerCli;
  let written = '';

  /** Over TCP, swarmd takes the engine for that of another machine. */
  async function relayTo({ socketPath }: Dockerd): Promise<string> {
    const relay = createServer({ allowHalfOpen: true }, (client) => {
      const engine = connect({ path: socketPath, allowHalfOpen: true });
      client.pipe(engine);
      for (const event of ['end', 'error']) client.on(event, () => engine.destroy());
      engine
        .on('error', () => client.end())
        .on('close', () => client.end())
        .pipe(client);
    });
    relays.push(relay);
    await once(relay.listen(0, network.address), 'listening');
    return `tcp://${network.address}:${(relay.address() as AddressInfo).port}`;
  }

  async function startHost(
    name: string,
    engine?: Pick<DockerdOptions, 'engine' | 'remapsUsers'>,
    isRemote = false,
  ): Promise<Host & { dockerd: Dockerd | undefined }> {
    const { name: netns, address } = await network.namespace();
    const dockerd = engine && (await lab.dockerd(name, { netns, ...engine }));
    const engineAddr = dockerd && (isRemote ? await relayTo(dockerd) : `unix://${dockerd.socketPath}`);
    const args = engineAddr ? ['--engine-addr', engineAddr, '--no-overlay-networks'] : [];
    const swarmd = lab.swarmd(name, { netns, executor: dockerd ? 'docker' : 'process', args });
    await swarmd.start();
    return { name, address, netns, swarmd, dockerd, docker: lab.cli(cli, swarmd) };
  }

  async function startStock(): Promise<typeof stock> {
    const { name: netns, address } = await network.namespace();
    return { address, docker: lab.cli(cli, await lab.dockerd('s1', { netns })) };
  }

  function callAt({ docker: own, swarmd }: Host): void {
    docker = own;
    swarmctl = lab.cli(`${REPOSITORY}/bin/swarmctl`, swarmd, { SWARM_SOCKET: swarmd.controlSocket });
  }

  const rootOn = ({ dockerd }: EngineHost, volume = 'shop_pg'): string =>
    `${dockerd.directory}/data/volumes/${volume}/_data`;
  const halfCopy = (): string => rootOn(w2, standbyName('shop_pg'));
  const filesOn = (host: EngineHost): Promise<string> => shell(LIST, { root: rootOn(host) });
  const volumesOn = (host: EngineHost) => lab.cli(cli, host.dockerd).lines(words('volume ls --quiet'));
  const deploy = () => docker.ok(words('stack deploy --resolve-image never -c - shop'), { stdin: STACK });

  async function restsOn({ name }: Host): Promise<void> {
    const isReady = async () =>
      new RegExp(`shop_pg +${name} +ready +shop_db`).test(await swarmctl.ok(words('data ls')));
    await waitFor(`the volume to be ready on ${name}`, isReady, WAIT_LIMIT);
    expect(await converged(docker, 'shop_db', 1, WAIT_LIMIT)).toMatchObject([{ Node: name }]);
    for (const worker of [w1, w2]) await nodeIs(docker, worker.name, 'Ready', WAIT_LIMIT);
  }

  /** Returns why a move was refused, before it stopped a task. */
  async function refusedAtOnce(to: string): Promise<string> {
    const ids = async () => (await tasksOf(docker, 'shop_db')).map(({ ID }) => ID);
    const before = await ids();
    const text = await swarmctl.refused(words(`data move shop_pg --to ${to}`));
    expect(await ids()).toEqual(before);
    return text;
  }

  /** Begins a move, and lets `disturb` act in the middle of the copy. Returns the output of the failed command. */
  async function disturbedMove(disturb: (command: Program) => Promise<unknown>, flags = ''): Promise<string> {
    const command = lab.keepKilled(swarmctl.background('move', words(`data move shop_pg --to w2 ${flags}`.trim())));
    {
      await using _ = await throttle(w1.netns);
      command.start();
      await waitFor(
        'a half copy',
        () => ['base/table', 'hard'].some((name) => existsSync(`${halfCopy()}/${name}`)),
        WAIT_LIMIT,
      );
      await disturb(command);
    }
    expect(await command.end(WAIT_LIMIT.timeoutMs)).not.toBe(0);
    await restsOn(w1);
    expect(await volumesOn(w2)).toEqual([]);
    return command.output;
  }

  beforeAll(async () => {
    network = await lab.network();
    [managers, w1, w2, stock] = await Promise.all([
      Promise.all(['m1', 'm2', 'm3'].map((name) => startHost(name))),
      startHost('w1', {}) as Promise<EngineHost>,
      startHost('w2', { engine: 'machine' }) as Promise<EngineHost>,
      startStock(),
    ]);
    const [first, ...others] = managers as [Host, ...Host[]];
    callAt(first);
    await docker.ok(words(`swarm init --advertise-addr ${first.address} --availability drain`));
    for (const other of others) await join(other.docker, 'manager', 'drain');
    await join(w1.docker, 'worker', 'active');
    await w1.docker.ok(words('create --name base --network none busybox true'));
    await w1.docker.ok(words(`commit base ${IMAGE}`));
    await deploy();
    await converged(docker, 'shop_db', 1, WAIT_LIMIT);
    await join(w2.docker, 'worker', 'active');
    await shell(WRITE, { root: rootOn(w1) });
    written = await filesOn(w1);
  }, 300_000);

  afterAll(() => {
    for (const relay of relays) relay.close();
  });

  async function join(client: DockerCli, role: string, availability: string): Promise<void> {
    const token = await docker.ok(words(`swarm join-token --quiet ${role}`));
    await client.ok(
      words(`swarm join --availability ${availability} --token ${token} ${managers[0]?.address}:2377`),
      WAIT_LIMIT,
    );
  }

  it('has a constraint that a stock leader follows, and that no deployment or plan notices', async () => {
    const pin = await docker.ok([
      'service',
      'inspect',
      '-f',
      '{{index .Spec.TaskTemplate.Placement.Constraints 0}}',
      'shop_db',
    ]);
    const [own, before] = [await w1.docker.ok(words('info -f {{.Swarm.NodeID}}')), await tasksOf(docker, 'shop_db')];
    expect(await swarmctl.ok(words('stack deploy --plan --verbose --compose-file - shop'), { stdin: STACK })).toContain(
      'service shop_db: stays as it is',
    );
    await deploy();
    await stock.docker.ok(words(`swarm init --advertise-addr ${stock.address}`));
    const here = pin.replace(own, await stock.docker.ok(words('info -f {{.Swarm.NodeID}}')));
    for (const [name, constraint] of Object.entries({ there: pin, here })) {
      await stock.docker.ok(
        words(`service create -d --no-resolve-image --name ${name} --constraint ${constraint} none true`),
      );
    }
    await waitFor(
      'a task on the pinned node',
      async () => (await tasksOf(stock.docker, 'here')).some(({ Node }) => Node === 's1'),
      WAIT_LIMIT,
    );
    await waitFor(
      'a refusal elsewhere',
      async () => (await tasksOf(stock.docker, 'there'))[0]?.Error.includes('constraints'),
      WAIT_LIMIT,
    );
    expect((await tasksOf(docker, 'shop_db')).map(({ ID }) => ID)).toEqual(before.map(({ ID }) => ID));
  });

  it('does not move to a stock worker', async () => {
    await stock.docker.ok(words('swarm leave --force'));
    await join(stock.docker, 'worker', 'active');
    await nodeIs(docker, 's1', 'Ready', WAIT_LIMIT);
    expect(await swarmctl.refused(words('data move shop_pg --to s1'))).toContain('s1 runs stock Docker');
  });

  it('starts nowhere else while its node is down', async () => {
    await docker.ok(words('swarm update --dispatcher-heartbeat 2s'));
    // The period of a session is set when it begins.
    const sessions = w1.swarmd.logged(/registered with a manager/).length;
    await w1.swarmd.kill();
    await w1.swarmd.start();
    await waitFor('a new session', () => w1.swarmd.logged(/registered with a manager/).length > sessions, WAIT_LIMIT);
    await w1.swarmd.kill();
    await docker.ok(words('swarm update --dispatcher-heartbeat 30s'));
    const why = async () =>
      (await swarmctl.ok(words('task why shop_db.1'))).includes('its volume shop_pg is on w1, which is down');
    await nodeIs(docker, 'w1', 'Down', WAIT_LIMIT);
    await waitFor('the reason', why, WAIT_LIMIT);
    await w1.swarmd.start();
    await restsOn(w1);
    expect((await tasksOf(docker, 'shop_db')).filter(({ Node }) => Node !== 'w1')).toEqual([]);
  });

  it('stays when the target has no room', async () => {
    const volumes = `${w2.dockerd.directory}/data/volumes`;
    await shell('mount -t tmpfs -o size=5M none "$volumes"', { volumes });
    expect(await refusedAtOnce('w2')).toMatch(/w2 has 5 MiB free, and the copy of shop_pg needs 53\.\d+ MiB/);
    expect(await swarmctl.refused(words('data move shop_pg --to w2 --ignore-room'), WAIT_LIMIT)).toMatch(
      /w2: .*no space left.*data stay on w1/s,
    );
    await restsOn(w1);
    expect(await volumesOn(w2)).toEqual([]);
    await shell('umount --lazy "$volumes"', { volumes });
  });

  it('has given the target the image, which that node may remove again', () => {
    expect(readFileSync(`${w2.swarmd.stateDir}/swarm/worker/images.json`, 'utf8')).toContain(IMAGE);
  });

  it('does not move to an engine that remaps users', async () => {
    const w3 = await startHost('w3', { remapsUsers: true });
    await join(w3.docker, 'worker', 'active');
    await nodeIs(docker, 'w3', 'Ready', WAIT_LIMIT);
    expect(await refusedAtOnce('w3')).toContain('the engine of w3 runs with userns-remap');
    await w3.docker.ok(words('swarm leave'));
  });

  it('does not move while the engine would skip a file, whose path is too long', async () => {
    const root = rootOn(w1);
    await shell('cd "$root"; n=$(printf "d%.0s" {1..250}); for _ in {1..17}; do mkdir $n; cd $n; done; >lost', {
      root,
    });
    expect(await refusedAtOnce('w2')).toMatch(/shop_pg on w1: cannot read "\/d+…d+": name too long/);
    await shell('cd "$root"; rm -r ddd*; touch -d @1600000000 .', { root });
  });

  it('stays when the copy differs', async () => {
    const damage = () => shell('echo x >"$root/more"', { root: halfCopy() });
    expect(await disturbedMove(damage)).toMatch(/differs from its source: it has \d+ entries/);
  });

  it('stays when the copy stalls', async () => {
    const freeze = () => shell('kill -STOP $(pgrep -P "$pid" swarmd-copy)', { pid: `${w2.swarmd.program.pid}` });
    expect(await disturbedMove(freeze, '--stall-timeout 10s')).toMatch(/no progress for 10 seconds.*data stay on w1/);
  });

  it('stays when a container uses the source during the copy', async () => {
    const run = () => w1.docker.ok(words('run -d --name other --network none --volume shop_pg:/pg busybox sleep 3600'));
    expect(await disturbedMove(run)).toContain('w1: container other uses volume shop_pg');
    await w1.docker.ok(words('rm --force other'));
  });

  it('stays when the leader is killed during the copy', async () => {
    const name = (await nodes(docker)).find(({ ManagerStatus }) => ManagerStatus === 'Leader')?.Hostname;
    callAt(managers.find((host) => host.name !== name) as Host);
    const leader = managers.find((host) => host.name === name) as Host;
    expect(await disturbedMove(() => leader.swarmd.kill())).toContain('the data stay');
    await leader.swarmd.start();
  });

  it('moves with owners, modes, times and links, and leaves the source', async () => {
    expect(await swarmctl.ok(words('data move shop_pg --to w2'), WAIT_LIMIT)).toBe('shop_pg is on w2');
    await restsOn(w2);
    expect(written).toContain('. d 700 999:998');
    expect([await filesOn(w1), await filesOn(w2)]).toEqual([written, written]);
    expect(await w2.docker.ok(words('volume ls --quiet --filter label=com.docker.stack.namespace=shop'))).toBe(
      'shop_pg',
    );
  });

  it('moves back only with --replace, and keeps nothing of the old source', async () => {
    await shell('cd "$root"; rm tool; echo new >new; touch -d @-3600 early; touch -d 2300-01-01 late', {
      root: rootOn(w2),
    });
    expect(await swarmctl.refused(words('data move shop_pg --to w1'))).toContain('--replace');
    await swarmctl.ok(words('data move shop_pg --to w1 --replace'), WAIT_LIMIT);
    await restsOn(w1);
    expect(await filesOn(w1)).toBe(await filesOn(w2));
    expect([await volumesOn(w1), await volumesOn(w2)]).toEqual([['shop_pg'], ['shop_pg']]);
  });

  it('asks before it goes on with an older copy', async () => {
    const assign = (answer: string) =>
      swarmctl.terminal(words('data assign shop_pg --node w2'), [
        ['type shop_pg: ', 'shop_pg\n'],
        ['Assign\\?', answer],
      ]);
    expect(await assign('\n')).toMatchObject({ code: 1 });
    await restsOn(w1);
    expect(await assign('y\n')).toMatchObject({ code: 0 });
    await restsOn(w2);
  });

  it('stops the tasks for the whole copy if a node cannot reach its volumes, and says so', async () => {
    const w4 = (await startHost('w4', {}, true)) as EngineHost;
    await join(w4.docker, 'worker', 'active');
    await nodeIs(docker, 'w4', 'Ready', WAIT_LIMIT);
    const { stderr } = await swarmctl.run(words('data move shop_pg --to w4 --verbose'), WAIT_LIMIT);
    expect(stderr).toMatch(/w4 has no direct access.*stopping shop_db.*copying shop_pg.*the outage lasted/s);
    await restsOn(w4);
    // Engines unpack such times as 1970.
    await shell('cd "$root"; touch -d @0 early late', { root: rootOn(w2) });
    expect(await filesOn(w4)).toBe(await filesOn(w2));
  });
});
