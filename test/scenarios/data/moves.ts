import assert from 'node:assert';

import { randomInt } from '../../../src/base/index.js';
import { NODES } from './rules.js';
import { ALL_PROGRAMS, GROUPS, type DataUser, type Program } from './user.js';

/** Faults come soon after one of these lines of a move. */
const MOMENTS = [/./, /^copying/m, /^comparing/m, /^comparing [^.]+ on/m] as const;
const LOOKS_MAX = 30;

export async function calmMove(user: DataUser): Promise<void> {
  const [all, node] = [GROUPS.flat(), user.pick(NODES)];
  user.rules.asksForMove(all, node, all);
  await user.succeed(`data move ${all.join(' ')} --to ${node} --replace --detach`);
  await user.recover();
  for (const volume of all) assert.equal(user.rules.nodeOf(volume), node);
}

export async function troubledMove(user: DataUser): Promise<void> {
  const [group, node] = [user.pick<readonly string[]>(GROUPS), user.pick(NODES)];
  const named = user.pick([group, group, group.slice(0, 1)]);
  const replace = user.pick([' --replace', ' --replace', ' --replace', '']);
  user.rules.asksForMove(group, node, replace === '' ? [] : named);
  await user.do(`data move ${named.join(' ')} --to ${node}${replace} --detach &`);
  for (let faults = randomInt(user.random, 3); faults > 0; faults--) {
    await until(user, user.pick(MOMENTS));
    await user.do(`advance ${randomInt(user.random, 600)}ms`);
    await user.do(...trouble(user, user.pick([node, node, ...NODES]), user.pick(ALL_PROGRAMS)));
  }
  await user.do(`advance ${user.pick(['1s', '10s', '40s'])}`);
}

/** The commands of a deployment that gives a program a new name, and removes the old service sooner or later. */
export function renaming(user: DataUser, program: Program): readonly string[] {
  if (user.pick([true, true, false])) {
    return [`service rm ${user.rename(program, user.pick(['service', 'stack'] as const))}`, user.creation(program)];
  }
  const [scaling, old] = [user.scaling(program, false), user.rename(program, 'service')];
  user.correctLater(() => `service rm ${old}`);
  return [scaling, user.creation(program)];
}

async function until(user: DataUser, moment: RegExp): Promise<void> {
  for (let looks = 0; looks < LOOKS_MAX; looks++) if (moment.test(await user.do('advance 200ms'))) return;
}

function trouble(user: DataUser, node: string, program: Program): readonly string[] {
  const corrected = (mistake: string, correction: () => string) => (): readonly string[] => {
    user.correctLater(correction);
    return [mistake];
  };
  const service = user.nameOf(program);
  const update = `service update ${service} --image app:${2 + randomInt(user.random, 1_000)}`;
  return user.pick<() => readonly string[]>([
    () => [user.power(node)],
    () => [user.power(node)],
    () => [user.power(node), user.power(node)],
    () => ['change-leader'],
    () => ['change-leader'],
    () => ['interrupt'],
    () => crashTasks(user, node),
    () => [update],
    () => [update, 'advance 2s', `service rollback ${service}`],
    () => [`service rm ${service}`, user.creation(program)],
    () => renaming(user, program),
    () => ['data forget pg', `service rebalance ${service}`],
    corrected(`unpacking ${node} ${user.pick(['full', 'faulty'])}`, () => `unpacking ${node} well`),
    corrected(`node drain ${node}`, () => `node activate ${node}`),
    corrected(user.scaling('kv', false), () => user.scaling('kv', true)),
    corrected(
      `service update ${service} --constraint node.hostname!=${node}`,
      () => `service update ${user.nameOf(program)} --constraint node.role==worker`,
    ),
  ])();
}

function crashTasks({ world }: DataUser, node: string): readonly string[] {
  const { executor } = world.host(node);
  for (const id of executor.running()) executor.crash(id, 1);
  return [];
}
