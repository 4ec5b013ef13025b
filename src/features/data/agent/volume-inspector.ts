import type { Stamp, StampedVolume, VolumeStamps } from '../../../agent/exec/index.js';
import { create, VolumeSightSchema, type VolumeSight } from '../../../api/index.js';
import { errorText, newId, OneAtATime, type Clock, type Logger, type Random } from '../../../base/index.js';

type StampChange = Readonly<Record<'movedTo' | 'fingerprint', string | undefined>>;

/** Looks at this node's volumes for the leader, and gives each a stamp by which it can be known again. */
export class VolumeInspector {
  /** Two callers must not give one volume different stamps. */
  readonly #turns = new OneAtATime();

  constructor(
    private readonly stamps: VolumeStamps,
    private readonly deps: { readonly clock: Clock; readonly random: Random; readonly log: Logger },
  ) {}

  get clock(): Clock {
    return this.deps.clock;
  }

  /**
   * Says what this node has under the name, after it has given the volume a stamp if it had none.
   * @param movedTo replaces what the stamp says about a newer copy.
   * @param fingerprint is noted if the volume becomes outdated by this call, and stays for as long as it is outdated.
   */
  async take(volume: string, signal: AbortSignal, movedTo?: string, fingerprint?: string): Promise<VolumeSight> {
    const { exists, stamp } = await this.#turns.run(() => this.#stamped(volume, { movedTo, fingerprint }, signal));
    const users = exists ? await this.stamps.usersOf(volume, signal) : [];
    const runningTasks = users.flatMap(({ name, isTask, isRunning }) => (isTask && isRunning ? name : []));
    return create(VolumeSightSchema, { volume, exists, runningTasks, ...(stamp && { stamp }) });
  }

  async #stamped(volume: string, { movedTo, fingerprint }: StampChange, signal: AbortSignal): Promise<StampedVolume> {
    const found = await this.stamps.read(volume, signal);
    const old = found.stamp;
    if (old === undefined) return found;
    const isUpToDate = old.id !== '' && (movedTo ?? old.movedTo) === old.movedTo;
    if (isUpToDate) return found;
    const noted = old.movedTo === '' ? fingerprint : old.fingerprint;
    const stamp: Stamp = {
      id: old.id || newId(this.deps.random),
      movedTo: movedTo ?? old.movedTo,
      ...(movedTo && { outdatedMs: old.movedTo === '' ? this.deps.clock.nowMs() : old.outdatedMs }),
      ...(movedTo && noted !== undefined && { fingerprint: noted }),
    };
    try {
      await this.stamps.write(volume, stamp, signal);
      return { ...found, stamp };
    } catch (error) {
      const isFirstStamp = old.id === '' && stamp.movedTo === '';
      if (signal.aborted || !isFirstStamp) throw error;
      // A full disk must not keep a task from starting.
      this.deps.log.warn({ volume, error: errorText(error) }, 'cannot stamp a volume, will retry at its next start');
      return found;
    }
  }
}
