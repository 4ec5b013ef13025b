import assert from 'node:assert';

import { create, StoreSnapshotSchema } from '../../../src/api/index.js';
import { dataResource } from '../../../src/features/data/model/data-record.js';
import {
  dataRecord,
  dataRecordIn,
  dataRecords,
  putDataRecord,
  withUnconfirmedRecords,
} from '../../../src/features/data/model/index.js';
import type { SimExecutor } from '../../../src/sim/index.js';
import { acceptLoss, MOVE_MOMENTS } from '../careless/command-moves.js';
import { volumesOf } from '../careless/project.js';
import type { MoveOf } from '../careless/shell-user.js';
import { activateLater, otherNode } from '../careless/steps.js';
import type { CarelessUser, Move } from '../careless/user.js';
import { NODES } from './rules.js';
import type { SimStage } from './stage.js';

/** Short enough to meet each step of a move. */
const MOMENT_MS = 10;

/** What the faults need of a simulated swarm. */
export interface FaultyStage {
  readonly nodes: readonly string[];
  executorOf(node: string): SimExecutor;
  changeLeader(): Promise<void>;
}

type Victim = Pick<CarelessUser, 'pick' | 'powerOff' | 'boot' | 'correctLater'>;

/** What goes wrong by itself, on any node. */
export function faultsOf(stage: FaultyStage): readonly MoveOf<Victim>[] {
  const fault = (name: string, make: (user: Victim, node: string) => Promise<unknown> | void): MoveOf<Victim> => ({
    name,
    covers: [],
    make: async (user) => make(user, user.pick(stage.nodes)),
  });
  return [
    fault('gets a new leader', () => stage.changeLeader()),
    fault('loses a node', (user, node) => user.powerOff(node, false)),
    fault('loses a node for a moment', (user, node) => user.powerOff(node, false).then(() => user.boot(node))),
    fault('has tasks that crash', (_user, node) => {
      const executor = stage.executorOf(node);
      for (const id of executor.running()) executor.crash(id, 1);
    }),
    fault('has a bad disk', (user, node) => {
      const { localVolumes } = stage.executorOf(node);
      localVolumes.disk = user.pick(['full', 'faulty'] as const);
      user.correctLater(`disk ${node}`, async () => (localVolumes.disk = 'well'));
    }),
  ];
}

/** Moves that need the simulator's store, files or further services. */
export function ownMovesOf(stage: SimStage): readonly Move[] {
  return [
    {
      name: 'is disturbed in the move of a replica',
      covers: [],
      make(user) {
        const line = `data move kv0-${user.pick([1, 2])} --to ${user.pick(NODES)} --detach ${user.pick(['--replace', ''])}`;
        return user.disturb(user.start(line), MOVE_MOMENTS);
      },
    },
    { name: 'closes the target of a move', covers: [], turn: 'alone', make: (user) => closeTarget(user, stage) },
    { name: 'assigns the volumes to the wrong node', covers: [], turn: 'alone', make: wrongAssignment },
    { name: 'restores the swarm from before a move', covers: [], turn: 'alone', make: (user) => restore(user, stage) },
  ];
}

/**
 * The target of a move is paused. The server must run again before that is corrected, because the correction
 * would also end the outage of a move that has switched to that node.
 */
async function closeTarget(user: CarelessUser, stage: SimStage): Promise<void> {
  const target = otherNode(user);
  const recordedNode = () =>
    stage.world.store.view((tx) => tx.get('node', dataRecord(tx, user.volume)?.nodeId ?? '')?.description?.hostname);
  const command = user.start(`data move ${volumesOf(user.project).join(' ')} --to ${target} --replace --detach`);
  const moment = user.pick(MOVE_MOMENTS);
  await stage.until(`the move to print ${moment}`, () => command.isOver || moment.test(command.text), MOMENT_MS);
  activateLater(user, target);
  await user.succeed(`node pause ${target}`);
  const hadSwitched = recordedNode() === target;
  await user.end(command);
  if (hadSwitched) return;
  assert.notEqual(recordedNode(), target, 'the move has switched to a node that takes no tasks');
  await stage.until('the server to run again', () => stage.rules.servers().length > 0);
}

/** The tasks start on the wrong node's files. Assigning the volumes back brings all data back. */
async function wrongAssignment(user: CarelessUser): Promise<void> {
  const volumes = volumesOf(user.project);
  for (const node of [otherNode(user), user.home]) {
    await user.succeed(`data assign ${volumes.join(' ')} --node ${node}`);
    await user.stage.pass(8_000);
  }
}

async function restore(user: CarelessUser, stage: SimStage): Promise<void> {
  const { store } = stage.world;
  const backup = create(StoreSnapshotSchema, { resources: store.view(dataRecords).map((one) => dataResource(one)) });
  const [node, { stack }] = [otherNode(user), user.project];
  const scale = (count: number) =>
    user.succeed(`service scale --detach ${user.service}=${count} ${stack}_dump=${count}`);
  await user.succeed(`data move ${volumesOf(user.project).join(' ')} --to ${node} --replace --detach`);
  await user.settle();
  await scale(0);
  await stage.pass(10_000);
  await stage.changeLeader(() =>
    store.update((tx) => {
      for (const one of withUnconfirmedRecords(backup).resources) putDataRecord(tx, user.random, dataRecordIn(one));
    }),
  );
  await scale(1);
  await acceptLoss(user, user.volume, ([first]) => first);
  assert.equal(user.home, node, 'the first way on does not lead to the newest files');
}
