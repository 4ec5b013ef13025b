import { expect, it } from 'vitest';

import { isOnNode, NAMESPACE_LABEL, Takeover_State, TaskState, taskState, type Task } from '../../../src/api/index.js';
import { takeoverFindings } from '../../../src/features/adoption/manager/takeover-rules.js';
import { takeovers } from '../../../src/features/adoption/model/takeovers.js';
import { CRON_LABEL, CRON_OF_LABEL } from '../../../src/specs/labels.js';
import { by } from '../../../src/store/index.js';
import { checkoutOf, HANGING_TAG } from './project.js';
import { ComposeSwarm } from './swarm.js';

const CREATE = `service create --detach --image a --label ${NAMESPACE_LABEL}=app0`;

const isRun = (task: Task): boolean => CRON_OF_LABEL in (task.serviceAnnotations?.labels ?? {});

/** A takeover of the project on w2, which fails after 100 s. */
async function beginTakeover() {
  const swarm = await new ComposeSwarm().start();
  const { cluster } = swarm;
  await swarm.composeUp('w2');
  await swarm.succeed(`network create --name earlier --label ${NAMESPACE_LABEL}=app0`);
  swarm.begin(
    `stack deploy app0 --adopt --yes --timeout 100s --file ${swarm.checkOut(checkoutOf({ tag: HANGING_TAG }))}`,
  );
  const tasks = () => cluster.view((tx) => tx.find('task', by.all()));
  await cluster.until(() => tasks().some((task) => taskState(task) === TaskState.RUNNING), 60_000, 'a task');
  const state = () => cluster.view((tx) => takeovers.get(tx, 'app0')?.state);
  return { swarm, cluster, tasks, state };
}

it.each([
  ['its name', '--name app0_report'],
  ["its container's label", `--name report --container-label ${NAMESPACE_LABEL}=app0`],
])('starts Compose only after the run of a cron job has stopped, which it knows by %s', async (_, flags) => {
  const { swarm, cluster, tasks, state } = await beginTakeover();
  swarm.script = (task) => (isRun(task) ? { shutdownMs: 8_000 } : {});
  // On another node, only the leader knows of the run.
  await swarm.succeed(`${CREATE} ${flags} --replicas 0 --constraint node.hostname==w3 --label ${CRON_LABEL}=@hourly`);
  await swarm.succeed(`service run --detach ${flags.split(' ')[1]}`);
  await cluster.until(() => state() === Takeover_State.REVERTING, 120_000, 'the verdict');
  expect(tasks().filter(isRun).filter(isOnNode)).toHaveLength(1);
  await cluster.until(() => swarm.container('w2', 'db')?.state === 'running', 60_000, 'Compose');
  expect(tasks().filter(isOnNode)).toEqual([]);
});

it('refuses new services while the node of a failed takeover is down, and names node rm', async () => {
  const { swarm, cluster, state } = await beginTakeover();
  await swarm.succeed('service create --detach --image a --name other');
  cluster.crash(swarm.machine('w2'), 'machine');
  await cluster.step(300_000);
  const [finding] = cluster.view(takeoverFindings);
  expect(finding).toMatchObject({ why: 'tasks of app0 have not stopped yet' });
  const remedy = /swarmctl (node rm \w+)/.exec(finding?.action ?? '')?.[1] ?? expect.unreachable();
  const refused = { code: 1, text: expect.stringContaining(remedy) };
  expect(await swarm.run(`${CREATE} --name app0_new`)).toEqual(refused);
  expect(await swarm.run(`service update --detach --label-add ${NAMESPACE_LABEL}=app0 other`)).toEqual(refused);
  await swarm.succeed(remedy);
  await cluster.until(() => state() === Takeover_State.REVERTED, 90_000, 'the end');
  await swarm.succeed(`${CREATE} --name app0_new`);
  await cluster.step(120_000);
  expect(await swarm.succeed('service ls')).toMatch(/app0_new.*other/s);
});

it('removes the networks of a failed takeover, but none that the stack had before', async () => {
  const { swarm, cluster, state } = await beginTakeover();
  expect(await swarm.succeed('network ls')).toContain('app0_default');
  await cluster.until(() => state() === Takeover_State.REVERTED, 180_000, 'the end');
  const networks = await swarm.succeed('network ls');
  expect(networks).toContain('earlier');
  expect(networks).not.toContain('app0_default');
});
