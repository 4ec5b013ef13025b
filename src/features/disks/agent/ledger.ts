import type { EngineStorage, NamedImage } from '../../../agent/exec/index.js';
import { isSwarmImage, type Task } from '../../../api/index.js';
import {
  Code,
  errorText,
  invalid,
  isSwarmError,
  SteadyClock,
  type Clock,
  type Disk,
  type FeatureLog,
} from '../../../base/index.js';
import { ImageNames } from '../model/index.js';

/** An image that swarmd brought to this node, with the names that swarmd gave it. */
export interface ImageRecord extends NamedImage {
  /** When the image arrived, or when a new task or a push last asked for it. */
  readonly wantedMs: number;
  /** When a cleanup first found the image unneeded, which starts its retention period. Absent while it is needed. */
  readonly idleSinceMs?: number | undefined;
}

export interface LedgerDeps {
  readonly storage: EngineStorage;
  readonly file: { readonly disk: Pick<Disk, 'readFile' | 'writeFileAtomic'>; readonly path: string };
  readonly clock: Clock;
  readonly log: FeatureLog;
}

/**
 * Records in a file which images swarmd has brought to this node, and when they were last needed. Automatic cleanup
 * removes only recorded images. So in any doubt an image is not recorded, and stays.
 */
export class Ledger {
  readonly #records = new Map<string, ImageRecord>();
  #sinceMs = Infinity;
  #steadyClock: SteadyClock;
  /** The last reading of `#steadyClock`. It is saved, so that a jump of the wall clock is noticed across a restart. */
  #checkedMs: number | undefined;
  #written = '';
  #writing = Promise.resolve();

  constructor(private readonly deps: LedgerDeps) {
    this.#steadyClock = new SteadyClock(deps.clock);
  }

  get records(): ReadonlyMap<string, ImageRecord> {
    return this.#records;
  }

  /**
   * When this node began to keep records. Older containers may come from an earlier release, and are not removed
   * automatically.
   */
  get sinceMs(): number {
    return this.#sinceMs;
  }

  /**
   * The current time for measuring how long an image has been unneeded. Unlike the wall clock, it follows a large
   * forward jump only after a day, so that a wrong clock does not get images removed early.
   */
  steadyMs(): number {
    this.#checkedMs = this.#steadyClock.nowMs();
    return this.#checkedMs;
  }

  async load(): Promise<void> {
    const { file, clock, log } = this.deps;
    // Round down, because this is compared with the creation times of containers, which engines report in whole
    // seconds.
    this.#sinceMs = Math.floor(clock.nowMs() / 1_000) * 1_000;
    try {
      this.#written = new TextDecoder().decode(await file.disk.readFile(file.path));
      const { sinceMs, checkedMs, images } = JSON.parse(this.#written) as Record<string, unknown>;
      if (typeof sinceMs !== 'number' || !Array.isArray(images) || !images.every(isRecord))
        throw invalid('it has another format');
      this.#sinceMs = sinceMs;
      if (typeof checkedMs === 'number') {
        this.#checkedMs = checkedMs;
        this.#steadyClock = new SteadyClock(clock, checkedMs);
      }
      for (const record of images) this.#records.set(record.id, record);
    } catch (error) {
      if (isSwarmError(error, Code.NOT_FOUND)) return;
      log.warn(
        { path: file.path, error: errorText(error) },
        'cannot read the list of fetched images: all of them stay',
      );
    }
  }

  /** Writes the records to the file. Never throws: after a failure, as on a full disk, the next call tries again. */
  save(): Promise<void> {
    const { file, log } = this.deps;
    this.#writing = this.#writing.then(async () => {
      const text = JSON.stringify({
        sinceMs: this.#sinceMs,
        checkedMs: this.#checkedMs,
        images: [...this.#records.values()],
      });
      try {
        if (text !== this.#written) await file.disk.writeFileAtomic(file.path, new TextEncoder().encode(text), 0o600);
        this.#written = text;
      } catch (error) {
        log.warn({ path: file.path, error: errorText(error) }, 'cannot write the list of fetched images, will retry');
      }
    });
    return this.#writing;
  }

  /**
   * Runs `fetch`, which pulls or receives the image `name`, and records the image as brought by swarmd. An image that
   * was already on the node without a record, under any name, stays unrecorded.
   */
  async fetching(name: string, fetch: () => Promise<void>, signal: AbortSignal): Promise<void> {
    const { storage, clock } = this.deps;
    const unknown = (): undefined => undefined;
    const listing = storage.listImages(signal).catch(unknown);
    const old = await storage.findImage(name, signal).catch(unknown);
    // The list of images tells what was here before the fetch. If the name exists already, the fetch seldom brings a
    // new image, so the task is not kept waiting for the list. At worst the list then includes the new image, which
    // stays unrecorded and is never removed automatically.
    if (old === undefined) await listing;
    await fetch();
    const image = await storage.findImage(name, signal).catch(unknown);
    const before = image?.id === old?.id ? [old] : await listing;
    if (image === undefined || before === undefined) return;
    const was = before.find((each) => each?.id === image.id);
    const record = this.#records.get(image.id);
    if (was !== undefined && record === undefined) return;
    const added = image.names.filter((each) => was?.names.includes(each) !== true);
    const names = [...new Set([...(record?.names ?? []), ...added])];
    if (added.length > 0) this.#takeNames(added);
    this.#records.set(image.id, { id: image.id, names, wantedMs: clock.nowMs() });
    if (was === undefined || added.length > 0 || record?.idleSinceMs !== undefined) await this.save();
  }

  /**
   * Removes these names from all records, because they now belong to another image. Otherwise tasks that use such a tag
   * would keep marking its former image as wanted.
   */
  #takeNames(taken: readonly string[]): void {
    for (const [id, record] of this.#records) {
      this.#records.set(id, { ...record, names: record.names.filter((name) => !taken.includes(name)) });
    }
  }

  /** Marks the image of a new task as wanted now, which restarts its retention period. */
  noteTask({ spec }: Task): void {
    const wanted = new ImageNames([spec]);
    for (const { id, names } of this.#records.values()) {
      if (wanted.has({ id, names })) this.#records.set(id, { id, names, wantedMs: this.deps.clock.nowMs() });
    }
  }

  /**
   * Lists the engine's images, and updates the records: it drops those of removed images, and adds the images that
   * `swarmctl stack deploy` has built, which it recognizes by their names.
   */
  async list(signal: AbortSignal): Promise<readonly NamedImage[]> {
    const gone = new Map(this.#records);
    const images = await this.deps.storage.listImages(signal);
    for (const { id, names } of images) {
      gone.delete(id);
      if (!this.#records.has(id) && names.length > 0 && names.every(isSwarmImage)) {
        this.#records.set(id, { id, names, wantedMs: this.deps.clock.nowMs() });
      }
    }
    for (const [id, record] of gone) if (this.#records.get(id) === record) this.forget(id);
    return images;
  }

  /**
   * Starts the retention period of the unneeded images with these ids, unless it runs already. Resets it for all
   * others.
   */
  noteIdle(idle: ReadonlySet<string>): void {
    const nowMs = this.steadyMs();
    for (const [id, record] of this.#records) {
      this.#records.set(id, { ...record, idleSinceMs: idle.has(id) ? (record.idleSinceMs ?? nowMs) : undefined });
    }
  }

  forget(id: string): void {
    this.#records.delete(id);
  }
}

function isRecord(value: unknown): value is ImageRecord {
  const { id, names, wantedMs, idleSinceMs = 0 } = (value ?? {}) as Record<string, unknown>;
  const hasNames = Array.isArray(names) && names.every((name) => typeof name === 'string');
  return typeof id === 'string' && hasNames && typeof wantedMs === 'number' && typeof idleSinceMs === 'number';
}
