import type { MessageInitShape } from '@bufbuild/protobuf';

import {
  create,
  StandbyOrder_Step,
  StandbyReportSchema,
  type StandbyOrderSchema,
  type StandbyReport,
  type StandbyRound,
} from '../../../../api/index.js';
import { asideName } from '../../model/index.js';
import type { DataDeps } from '../deps.js';
import { RemoteVolume } from '../remote-volume.js';

export type Order = Omit<MessageInitShape<typeof StandbyOrderSchema>, '$typeName' | '$unknown' | 'step'>;

/** The leader's handle for the source or the target of rounds. */
export class RemoteStandby {
  readonly #remote: RemoteVolume;

  constructor(nodeId: string, deps: Pick<DataDeps, 'tunnels' | 'store'>, signal: AbortSignal) {
    // The order names its volumes itself.
    this.#remote = new RemoteVolume('standbys', nodeId, deps, signal);
  }

  async ask(step: StandbyOrder_Step, order: Order): Promise<StandbyReport> {
    const { standby } = await this.#remote.ask({ case: 'standby', value: { ...order, step } });
    return standby ?? create(StandbyReportSchema);
  }

  look(volumes: readonly string[], verifies = false): Promise<StandbyReport> {
    const step = verifies ? StandbyOrder_Step.VERIFY : StandbyOrder_Step.LOOK;
    return this.ask(step, { volumes: volumes.map((name) => ({ name })) });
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
    using target = await to.open({ case: 'standby', value: { ...order, step: theirs } });
    using source = await from.open({ case: 'standby', value: { ...order, step: own } });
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
