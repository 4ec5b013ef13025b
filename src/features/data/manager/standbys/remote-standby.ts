import type { MessageInitShape } from '@bufbuild/protobuf';

import {
  create,
  StandbyOrder_Step,
  StandbyReportSchema,
  type DataRecord,
  type StandbyOrderSchema,
  type StandbyReport,
  type StandbyRound,
} from '../../../../api/index.js';
import type { Tunnel } from '../../../../rpc/index.js';
import type { ReadTransaction } from '../../../../store/index.js';
import { asideName, checkOf, dataRecord, homeCopy, judgeStandby, serverImageOf } from '../../model/index.js';
import type { DataDeps } from '../deps.js';
import { RemoteVolume } from '../remote-volume.js';

export type Order = Omit<MessageInitShape<typeof StandbyOrderSchema>, '$typeName' | '$unknown' | 'step'>;

/** A volume in the order for the round `next`, which reads its current files. */
export function orderedVolume(
  tx: ReadTransaction,
  record: DataRecord,
  base: StandbyRound | undefined,
  next: Pick<StandbyRound, 'id' | 'atMs'>,
): NonNullable<Order['volumes']>[number] {
  return {
    name: record.volume,
    stampId: checkOf(record)?.stampId ?? '',
    base: base?.id ?? '',
    next: { ...next, copyId: homeCopy(record)?.id ?? '', serverImage: serverImageOf(tx, record.volume) },
  };
}

/** The leader's handle for the source or the target of rounds. */
export class RemoteStandby {
  readonly #remote: RemoteVolume;

  constructor(
    nodeId: string,
    private readonly deps: Pick<DataDeps, 'tunnels' | 'store'>,
    signal: AbortSignal,
  ) {
    // The order names its volumes itself.
    this.#remote = new RemoteVolume('standbys', nodeId, deps, signal);
  }

  async ask(step: StandbyOrder_Step, order: Order): Promise<StandbyReport> {
    const { standby } = await this.#remote.ask({ case: 'standby', value: { ...order, step } });
    return standby ?? create(StandbyReportSchema);
  }

  open(step: StandbyOrder_Step, order: Order): Promise<Tunnel> {
    return this.#remote.open({ case: 'standby', value: { ...order, step } });
  }

  look(volumes: readonly string[], verifies = false): Promise<StandbyReport> {
    const step = verifies ? StandbyOrder_Step.VERIFY : StandbyOrder_Step.LOOK;
    return this.ask(step, { volumes: volumes.map((name) => ({ name })) });
  }

  /** By volume, the rounds in the report that a later one may overwrite. It saves files that no other node may have. */
  async baseRounds({ held }: StandbyReport, stack: string): Promise<ReadonlyMap<string, StandbyRound>> {
    const rounds = new Map<string, StandbyRound>();
    for (const { volume, round, error } of held) {
      if (round === undefined) continue;
      const verdict = this.deps.store.view((tx) => judgeStandby(tx, dataRecord(tx, volume), round.copyId));
      if (verdict === 'last') await this.retire(volume, stack, round);
      else if (error === '') rounds.set(volume, round);
    }
    return rounds;
  }

  /** Tells the source what these standbys have, so that only the differences travel. */
  async describeTo(
    source: RemoteStandby,
    order: Order,
    names: readonly string[],
    pace: (bytes: number) => Promise<void>,
  ): Promise<void> {
    const steps = [StandbyOrder_Step.DESCRIBE, StandbyOrder_Step.LEARN] as const;
    for (const volume of order.volumes ?? [])
      if (names.includes(volume.name ?? '')) await this.streamTo(source, steps, { ...order, volumes: [volume] }, pace);
  }

  /** @param kept the round whose files become an old copy. Without one, the files are deleted. */
  async retire(name: string, stack: string, kept?: StandbyRound): Promise<void> {
    const aside = kept === undefined ? '' : asideName(name, kept.atMs);
    await this.ask(StandbyOrder_Step.RETIRE, { volumes: [{ name }], stack, aside });
  }

  /**
   * Passes the output of a step on this node to a step on another. Returns this node's report, also if that tells of a
   * failure, which the other node only sees as an early end.
   * @param pace is awaited for each piece, with its length.
   */
  async streamTo(
    other: RemoteStandby,
    [own, theirs]: readonly [StandbyOrder_Step, StandbyOrder_Step],
    order: Order,
    pace: (bytes: number) => Promise<void>,
  ): Promise<StandbyReport> {
    const [from, to] = [this.#remote, other.#remote];
    using target = await other.open(theirs, order);
    using source = await this.open(own, order);
    let report = create(StandbyReportSchema);
    async function* data(): AsyncGenerator<Uint8Array, void, undefined> {
      for (let part = await from.next(source); part !== undefined; part = await from.next(source)) {
        if (part.case === 'volumeReport') report = part.value.standby ?? report;
        if (part.case !== 'data') continue;
        await pace(part.value.length);
        yield part.value;
      }
    }
    const fed = Promise.withResolvers<void>();
    // The target can finish before the source has reported its costs.
    target.feed(withEnd(data(), fed.resolve));
    try {
      await to.result(target);
      await fed.promise;
    } catch (error) {
      if (report.failure === '') throw error;
    }
    return report;
  }
}

async function* withEnd(
  data: AsyncIterable<Uint8Array>,
  onEnd: () => void,
): AsyncGenerator<Uint8Array, void, undefined> {
  try {
    yield* data;
  } finally {
    onEnd();
  }
}
