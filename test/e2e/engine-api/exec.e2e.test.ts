import { hash, randomBytes } from 'node:crypto';
import { existsSync, statSync, writeFileSync } from 'node:fs';

import { beforeAll, describe, expect, it } from 'vitest';

import { terminalTests } from '../../support/monitoring/dashboard-terminal.js';
import {
  runCommand,
  words,
  type CommandResult,
  type DockerCli,
  type TerminalStep,
} from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { leavingTests } from '../../support/engine-api/leaving-clients.js';
import type { Program } from '../../support/lab/program.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { converged } from '../../support/lab/swarm.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { waitFor } from '../../support/lab/wait.js';

const END_MS = 75_000;
const LONG_MS = 240_000;

/** Prints the terminal's size until it is this one. */
const untilSize = (size: string): string =>
  `until busybox stty size | busybox grep '${size}'; do echo .; sleep 0.1; done`;
const RESIZING: readonly TerminalStep[] = [
  ['# ', `${untilSize('3. 100')}; ${untilSize('4. 120')}\n`],
  ['30 100', [40, 120]],
  ['40 120[^#]*# ', 'exit 5\n'],
];

requires({ root: true, dockerd: true, netns: true, cli: true })('exec, attach and cp', () => {
  const lab = useLab();
  const directory = lab.makeDirectory();
  const paths = installedClis().map(({ path }) => path);
  /** `m1` and `m3` run processes; `m2` and `w1` have engines, that of `w1` being the machine's. */
  let nodes: Record<'m1' | 'm2' | 'm3' | 'w1', Swarmd>;
  let docker: DockerCli;
  let swarmctl: DockerCli;
  let leaderMetricsUrl: string;

  /** Runs a script in which `docker` and `swarmctl` call `m2`. */
  function script(text: string): Promise<CommandResult> {
    const head = `cd ${directory}; docker() { ${paths.at(-1)} "$@"; }; swarmctl() { ${SWARMCTL} "$@"; }`;
    const env = { DOCKER_HOST: `unix://${nodes.m2.socketPath}`, SWARM_SOCKET: nodes.m2.controlSocket };
    return runCommand('bash', ['--norc', '-ec', `${head}\n${text}`], { env, timeoutMs: LONG_MS });
  }
  const printed = (stdout: string): CommandResult => ({ code: 0, stdout, stderr: '' });

  async function started(cli: DockerCli, args: readonly string[], pattern: RegExp): Promise<Program> {
    const program = lab.keepKilled(cli.background(args.join(' '), args));
    program.start();
    await program.waitForOutput(pattern);
    return program;
  }

  async function taskOf(service: string): Promise<readonly string[]> {
    const id = await docker.ok(words(`service ps --quiet --no-trunc --filter desired-state=running ${service}`));
    return [id, await docker.ok(['inspect', '--format', '{{.Status.ContainerStatus.ContainerID}}', id])];
  }

  beforeAll(async () => {
    const network = await lab.network();
    const host = async (name: string, engine?: { engine?: 'machine' }, args: readonly string[] = []) => {
      const { name: netns, address } = await network.namespace();
      const socket = engine && (await lab.dockerd(name, { netns, ...engine })).socketPath;
      // A busy machine must not cause an election, which would end the commands.
      const timing = words('--raft-timing stock');
      const own = socket === undefined ? args : ['--engine-addr', `unix://${socket}`, '--no-overlay-networks'];
      const swarmd = lab.swarmd(name, { netns, executor: engine ? 'docker' : 'process', args: [...own, ...timing] });
      await swarmd.start();
      return { swarmd, address, cli: lab.cli(paths.at(-1) ?? '', swarmd) };
    };
    const [m1, m2, m3, w1] = await Promise.all([
      host('m1', undefined, words('--no-exec --listen-metrics 0.0.0.0:9323')),
      host('m2', {}),
      host('m3'),
      host('w1', { engine: 'machine' }),
    ]);
    await m1.cli.ok(['swarm', 'init', '--advertise-addr', m1.address]);
    for (const one of [m2, m3, w1]) {
      const token = await m1.cli.ok(['swarm', 'join-token', '--quiet', one === w1 ? 'worker' : 'manager']);
      await one.cli.ok(['swarm', 'join', '--token', token, `${m1.address}:2377`]);
    }
    nodes = { m1: m1.swarmd, m2: m2.swarmd, m3: m3.swarmd, w1: w1.swarmd };
    docker = m2.cli;
    leaderMetricsUrl = `http://${m1.address}:9323/metrics`;
    swarmctl = lab.cli(SWARMCTL, m2.swarmd, { SWARM_SOCKET: m2.swarmd.controlSocket });
    const loop = 'trap "exit 9" INT; while :; do echo tick; sleep 0.5; done';
    const services = { web: 'w1', own: 'm2', plain: 'm3', closed: 'm1', talker: 'w1', shell: 'w1' };
    for (const [Name, node] of Object.entries(services)) {
      const isShell = Name === 'shell';
      const Command = isShell ? ['sh'] : Name === 'talker' ? ['sh', '-c', loop] : ['sleep', '3600'];
      const ContainerSpec = { Image: 'busybox', Command, Env: [`OWN=${Name}`], TTY: isShell, OpenStdin: isShell };
      const TaskTemplate = { ContainerSpec, Placement: { Constraints: [`node.hostname==${node}`] } };
      const Labels = Name === 'closed' ? { 'com.docker.stack.namespace': 'shop' } : {};
      await docker.engine.json('POST', '/services/create', { body: { Name, Labels, TaskTemplate } });
    }
    for (const name of Object.keys(services)) await converged(docker, name, 1);
  }, LONG_MS);

  it(
    'pipes 100 MB through a follower, no faster than the task reads, and returns its exit code',
    async () => {
      const data = randomBytes(100e6);
      writeFileSync(`${directory}/large`, data);
      const piped = script(`tee sent <large |
      docker exec -i web.1 sh -c 'touch /waits; until test -e /read; do sleep 0.1; done; busybox md5sum; exit 7'`);
      const sent = (): number => statSync(`${directory}/sent`).size;
      await waitFor('the input to stall, while other commands pass', async () => {
        const before = sent();
        await docker.ok(words('exec web.1 test -e /waits'));
        return before > 1e6 && sent() === before;
      });
      expect(sent()).toBeLessThan(50e6);
      await docker.ok(words('exec web.1 touch /read'));
      expect(await piped).toEqual({ code: 7, stdout: `${hash('md5', data)}  -\n`, stderr: '' });
    },
    LONG_MS,
  );

  it('keeps the output of a command that leaves its input unread', async () => {
    const head = 'busybox head -n 1';
    const text = `yes | docker exec -i web.1 ${head}; for t in own plain; do yes | swarmctl task exec $t.1 ${head}; done`;
    expect(await script(text)).toEqual(printed('y\ny\ny\n'));
  });

  it.each(paths)('finds a task by each of its names, at a manager with or without an engine: %s', async (path) => {
    const [id = '', container = ''] = await taskOf('web');
    const [m2, m3] = [lab.cli(path, nodes.m2), lab.cli(path, nodes.m3)];
    const own = ['sh', '-c', 'echo $OWN'];
    for (const name of [container, container.slice(0, 12), `web.1.${id}`]) {
      expect(await m2.ok(['exec', name, ...own])).toBe('web');
    }
    expect(await m2.ok(['exec', 'own.1', ...own])).toBe('own');
    expect(await m3.ok(['exec', 'own.1', ...own])).toBe('own');
    expect(await m3.ok(['exec', 'plain.1', ...own])).toBe('plain');
    expect(await m3.ok(['cp', `${id}:/etc/group`, '-'])).toContain('staff');
    for (const cli of [m2, m3])
      expect(await cli.refused(words('exec web.2 true'))).toMatch(/No such container: web.2$/);
  });

  it.each(['web', 'plain'])('passes user, variables, directory, arguments and both outputs: %s', async (name) => {
    const line = 'echo $(busybox id -u) $OWN "$A" $PWD "$@"; cat; echo problem >&2; exit 3';
    const args = [
      '-i',
      '-u',
      'nobody',
      '-e',
      'A=b c',
      '-w',
      '/tmp',
      `${name}.1`,
      'sh',
      '-c',
      line,
      '-',
      '--json=false',
    ];
    const expected = { code: 3, stdout: `65534 ${name} b c /tmp --json=false\ninput`, stderr: 'problem\n' };
    expect(await swarmctl.run(['task', 'exec', ...args], { stdin: 'input' })).toEqual(expected);
    expect(await docker.run(['exec', ...args], { stdin: 'input' })).toEqual(expected);
  });

  it('gives a terminal that follows the size of the window', async () => {
    expect(await swarmctl.terminal(words('task exec web.1'), RESIZING)).toMatchObject({ code: 5, left: [] });
    expect(await docker.terminal(words('exec -it own.1 sh'), RESIZING)).toMatchObject({ code: 5, left: [] });
  });

  it.each(['web', 'plain'])('tells the state of a detached command: %s', async (name) => {
    const { engine } = docker;
    const flag = name === 'web' ? '/go' : `${directory}/go`;
    const Cmd = ['sh', '-c', `until test -e ${flag}; do sleep 0.1; done; exit 4`];
    const { Id } = await engine.json<{ Id: string }>('POST', `/containers/${name}.1/exec`, { body: { Cmd } });
    const state = () => engine.json<{ Running: boolean; ExitCode: number | null }>('GET', `/exec/${Id}/json`);
    expect((await engine.request('POST', `/exec/${Id}/start`, { body: { Detach: true } })).status).toBe(200);
    expect((await engine.request('POST', `/exec/${Id}/start`, { body: { Detach: true } })).status).toBe(409);
    expect(await state()).toMatchObject({ Running: true, ExitCode: null });
    await docker.ok(['exec', '-d', `${name}.1`, 'touch', flag]);
    expect(await waitFor('its end', async () => (await state()).ExitCode ?? undefined)).toBe(4);
  });

  it('attaches; Ctrl-C detaches swarmctl, and docker passes it on', async () => {
    const typed = await swarmctl.terminal(words('task attach shell.1'), [
      ['attached', 'echo $((6 * 7))\n'],
      ['42', '\u0003'],
    ]);
    expect(typed).toMatchObject({ code: 0, left: [] });
    const ours = await started(swarmctl, words('task attach talker.1'), /tick/);
    await ours.stop('SIGINT');
    expect(ours.exitCode).toBe(0);
    const watching = await started(swarmctl, words('task attach talker.1'), /tick/);
    const stock = await started(docker, words('attach talker.1'), /tick/);
    process.kill(stock.pid, 'SIGINT');
    expect([await watching.end(END_MS), await stock.end(END_MS)]).toEqual([9, 9]);
  });

  it.each([
    ['docker cp', 'web'],
    ['swarmctl task cp -q', 'web'],
    ['swarmctl task cp -q', 'own'],
  ])('copies files and folders by the same rules: %s, %s', async (command, name) => {
    const text = `cd $(mktemp -d -p .); t=${name}.1:/tmp/$$; copy() { ${command} "$@"; }
      mkdir -p 'a/b c' into; echo one >'a/b c/ü'; : >a/empty; chmod 750 a/empty; ln -s 'b c/ü' a/link
      copy a $t; copy $t back; diff -r --no-dereference a back; stat -c %a back/empty
      copy 'a/b c/.' $t; copy 'a/b c/ü' $t/named; tar -c a/empty | copy - $t
      copy $t/. into; copy -L $t/link .; copy $t/named - | tar -xO; cat link into/ü into/a/empty
      copy ${name}.1:/ all; cmp link all/tmp/$$/named`;
    expect(await script(text)).toEqual(printed('750\none\none\none\n'));
  });

  it('says why it refuses', async () => {
    const refusals = [
      [docker, 'exec closed.1 true', /without --no-exec/],
      [swarmctl, 'stack port-forward shop closed 8080', /without --no-exec/],
      [docker, 'exec --privileged web.1 true', /leave out --privileged/],
      [docker, `cp ${SWARMCTL} plain.1:/tmp`, /is a process/],
      [swarmctl, 'task exec -t plain.1 true', /no terminal: use swarmctl task exec -T/],
      [swarmctl, `task cp web.1:/none ${directory}`, /no such file or directory in the task: \/none$/],
      [swarmctl, `task cp ${SWARMCTL} web.1:/none/x`, /no such file or directory in the task: \/none$/],
    ] as const;
    for (const [cli, line, reason] of refusals) expect(await cli.refused(words(line))).toMatch(reason);
  });

  it('notices a client that is gone although it had ended its input before', async () => {
    const client = await started(docker, ['exec', 'plain.1', 'sh', '-c', 'echo $$; exec sleep 3600'], /\d\n/);
    const isAlive = (): boolean => existsSync(`/proc/${client.output.trim()}`);
    expect(isAlive()).toBe(true);
    await client.kill();
    await waitFor('the command to end', () => !isAlive());
  });

  describe('a client that goes away', () => {
    leavingTests(() => ({ leader: nodes.m1, follower: nodes.m2, docker, leaderMetricsUrl, directory }));
  });

  requires({ browser: true })("the dashboard's terminal", () => terminalTests(lab, () => nodes.m2));

  it('ends open commands when the leader is killed', async () => {
    const listed = await docker.ok(['node', 'ls', '--format', '{{.Hostname}} {{.ManagerStatus}}']);
    const leader = nodes[/(\w+) Leader/.exec(listed)?.[1] as 'm1'];
    const follower = leader === nodes.m2 ? nodes.m3 : nodes.m2;
    const stock = lab.cli(paths.at(-1) ?? '', follower);
    const shell = ['exec', 'web.1', 'sh', '-c', 'echo open; sleep 3600'];
    const ours = ['--socket', follower.controlSocket, 'task', ...shell];
    const clients = [await started(stock, shell, /open/), await started(swarmctl, ours, /open/)];
    await leader.kill();
    for (const client of clients) {
      expect(await client.end(END_MS)).toBe(1);
      await client.waitForOutput(/connection to the leader was lost/);
    }
  });
});
