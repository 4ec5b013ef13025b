import { readFileSync, writeFileSync } from 'node:fs';

import { beforeAll, expect, it } from 'vitest';

import { runCommand, words, type DockerCli } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES, startMachine } from '../../support/installation/machines.js';
import { Program } from '../../support/lab/program.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { nodes } from '../../support/lab/swarm.js';
import { SWARMCTL, swarmctl } from '../../support/lab/swarmctl.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { SLOW } from '../../support/lab/test-swarm.js';
import { waitFor } from '../../support/lab/wait.js';

const stack = (volume = 'data', port = 8080): string => `
version: "3.8"
services:
  web:
    image: busybox
    command: sh -c "echo started; sleep 3000"
    stop_signal: KILL
    environment: {MODE: sesame}
    ports: ["${port}:80"]
    networks: [default, proxy]
    volumes: ["${volume}:/data"]
    secrets: [key]
    configs: [site]
    logging: {driver: json-file, options: {env: MODE}}
networks: {proxy: {external: true}}
volumes: {data: {}}
secrets: {key: {file: ./text}}
configs: {site: {file: ./text}}
`;

requires(MACHINES)('users', () => {
  const lab = useLab();
  const directory = lab.makeDirectory('users');
  const clis = installedClis().map(({ path }) => path);
  const newest = clis.at(-1) ?? '';
  const hosts = new Map<Swarmd, string>();
  /** The first leader; a manager with a dashboard; the only one with an engine. */
  let m1: Swarmd;
  let m2: Swarmd;
  let m3: Swarmd;
  let socket: DockerCli;
  /** The engine below m3, which is stock and in no swarm. */
  let stock: string;

  beforeAll(async () => {
    const network = await lab.network();
    const machine = await startMachine(lab, network, 'm3');
    stock = `unix://${machine.dockerd.socketPath}`;
    m1 = lab.swarmd('m1', { args: words('--listen-users :2381') });
    m2 = lab.swarmd('m2', { args: words('--listen-users :2382 --listen-dashboard 127.0.0.1:9325') });
    const args = words(`--listen-users :2376 --engine-addr unix://${machine.dockerd.socketPath}`);
    m3 = lab.swarmd('m3', { executor: 'docker', netns: machine.name, args });
    hosts.set(m1, 'localhost:2381').set(m2, '127.0.0.1:2382').set(m3, `${machine.address}:2376`);
    await Promise.all([m1.start(), m2.start(), m3.start()]);
    const first = lab.cli(newest, m1);
    const at = (port: number) =>
      `--availability drain --listen-addr ${network.address}:${port} --advertise-addr ${network.address}:${port}`;
    await first.ok(words(`swarm init ${at(2377)}`));
    const join = `swarm join --token ${await first.ok(words('swarm join-token -q manager'))} ${network.address}:2377`;
    await lab.cli(newest, m2).ok(words(`${join} ${at(2378)}`), SLOW);
    socket = lab.cli(newest, m3);
    await socket.ok(words(join), SLOW);
    writeFileSync(`${directory}/text`, 'sesame');
    const roles = { ci: 'deploy --stack shop --ports 8000-8099 --network proxy', eye: 'view', boss: 'admin' };
    for (const [name, role] of Object.entries(roles)) {
      await swarmctl(m2, words(`user add ${name} --role ${role} --out ${directory}/${name}`));
    }
    await socket.ok(words('network create --driver overlay proxy'));
    for (const manager of hosts.keys()) await waitFor('the last user', () => ok('boss', 'node ls', manager));
  });

  const envOf = (user: string, manager: Swarmd) => ({
    DOCKER_HOST: `tcp://${hosts.get(manager)}`,
    DOCKER_TLS_VERIFY: '1',
    DOCKER_CERT_PATH: `${directory}/${user}`,
    DOCKER_CONFIG: directory,
  });
  const ok = (user: string, command: string, manager = m3) =>
    socket.ok(words(command), { ...SLOW, env: envOf(user, manager) });
  const refused = (user: string, command: string, manager = m3) =>
    socket.refused(words(command), { ...SLOW, env: envOf(user, manager) });

  /** Returns the exit code and all that swarmctl has printed. */
  async function through(env: Readonly<Record<string, string>>, command: string, stdin = ''): Promise<string> {
    const all = { DOCKER_CONFIG: directory, SWARM_CONTEXT: 'default', ...env };
    const { code, stdout, stderr } = await runCommand(SWARMCTL, words(command), { ...SLOW, env: all, stdin });
    return `${code}: ${stdout}${stderr}`;
  }

  function deploy(name: string, file = stack()): string {
    writeFileSync(`${directory}/stack.yml`, file);
    return `stack deploy --resolve-image never -c ${directory}/stack.yml ${name}`;
  }

  it('deploy their own stack within their grant, with every docker CLI', async () => {
    expect(await refused('ci', deploy('blog'))).toContain('swarmctl user update ci --stack-add blog');
    expect(await refused('ci', deploy('shop', stack(directory)))).toMatch(/user ci \(role deploy\).*mounts\[0\]/);
    expect(await refused('ci', 'swarm join-token worker')).toContain('needs the role admin');
    const command = deploy('shop', stack('data', 9000));
    const [, remedy = ''] = /swarmctl (.*)/.exec(await refused('ci', command)) ?? [];
    await swarmctl(m2, words(remedy));
    await waitFor('the wider grant', () => ok('ci', command));
    for (const cli of clis) {
      expect(await runCommand(cli, words(command), { env: envOf('ci', m3) })).toMatchObject({ code: 0 });
    }
    const filters = encodeURIComponent(JSON.stringify({ 'desired-state': ['running'], '_up-to-date': ['true'] }));
    await waitFor(
      'a task of the last spec',
      async () => {
        const [task] = await socket.engine.json<{ Status: { State: string } }[]>('GET', `/tasks?filters=${filters}`);
        return task?.Status.State === 'running';
      },
      SLOW,
    );
  });

  it('see and enter by their role', async () => {
    await waitFor('the task', async () => (await ok('ci', 'exec shop_web.1 cat /run/secrets/key')) === 'sesame');
    await waitFor('a copy', () => ok('ci', `cp shop_web.1:/site ${directory}/copy`, m2).then(() => true));
    expect(readFileSync(`${directory}/copy`, 'utf8')).toBe('sesame');
    await swarmctl(m2, words('task exec shop_web.1 true'));
    for (const command of [
      'inspect shop_web',
      'service logs --details shop_web',
      'config inspect --pretty shop_site',
    ]) {
      expect(await ok('ci', command)).toContain('sesame');
      expect(await ok('eye', command)).not.toContain('sesame');
    }
    expect(await refused('eye', 'exec shop_web.1 true')).toContain('needs the role deploy');
    expect(await refused('ci', 'ps')).toContain('needs the role admin');
    expect(await ok('boss', 'ps')).toContain('shop_web.1');
    const bare = words(`-H tcp://${hosts.get(m3)} --tlsverify --tlscacert ${directory}/ci/ca.pem service ls`);
    expect(await socket.refused(bare)).toContain('needs the certificate of a user');
  });

  it('use swarmctl through a docker context, by their role', async () => {
    const as = (user: string, command: string, stdin?: string) => through(envOf(user, m2), command, stdin);
    const large = 'tea\n'.repeat(2 ** 20);
    expect((await as('ci', 'task exec -i shop_web.1 cat', large)) === `0: ${large}`).toBe(true);
    expect(await as('ci', 'stack run shop web cat', 'tea')).toMatch(/^0: tea/);
    expect(await as('eye', 'stack run shop web true')).toContain('needs the role deploy');
    expect(await as('ci', 'service inspect shop_web')).toMatch(/^0: .*sesame/s);
    expect(await as('eye', 'service inspect shop_web')).toMatch(/^0: .*MODE=\(hidden\)/s);
    expect(await as('eye', 'task why shop_web.1')).toMatch(/^0: /);
    expect(await as('eye', 'task exec shop_web.1 true')).toContain('needs the role deploy');
    expect(await as('ci', 'node drain m3')).toMatch(/^1: .*can run: swarmctl user update ci --role admin/);
    expect(await as('ci', 'stack run shop web cat /run/secrets/key')).toMatch(/^0: sesame/);
    expect(await as('ci', `task cp shop_web.1:/site ${directory}/second`)).toMatch(/^0: /);
    expect(readFileSync(`${directory}/second`, 'utf8')).toBe('sesame');
    expect(await as('eye', 'stack logs shop')).toMatch(/^0: .*started/s);
    expect(await as('boss', 'cluster doctor --verbose')).toMatch(/m1.*m3/s);
    const args = words('--context default dashboard');
    const page = lab.keep(new Program({ name: 'dashboard', command: SWARMCTL, args, env: envOf('boss', m2) }));
    page.start();
    await page.waitForOutput(/Open this link/);
    await page.stop();
    expect(await as('boss', 'cluster hold')).toMatch(/^0: .*swarmctl cluster release/);
    expect(await through({ DOCKER_HOST: `unix://${m1.socketPath}` }, 'cluster release')).toMatch(/^0: /);
  });

  it('learn why a context leads to no manager', async () => {
    const lone = lab.swarmd('lone');
    await lone.start();
    expect(await through({ DOCKER_HOST: `unix://${lone.socketPath}` }, 'node ls')).toMatch(/^1: .*not a swarm manager/);
    expect(await through({ DOCKER_HOST: stock }, 'node ls')).toMatch(/^1: .*stock Docker/);
    expect(await through({}, 'node ls --context none')).toMatch(/^1: swarmctl: context none: .*context not found/);
    await lone.stop();
  });

  it('lose shells, commands, streams and logins when they are removed under another leader', async () => {
    // The next leader must not count m1 as down while it starts again.
    await socket.ok(words('swarm update --dispatcher-heartbeat 30s'));
    await m1.stop();
    await waitFor('another leader', async () =>
      (await nodes(socket)).some(({ Hostname, ManagerStatus }) => ManagerStatus === 'Leader' && Hostname !== 'm1'),
    );
    await m1.startActive();
    await waitFor("the agent's new session", () => ok('ci', 'exec shop_web.1 echo back'));
    const streams = [
      words('service logs -f shop_web'),
      [...words('exec shop_web.1 sh -c'), 'echo started; sleep 3001; true'],
    ].map((args) => lab.keepKilled(new Program({ name: args.join(' '), command: newest, args, env: envOf('ci', m3) })));
    const args = words('--context default service logs -f shop_web');
    const ours = lab.keepKilled(new Program({ name: 'swarmctl', command: SWARMCTL, args, env: envOf('ci', m3) }));
    const commands = ['task exec -T shop_web.1', 'stack run -T shop web'].map((name) => {
      const all = [...words(`--context default ${name} sh -c`), 'echo started; sleep 3002; true'];
      return lab.keepKilled(new Program({ name, command: SWARMCTL, args: all, env: envOf('ci', m3) }));
    });
    streams.push(ours, ...commands);
    await ok('ci', 'exec --detach shop_web.1 sleep 3003');
    for (const stream of streams) stream.start();
    for (const stream of streams) await stream.waitForOutput(/started/);
    await expect(swarmctl(m2, words('dashboard link ci --role admin'))).rejects.toThrow('has the role deploy');
    const [base, code] = (await swarmctl(m2, words('dashboard link ci'))).trim().split('/#code=');
    const login = await fetch(`${base}/login`, {
      method: 'POST',
      headers: { origin: base ?? '' },
      body: JSON.stringify({ code }),
    });
    const viewer = () => fetch(`${base}/viewer`, { headers: { cookie: login.headers.get('set-cookie') ?? '' } });
    expect(await (await viewer()).json()).toMatchObject({ name: 'ci', role: 'deploy' });
    const sleepers = async () =>
      (await socket.ok(words('exec shop_web.1 busybox ps -o args'))).match(/^sleep 300[1-3]/gm) ?? [];
    expect(await sleepers()).toHaveLength(3);
    expect(await socket.ok(words('service ls'))).toContain('shop_web-run-');
    await swarmctl(m2, words('user rm ci'));
    await waitFor('the end of the commands', async () => (await sleepers()).length === 0);
    await waitFor('the end of the job', async () => !(await socket.ok(words('ps'))).includes('shop_web-run-'));
    await waitFor('the end of the streams', () => streams.every(({ isRunning }) => !isRunning));
    expect(ours.output).toContain('swarmctl: context default: user ci was removed');
    await waitFor('the end of the login', async () => (await viewer()).status === 401);
    for (const manager of hosts.keys()) {
      await waitFor('the refusal', async () =>
        (await refused('ci', 'service ls', manager)).includes('user ci was removed'),
      );
    }
  });

  it('are in the audit log of all managers, like the sockets', async () => {
    const log = await swarmctl(m1, words('audit --since 24h'));
    for (const line of [
      /m2 +socket +user add +ci +ok/,
      /m3 +socket +network create +proxy +ok/,
      /m3 +ci +[\d.]+ +network create +blog_default +refused/,
      /ci .* service create +shop_web +refused.*bind mount/,
      /ci .* join-token read +refused/,
      /ci .* service update +shop_web +ok/,
      /ci .* container exec +shop_web.1 +ok/,
      /m2 +ci .* container read archive +shop_web.1 +ok/,
      /socket +task exec +shop_web.1\S+ +ok/,
      /m1 +socket +join-token read +ok/,
      /m2 +ci +[\d.]+ +task exec +shop_web.1\S+ +ok/,
      /m2 +eye .* task exec +shop_web.1\S+ +refused/,
      /m2 +boss +[\d.]+ +cluster update +default +ok/,
      /socket +user remove +ci +ok/,
      /m1 +ci .* service read +refused: user ci was removed/,
    ]) {
      expect(log).toMatch(line);
    }
    expect(log).not.toContain('sesame');
  });

  it('restart and remove their stack with swarmctl', async () => {
    await swarmctl(
      m2,
      words(`user add cd --role deploy --stack shop --ports 9000 --network proxy --out ${directory}/cd`),
    );
    expect(await through(envOf('cd', m2), 'service restart shop_web --detach')).toMatch(/^0: /);
    const bound = '--label com.docker.stack.namespace=shop --mount type=bind,source=/tmp,target=/tmp --replicas 0';
    await socket.ok(words(`service create --detach --no-resolve-image --name shop_zoo ${bound} busybox`));
    expect(await through(envOf('cd', m2), 'stack rm shop')).toMatch(/^1: .*nothing was removed.*shop_zoo.*bind mount/);
    await socket.ok(words('service inspect shop_web'));
    await socket.ok(words('service rm shop_zoo'));
    expect(await through(envOf('cd', m2), 'stack rm shop')).toMatch(/^0: /);
    expect(await socket.ok(words('service ls --quiet'))).toBe('');
  });
});
