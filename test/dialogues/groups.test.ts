import { afterEach, beforeEach, expect, it } from 'vitest';

import { create, isRunnable, NodeDescriptionSchema, taskState, TaskState, type Task } from '../../src/api/index.js';
import { DisplacedError } from '../../src/agent/exec/index.js';
import { dataRecords } from '../../src/features/data/model/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../src/specs/abilities.js';
import { by } from '../../src/store/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const GROUP = 'com.swarmkit.group=app';
const STAY = 'com.swarmkit.data=stay';

let dialogue: ServiceDialogue;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await run('nodes w1 w2 w3 cpus=2');
});

afterEach(() => dialogue.stop());

async function run(...commands: readonly string[]): Promise<string> {
  let output = '';
  for (const command of commands) output += await dialogue.answer(command);
  expect(output).not.toMatch(/swarmctl: (?!warning)/);
  return output;
}

const tasks = (): readonly Task[] => dialogue.world.store.view((tx) => tx.find('task', by.all()));
const running = (): readonly Task[] => tasks().filter((one) => isRunnable(one) && taskState(one) === TaskState.RUNNING);
const errors = (): readonly string[] => tasks().flatMap((one) => (isRunnable(one) && one.status?.err) || []);

/** The one node on which that many tasks run. */
function onlyNode(count: number): string {
  const nodeIds = running().map(({ nodeId }) => nodeId);
  expect(nodeIds).toEqual(Array.from({ length: count }, () => nodeIds[0]));
  return nodeIds[0] ?? '';
}

const otherThan = (node: string): string => (node === 'w1' ? 'w2' : 'w1');

async function deployThree(): Promise<string> {
  await run(`declare a a:1 replicas=2 ${GROUP}`, `declare b b:1 ${GROUP}`, 'deploy');
  return onlyNode(3);
}

async function deployWithData(): Promise<string> {
  await run(`declare db db:1 volume=pg ${STAY} ${GROUP}`, `declare files f:1 volume=up ${STAY} ${GROUP}`);
  await run(`declare web web:1 once ${GROUP}`, 'deploy');
  return onlyNode(3);
}

it.each([3, 45])('starts %i services on the node that the last one needs, as the plan says', async (count) => {
  for (let at = 1; at < count; at++) await run(`declare s${at} a:1 volume=v${at} ${STAY} ${GROUP}`);
  const plan = await run(`declare z z:1 on=w3 ${GROUP}`, 'deploy --plan');
  expect(new Set(plan.match(/\bw\d\b/g))).toEqual(new Set(['w3']));
  await run('deploy');
  expect(onlyNode(count)).toBe('w3');
});

it('keeps groups of the same name in two stacks apart', async () => {
  await run(`declare a a:1 on=w1 ${GROUP}`, 'deploy', 'file other', `declare a a:1 on=w2 ${GROUP}`, 'deploy');
  expect(running().map(({ nodeId }) => nodeId)).toEqual(['w1', 'w2']);
});

it('needs space for all members, and says so', async () => {
  await run('node pause w1 w2 w3');
  for (const name of ['a', 'b'])
    await run(`service create --name ${name} --image a:1 --cpu-reservation 1.5 --label ${GROUP}`);
  await run('node activate w1 w2 w3', 'advance 5s');
  expect(await run('task why a.1')).toContain('the whole group app cannot run: needs 3 CPUs');
  await run('nodes big cpus=4', 'advance 5s');
  expect(onlyNode(2)).toBe('big');
});

it('starts again on one node after the loss of its own, under a new leader', async () => {
  const home = await deployThree();
  await run(`lose ${home}`, 'change-leader', 'advance 90s');
  const next = onlyNode(3);
  expect(next).not.toBe(home);
  await run(`return ${home}`, 'change-leader', 'fail shop_b.1', 'advance 60s');
  expect(onlyNode(3)).toBe(next);
});

it.each([' --now', ' &'])('leaves a drained node as one: node drain%s', async (flags) => {
  const home = await deployThree();
  await run(`node drain ${home}${flags}`, 'advance 1s', 'change-leader', 'advance 60s');
  expect(onlyNode(3)).not.toBe(home);
});

it('follows a new constraint of one member, as the plan says, and is not rebalanced', async () => {
  const next = otherThan(await deployThree());
  expect(await run(`declare b b:1 on=${next} ${GROUP}`, 'deploy --plan')).toContain(
    `it moves to ${next} with its group`,
  );
  await run('deploy --detach', 'advance 1s', 'change-leader', 'advance 30s');
  expect(onlyNode(3)).toBe(next);
  expect(await run('service rebalance shop_a')).toContain('it runs on one node with its group app');
});

it('stays and restarts its tasks while no node suits all members', async () => {
  const home = await deployThree();
  await run('service update shop_b --constraint node.hostname==nowhere --lose PRINTED', 'fail shop_a.1', 'advance 30s');
  expect(onlyNode(3)).toBe(home);
});

it('waits for the node of its volumes, and says why', async () => {
  await run(`declare db db:1 volume=pg ${STAY} ${GROUP}`, `declare web web:1 ${GROUP}`, 'deploy');
  const home = onlyNode(2);
  await run(`lose ${home}`, 'advance 60s', 'change-leader', 'advance 60s');
  expect(errors()).toContain(`no suitable node (its group app stays with volume pg on ${home}, which is down)`);
  await run(`return ${home}`, 'advance 30s');
  expect(onlyNode(2)).toBe(home);
});

it('moves all volumes and services when one volume is named', async () => {
  const next = otherThan(await deployWithData());
  await run(`data move pg --to ${next}`);
  expect(onlyNode(3)).toBe(next);
  expect(dialogue.world.store.view(dataRecords).map(({ nodeId }) => nodeId)).toEqual([next, next]);
});

it('is together again after a move that a new leader has abandoned', async () => {
  const home = await deployWithData();
  await run(`data move pg --to ${otherThan(home)} &`, 'advance 1200ms');
  expect(running()).toEqual([]);
  await dialogue.answer('change-leader');
  await dialogue.answer('advance 60s');
  expect(onlyNode(3)).toBe(home);
});

it('refuses to leave a member or a volume behind', async () => {
  const home = await deployWithData();
  const next = otherThan(home);
  await run(`service update shop_web --constraint node.hostname==${home}`, 'advance 10s');
  expect(await dialogue.answer(`data move pg --to ${next}`)).toContain(
    `service shop_web moves with its group, and could not run on ${next}`,
  );
  expect(await dialogue.answer(`data assign pg --node ${next} --yes`)).toContain(
    `swarmctl data assign pg up --node ${next}`,
  );
  expect(onlyNode(3)).toBe(home);
});

it('gives a sidecar only a node that knows network modes, and replaces it with its owner whatever its policy', async () => {
  const mode = '--container-label com.swarmkit.network-mode=service:vpn';
  await run(`service create --name client --image a:1 --restart-condition none ${mode}`, 'advance 5s');
  expect(errors()).toEqual([expect.stringContaining('missing ability on 3 nodes')]);
  const { executor } = dialogue.world.host('w2');
  const labels = abilityLabels([PROTOCOL_LEVEL, 'containers']);
  executor.description = create(NodeDescriptionSchema, { hostname: 'w2', engine: { labels } });
  let displaced = 0;
  executor.intercept = ((given) => (controller) => {
    given?.(controller);
    if (displaced++ < 2) controller.wait = () => Promise.reject(new DisplacedError('its owner has ended'));
  })(executor.intercept);
  await run('advance 40s');
  expect(tasks().map(taskState)).toEqual([TaskState.SHUTDOWN, TaskState.SHUTDOWN, TaskState.RUNNING]);
});
