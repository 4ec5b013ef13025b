import { hash, randomBytes } from 'node:crypto';
import { symlink, writeFile } from 'node:fs/promises';

import { beforeAll, expect, it } from 'vitest';

import { runCommand, words, type CommandResult, type DockerCli } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import {
  addSwarmd,
  joinWorker,
  MACHINES,
  startMachine,
  type Machine,
  type OurMachine,
} from '../../support/installation/machines.js';
import type { Program } from '../../support/lab/program.js';
import { NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { runningTasks, tasksOf } from '../../support/lab/swarm.js';
import { SWARMCTL, swarmctlInside } from '../../support/lab/swarmctl.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { waitFor } from '../../support/lab/wait.js';

const LONG = { timeout: 240_000 };

const PROJECT = `
services:
  db:
    image: busybox
    restart: always
    command: [sh, -c, 'trap "echo db stops; exit" TERM; echo db starts; echo db >/www/index.html; httpd -h /www; sleep 9999 & wait']
    environment: { MODE: live }
    hostname: db
    ports: ['8080:80']
    volumes: [pg:/data]
    secrets: [key]
    configs: [motto]
    mem_limit: 32m
    healthcheck: { test: [CMD, test, -e, /www/index.html], interval: 300ms, retries: 30 }
    deploy: { placement: { constraints: [node.role==worker] }, update_config: { monitor: 200ms } }
  seed:
    image: busybox
    restart: 'no'
    command: [echo, seeded]
    depends_on: { db: { condition: service_healthy } }
volumes: { pg: {} }
secrets: { key: { file: key.txt } }
configs: { motto: { content: 'motto ' } }
`;

const SICK = `
services:
  web:
    image: busybox
    command: [sleep, '999']
    stop_grace_period: 1s
    labels: { com.swarmkit.first-start: strict }
    healthcheck: { test: cat /nothing, interval: 100ms, retries: 1 }
    deploy: { restart_policy: { condition: none } }
`;

requires({ ...MACHINES, newestClients: true })('the daily commands', () => {
  const lab = useLab();
  const project = lab.makeDirectory();
  const home = lab.makeDirectory();
  let manager: OurMachine;
  let worker: OurMachine;
  let stock: Machine;
  let swarmctl: DockerCli;

  function inside(command: string, ...more: readonly string[]): Promise<CommandResult> {
    return swarmctlInside(['-s', manager.swarmd.controlSocket, ...words(command), ...more]);
  }

  /** Returns all that the command printed. */
  async function deploy(args = 'shop', wanted = 0): Promise<string> {
    const { socketPath, controlSocket } = manager.swarmd;
    const PATH = `${home}:${process.env['PATH']}`;
    const env = { PATH, DOCKER_CONFIG: home, DOCKER_HOST: `unix://${socketPath}`, SWARM_SOCKET: controlSocket };
    const options = { cwd: project, env, timeoutMs: LONG.timeout };
    const { code, stdout, stderr } = await runCommand(SWARMCTL, words(`stack deploy ${args} --yes`), options);
    expect(code, stdout + stderr).toBe(wanted);
    return stdout + stderr;
  }

  async function started(args: readonly string[], pattern: RegExp): Promise<Program> {
    const program = lab.keepKilled(swarmctl.background(args.join(' '), args));
    program.start();
    await program.waitForOutput(pattern);
    return program;
  }

  const inDb = (script: string): readonly string[] => [...words('stack run shop db -- sh -c'), script];
  const commands = async (): Promise<readonly string[]> =>
    (await inside('service ls')).stdout.match(/shop_db-run-\w+/g) ?? [];
  const dbTasks = async (): Promise<readonly string[]> =>
    (await runningTasks(manager.docker, 'shop_db')).map(({ ID }) => ID);

  beforeAll(async () => {
    const network = await lab.network();
    const start = async (name: string): Promise<OurMachine> => addSwarmd(lab, await startMachine(lab, network, name));
    [manager, worker, stock] = await Promise.all([start('m1'), start('w1'), startMachine(lab, network, 's1')]);
    await manager.docker.ok(words(`swarm init --advertise-addr ${manager.address}`));
    await joinWorker(manager, worker);
    swarmctl = lab.cli(SWARMCTL, manager.swarmd, { SWARM_SOCKET: manager.swarmd.controlSocket });
    await symlink(NEWEST_CLI, `${home}/docker`);
    await symlink(process.env['E2E_DOCKER_PLUGINS'] ?? NEWEST_PLUGINS, `${home}/cli-plugins`);
    await writeFile(`${project}/compose.yaml`, PROJECT);
    await writeFile(`${project}/key.txt`, 'key ');
    await deploy();
  }, LONG.timeout);

  it("run a command with the service's surroundings, and pass on its input, output and exit code", LONG, async () => {
    const stdin = randomBytes(3_000_000);
    const script = 'cat /run/secrets/key /motto; echo $MODE; wget -qO- db; cat >/data/dump; echo oops >&2; exit 7';
    const { code, stdout, stderr } = await swarmctl.run(inDb(script), { stdin });
    expect([code, stdout, stderr.replace(/swarmctl: the command waits.*\n/g, '')]).toEqual([
      7,
      'key motto live\ndb\n',
      'oops\n',
    ]);
    expect((await inside('task exec shop_db.1 busybox md5sum /data/dump')).stdout).toContain(hash('md5', stdin));
    expect(await commands()).toEqual([]);
  });

  it('give a command a terminal, and say why one could not start or was killed', LONG, async () => {
    const [shell, missing, greedy] = await Promise.all([
      swarmctl.terminal(words('stack run shop db sh'), [
        ['# ', "until busybox stty size | busybox grep '3. 100'; do sleep 0.1; done\n"],
        ['30 100[^#]*# ', 'exit 5\n'],
      ]),
      swarmctl.run(words('stack run shop db nonesuch'), HEAVY),
      swarmctl.run(inDb('busybox tail /dev/zero; code=$?; sleep 0.5; exit $code'), HEAVY),
    ]);
    expect(shell).toMatchObject({ code: 5, left: [] });
    expect(missing).toMatchObject({ code: 127, stderr: expect.stringContaining('executable file not found') });
    expect(greedy).toMatchObject({ code: 137, stderr: expect.stringContaining('lack of memory: its limit is 32 MiB') });
  });

  it("keep the service's traffic from a command, and remove it after Ctrl-C", LONG, async () => {
    const script = 'trap exit TERM; echo command >/www/index.html; httpd -h /www; echo up; sleep 999 & wait';
    const command = await started(inDb(script), /^up/m);
    const answers = `for n in 1 2 3 4 5 6; do wget -qO- db; wget -qO- shop_db; wget -qO- ${manager.address}:8080; done`;
    expect((await inside('task exec shop_db.1 sh -c', answers)).stdout).toBe('db\n'.repeat(18));
    expect((await inside('stack ps shop')).stdout).toMatch(/shop_db-run-\w+ .*w1/);
    expect(await inside('service logs', ...(await commands()))).toMatchObject({ code: 0, stdout: '' });
    await command.stop('SIGINT');
    expect([command.exitCode, await commands()]).toEqual([130, []]);
  });

  it(
    'stop a command with a terminal when its client is killed, and let one without come to its end',
    LONG,
    async () => {
      const script = 'trap exit TERM; echo up; until test -e /data/go; do sleep 0.1; done; echo done';
      const clients = await Promise.all(
        ['-t', '-T'].map((flag) => started([...words(`stack run ${flag} shop db sh -c`), script], /^up/m)),
      );
      await Promise.all(clients.map((client) => client.kill()));
      const shows = (pattern: RegExp) =>
        waitFor(`${pattern}`, async () => pattern.test((await inside('stack ps shop -a')).stdout));
      await shows(/its terminal is gone/);
      await inside('task exec shop_db.1 touch /data/go');
      await shows(/shop_db-run-\w+ +COMPLETE +COMPLETE/);
    },
  );

  it('restart a service, which an unchanged deployment leaves alone, and follow the logs in order', LONG, async () => {
    const follower = await started(words('stack logs -f shop'), /seeded/);
    const before = await dbTasks();
    await swarmctl.ok(words('service restart shop_db'));
    const after = await dbTasks();
    expect([after.length, after[0] === before[0]]).toEqual([1, false]);
    await deploy();
    expect(await dbTasks()).toEqual(after);
    await follower.waitForOutput(/db stops[^]*db starts/);
    expect(follower.output.match(/db st\w+/g)).toEqual(['db starts', 'db stops', 'db starts']);
    const ended = `shop_db.1@w1 (ended ${before[0]?.slice(0, 6)})❯`;
    const lines = (await inside('stack logs shop')).stdout.replace(/shop_seed.*❯ /g, '').split('\n');
    expect(lines.slice(0, 4)).toEqual([`${ended} db starts`, 'seeded', `${ended} db stops`, 'shop_db.1@w1❯ db starts']);
    expect((await inside('stack logs --tail 1 shop db')).stdout).toBe('shop_db.1@w1❯ db starts\n');
  });

  it('put logs in order that are too large for the memory', LONG, async () => {
    const flood = `busybox yes ${'x'.repeat(500)} | busybox head -n 20000`;
    const job = 'service create --name flood --image busybox --mode global-job --restart-condition none --args';
    expect(await inside(job, `sh,-c,${flood}`)).toMatchObject({ code: 0 });
    const lines = await swarmctl.lines(words('service logs -t flood'), HEAVY);
    const times = lines.map((line) => Date.parse(line.slice(0, line.indexOf(' '))));
    expect(lines).toHaveLength(40_000);
    expect(times.filter((time, at) => time < (times[at - 1] ?? 0))).toEqual([]);
  });

  it('show what a failing health check has printed', LONG, async () => {
    await writeFile(`${project}/sick.yaml`, SICK);
    const report = `health check "cat /nothing" ended with 1: cat: can't open '/nothing': No such file or directory`;
    expect(await deploy('sick --file sick.yaml', 1)).toContain(report);
    expect(await tasksOf(manager.docker, 'sick_web')).toMatchObject([
      { Error: 'task: non-zero exit (137): dockerexec: unhealthy container' },
    ]);
    expect((await inside('service ps -a sick_web')).stdout).toContain(report);
    expect((await inside('task why sick_web.1')).stdout).toContain(report);
  });

  it('run a job whose container was pruned while it waited', LONG, async () => {
    const job =
      'service create -d --image busybox --mode replicated-job --restart-condition none --constraint node.role==worker';
    await inside(`${job} --name first --volume gate:/gate --args`, 'sh,-c,until test -e /tmp/go; do sleep 0.1; done');
    await inside(`${job} --name second --label com.swarmkit.after=first --args true`);
    const stateOf = async (name: string): Promise<string> =>
      (await tasksOf(manager.docker, name))[0]?.CurrentState ?? '';
    await waitFor(
      'the wait',
      async () => (await stateOf('second')).startsWith('Ready') && (await stateOf('first')).startsWith('Running'),
    );
    const id = await worker.engine.ok(words('ps -aq --no-trunc --filter name=second'));
    expect(await worker.engine.ok(words('container prune -f'))).toContain(id);
    await inside('task exec first.0 touch /tmp/go');
    await waitFor('the second job to end', async () => /^(Complete|Failed)/.test(await stateOf('second')));
    expect(await tasksOf(manager.docker, 'second')).toMatchObject([
      { CurrentState: expect.stringMatching(/^Complete/) },
    ]);
  });

  it('remove a stack and keep its volume, so that it can be deployed again at once', LONG, async () => {
    const printed = await swarmctl.ok(words('stack rm shop --verbose'));
    expect(printed).toContain('removed network shop_default');
    expect(printed).toContain('kept volume shop_pg on w1; to delete its data: docker volume rm shop_pg there');
    expect(await worker.engine.ok(words('ps -q --filter name=shop_'))).toBe('');
    expect((await inside('service ls')).stdout + (await inside('secret ls')).stdout).not.toContain('shop_');
    await deploy();
    expect((await inside('task exec shop_db.1 ls /data')).stdout).toBe('dump\ngo\n');
  });

  it('run a command on a stock node, without input', LONG, async () => {
    await joinWorker(manager, stock);
    const place = '--label com.docker.stack.namespace=old --constraint node.hostname==s1';
    await inside(`service create -d --name old_web --image busybox --replicas 0 ${place}`);
    const outcome = await swarmctl.run([...words('stack run old web sh -c'), 'cat; echo out; echo err >&2; exit 4']);
    expect(outcome).toMatchObject({ code: 4, stdout: 'out\n', stderr: expect.stringMatching(/gets no input\nerr\n$/) });
  });
});
