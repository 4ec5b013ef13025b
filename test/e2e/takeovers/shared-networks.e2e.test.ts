import { symlink } from 'node:fs/promises';

import { beforeAll, expect } from 'vitest';

import { writeFiles } from '../../support/compose/live-project.js';
import { runCommand } from '../../support/engines/docker-cli.js';
import { joinWorker, addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { waitForPage } from '../../support/proxy/visitors.js';
import { NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';

/** Serves its own name. At `/cgi-bin/peer?NAME`, it serves the page of the service with that name. */
const site = (name: string, port: number) => ({
  image: 'busybox',
  pull_policy: 'never',
  stop_signal: 'SIGKILL',
  ports: [`${port}:80`],
  command: [
    'sh',
    '-c',
    `mkdir -p /www/cgi-bin; cd /www; printf ${name} >index.html
    printf '#!/bin/sh\\necho; wget -T 2 -qO- $$QUERY_STRING' >cgi-bin/peer; chmod +x cgi-bin/peer; httpd -f`,
  ],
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

  const expectToReach = (port: number, peer: string) =>
    waitForPage([`http://${worker.address}:${port}/cgi-bin/peer?${peer}`], peer);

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
    await expectToReach(8001, 'blog');
    await adopt('shop');
    await expectToReach(8002, 'shop');
  });

  useSteps()("reach each other after the network's owner is taken over first, as the refusals advise", async () => {
    await shell(worker, 'owner', 'docker compose up -d; cd ../guest; docker compose up -d');
    expect(await adopt('guest', 1)).toContain('take over that project first');
    const told = await adopt('owner', 1);
    const [, disconnect = '', recreate = ''] =
      /run: (.*); then take over the project; then on w1[^:]*: (.*)/.exec(told) ?? [];
    expect(recreate, told).not.toBe('');
    await shell(worker, '.', disconnect);
    await adopt('owner');
    await shell(worker, '.', recreate);
    await expectToReach(8004, 'owner');
    await adopt('guest');
    await expectToReach(8003, 'guest');
  });
});
