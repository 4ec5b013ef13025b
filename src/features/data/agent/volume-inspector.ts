import { isDeepStrictEqual } from 'node:util';

import type { Stamp, StampedVolume, VolumeStamps } from '../../../agent/exec/index.js';
import { create, VolumeSightSchema, type VolumeSight } from '../../../api/index.js';
import { errorText, newId, OneAtATime, type Clock, type Logger, type Random } from '../../../base/index.js';

type StampChange = Readonly<Record<'movedTo' | 'fingerprint', string | undefined>> & Pick<Stamp, 'departure'>;

/**
 * Inspects this node's volumes for the leader, and gives each volume a stamp. The stamp is a file with a random id, by
 * which the leader can tell the volume from a later one of the same name.
 */
export class VolumeInspector {
  /** Stamps are written one at a time, so that two callers cannot give one volume different ids. */
  readonly #turns = new OneAtATime();

  constructor(
    private readonly stamps: VolumeStamps,
    private readonly deps: { readonly clock: Clock; readonly random: Random; readonly log: Logger },
  ) {}

  get clock(): Clock {
    return this.deps.clock;
  }

  /**
   * Reports what this node has under the volume's name. A volume without a stamp gets one first.
   * @param movedTo the name of the node that has the current files, which marks this copy as outdated. An empty text
   * removes that mark, and undefined leaves the stamp as it is.
   * @param fingerprint a text that changes whenever a file of the volume changes. It shows later whether something has
   * written to the outdated copy. The stamp gets it only if this call marks the copy as outdated, and keeps it for as
   * long as the copy is outdated.
   * @param departure why the copy is no longer current. The stamp keeps it until it gets another, or loses its mark.
   */
  async take(
    volume: string,
    signal: AbortSignal,
    movedTo?: string,
    fingerprint?: string,
    departure?: Stamp['departure'],
  ): Promise<VolumeSight> {
    const change = { movedTo, fingerprint, departure };
    const found = await this.#turns.run(() => this.#stamped(volume, change, signal));
    const { exists, stamp, directory = '', isDirectoryGone = false } = found;
    const users = exists ? await this.stamps.usersOf(volume, signal) : [];
    const runningTasks = users.flatMap(({ name, isTask, isRunning }) => (isTask && isRunning ? name : []));
    return create(VolumeSightSchema, {
      volume,
      exists,
      runningTasks,
      directory,
      isDirectoryGone,
      ...(stamp && { stamp }),
    });
  }

  async #stamped(volume: string, change: StampChange, signal: AbortSignal): Promise<StampedVolume> {
    const { movedTo, fingerprint } = change;
    const found = await this.stamps.read(volume, signal);
    const old = found.stamp;
    if (old === undefined) return found;
    const departure = change.departure ?? (movedTo === '' ? undefined : old.departure);
    const isUpToDate =
      old.id !== '' && (movedTo ?? old.movedTo) === old.movedTo && isDeepStrictEqual(departure, old.departure);
    if (isUpToDate) return found;
    const noted = old.movedTo === '' ? fingerprint : old.fingerprint;
    const stamp: Stamp = {
      id: old.id || newId(this.deps.random),
      movedTo: movedTo ?? old.movedTo,
      ...(movedTo && { outdatedMs: old.movedTo === '' ? this.deps.clock.nowMs() : old.outdatedMs }),
      ...(movedTo && noted !== undefined && { fingerprint: noted }),
      ...(departure && { departure }),
    };
    try {
      await this.stamps.write(volume, stamp, signal);
      return { ...found, stamp };
    } catch (error) {
      const isFirstStamp = old.id === '' && stamp.movedTo === '';
      if (signal.aborted || !isFirstStamp) throw error;
      // A failure to write the first stamp is only logged, because a full disk must not keep a task from starting.
      this.deps.log.warn({ volume, error: errorText(error) }, 'cannot stamp a volume, will retry at its next start');
      return found;
    }
  }
}
