import { linkSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';

import { ChangeSender, type ChangeSenderDeps } from '../changes/change-sender.js';
import { decodeLedger, encodeLedger } from '../changes/ledger.js';
import type { Pause } from '../protocol.js';
import { FrameWriter } from './frames.js';
import { dataDirectoriesAmong, isTableFile, readCheckpoints, type Checkpoints } from './postgres-log.js';
import type { PassCost, PassProgress, RoundVolume } from './protocol.js';
import { LEDGER_PREFIX, ledgerPath, saveFile } from './saved-files.js';

/** The most that a pause reads into memory. */
const HELD_BYTES_MAX = 128 * 2 ** 20;

/** In a volume with more entries, a pause skips the files that have not changed for an hour. */
const CHECKED_ENTRIES_MAX = 5_000;
const COLD_MS = 60 * 60_000;

/** How often the tables of PostgreSQL are read again because a checkpoint has come meanwhile. */
const TABLE_PASSES_MAX = 3;

/** One volume of the round. */
interface Source extends RoundVolume {
  readonly sender: ChangeSender;
  /** Those after which the tables of PostgreSQL were read. */
  checkpoints: Checkpoints;
  hasChanged: boolean;
}

export interface RoundSenderDeps extends Pick<ChangeSenderDeps, 'system' | 'nowMs'> {
  readonly write: (data: Uint8Array) => void;
  /** The processor time of this process. */
  readonly usedMs: () => number;
  /** Called often. */
  readonly onProgress?: (progress: PassProgress) => void;
}

/** Sends one round of all volumes of a unit. After an error it must not be used again. README.md has the rules. */
export class RoundSender implements Disposable {
  readonly #frames: FrameWriter;
  readonly #sources: Source[] = [];
  #pause: Pause | undefined;
  #hasReadInPause = false;

  constructor(
    volumes: readonly RoundVolume[],
    private readonly deps: RoundSenderDeps,
  ) {
    this.#frames = new FrameWriter(deps.write);
    for (const [index, volume] of volumes.entries()) {
      const send: ChangeSenderDeps['send'] = (change, data) => {
        source.hasChanged = true;
        this.#frames.add(index, change, data);
      };
      const progress: ChangeSenderDeps['progress'] = (bytes, totalBytes) => {
        this.#checkPause();
        deps.onProgress?.({ index, bytes, totalBytes });
      };
      const sender = new ChangeSender(volume.root, { ...deps, send, progress }, loadLedger(volume));
      const source: Source = { ...volume, sender, checkpoints: new Map(), hasChanged: false };
      this.#sources.push(source);
    }
  }

  livePass(): PassCost {
    for (const source of this.#sources) readTables(source);
    const costs = this.#sources.map((source) => {
      const startMs = this.deps.usedMs();
      source.sender.pass(false, { mayLag: tablesOf(source) });
      return this.deps.usedMs() - startMs;
    });
    this.#frames.flush();
    return { workMs: costs.reduce((sum, ms) => sum + ms, 0), slowest: costs.indexOf(Math.max(...costs)) };
  }

  isInstant(): boolean {
    return this.#sources.every(({ sender }) => sender.isAsSent());
  }

  /** After a new checkpoint it reads nothing, because the tables would take too long. */
  pausedPass(pause: Pause): void {
    this.#hasReadInPause = this.#sources.every(({ root, checkpoints }) =>
      isDeepStrictEqual(readCheckpoints(root, checkpoints.keys()), checkpoints),
    );
    if (!this.#hasReadInPause) return;
    this.#pause = pause;
    this.#frames.isHolding = true;
    for (const source of this.#sources) {
      const coldBeforeMs = source.sender.entryCount > CHECKED_ENTRIES_MAX ? pause.sinceMs - COLD_MS : -Infinity;
      source.sender.pass(true, { freeze: { sinceMs: pause.sinceMs, coldBeforeMs }, mayLag: tablesOf(source) });
    }
    this.#pause = undefined;
  }

  afterPause(): boolean {
    if (!this.#hasReadInPause) return false;
    const isInstant = this.#sources.map(({ sender }) => sender.areSkippedAsSent()).every(Boolean);
    this.#frames.isHolding = false;
    this.#frames.flush();
    return isInstant;
  }

  /** Keeps the ledgers of both rounds, because only the target will know whether it has got this one. */
  end(id: string): void {
    for (const { beside, base, sender, hasChanged } of this.#sources) {
      const [before, after] = [ledgerPath(beside, base), ledgerPath(beside, id)];
      for (const name of readdirSync(beside))
        if (name.startsWith(LEDGER_PREFIX) && `${beside}/${name}` !== before) rmSync(`${beside}/${name}`);
      if (hasChanged) saveFile(after, encodeLedger(sender.ledger()));
      else linkSync(before, after);
    }
    this.#commit();
  }

  /** A pass of a move, whose writers are stopped instead of paused. No file may lag, since they then start as usual. */
  movePass(isFinal: boolean): void {
    for (const { sender } of this.#sources) sender.pass(isFinal);
  }

  /** No ledger is kept, because the standby is about to become the volume. */
  endMovePass(isFinal: boolean): void {
    if (isFinal) this.#commit();
    else this.#frames.askToFlush();
  }

  [Symbol.dispose](): void {
    for (const { sender } of this.#sources) sender[Symbol.dispose]();
  }

  #commit(): void {
    this.#frames.commit(this.#sources.map(({ sender }) => sender.digest));
  }

  #checkPause(): void {
    if (this.#pause === undefined) return;
    if (this.deps.nowMs() > this.#pause.untilMs) throw new Error('the pause has reached its limit');
    if (this.#frames.waitingBytes > HELD_BYTES_MAX) throw new Error('too much has changed for one pause');
  }
}

/** Makes whole passes until one has read the tables of PostgreSQL after their last checkpoint. */
function readTables(source: Source): void {
  for (let pass = 0; pass < TABLE_PASSES_MAX; pass++) {
    const checkpoints = readCheckpoints(source.root, dataDirectoriesAmong(source.sender.paths));
    if (isDeepStrictEqual(checkpoints, source.checkpoints)) return;
    source.checkpoints = checkpoints;
    source.sender.pass(false);
  }
}

function tablesOf({ checkpoints }: Source): ((path: string) => boolean) | undefined {
  return checkpoints.size === 0 ? undefined : (path) => isTableFile(path, checkpoints);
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
