import assert from 'node:assert';

import { randomInt } from '../../../src/base/index.js';
import { dataRecords, putDataRecord } from '../../../src/features/data/model/index.js';
import { calmMove, renaming } from './moves.js';
import { NODES } from './rules.js';
import { ALL_PROGRAMS, GROUPS, type DataUser } from './user.js';

const ASSIGNMENT = /swarmctl (data assign (.+?) --node (\w+))/g;

/** Each begins with a swarm that is well, and leaves only what the user has noted to correct. */
export const MISHAPS: readonly ((user: DataUser) => Promise<void>)[] = [
  renames,
  renames,
  renameWithoutPrune,
  removedVolume,
  removedVolume,
  restoredSwarm,
  wrongAssignment,
];

async function renames(user: DataUser): Promise<void> {
  for (let count = 1 + randomInt(user.random, 3); count > 0; count--) {
    const program = user.pick(ALL_PROGRAMS);
    // A task whose node no longer fits counts as ended at once, and still has its files open.
    const misfit = `service update ${user.nameOf(program)} --constraint node.role==manager`;
    const before = user.pick([[], [], [misfit], ['change-leader'], undefined]);
    await user.do(...(before ?? [user.power(user.pick(NODES))]));
    await user.do(...renaming(user, program), `advance ${randomInt(user.random, 5_000)}ms`);
  }
}

/** As `docker stack deploy` does it. Both services run, and a finding must say so. */
async function renameWithoutPrune(user: DataUser): Promise<void> {
  const program = user.pick(['db', 'kv'] as const);
  const old = user.rename(program, user.pick(['service', 'stack'] as const));
  user.rules.leavesRunning(old);
  await user.do(user.creation(program), 'advance 10s');
  const [finding] = user.findings();
  assert(finding?.code === 'data-two-writers', 'no finding names the two services');
  await user.succeed(/swarmctl (service rm [\w-]+)/.exec(finding.action)?.[1] ?? '');
}

/** The volume goes at the engine's own socket, while no container runs on it. */
async function removedVolume(user: DataUser): Promise<void> {
  const volume = user.pick(GROUPS.flat());
  const node = user.rules.nodeOf(volume) ?? '';
  const stop = user.pick([() => scaleDown(user), () => [user.power(node)], () => drain(user, node)]);
  await user.do(...stop(), 'advance 10s', `wipe ${node} ${volume}`);
  if (user.pick([true, false])) await user.do(`plain ${node} ${volume}`, `plain ${node}`);
  user.rules.removed(node, volume);
  if (user.pick([true, false])) await user.do('change-leader');
  await user.correct();
  const other = user.pick(NODES.filter((one) => one !== node));
  assert.match(await user.do(`data move ${volume} --to ${other} --replace`), /swarmctl:/);
  await followFinding(user, volume, (ways) => user.pick(ways));
}

/** The records are those of a backup from before a move. */
async function restoredSwarm(user: DataUser): Promise<void> {
  const { world, random } = user;
  const backup = world.store.view(dataRecords);
  await calmMove(user);
  await user.do(...scaleDown(user), 'advance 10s');
  await world.stepDown();
  await world.store.update((tx) => {
    for (const record of backup) putDataRecord(tx, random, record);
  });
  world.lead();
  await user.correct();
  for (const [volume] of GROUPS) {
    const latest = user.rules.nodeOf(volume);
    if (backup.find((record) => record.volume === volume)?.nodeId === latest) continue;
    await followFinding(user, volume, ([first]) => first);
    assert.equal(user.rules.nodeOf(volume), latest, 'the first way on does not lead to the newest files');
  }
}

/** The tasks start on the wrong node's files. Assigning the volumes back brings all data back. */
async function wrongAssignment(user: DataUser): Promise<void> {
  const group = user.pick<readonly string[]>(GROUPS);
  for (const node of [user.pick(NODES), user.rules.nodeOf(group[0] ?? '') ?? '']) {
    user.rules.assigned(group, node);
    await user.succeed(`data assign ${group.join(' ')} --node ${node} --yes`);
    await user.do('advance 5s');
  }
}

/** Runs one of the commands that the volume's finding gives. */
async function followFinding(
  user: DataUser,
  volume: string,
  choose: (ways: readonly RegExpExecArray[]) => RegExpExecArray | undefined,
): Promise<void> {
  const finding = user.findings().find(({ subject }) => subject === volume);
  assert(finding?.severity === 'critical', `no finding says why the tasks of ${volume} wait`);
  const [, command = '', volumes = '', node = ''] = choose([...finding.action.matchAll(ASSIGNMENT)]) ?? [];
  user.rules.seen.waits++;
  user.rules.assigned(volumes.split(' '), node);
  await user.succeed(`${command} --yes`);
}

function scaleDown(user: DataUser): readonly string[] {
  for (const program of ALL_PROGRAMS) user.correctLater(() => user.scaling(program, true));
  return ALL_PROGRAMS.map((program) => user.scaling(program, false));
}

function drain(user: DataUser, node: string): readonly string[] {
  user.correctLater(() => `node activate ${node}`);
  return [`node drain ${node}`];
}
