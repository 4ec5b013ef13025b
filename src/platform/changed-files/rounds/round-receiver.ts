import { createHash } from 'node:crypto';
import { closeSync, fsyncSync, openSync, rmSync } from 'node:fs';

import { DISK_SHARES } from '../../../features/data/model/standby-limits.js';
import { Descriptor, readFully, writeFully } from '../descriptors.js';
import { scanFiles } from '../file-scan.js';
import { ChangeReceiver } from '../changes/change-receiver.js';
import { changesIn, digestOf } from '../changes/changes.js';
import type { SystemCalls } from '../system-calls.js';
import { COMMIT, decodeFrames, encodeFrame, FLUSH, unpack } from './frames.js';
import type { Round, RoundPlace, RoundVolume } from './protocol.js';
import { journalPath, readState, saveFile, statePath, type PendingRound, type StandbyState } from './saved-files.js';

/** A new file takes at least this much of the disk. */
const BLOCK_BYTES = 4_096;

export interface RoundReceiverDeps {
  readonly system: SystemCalls;
  /** The share of the disk that stays free after so many more bytes and files. */
  readonly freeShare: (directory: string, bytes: number, files: number) => number;
  /** Called between any two steps that change the disk. */
  readonly onStep: () => void;
  /** Called when the source has asked for its changes to be put on the disk, and they are. */
  readonly onFlushed?: () => void;
}

type Incoming = RoundVolume & { readonly round: Round };

/** Keeps the standby copies of a unit at one past instant, whenever the process or the machine stops. */
export class RoundReceiver {
  constructor(private readonly deps: RoundReceiverDeps) {}

  /** @param fill as for `decodeFrames`. */
  receive(volumes: readonly Incoming[], fill: (buffer: Buffer) => boolean): void {
    for (const volume of volumes) {
      if (volume.base !== '') this.settle(volume, true);
      if ((readState(volume.beside).round?.id ?? '') !== volume.base) throw new Error('the standby copy has changed');
      // This also gives up a round that cannot be applied.
      if (volume.base === '') this.#save(volume.beside, {});
    }
    let digests: readonly string[];
    try {
      digests = this.#store(volumes, fill);
    } catch (error) {
      for (const { beside } of volumes) rmSync(journalPath(beside), { force: true });
      throw error;
    }
    const unit = volumes.map(({ beside }) => beside);
    for (const [index, { beside, round }] of volumes.entries())
      this.#save(beside, { ...readState(beside), pending: { round, unit, digest: digests[index] ?? '' } });
    for (const volume of volumes) this.settle(volume, false);
  }

  /**
   * Applies a round that all volumes of its unit have got, and drops any other.
   * @param verifies whether to look at every file. Files that another program has changed are no instant any more.
   */
  settle(place: RoundPlace, verifies: boolean): void {
    const { pending, ...state } = readState(place.beside);
    if (pending !== undefined && isCommitted(pending)) this.#apply(place, pending);
    else if (verifies && state.round !== undefined && state.fingerprint !== survey(place.root).fingerprint)
      this.#save(place.beside, {});
    else if (pending !== undefined) this.#save(place.beside, state);
    rmSync(journalPath(place.beside), { force: true });
  }

  /** Notes that the files, which have come here in another way, are this round. */
  adopt({ root, beside }: RoundPlace, round: Round): void {
    this.#save(beside, { round, fingerprint: survey(root).fingerprint });
  }

  /**
   * Returns the digests. A copy that is no instant yet has nothing to lose. It gets its changes at once, which halves
   * the space.
   */
  #store(volumes: readonly Incoming[], fill: (buffer: Buffer) => boolean): readonly string[] {
    using open = new DisposableStack();
    const targets = volumes.map((volume) => ({
      ...volume,
      journal: open.adopt(openSync(journalPath(volume.beside), 'w', 0o600), closeSync),
      direct: volume.base === '' ? open.use(this.#receiverAt(volume.root)) : undefined,
    }));
    const growth = { bytes: 0, files: 0 };
    for (const frame of decodeFrames(fill)) {
      if (frame.index === COMMIT || frame.index === FLUSH) {
        for (const { journal, direct } of targets) {
          direct?.flush();
          fsyncSync(journal);
        }
        if (frame.index === COMMIT) return JSON.parse(Buffer.from(frame.body).toString()) as string[];
        this.deps.onFlushed?.();
        continue;
      }
      const target = targets[frame.index];
      if (target === undefined) throw new Error('the source sent changes of an unknown volume');
      const changes = [...changesIn(unpack(frame))];
      const files = changes.filter(([{ kind }]) => kind === 'create').length;
      const bytes = changes.reduce((sum, [, data]) => sum + data.length, files * BLOCK_BYTES);
      if (this.deps.freeShare(target.beside, growth.bytes + bytes, growth.files + files) < DISK_SHARES.afterRound)
        throw new Error(`the copy would leave less than ${100 * DISK_SHARES.afterRound} % of the disk free`);
      if (target.direct === undefined) {
        writeFully(target.journal, encodeFrame(frame), null);
        growth.bytes += bytes;
        growth.files += files;
      }
      for (const [change, data] of changes) target.direct?.apply(change, data);
      this.deps.onStep();
    }
    throw new Error('the source has ended the round early');
  }

  /**
   * Changes can be repeated, unless a removal lies between them: the path may mean another file by then. So the position
   * is saved before and after each run of removals.
   */
  #apply({ root, beside }: RoundPlace, pending: PendingRound): void {
    using open = new DisposableStack();
    const journal = open.adopt(openSync(journalPath(beside), 'r'), closeSync);
    const receiver = open.use(this.#receiverAt(root));
    const start = pending.position ?? 0;
    this.#save(beside, { pending: { ...pending, position: start } });
    let position = 0;
    let wasRemoval = false;
    for (const frame of decodeFrames((buffer) => readFully(journal, buffer, null) === buffer.length)) {
      for (const [change, data] of changesIn(unpack(frame))) {
        const isRemoval = change.kind === 'remove';
        if (position > start && isRemoval !== wasRemoval) {
          receiver.flush();
          this.#save(beside, { pending: { ...pending, position } });
        }
        if (position++ >= start) receiver.apply(change, data);
        wasRemoval = isRemoval;
      }
    }
    if (position > 0) receiver.flush();
    const { fingerprint, digest } = survey(root);
    if (digest === pending.digest) return this.#save(beside, { round: pending.round, fingerprint });
    this.#save(beside, {});
    throw new Error(`the copy differs from its source: it has ${digest} instead of ${pending.digest}`);
  }

  #receiverAt(root: string): ChangeReceiver {
    const { system, onStep } = this.deps;
    return new ChangeReceiver(root, { system, progress: onStep });
  }

  #save(beside: string, state: StandbyState): void {
    this.deps.onStep();
    saveFile(statePath(beside), Buffer.from(JSON.stringify(state)));
    this.deps.onStep();
  }
}

/** No volume begins to apply a round before all have their journals. One that is no instant, or is gone, does not count. */
function isCommitted({ round, unit, position }: PendingRound): boolean {
  const lacksRound = ({ pending, round: own }: StandbyState): boolean =>
    own !== undefined && own.id !== round.id && pending?.round.id !== round.id;
  return position !== undefined || !unit.map(readState).some(lacksRound);
}

/** The fingerprint survives a copy of the engine's directory to another disk. */
function survey(root: string): { readonly fingerprint: string; readonly digest: string } {
  using directory = Descriptor.directoryAt(root);
  let sum = 0n;
  const count = { entries: 0, bytes: 0 };
  scanFiles(directory, undefined, (path, stats) => {
    const content = stats.isFile() ? [stats.size, stats.mtimeMs] : [];
    const facts = JSON.stringify([path, stats.mode, stats.uid, stats.gid, ...content]);
    sum ^= createHash('sha256').update(facts).digest().readBigUInt64BE();
    count.entries++;
    count.bytes += stats.isFile() ? stats.size : 0;
  });
  return { fingerprint: sum.toString(16), digest: digestOf(count.entries, count.bytes) };
}
