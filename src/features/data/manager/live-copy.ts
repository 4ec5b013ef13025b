import type { VolumeCopy } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import type { Tunnel } from '../../../rpc/index.js';
import type { CopyPair } from './readiness.js';
import type { StallWatch } from './stall-watch.js';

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

/** The copy of one volume in several passes, of which only the final one needs the tasks to be stopped. */
export class LiveCopy implements Disposable {
  #source: Tunnel | undefined;
  #target: Tunnel | undefined;
  #passes = 0;

  constructor(
    private readonly pair: CopyPair,
    private readonly request: VolumeCopy,
  ) {}

  /**
   * Copies what has changed since the last pass, and resolves when that is on the target's disk. Returns the digests of
   * source and target.
   */
  async pass(isFinal: boolean, watch: StallWatch): Promise<readonly [string, string]> {
    const { from } = this.pair;
    const step = this.#nextStep(isFinal);
    const source = (this.#source ??= await from.open({ case: 'sendChanges', value: true }));
    const target = this.#target ?? (await this.#openTarget(watch));
    watch.reportProgress(step);
    const send = async (): Promise<string> => {
      await source.startPass({ isFinal });
      for (;;) {
        const part = await from.next(source);
        if (part === undefined) throw endedEarly(from.nodeName);
        watch.noteProgress();
        // The target has closed its input, which means that it has failed. `#untilTargetWaits` reads the error from the
        // target and throws it, so this loop only stops.
        if (part.case === 'data' && !(await target.write(part.value))) return '';
        if (part.case !== 'volumeReport') continue;
        watch.reportProgress(step, part.value.bytes, part.value.totalBytes);
        if (part.value.digest !== '') return part.value.digest;
      }
    };
    return Promise.all([send(), this.#untilTargetWaits(target, watch)]);
  }

  /**
   * Ends the copy. It fails if a container has used the source volume since the final pass began, or has used the
   * target's copy at any time.
   */
  async finish(): Promise<void> {
    const { from, to } = this.pair;
    await Promise.all([this.#source && from.finish(this.#source), this.#target && to.finish(this.#target)]);
  }

  [Symbol.dispose](): void {
    this.#source?.[Symbol.dispose]();
    this.#target?.[Symbol.dispose]();
  }

  #nextStep(isFinal: boolean): string {
    const { from, to } = this.pair;
    if (isFinal) return `copying the last changes in ${from.volume}`;
    if (++this.#passes > 1) return `copying the changes in ${from.volume}, pass ${this.#passes}`;
    return `copying ${from.volume} from ${from.nodeName} to ${to.nodeName}`;
  }

  async #openTarget(watch: StallWatch): Promise<Tunnel> {
    this.#target = await this.pair.to.open({ case: 'receiveChanges', value: this.request });
    await this.#untilTargetWaits(this.#target, watch);
    return this.#target;
  }

  /** Waits until the target is ready for the next pass. Returns its digest, which is empty before the first one. */
  async #untilTargetWaits(target: Tunnel, watch: StallWatch): Promise<string> {
    const { to } = this.pair;
    for (;;) {
      const part = await to.next(target);
      if (part?.case !== 'volumeReport') throw endedEarly(to.nodeName);
      const { exists, digest, step, bytes } = part.value;
      if (exists || digest !== '') return digest;
      if (step === '') watch.noteProgress();
      else watch.reportProgress(`${step} on ${to.nodeName}`, bytes);
    }
  }
}

function endedEarly(nodeName: string): SwarmError {
  return new SwarmError(Code.ABORTED, `${nodeName} has ended the copy early`);
}
