import { rm, stat, symlink } from 'node:fs/promises';

import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';

import type { Finding } from '../../../src/api/index.js';
import { startScript } from '../../support/networks/datagrams.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import {
  addSwarmd,
  createSite,
  inside,
  joinWorker,
  MACHINES,
  NFT_ERROR,
  startMachine,
  startSite,
  viewFrom,
  type Machine,
  type OurMachine,
} from '../../support/installation/machines.js';
import {
  eventually,
  OUTSIDE,
  watchPackets,
  type ExpectedOutputs,
  type Viewpoint,
} from '../../support/networks/probes.js';
import type { Program } from '../../support/lab/program.js';
import { requires } from '../../support/runner/requirements.js';
import { remainsOf, spacesOf } from '../../support/runner/scratch.js';
import { converged, tasksOf } from '../../support/lab/swarm.js';
import { swarmctlInside } from '../../support/lab/swarmctl.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { waitFor } from '../../support/lab/wait.js';

/** Operators give it to the engine's `--bridge-accept-fwmark`. */
const MARK = '0x53574b';

/** Never answers and never closes. */
const SILENT_SERVER = `
  const serve = (socket) => socket.on('error', () => undefined).on('end', () => console.log('half closed')).resume();
  require('node:net').createServer({ allowHalfOpen: true }, serve).listen(82, '0.0.0.0', () => console.log('ready'));
`;

/** Ends its side of the connection at once, or keeps sending. */
const CLIENT = `
  const [, host, port, action] = process.argv;
  const socket = require('node:net').connect(Number(port), host, () => {
    console.log('connected');
    if (action === 'end') socket.end('?');
    else setInterval(() => socket.write('?'), 200);
  });
  socket.on('error', ({ code }) => console.log(code)).resume();
`;

requires(MACHINES)('overlay networks on a machine that an operator has set up', () => {
  const lab = useLab();
  let manager: OurMachine;
  let worker: OurMachine;
  /** A machine that the manager's firewall keeps out. */
  let stranger: Viewpoint;
  let operatorRules: readonly string[];
  /** Tasks on the worker. */
  let shop: Viewpoint;
  let client: Viewpoint;

  const atBoth = (port: number, text: string): ExpectedOutputs =>
    Object.fromEntries([manager, worker].map(({ address }) => [`page ${address} ${port}`, text]));
  const docker = (command: string): Promise<string> => manager.docker.ok(words(command));
  const removeLater = (...services: readonly string[]): void =>
    onTestFinished(async () => void (await manager.docker.run(['service', 'rm', ...services])));
  const swarmctl = async (command: string): Promise<string> => {
    const { stdout } = await swarmctlInside(words(`--socket ${manager.swarmd.controlSocket} ${command}`));
    return words(stdout).join(' ');
  };
  const killNetworkProcess = ({ swarmd }: OurMachine, signal = 'SIGKILL'): void => {
    const found = remainsOf(lab.directory).processes.filter(
      ({ command }) => command.includes('swarmd-network') && command.includes(swarmd.stateDir),
    );
    expect(found).not.toEqual([]);
    for (const { pid } of found) process.kill(pid, signal);
  };

  const expectFirewallToHold = async (): Promise<void> => {
    await OUTSIDE.sees(atBoth(8080, 'shop'));
    const wanted = { ...atBoth(8080, 'shop'), [`page ${manager.address} 8080`]: 'nothing' };
    await stranger.sees(wanted);
    const rules = await manager.view.run('iptables --wait --list-rules DOCKER-USER');
    expect(rules.match(/^-A .*/gm)).toEqual(operatorRules);
  };

  /** Connects to a task's port 82 by its virtual address, and by its published port at both machines. */
  const connect = async (service: string, port: number, action: 'end' | 'send'): Promise<readonly Program[]> => {
    const address = await client.output(`address ${service}`);
    const clients = [
      startScript('client of the virtual address', client.netns, CLIENT, address, 82, action),
      ...[manager, worker].map((to) =>
        startScript(`client of ${to.hostname}`, OUTSIDE.netns, CLIENT, to.address, port, action),
      ),
    ];
    for (const one of clients) await one.waitForOutput(/connected/);
    return clients;
  };
  const serveSilently = async ({ netns }: Viewpoint): Promise<Program> => {
    const server = startScript('silent server', netns, SILENT_SERVER);
    await server.waitForOutput(/ready/);
    return server;
  };

  beforeAll(async () => {
    const lan = await lab.network();
    const start = async (name: string, addresses: string): Promise<Machine> => {
      const machine = await startMachine(lab, lan, name);
      const options = ['name=docker_gwbridge', 'enable_icc=false'].map(
        (one) => `--opt com.docker.network.bridge.${one}`,
      );
      await machine.engine.ok(words(`network create ${addresses} ${options.join(' ')} docker_gwbridge`));
      return machine;
    };
    const [first, second] = await Promise.all([
      start('manager', '--subnet 10.11.0.0/24 --gateway 10.11.0.254'),
      start('worker', '--subnet 10.12.0.0/24'),
    ]);
    const { name, address } = await lan.namespace();
    stranger = viewFrom(name);
    operatorRules = [`-A DOCKER-USER -s ${address}/32 -j DROP`, '-A DOCKER-USER -j RETURN'];
    for (const rule of ['-F DOCKER-USER', ...operatorRules]) await first.view.run(`iptables --wait ${rule}`);
    [manager, worker] = await Promise.all([addSwarmd(lab, first), addSwarmd(lab, second)]);
    // The tasks must outlast a slow restart of swarmd.
    await docker(`swarm init --advertise-addr ${manager.address} --dispatcher-heartbeat 1m`);
    await joinWorker(manager, worker);
    await docker('network create --driver overlay blue');
    [shop, client] = await Promise.all([
      startSite(manager, worker, 'shop', '--publish 8080:80'),
      startSite(manager, worker, 'client', '--network blue'),
    ]);
  });

  it('publishes ports with a docker_gwbridge that has the last address as its gateway, or was given none', async () => {
    await OUTSIDE.sees(atBoth(8080, 'shop'));
    await shop.sees({ gateway: '10.12.0.1' });
  });

  it("obeys the operator's rules in DOCKER-USER", async () => {
    await expectFirewallToHold();
  });

  it('obeys them after a restart of the engine too', async () => {
    await manager.dockerd.stop();
    await manager.dockerd.start();
    await expectFirewallToHold();
  });

  it('marks every packet that it forwards to a published port', async () => {
    const matches = ['==', '!='].map(
      (is) => `iifname eth0 meta l4proto tcp ct original proto-dst 8080 meta mark ${is} ${MARK}`,
    );
    const seen = await watchPackets(worker.view, 'forward', matches);
    await OUTSIDE.sees(atBoth(8080, 'shop'));
    expect(await seen()).toEqual([matches[0]]);
  });

  it('lets tasks reach the published ports of their own machine', async () => {
    for (const task of [shop, client]) await task.sees({ ...atBoth(8080, 'shop'), 'page $(gateway) 8080': 'shop' });
  });

  it('refuses IPv6 at published ports that do not ask for it, so that clients go on to IPv4', async () => {
    await worker.view.sees({
      'page 127.0.0.1 8080': 'shop',
      'timeout 5 nc ::1 8080 2>&1 | grep -o refused': 'refused',
    });
  });

  it('brings back a docker_gwbridge that was removed while no task used it', async () => {
    await manager.engine.ok(words('network rm docker_gwbridge'));
    await waitFor('docker_gwbridge', () => manager.dockerd.engine.json('GET', '/networks/docker_gwbridge'));
    await expectFirewallToHold();
  });

  it('keeps half-closed connections for an answer that takes minutes', async () => {
    removeLater('slow');
    const slow = await startSite(manager, worker, 'slow', '--network blue --publish 8081:80 --publish 8082:82');
    await OUTSIDE.sees(atBoth(8081, 'slow'));
    const server = await serveSilently(slow);
    await connect('slow', 8082, 'end');
    await server.waitForOutput(/(half closed\n){3}/);
    const views = [slow, ...[manager, worker].flatMap(({ name }) => [name, ...spacesOf(name)]).map(viewFrom)];
    const entries = await waitFor('the ends to be acknowledged', async () => {
      const found = (await Promise.all(views.map(translatedConnections)))
        .flat()
        .filter(({ to }) => /:(80)?82$/.test(to));
      return found.length >= 3 && found.every(({ state }) => state === 'CLOSE_WAIT') && found;
    });
    expect(entries.filter(({ secondsLeft }) => secondsLeft < 180)).toEqual([]);
  });

  it('resets connections to a task that is gone without a word', async () => {
    removeLater('mute');
    const mute = await startSite(manager, worker, 'mute', '--network blue --publish 8083:80 --publish 8084:82');
    await OUTSIDE.sees(atBoth(8083, 'mute'));
    const server = await serveSilently(mute);
    const clients = await connect('mute', 8084, 'send');
    await mute.run(`nft 'table ip mute { chain out { type filter hook output priority 0; tcp sport 82 drop; }; }'`);
    await server.kill();
    await docker('service update --detach --force mute');
    for (const one of clients) expect((await one.waitForOutput(/E[A-Z]+/))[0]).toBe('ECONNRESET');
  });

  it('loses no request at another machine while a service with 300 ports is updated', async () => {
    removeLater('media');
    await startSite(manager, worker, 'media', '--publish 8100:80 --publish 10001-10300:10001-10300/udp');
    await OUTSIDE.sees(atBoth(8100, 'media'));
    await docker('service update --detach --force --update-order start-first media');
    const answers = new Set<string>();
    await waitFor('the end of the update', async () => {
      const tasks = await tasksOf(manager.docker, 'media');
      answers.add(await OUTSIDE.output(`page ${manager.address} 8100`));
      return tasks.some(({ CurrentState }) => CurrentState === 'Shutdown');
    });
    expect([...answers]).toEqual(['media']);
  });

  it('makes a network, and restarts its network process, while the file of its Node.js is away', async () => {
    removeLater('late');
    await rm(worker.nodePath);
    onTestFinished(() => symlink(process.execPath, worker.nodePath));
    await docker('network create --driver overlay green');
    const late = await startSite(manager, worker, 'late', '--network green');
    await late.sees({ 'page late': 'late' });
    killNetworkProcess(worker);
    await client.sees({ 'page client': 'client' });
  });

  it('replaces a network process that hangs', async () => {
    killNetworkProcess(worker, 'SIGSTOP');
    await worker.swarmd.program.waitForOutput(/the network process hangs/, HEAVY);
    await client.sees({ 'page client': 'client' });
  });

  it('removes the networks only while swarmd is stopped, and replaces their tasks at its next start', async () => {
    removeLater('cut');
    await startSite(manager, manager, 'cut', '--network blue');
    const flags = `--state-dir ${lab.directory}/mistyped --engine-addr unix://${manager.dockerd.socketPath}`;
    const remove = () =>
      runCommand('nsenter', [`--net=${manager.view.netns}`, SWARMD, ...words(flags), 'remove-networks']);
    expect(await remove()).toMatchObject({ code: 1, stderr: expect.stringContaining('stop it first') });
    await manager.swarmd.stop();
    expect(await remove()).toMatchObject({ code: 0 });
    expect(spacesOf(manager.name)).toEqual([]);
    await manager.swarmd.startActive();
    await client.sees({ 'page cut': 'cut' });
    const errors = (await tasksOf(manager.docker, 'cut')).map((task) => task.Error);
    expect(errors.join()).toContain('the container was disconnected from network blue');
  });

  describe('while nft fails', () => {
    const OWN_NAMESPACE = '$(stat -L -c %i /proc/self/ns/net)';
    const breakNft = async (machine: OurMachine, condition: string): Promise<void> => {
      onTestFinished(() => machine.repairNft());
      await machine.breakNft(condition);
    };
    const expectReasonIn = (command: string): Promise<void> =>
      eventually(async () => expect(await swarmctl(command)).toContain(NFT_ERROR));
    // A service whose tasks were rejected three times keeps a finding of its own, with the same reason, for minutes.
    const networkProblems = async (): Promise<string> => {
      const { findings } = JSON.parse(await swarmctl('cluster doctor --json')) as { findings: readonly Finding[] };
      return findings.flatMap(({ code, why }) => (code === 'network-problem' ? why : [])).join('\n');
    };
    const expectProblem = (): Promise<void> =>
      eventually(async () => expect(await networkProblems()).toContain(NFT_ERROR));
    const expectNoProblem = (): Promise<void> =>
      eventually(async () => expect(await networkProblems()).not.toContain(NFT_ERROR));

    it('sends nothing to a task whose other ports it cannot close, says why, and recovers', async () => {
      removeLater('open');
      await breakNft(manager, `! stat -L -c %i /run/netns/* 2>/dev/null | grep -qx ${OWN_NAMESPACE}`);
      await createSite(manager, manager, 'open', '--publish 8085:80');
      await expectReasonIn('task why open.1');
      await expectProblem();
      const closed = atBoth(8085, 'nothing');
      expect(await OUTSIDE.look(Object.keys(closed))).toEqual(closed);
      await manager.repairNft();
      await converged(manager.docker, 'open', 1);
      await OUTSIDE.sees(atBoth(8085, 'open'));
      const address = await (await inside(manager, 'open')).output(
        `ip -o -4 address | grep -o 'inet 10.0.0[.0-9]*' | cut -c 6-`,
      );
      const ingress = (await docker('network inspect --format {{.ID}} ingress')).slice(0, 12);
      const within = viewFrom(spacesOf(manager.name).find((name) => name.includes(ingress)) ?? '');
      await within.sees({ [`page ${address} 80`]: 'open', [`page ${address} 81`]: 'nothing' });
      await expectNoProblem();
    });

    it('balances all other networks if it fails for one, says why, and recovers', async () => {
      removeLater('stuck', 'sound');
      const id = (await docker('network create --driver overlay broken')).slice(0, 12);
      const { ino } = await stat(worker.view.netns);
      await breakNft(worker, `[ /proc/self/ns/net -ef /run/netns/swarm-${ino}-${id} ]`);
      await createSite(manager, worker, 'stuck', '--network broken');
      await expectReasonIn('task why stuck.1');
      await expectProblem();
      await startSite(manager, worker, 'sound', '--network blue --publish 8086:80');
      await client.sees({ 'page sound': 'sound' });
      await OUTSIDE.sees(atBoth(8086, 'sound'));
      await worker.repairNft();
      await converged(manager.docker, 'stuck', 1);
      await (await inside(worker, 'stuck')).sees({ 'page stuck': 'stuck' });
      await expectNoProblem();
    });

    it('says why and recovers if it fails from the start of swarmd', async () => {
      await worker.swarmd.kill();
      killNetworkProcess(worker);
      await worker.view.run('nft delete table ip swarmkit-ts');
      // A machine that fails the check of its tools gets no overlay networks at all.
      await breakNft(worker, '[ "$1" != --check ]');
      await worker.swarmd.startActive();
      await expectProblem();
      await worker.repairNft();
      await OUTSIDE.sees(atBoth(8080, 'shop'));
      await client.sees({ 'page client': 'client' });
      await expectNoProblem();
    });
  });
});

interface TrackedConnection {
  readonly netns: string;
  readonly to: string;
  readonly state: string;
  readonly secondsLeft: number;
}

/** TCP connections whose destination the kernel changes. They break when it forgets them. */
async function translatedConnections(view: Viewpoint): Promise<readonly TrackedConnection[]> {
  const entry = /tcp +6 (\d+) (\w+) \S+ dst=(\S+) \S+ dport=(\d+) .*?src=(\S+) \S+ sport=(\d+)/g;
  return [...(await view.run('cat /proc/net/nf_conntrack')).matchAll(entry)].flatMap(
    ([, seconds, state = '', address, port, newAddress, newPort]) =>
      address === newAddress && port === newPort
        ? []
        : { netns: view.netns, to: `${address}:${port}`, state, secondsLeft: Number(seconds) },
  );
}
