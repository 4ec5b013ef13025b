import { existsSync } from 'node:fs';

import { beforeAll, expect, it } from 'vitest';

import { words, type DockerCli } from '../../support/engines/docker-cli.js';
import type { Dockerd } from '../../support/engines/dockerd.js';
import { useLab } from '../../support/lab/lab.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { BRISK, containersOf, converged, nodeIs, SHORT_HEARTBEAT } from '../../support/lab/swarm.js';
import { waitFor } from '../../support/lab/wait.js';

requires({ root: true, dockerd: true, cli: true })('an engine that keeps its containers', () => {
  const lab = useLab();
  let dockerd: Dockerd;
  let docker: DockerCli;
  let engine: DockerCli;
  let flags: readonly string[];

  beforeAll(async () => {
    const cliPath = installedClis()[0]?.path ?? '';
    dockerd = await lab.dockerd('bare', { args: ['--live-restore', '--storage-driver', 'vfs'] });
    engine = lab.cli(cliPath, dockerd);
    const ours = lab.swarmd('ours', { executor: 'docker', args: ['--engine-addr', `unix://${dockerd.socketPath}`] });
    await ours.start();
    docker = lab.cli(cliPath, ours);
    flags = await lab.initFlags();
    await docker.ok(['swarm', 'init', ...flags]);
  });

  it('continues followed logs after a restart, without missing or repeated lines', async () => {
    const talk = ['sh', '-c', 'i=0; while :; do i=$((i+1)); echo "line $i"; sleep 0.1; done'];
    await docker.ok(['service', 'create', '--detach', '--name', 'talker', ...BRISK, 'busybox', ...talk]);
    const [task] = await converged(docker, 'talker', 1);
    const follower = lab.keep(docker.background('follower', ['service', 'logs', '-f', '--raw', 'talker']));
    follower.start();
    const numbers = (): readonly number[] =>
      [...follower.output.matchAll(/line (\d+)\n/g)].map(([, number]) => Number(number));
    await waitFor('followed lines', () => numbers().length > 10);
    await dockerd.stop();
    await dockerd.start();
    const before = numbers().length;
    await waitFor('lines after the restart', () => numbers().length > before + 20);
    expect(numbers()).toEqual(numbers().map((_, at) => at + 1));
    expect(await converged(docker, 'talker', 1)).toEqual([expect.objectContaining({ ID: task?.ID, Error: '' })]);
    await follower.stop();
  });

  it('loses its tasks to other nodes if it stays down', async () => {
    await docker.ok(['swarm', 'update', ...SHORT_HEARTBEAT]);
    const spare = lab.swarmd('spare');
    await spare.start();
    const token = await docker.ok(['swarm', 'join-token', '--quiet', 'worker']);
    const join = ['swarm', 'join', '--token', token, '--advertise-addr', '127.0.0.1', flags.at(-1) ?? ''];
    await lab.cli(installedClis()[0]?.path ?? '', spare).ok(join);
    await nodeIs(docker, 'spare', 'Ready');
    const away = { timeoutMs: 90_000 };
    await dockerd.kill();
    await nodeIs(docker, 'ours', 'Down', away);
    expect(await converged(docker, 'talker', 1, away)).toMatchObject([{ Node: 'spare' }]);
    await dockerd.start();
    await nodeIs(docker, 'ours', 'Ready', away);
    await waitFor('the old container to end', async () => (await containersOf(engine, 'talker')).length === 0, away);
  });
});

requires({ root: true, dockerd: true, cli: true })('an engine that stops its containers', () => {
  const lab = useLab();

  it('gives each task its signal and its grace period', async () => {
    const cliPath = installedClis()[0]?.path ?? '';
    const dockerd = await lab.dockerd('stopping');
    const ours = lab.swarmd('ours', { executor: 'docker', args: ['--engine-addr', `unix://${dockerd.socketPath}`] });
    await ours.start();
    const docker = lab.cli(cliPath, ours);
    await docker.ok(['swarm', 'init', ...(await lab.initFlags())]);
    const directory = lab.makeDirectory('marks');
    const flags = `--stop-signal USR1 --stop-grace-period 60s --mount type=bind,source=${directory},target=/marks`;
    const script = 'trap "sleep 12; touch /marks/saved; exit" USR1; touch /marks/ready; sleep 9999 & wait';
    await docker.ok([...words(`service create --detach --name slow ${flags} busybox sh -c`), script]);
    await waitFor('the task', () => existsSync(`${directory}/ready`));
    await dockerd.stop();
    expect(existsSync(`${directory}/saved`)).toBe(true);
  });
});
