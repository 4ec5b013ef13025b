import { symlink } from 'node:fs/promises';

import { beforeAll, expect } from 'vitest';

import { writeFiles } from '../../support/compose/live-project.js';
import { runCommand } from '../../support/engines/docker-cli.js';
import { joinWorker, addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { eventually } from '../../support/networks/probes.js';
import { waitForPage } from '../../support/proxy/visitors.js';
import { NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';

/** Serves its own name. */
const site = (name: string, port: number) => ({
  image: 'busybox',
  pull_policy: 'never',
  stop_signal: 'SIGKILL',
  ports: [`${port}:80`],
  command: ['sh', '-c', `printf ${name} >/index.html; httpd -f`],
});

/** A project whose only network is an external one, which is therefore the network mode of its container. */
const guestOf = (network: string, name: string, port: number) =>
  JSON.stringify({ services: { [name]: site(name, port) }, networks: { default: { name: network, external: true } } });

requires({ ...MACHINES, newestClients: true })('Compose projects on a worker that share a network', () => {
  const lab = useLab();
  const home = lab.makeDirectory();
  let manager: OurMachine;
  let worker: OurMachine;

  /** Runs a script in a project's folder, with the socket of the machine's swarmd as Docker's. */
  async function shell({ swarmd }: OurMachine, project: string, script: string, expected = 0): Promise<string> {
    const docker = { DOCKER_CONFIG: home, DOCKER_HOST: `unix://${swarmd.socketPath}` };
    const env = { ...docker, PATH: `${home}:${process.env['PATH']}`, COLUMNS: '9999' };
    const swarmctl = `swarmctl() { ${SWARMCTL} --socket ${swarmd.controlSocket} "$@"; }`;
    const args = ['-ec', `exec 2>&1; ${swarmctl}; ${script}`];
    const { code, stdout } = await runCommand('sh', args, {
      cwd: `${home}/${project}`,
      env,
      timeoutMs: STEP_TIMEOUT_MS,
    });
    expect(code, `${script}\n${stdout}`).toBe(expected);
    return stdout;
  }

  const adopt = (project: string, expected = 0) =>
    shell(manager, project, `swarmctl stack deploy ${project} --adopt --yes`, expected);

  /** Checks that the container reaches another service by its name. */
  async function expectToReach(container: string, peer: string): Promise<void> {
    const fetchPeer = `docker exec ${container} wget -qO- ${peer}`;
    await eventually(async () => expect(await shell(worker, '.', fetchPeer)).toBe(peer));
  }

  const expectToServe = (port: number, page: string) => waitForPage([`http://${worker.address}:${port}/`], page);

  beforeAll(async () => {
    const network = await lab.network();
    const start = async (name: string) => addSwarmd(lab, await startMachine(lab, network, name));
    [manager, worker] = await Promise.all([start('m1'), start('w1')]);
    await symlink(NEWEST_CLI, `${home}/docker`);
    await symlink(NEWEST_PLUGINS, `${home}/cli-plugins`);
    await writeFiles(home, {
      'shop/compose.yaml': guestOf('backend', 'shop', 8001),
      'blog/live.yaml': guestOf('backend', 'blog', 8002),
      'owner/compose.yaml': JSON.stringify({ services: { owner: site('owner', 8003) } }),
      'guest/compose.yaml': guestOf('owner_default', 'guest', 8004),
    });
    await shell(manager, '.', `docker swarm init --advertise-addr ${manager.address}`);
    await joinWorker(manager, worker);
  }, STEP_TIMEOUT_MS);

  useSteps()('reach each other after the printed steps have replaced an external bridge', async () => {
    await shell(worker, 'shop', 'docker network create backend; docker compose up -d');
    await shell(worker, 'blog', 'docker compose -p news -f live.yaml up -d');
    const told = await adopt('shop', 1);
    const [, remove = '', make = '', recreate = ''] =
      /run: (.*); then on a manager: (.*); then on w1[^:]*: (.*)/.exec(told) ?? [];
    expect(recreate, told).not.toBe('');
    await shell(worker, '.', remove);
    await shell(manager, '.', make);
    await shell(worker, '.', recreate);
    await expectToReach('shop-shop-1', 'blog');
    await expectToServe(8001, 'shop');
    await expectToServe(8002, 'blog');
    await adopt('shop');
    await expectToReach('news-blog-1', 'shop');
  });

  useSteps()("reach each other after the network's owner is taken over first, as the refusals advise", async () => {
    await shell(worker, 'owner', 'docker compose up -d; cd ../guest; docker compose up -d');
    expect(await adopt('guest', 1)).toContain('adopt that project first');
    const told = await adopt('owner', 1);
    const [, disconnect = '', recreate = ''] =
      /run: (.*); then adopt the project; then on w1[^:]*: (.*)/.exec(told) ?? [];
    expect(recreate, told).not.toBe('');
    await shell(worker, '.', disconnect);
    await adopt('owner');
    await shell(worker, '.', recreate);
    await expectToReach('guest-guest-1', 'owner');
    await expectToServe(8004, 'guest');
    await adopt('guest');
    await expectToServe(8004, 'guest');
  });
});
