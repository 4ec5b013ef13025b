import { expect, it } from 'vitest';

import { connect } from '../../../src/client/index.js';
import { freePort } from '../../support/lab/free-port.js';
import { useLab } from '../../support/lab/lab.js';
import { waitFor } from '../../support/lab/wait.js';
import { REPOSITORY } from '../../support/runner/repository.js';

const lab = useLab();

// It takes the autoscaler's own 90 s: a task's first minute does not count, and the load must last for 30 s.
it('examples/autoscaler.ts, as a service, grows a service with a busy loop', { timeout: 300_000 }, async () => {
  const args = ['--listen-remote-api', `127.0.0.1:${await freePort()}`];
  const manager = lab.swarmd('manager', { engineApi: false, args });
  await manager.start();
  using swarm = await waitFor('the manager', () => connect({ socket: manager.controlSocket }));
  const command = [process.execPath, `${REPOSITORY}/examples/autoscaler.ts`, manager.controlSocket];
  await swarm.services.create({
    name: 'autoscaler',
    task: { container: { image: 'none', command }, placement: { constraints: ['node.role==manager'] } },
  });
  await swarm.services.create({
    name: 'busy',
    labels: { 'autoscaler.replicas': '1-2', 'autoscaler.cpu': '70' },
    task: {
      // It leaves the processors to other tests, and exceeds its reservation all the same.
      container: { image: 'none', command: ['nice', 'sh', '-c', 'while :; do :; done'] },
      resources: { reservations: { nanoCpus: 1e6 } },
    },
  });
  const lines: string[] = [];
  for await (const { text } of swarm.logs({ service: 'autoscaler', follow: true })) {
    lines.push(text);
    if (text.includes('->')) break;
  }
  expect([lines[0], lines.at(-1)]).toEqual(['autoscaler: started', 'busy: 1 -> 2: its use is above the target']);
  await waitFor('two tasks', async () => (await swarm.services.status('busy')).runningTasks === 2);

  await swarm.services.remove('busy');
  await swarm.services.update('autoscaler', (spec) => void (spec.task.forceUpdate = 1));
  const stopped = await waitFor('its first task to stop', async () =>
    (await swarm.tasks.list({ service: 'autoscaler' })).find(({ status }) => status.state === 'shutdown'),
  );
  expect(stopped.status.container?.exitCode).toBe(0);
  await swarm.services.remove('autoscaler');
  await waitFor('all tasks to end', async () => (await swarm.tasks.list()).length === 0);
});
