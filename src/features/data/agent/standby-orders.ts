import type { MessageInitShape } from '@bufbuild/protobuf';

import type { RoundVolume } from '../../../agent/exec/index.js';
import {
  StandbyOrder_Step,
  type StandbyOrder,
  type StandbyOrder_Volume,
  type StandbyReportSchema,
} from '../../../api/index.js';
import { invalid, refusal, type Clock } from '../../../base/index.js';
import { inputData } from '../../../rpc/index.js';
import { isAsideName, isVolumeName, oldCopyLabels, STANDBY_OF_LABEL, standbyName } from '../model/index.js';
import { becomeStandby, sendMove, type SourceContext } from './move-round.js';
import { removeUnused } from './volume-swap.js';

const { LOOK, VERIFY, CONFIRM, DESCRIBE, LEARN, CHECK, SEND, RECEIVE, RETIRE, MOVE_OUT, MOVE_IN, STAND_BY } =
  StandbyOrder_Step;

/** The ids of rounds become parts of file names. */
const ROUND_ID = /^\w{0,64}$/;

type Report = MessageInitShape<typeof StandbyReportSchema>;

interface OrderContext extends SourceContext {
  readonly clock: Clock;
}

/** The names under which the order waits for its turn. A source stays free for other requests, since a round only reads it. */
export function turnsOfOrder({ step, volumes }: StandbyOrder): readonly string[] {
  return volumes.flatMap(({ name }) => {
    const [ofSource, ofTarget] = [`rounds of ${name}`, standbyName(name)];
    if (step === MOVE_OUT || step === STAND_BY) return [name, ofSource, ofTarget];
    return [LEARN, CHECK, SEND].includes(step) ? ofSource : ofTarget;
  });
}

/** Does one step of a round, as the source or as the target. `standby_copies.proto` describes the steps. */
export async function serveStandbyOrder(order: StandbyOrder, context: OrderContext): Promise<Report> {
  const { files, input, signal } = context;
  const isValid = ({ name, base, next }: StandbyOrder_Volume): boolean =>
    isVolumeName(name) && ROUND_ID.test(base) && ROUND_ID.test(next?.id ?? '');
  if (!order.volumes.every(isValid)) throw invalid('standby: must name volumes and rounds');
  const sources = order.volumes.map(roundVolumeOf);
  const standbys = sources.map((source) => ({ ...source, name: standbyName(source.name) }));
  switch (order.step) {
    case LOOK:
    case VERIFY:
    case CONFIRM:
      return look(order, context);
    case DESCRIBE:
      for (const { name } of standbys) await describe(name, order.stack, context);
      return {};
    case LEARN:
      for (const source of sources) await files.learn(source, inputData(input), signal);
      return {};
    case CHECK:
      return check(order, context);
    case SEND:
      return sendRound(order, context);
    case RECEIVE:
    case MOVE_IN:
      for (const { name } of standbys) await checkUnused(name, context);
      await files.receive(standbys, inputData(input), order.step === MOVE_IN ? context.onPass : undefined, signal);
      return {};
    case MOVE_OUT:
      await checkSources(order, context);
      await sendMove(sources, context);
      return {};
    case STAND_BY:
      for (const source of sources) await becomeStandby(source, order.stack, context);
      return {};
    case RETIRE:
      for (const { name } of standbys) await retire(name, order, context);
      return {};
  }
}

function roundVolumeOf({ name, base, next }: StandbyOrder_Volume): RoundVolume {
  const { id = '', atMs = 0, copyId = '', serverImage = '' } = next ?? {};
  return { name, base, next: { id, atMs, copyId, serverImage } };
}

async function look({ step, volumes: asked }: StandbyOrder, { volumes, files, signal }: OrderContext): Promise<Report> {
  const { freeBytes, totalBytes } = await files.disk(signal);
  const held = [];
  for (const { name: volume, base, next } of asked.map(roundVolumeOf)) {
    const name = standbyName(volume);
    const found = (await volumes.stamps.read(name, signal)).exists && (await files.look(name, step === VERIFY, signal));
    if (!found) continue;
    const isConfirmed = step === CONFIRM && found.error === undefined && found.round.id === base;
    const round = isConfirmed ? { ...next, id: base } : found.round;
    if (isConfirmed) await files.note(name, round, signal);
    held.push({ volume, ...found, round });
  }
  return { held, freeBytes, totalBytes };
}

async function describe(name: string, stack: string, { volumes, files, send, signal }: OrderContext): Promise<void> {
  await volumes.turns.run(() => volumes.create(name, { [STANDBY_OF_LABEL]: stack }, signal));
  for await (const data of files.describe(name, signal)) await send(data);
}

async function check(order: StandbyOrder, context: OrderContext): Promise<Report> {
  const { files, clock, signal } = context;
  await checkSources(order, context);
  const startMs = clock.monotonicMs();
  const states = new Map<string, string>();
  for (const source of order.volumes) states.set(source.name, await files.compare(roundVolumeOf(source), signal));
  return {
    isUnchanged: [...states.values()].every((state) => state === 'same'),
    unknownVolumes: [...states].flatMap(([name, state]) => (state === 'unknown' ? name : [])),
    usedMs: clock.monotonicMs() - startMs,
  };
}

async function sendRound(order: StandbyOrder, context: OrderContext): Promise<Report> {
  await checkSources(order, context);
  const round = context.files.send(order.volumes.map(roundVolumeOf), order.pauseMsMax, context.signal);
  try {
    for (let next = await round.next(); ; next = await round.next()) {
      if (next.done === true) return next.value;
      await context.send(next.value);
    }
  } finally {
    await round.return({ usedMs: 0, pausedMs: 0, failure: '', slowVolume: '' });
  }
}

/** A volume that was removed and made again must not empty its standby, which then has the only files. */
async function checkSources({ volumes: sources }: StandbyOrder, { volumes, signal }: OrderContext): Promise<void> {
  for (const { name, stampId } of sources) {
    const { stamp } = await volumes.stamps.read(name, signal);
    if (stamp?.id !== stampId || stamp.movedTo !== '') throw refusal(`volume ${name} is not the recorded one`);
  }
}

async function checkUnused(name: string, { volumes, signal }: OrderContext): Promise<void> {
  const user = (await volumes.stamps.usersOf(name, signal)).find(({ isRunning }) => isRunning);
  if (user !== undefined) throw refusal(`container ${user.name} uses volume ${name}: stop it`);
}

/** The round stays noted until the files have left, so that a repetition knows that they count. */
async function retire(name: string, { aside, stack }: StandbyOrder, context: OrderContext): Promise<void> {
  const { volumes, signal } = context;
  if (aside !== '' && (await volumes.stamps.read(name, signal)).exists) {
    if (!isAsideName(aside) || !isVolumeName(aside)) throw invalid('aside: must name an old copy');
    await checkUnused(name, context);
    const labels = oldCopyLabels('the standby copy of files that are no longer in use', stack);
    await volumes.turns.run(() => volumes.create(aside, labels, signal));
    await volumes.transfer(name, aside, signal);
  }
  await removeUnused(name, volumes, signal);
}
