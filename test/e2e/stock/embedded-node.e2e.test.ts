import { expect, it } from 'vitest';

import { DAY_MS } from '../../../src/base/index.js';
import { inProcessExecutor, startNode } from '../../../src/embed/index.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { converged } from '../../support/lab/swarm.js';
import { swarmctl } from '../../support/lab/swarmctl.js';
import { HOST_NETWORK_ONLY, init, STOCK_ELECTION, TestSwarm } from '../../support/lab/test-swarm.js';
import { waitFor } from '../../support/lab/wait.js';
import { REPOSITORY } from '../../support/runner/repository.js';
import { installedClis, requires } from '../../support/runner/requirements.js';

requires({ root: true, dockerd: true, netns: true, cli: true })('an embedded node', () => {
  const lab = useLab(HOST_NETWORK_ONLY);

  it("joins a stock swarm, runs that one's tasks, is promoted, and then serves docker and swarmctl", async () => {
    const stock = await new TestSwarm(lab, { withStock: true }).stock('stock');
    await init(stock);
    const stateDir = lab.makeDirectory();
    const dockerSocket = `${stateDir}/docker.sock`;
    const executor = inProcessExecutor(async (task, signal) => {
      task.log(`the secret is ${new TextDecoder().decode(task.secrets()['key'])}`);
      await task.sleep(DAY_MS, signal);
    });
    const join = { address: stock.addr, token: await stock.docker.ok(words('swarm join-token --quiet worker')) };
    await using node = await startNode({
      stateDir,
      hostname: 'guest',
      labels: { runtime: 'js' },
      executor,
      join,
      dockerSocket,
    });

    await stock.docker.ok(words('secret create key -'), { stdin: 'open' });
    const flags = '--detach --no-resolve-image --constraint engine.labels.runtime==js --secret key';
    await stock.docker.ok(words(`service create --name greeter ${flags} greeter`));
    await converged(stock.docker, 'greeter', 1);
    expect(await stock.docker.ok(words('service logs --raw greeter'))).toBe('the secret is open');

    await stock.docker.ok(words('node promote guest'));
    await waitFor('the promotion', async () => node.role === 'manager', STOCK_ELECTION);
    await node.client.services.update('greeter', (spec) => ({ ...spec, replicated: { replicas: 2 } }));
    await converged(lab.cli(installedClis()[0]?.path ?? '', { socketPath: dockerSocket }), 'greeter', 2);
    expect(await swarmctl(node, words('service ls'))).toContain('greeter');
    expect((await node.client.nodes.get('guest')).managerStatus?.addr).toBe(node.invite().address);
  });

  it('runs containers with the executor docker, and leaves its swarm at the word of the docker command', async () => {
    const { name: netns } = await (await lab.network()).namespace();
    const engine = await lab.dockerd('engine', { netns });
    const stateDir = lab.makeDirectory();
    const dockerSocket = `${stateDir}/docker.sock`;
    const engineAddr = `unix://${engine.socketPath}`;
    await using node = await startNode({ stateDir, executor: 'docker', engineAddr, dockerSocket });
    const docker = lab.cli(installedClis()[0]?.path ?? '', { socketPath: dockerSocket });
    const image = await docker.ok(words('image inspect --format {{.Id}} busybox'));
    const container = { image, command: ['sleep', '1000'], stopSignal: 'SIGKILL' };
    await node.client.services.create({ name: 'web', task: { container } });
    await converged(docker, 'web', 1);
    await docker.ok(words('swarm leave --force'));
    expect([node.status.state, await docker.ok(words('ps --all --quiet'))]).toEqual(['inactive', '']);
  });

  it('lets its process end while the containers run on, and finds them again in the next', async () => {
    const engine = await lab.dockerd('beside');
    const docker = lab.cli(installedClis()[0]?.path ?? '', engine);
    const image = await docker.ok(words('image inspect --format {{.Id}} busybox'));
    const options = { stateDir: lab.makeDirectory(), executor: 'docker', engineAddr: `unix://${engine.socketPath}` };
    const container = { image, command: ['sleep', '1000'], stopSignal: 'SIGKILL' };
    const program = `
      import { startNode } from 'swarmkit-ts/node';
      await using node = await startNode(${JSON.stringify(options)});
      const { services, tasks } = node.client;
      if ((await services.list()).length === 0) await services.create(${JSON.stringify({ name: 'web', task: { container } })});
      for await (const { objects } of tasks.watch()) if (objects.some(({ status }) => status.state === 'running')) break;`;
    const containersAfterRun = async (): Promise<readonly string[]> => {
      const result = await runCommand(process.execPath, ['--input-type=module', '--eval', program], {
        cwd: REPOSITORY,
      });
      expect(result).toEqual({ code: 0, stdout: '', stderr: '' });
      return docker.lines(words('ps --quiet'));
    };
    const first = await containersAfterRun();
    expect([first.length, await containersAfterRun()]).toEqual([1, first]);
  });
});
