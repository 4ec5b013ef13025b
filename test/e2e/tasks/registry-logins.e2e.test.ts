import { writeFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';

import { beforeAll, expect, it, onTestFinished } from 'vitest';

import { busyboxTar } from '../../support/images/busybox-image.js';
import { words, type DockerCli } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES, startMachine, type Machine } from '../../support/installation/machines.js';
import { Program } from '../../support/lab/program.js';
import { installedClis, REGISTRY, requires } from '../../support/runner/requirements.js';
import { containersOf, converged, nodeIs, nodes, runningTasks, tasksOf } from '../../support/lab/swarm.js';
import { swarmctl } from '../../support/lab/swarmctl.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { HOST_NETWORK_ONLY, SLOW } from '../../support/lab/test-swarm.js';
import { waitFor } from '../../support/lab/wait.js';

/** With their bcrypt hashes. */
const PASSWORDS = {
  'first-sesame': '$2b$04$eAhlFzEYeho8Mz/XkMM00e3AE/HU/kES34doj93ZGJfsqJRYYhc6a',
  'second-sesame': '$2b$04$tNRyiuSKDJ1gdEDXyuErr.THUX1K.UHAClakg2LOAafVSwv7g2Kg.',
};

requires({ ...MACHINES, registry: true })('registry logins', () => {
  const lab = useLab([...HOST_NETWORK_ONLY, '--insecure-registry=0.0.0.0/0']);
  const cli = installedClis()[0]?.path ?? '';
  const directory = lab.makeDirectory('registry');
  const managers = new Map<string, Swarmd>();
  let registry: string;
  let own: Machine;
  let stock: Machine;
  /** The only manager with an engine, and a client of it that has no login. */
  let m3: Swarmd;
  let docker: DockerCli;

  function setPassword(password: keyof typeof PASSWORDS): void {
    writeFileSync(`${directory}/htpasswd`, `ci:${PASSWORDS[password]}\n`);
    writeFileSync(`${directory}/token`, JSON.stringify({ Username: 'ci', Secret: password }));
  }

  function startRegistry(): void {
    setPassword('first-sesame');
    writeFileSync(`${directory}/docker-credential-test`, `#!/bin/sh\ncat ${directory}/token\n`, { mode: 0o755 });
    const auth = { htpasswd: { realm: 'test', path: `${directory}/htpasswd` } };
    const config = {
      version: 0.1,
      storage: { filesystem: { rootdirectory: directory } },
      http: { addr: registry },
      auth,
    };
    writeFileSync(`${directory}/config.yml`, JSON.stringify(config));
    lab
      .keepKilled(new Program({ name: 'registry', command: REGISTRY, args: ['serve', `${directory}/config.yml`] }))
      .start();
  }

  async function pushImages(): Promise<void> {
    await waitFor('the registry', () => stock.engine.ok(words(`login ${registry} -u ci -p first-sesame`)));
    for (const image of [`${registry}/shop/web:1`, `${registry}/shop/db:1`]) {
      for (const command of ['tag busybox', 'push', 'rmi']) await stock.engine.ok(words(`${command} ${image}`), SLOW);
    }
    await stock.engine.ok(words('rmi --force busybox'));
  }

  beforeAll(async () => {
    const network = await lab.network();
    registry = `${network.address}:5000`;
    startRegistry();
    [own, stock] = await Promise.all([
      startMachine(lab, network, 'own', { imageStore: 'containerd' }),
      startMachine(lab, network, 'stock'),
    ]);
    const env = { PATH: `${directory}:${process.env['PATH']}` };
    const m1 = lab.swarmd('m1', { env });
    const m2 = lab.swarmd('m2', { env });
    m3 = lab.swarmd('m3', { env, executor: 'docker', args: ['--engine-addr', `unix://${own.dockerd.socketPath}`] });
    managers.set('m1', m1).set('m2', m2).set('m3', m3);
    await Promise.all([pushImages(), m1.start(), m2.start(), m3.start()]);
    docker = lab.cli(cli, m3);
    const at = (port: number) => `--listen-addr ${network.address}:${port} --advertise-addr ${network.address}:${port}`;
    const first = lab.cli(cli, m1);
    const join = async (member: DockerCli, role: string, flags: string) => {
      const token = await first.ok(words(`swarm join-token --quiet ${role}`));
      await member.ok(words(`swarm join --token ${token} ${flags} ${network.address}:2377`), SLOW);
    };
    await first.ok(words(`swarm init --availability drain ${at(2377)}`));
    await join(lab.cli(cli, m2), 'manager', `--availability drain ${at(2378)}`);
    await join(docker, 'manager', at(2379));
    await join(stock.docker, 'worker', '--availability pause');
    await nodeIs(docker, 'stock', 'Ready');
  });

  const login = (password: string) =>
    swarmctl(m3, words(`registry login http://${registry}/ -u ci --password-stdin`), { stdin: `${password}\n` });

  it("show the registry's refusal, and win over the service's own once they are right", async () => {
    await login('wrong-sesame');
    const ContainerSpec = { Image: `${registry}/shop/web:1`, Command: ['sleep', '3000'], StopSignal: 'KILL' };
    await m3.engine.json('POST', '/services/create', {
      body: {
        Name: 'web',
        TaskTemplate: { ContainerSpec, Networks: [{ Target: 'host' }], RestartPolicy: { Delay: 1e9 } },
      },
      headers: { 'X-Registry-Auth': btoa(JSON.stringify({ username: 'ci', password: 'expired' })) },
    });
    const refusal = await waitFor('a refused pull', async () =>
      (await tasksOf(docker, 'web')).find((task) => task.Error !== ''),
    );
    expect(refusal.Error).toMatch(/the pull failed: .*unauthorized/i);
    await login('first-sesame');
    await converged(docker, 'web', 1, SLOW);
  });

  it('pin the digest for a client without a login', async () => {
    await swarmctl(m3, words(`registry login ${registry}/shop --helper test`));
    await swarmctl(m3, words('node activate stock'));
    const flags = '--detach --name db --network host --constraint node.role==worker';
    await docker.ok(words(`service create ${flags} ${registry}/shop/db:1 sleep 3000`), SLOW);
    await converged(docker, 'db', 1, SLOW);
    expect(await docker.ok(words('service inspect db'))).toContain('/shop/db:1@sha256:');
  });

  it('lose no request to a wrong image, on our node and on a stock one', async () => {
    const good = `${registry}/shop/web:1`;
    const file = `${directory}/site.json`;
    const deploy = (image: string): Promise<string> => {
      const command = ['sh', '-c', 'echo ok >/tmp/index.html; httpd -f -p 8099 -h /tmp'];
      const deployed = { mode: 'global', update_config: { parallelism: 2 }, restart_policy: { delay: '1s' } };
      const web = { image, command, stop_signal: 'KILL', networks: ['host'], deploy: deployed };
      writeFileSync(
        file,
        JSON.stringify({ version: '3.8', services: { web }, networks: { host: { external: true } } }),
      );
      return docker.ok(words(`stack deploy --compose-file ${file} site`), SLOW);
    };
    const errors = async (image: string) =>
      (await tasksOf(docker, 'site_web')).filter((task) => task.Image.startsWith(image) && task.Error !== '');
    const failsOn = (image: string, node: string, error: RegExp) =>
      waitFor(
        `a second failure of ${image} on ${node}`,
        async () => (await errors(image)).filter((task) => task.Node === node && error.test(task.Error)).length > 1,
        SLOW,
      );
    await deploy(good);
    const ids = async () => (await converged(docker, 'site_web', 2, SLOW)).map(({ ID }) => ID).sort();
    const before = await ids();
    const ask = () =>
      Promise.all(
        [own, stock].map(({ address }) => fetch(`http://${address}:8099/`).then((answer) => answer.text(), String)),
      );
    await waitFor('the site', async () => (await ask()).join('') === 'ok\nok\n');
    const answers: string[] = [];
    const asking = new AbortController();
    const asked = (async () => {
      for (; !asking.signal.aborted; await setTimeout(20)) answers.push(...(await ask()));
    })();
    onTestFinished(() => asking.abort());

    const update = docker.refused(words(`service update --quiet --image ${good}-typo site_web`));
    expect(await update).toContain('update paused due to failure');
    for (const node of ['m3', 'stock']) await failsOn(`${good}-typo`, node, /No such image/);
    await deploy(`${good}.1`);
    for (const node of ['m3', 'stock']) await failsOn(`${good}.1`, node, /No such image/);
    const foreign = `${registry}/shop/foreign:1`;
    await own.engine.ok(words(`import --platform linux/s390x ${await busyboxTar()} ${foreign}`), SLOW);
    await deploy(foreign);
    await failsOn(foreign, 'm3', /is for s390x, but this node is/);
    await deploy(good);

    expect(await ids()).toEqual(before);
    asking.abort();
    await asked;
    expect(new Set(answers)).toEqual(new Set(['ok\n']));
    process.stdout.write(`${answers.length} requests answered\n`);
    await docker.ok(words('stack rm site'));
  });

  it('give a stock worker the new token of a new leader, and leave its running task alone', async () => {
    const db = async () => [
      (await containersOf(stock.engine, 'db')).map(({ ID }) => ID),
      await docker.ok([
        'inspect',
        '--type=task',
        '--format={{json .Status.ContainerStatus}}',
        ...(await tasksOf(docker, 'db')).map(({ ID }) => ID),
      ]),
    ];
    const before = await db();
    setPassword('second-sesame');
    const leader = await waitFor('the leader', async () =>
      managers.get((await nodes(docker)).find(({ ManagerStatus }) => ManagerStatus === 'Leader')?.Hostname ?? ''),
    );
    // The next leader must not count a node as down that takes long to find it.
    await docker.ok(words('swarm update --dispatcher-heartbeat 30s'));
    await leader.kill();
    await leader.start();
    await waitFor('the drain', () => docker.ok(words('node update --availability drain m3'), SLOW), SLOW);
    await waitFor(
      'web on the stock worker',
      async () => (await runningTasks(docker, 'web'))[0]?.Node === 'stock',
      SLOW,
    );
    expect(await db()).toEqual(before);
  });

  it('show no password', async () => {
    const answers = await Promise.all(['/services', '/tasks', '/secrets'].map((path) => m3.engine.json('GET', path)));
    const logs = [...managers.values()].map(({ program }) => program.output);
    const shown = JSON.stringify([answers, logs, await swarmctl(m3, words('registry ls --json'))]);
    expect(shown).toContain(`${registry}/shop`);
    expect(shown).not.toMatch(new RegExp(`sesame|${btoa('{"username":')}`));
  });
});
