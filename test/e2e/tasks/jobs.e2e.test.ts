import { afterEach, beforeAll, expect, it } from 'vitest';

import { words, type DockerCli } from '../../support/engines/docker-cli.js';
import type { Dockerd } from '../../support/engines/dockerd.js';
import { useLab } from '../../support/lab/lab.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { nodeIs, tasksOf } from '../../support/lab/swarm.js';
import { waitFor } from '../../support/lab/wait.js';

/** Image and command of a job that runs a shell script. */
const shell = (script: string): readonly string[] => ['busybox', 'sh', '-c', script];

requires({ root: true, dockerd: true, netns: true, cli: true })('jobs by the stock CLI', () => {
  const lab = useLab();
  const cliPath = installedClis().at(-1)?.path ?? '';
  let docker: DockerCli;
  let worker: Dockerd;

  const replicas = async (name: string): Promise<string> =>
    docker.ok(['service', 'ls', '--format', '{{.Mode}} {{.Replicas}}', '--filter', `name=${name}`]);
  const states = async (name: string): Promise<readonly string[]> =>
    (await tasksOf(docker, name)).map((task) => `${task.DesiredState} ${task.CurrentState.split(' ')[0] ?? ''}`).sort();

  beforeAll(async () => {
    const network = await lab.network();
    const manager = lab.swarmd('manager');
    await manager.start();
    docker = lab.cli(cliPath, manager);
    const flags = await lab.initFlags(network.address);
    await docker.ok(['swarm', 'init', ...flags]);
    const { name: netns } = await network.namespace();
    worker = await lab.dockerd('worker', { netns });
    const token = await docker.ok(['swarm', 'join-token', '--quiet', 'worker']);
    await lab.cli(cliPath, worker).ok(['swarm', 'join', '--token', token, flags.at(-1) ?? '']);
    await nodeIs(docker, 'worker', 'Ready');
  });

  afterEach(async () => {
    const services = await docker.lines(['service', 'ls', '--quiet']);
    if (services.length > 0) await docker.ok(['service', 'rm', ...services]);
    await waitFor('the tasks to be gone', async () => {
      const left = await docker.run(['node', 'ps', '--quiet', 'manager', 'worker']);
      return left.stdout.trim() === '';
    });
  });

  it.each(['worker', 'manager'])('completes a replicated job on the %s, and shows its progress', async (node) => {
    const output = await docker.ok([
      'service',
      'create',
      ...words('--name batch --mode replicated-job --replicas 5 --max-concurrent 2'),
      ...words(`--constraint node.hostname==${node}`),
      ...shell('sleep 0.3'),
    ]);
    expect(output).toContain('job complete');
    expect(await replicas('batch')).toBe('replicated job 0/2 (5/5 completed)');
    expect(await states('batch')).toEqual(Array(5).fill('Complete Complete'));
  });

  it('completes a global job on every node', async () => {
    const output = await docker.ok(['service', 'create', ...words('--name sweep --mode global-job'), ...shell('true')]);
    expect(output).toContain('job complete');
    const tasks = await tasksOf(docker, 'sweep');
    expect(tasks.map((task) => task.Node).sort()).toEqual(['manager', 'worker']);
  });

  it('retries a failed task of a job, and runs the job again after a forced update', async () => {
    // The first attempt finds no file and fails.
    const flag = `${lab.makeDirectory('flag')}/done`;
    await docker.ok([
      'service',
      'create',
      ...words('--name retried --mode replicated-job --restart-delay 100ms --constraint node.hostname==manager'),
      ...shell(`test -e ${flag} || { touch ${flag}; exit 3; }`),
    ]);
    expect(await states('retried')).toEqual(['Complete Complete', 'Shutdown Failed']);
    await docker.ok(['service', 'update', '--force', 'retried']);
    expect(await states('retried')).toEqual(['Complete Complete', 'Complete Complete', 'Shutdown Failed']);
    const inspected = await docker.ok([
      'service',
      'inspect',
      '--format',
      '{{json .JobStatus.JobIteration}}',
      'retried',
    ]);
    expect(JSON.parse(inspected)).toEqual({ Index: 1 });
  });

  it('refuses an update config for a job', async () => {
    const create = words(
      'service create --detach --name refused --mode replicated-job --update-parallelism 2 busybox true',
    );
    expect(await docker.refused(create)).toMatch(/configuration is not supported for jobs/i);
  });
});
