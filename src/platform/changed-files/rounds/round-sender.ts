import { linkSync, readdirSync, readFileSync, rmSync } from 'node:fs';

import { ChangeSender, type ChangeSenderDeps } from '../moves/change-sender.js';
import { decodeLedger, encodeLedger } from '../moves/ledger.js';
import type { Pause } from '../protocol.js';
import { FrameWriter } from './frames.js';
import type { PassCost, RoundVolume } from './protocol.js';
import { LEDGER_PREFIX, ledgerPath, saveFile } from './saved-files.js';

/** The most that a pause reads into memory. */
const HELD_BYTES_MAX = 128 * 2 ** 20;

/** In a volume with more entries, a pause skips the files that have not changed for an hour. */
const CHECKED_ENTRIES_MAX = 5_000;
const COLD_MS = 60 * 60_000;

export interface RoundSenderDeps extends Pick<ChangeSenderDeps, 'system' | 'nowMs'> {
  readonly write: (data: Uint8Array) => void;
  /** The processor time of this process. */
  readonly usedMs: () => number;
}

/** Sends one round of all volumes of a unit. After an error it must not be used again. README.md has the rules. */
export class RoundSender implements Disposable {
  readonly #frames: FrameWriter;
  readonly #senders: ChangeSender[] = [];
  readonly #changed = new Set<number>();
  #pause: Pause | undefined;

  constructor(
    private readonly volumes: readonly RoundVolume[],
    private readonly deps: RoundSenderDeps,
  ) {
    this.#frames = new FrameWriter(deps.write);
    for (const [index, volume] of volumes.entries()) {
      const send: ChangeSenderDeps['send'] = (change, data) => {
        if (!('path' in change)) return;
        this.#changed.add(index);
        this.#frames.add(index, change, data);
      };
      const progress = (): void => this.#checkPause();
      this.#senders.push(new ChangeSender(volume.root, { ...deps, send, progress }, loadLedger(volume)));
    }
  }

  livePass(): PassCost {
    const costs = this.#senders.map((sender) => {
      const startMs = this.deps.usedMs();
      sender.pass(false);
      return this.deps.usedMs() - startMs;
    });
    this.#frames.flush();
    return { workMs: costs.reduce((sum, ms) => sum + ms, 0), slowest: costs.indexOf(Math.max(...costs)) };
  }

  isInstant(): boolean {
    return this.#senders.every((sender) => sender.isAsSent());
  }

  pausedPass(pause: Pause): void {
    this.#pause = pause;
    this.#frames.isHolding = true;
    for (const sender of this.#senders) {
      const coldBeforeMs = sender.entryCount > CHECKED_ENTRIES_MAX ? pause.sinceMs - COLD_MS : -Infinity;
      sender.pass(true, { sinceMs: pause.sinceMs, coldBeforeMs });
    }
    this.#pause = undefined;
  }

  afterPause(): boolean {
    const isInstant = this.#senders.map((sender) => sender.areSkippedAsSent()).every(Boolean);
    this.#frames.isHolding = false;
    this.#frames.flush();
    return isInstant;
  }

  /** Keeps the ledgers of both rounds, because only the target will know whether it has got this one. */
  end(id: string): void {
    for (const [index, { beside, base }] of this.volumes.entries()) {
      const [before, after] = [ledgerPath(beside, base), ledgerPath(beside, id)];
      for (const name of readdirSync(beside))
        if (name.startsWith(LEDGER_PREFIX) && `${beside}/${name}` !== before) rmSync(`${beside}/${name}`);
      const sender = this.#senders[index];
      if (sender !== undefined && this.#changed.has(index)) saveFile(after, encodeLedger(sender.ledger()));
      else linkSync(before, after);
    }
    this.#frames.commit();
  }

  [Symbol.dispose](): void {
    for (const sender of this.#senders) sender[Symbol.dispose]();
  }

  #checkPause(): void {
    if (this.#pause === undefined) return;
    if (this.deps.nowMs() > this.#pause.untilMs) throw new Error('the pause has reached its limit');
    if (this.#frames.waitingBytes > HELD_BYTES_MAX) throw new Error('too much has changed for one pause');
  }
}

/** The ledger of files that no sender remembers. With it, a sender sends only what differs. */
export function describeFiles(root: string, deps: Pick<ChangeSenderDeps, 'system' | 'nowMs'>): Uint8Array {
  using reader = new ChangeSender(root, { ...deps, send: () => undefined, progress: () => undefined });
  reader.pass(false);
  return encodeLedger({ ...reader.ledger(), isForeign: true });
}

/** One that cannot be read is removed, so that the next round asks the standby for it. */
function loadLedger({ beside, base }: RoundVolume): ReturnType<typeof decodeLedger> {
  const path = ledgerPath(beside, base);
  const bytes = readFileSync(path);
  try {
    return decodeLedger(bytes);
  } catch (cause) {
    rmSync(path);
    throw new Error('the list of what the standby has is damaged', { cause });
  }
}
