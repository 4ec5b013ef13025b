import { StandbyOrder_Step, type VolumeCopy } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import type { Tunnel } from '../../../rpc/index.js';
import { dataRecord } from '../model/index.js';
import type { DataDeps } from './deps.js';
import type { CopyPair } from './readiness.js';
import type { StallWatch } from './stall-watch.js';
import { orderedVolume, RemoteStandby, type Order } from './standbys/remote-standby.js';

const { CHECK, MOVE_IN, MOVE_OUT } = StandbyOrder_Step;

/** If a pass takes less than this, no further pass is made while the tasks run: the final pass will be short too. */
const SHORT_PASS_MS = 500;

/** Another pass is worthwhile only if the last pass took at most this share of the time of the pass before it. */
const SHRINKING = 0.7;

const PASSES_MAX = 10;

/**
 * Whether one more pass of copying, while the tasks still run, would shorten the time for which they must stop.
 * @param durationsMs how long each pass so far has taken.
 */
export function needsAnotherPass(durationsMs: readonly number[]): boolean {
  const [beforeMs, lastMs] = durationsMs.slice(-2);
  if (beforeMs === undefined || lastMs === undefined) return true;
  return durationsMs.length < PASSES_MAX && lastMs > SHORT_PASS_MS && lastMs <= SHRINKING * beforeMs;
}

/** A volume of the move, and what its target is to do with the copy. */
export interface LivePair extends CopyPair {
  readonly request: VolumeCopy;
}

/**
 * The round with which a move brings the standbys on its target up to date, or fills new ones. Only its final pass needs
 * the tasks to be stopped. A standby that was there stays an instant until its files become the volume.
 */
export class LiveCopy implements Disposable {
  readonly #from: RemoteStandby;
  readonly #to: RemoteStandby;
  readonly #open = new DisposableStack();
  #tunnels: { readonly source: Tunnel; readonly target: Tunnel; readonly relayed: Promise<void> } | undefined;
  #pass: { readonly number: number; readonly isFinal: boolean; readonly watch?: StallWatch } = {
    number: 0,
    isFinal: false,
  };

  /** @param pairs all have the same source and target. */
  constructor(
    private readonly pairs: readonly [LivePair, ...LivePair[]],
    private readonly deps: DataDeps,
    signal: AbortSignal,
  ) {
    this.#from = new RemoteStandby(pairs[0].from.nodeId, deps, signal);
    this.#to = new RemoteStandby(pairs[0].to.nodeId, deps, signal);
  }

  /** Copies what has changed since the last pass, and resolves when that is on the target's disk. */
  async pass(isFinal: boolean, watch: StallWatch): Promise<void> {
    const [{ from, to }] = this.pairs;
    const { source, target, relayed } = (this.#tunnels ??= await this.#begin(watch));
    this.#pass = { number: this.#pass.number + 1, isFinal, watch };
    watch.reportProgress(this.#stepFor(from.volume));
    await source.startPass({ isFinal });
    const sourceEnd = relayed.then(() => Promise.reject(endedEarly(from.nodeName)));
    const part = await Promise.race([to.next(target), sourceEnd]);
    if (part?.case !== 'volumeReport') throw endedEarly(to.nodeName);
  }

  /** Puts the files in their place on the target. It fails if a container has used a source since the final pass began. */
  async finish(): Promise<void> {
    for (const { to, request } of this.pairs) await to.ask({ case: 'takeStandby', value: request.moveId });
    await Promise.all([this.#tunnels?.source.endInput(), this.#tunnels?.relayed]);
  }

  [Symbol.dispose](): void {
    this.#open.dispose();
  }

  async #begin(watch: StallWatch) {
    const order = await watch.without(() => this.#order());
    for (const { to, request } of this.pairs) {
      using reserving = await to.open({ case: 'reserve', value: request });
      await to.result(reserving, watch.reportProgress);
    }
    await watch.without(async () => {
      const { unknownVolumes } = await this.#from.ask(CHECK, order);
      await this.#to.describeTo(this.#from, order, unknownVolumes, async () => undefined);
    });
    const target = this.#open.use(await this.#to.open(MOVE_IN, order));
    const source = this.#open.use(await this.#from.open(MOVE_OUT, order));
    return { source, target, relayed: this.#relay(source, target) };
  }

  async #order(): Promise<Order> {
    const { store, clock } = this.deps;
    const { moveId, stack } = this.pairs[0].request;
    const names = this.pairs.map(({ from }) => from.volume);
    const rounds = await this.#to.baseRounds(await this.#to.look(names, true), stack);
    const next = { id: moveId, atMs: clock.nowMs() };
    const volumes = store.view((tx) =>
      names
        .flatMap((name) => dataRecord(tx, name) ?? [])
        .map((record) => orderedVolume(tx, record, rounds.get(record.volume), next)),
    );
    return { stack, volumes };
  }

  /** Ends with the source. If the target takes no more, it has failed, and its own output says why. */
  async #relay(source: Tunnel, target: Tunnel): Promise<void> {
    const [{ from }] = this.pairs;
    for (let part = await from.next(source); part !== undefined; part = await from.next(source)) {
      this.#pass.watch?.noteProgress();
      if (part.case === 'data') await target.write(part.value);
      else if (part.case === 'volumeReport' && part.value.step !== '')
        this.#pass.watch?.reportProgress(this.#stepFor(part.value.step), part.value.bytes, part.value.totalBytes);
    }
  }

  #stepFor(volume: string): string {
    const [{ from, to }] = this.pairs;
    const { number, isFinal } = this.#pass;
    if (isFinal) return `copying the last changes in ${volume}`;
    if (number > 1) return `copying the changes in ${volume}, pass ${number}`;
    return `copying ${volume} from ${from.nodeName} to ${to.nodeName}`;
  }
}

function endedEarly(nodeName: string): SwarmError {
  return new SwarmError(Code.ABORTED, `${nodeName} has ended the copy early`);
}
