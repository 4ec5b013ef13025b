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
  /** When it arrived, or was last asked for by a new task or a push. */
  readonly wantedMs: number;
  /** When it was first found unneeded. Absent while it is needed. */
  readonly idleSinceMs?: number | undefined;
}

export interface LedgerDeps {
  readonly storage: EngineStorage;
  readonly file: { readonly disk: Pick<Disk, 'readFile' | 'writeFileAtomic'>; readonly path: string };
  readonly clock: Clock;
  readonly log: FeatureLog;
}

/** Knows which images are swarmd's. In doubt an image is not, and so stays. */
export class Ledger {
  readonly #records = new Map<string, ImageRecord>();
  #sinceMs = Infinity;
  #steadyClock: SteadyClock;
  /** The last reading of that clock. */
  #checkedMs: number | undefined;
  #written = '';
  #writing = Promise.resolve();

  constructor(private readonly deps: LedgerDeps) {
    this.#steadyClock = new SteadyClock(deps.clock);
  }

  get records(): ReadonlyMap<string, ImageRecord> {
    return this.#records;
  }

  /** When the records begin. Older containers may be those of an earlier release. */
  get sinceMs(): number {
    return this.#sinceMs;
  }

  /** The time by which an image has been idle for too long. */
  steadyMs(): number {
    this.#checkedMs = this.#steadyClock.nowMs();
    return this.#checkedMs;
  }

  async load(): Promise<void> {
    const { file, clock, log } = this.deps;
    // Engines tell in whole seconds when a container was created.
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

  /** Never throws: on a full disk the records stay in memory until the next time. */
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

  /** Runs `fetch`, and records the image unless it was here before, under whichever name. */
  async fetching(name: string, fetch: () => Promise<void>, signal: AbortSignal): Promise<void> {
    const { storage, clock } = this.deps;
    const unknown = (): undefined => undefined;
    const listing = storage.listImages(signal).catch(unknown);
    const old = await storage.findImage(name, signal).catch(unknown);
    // A name that is here seldom brings news, so its task does not wait. A late list only makes an image foreign.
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

  /** A tag that has moved on must not keep its former image fresh. */
  #takeNames(taken: readonly string[]): void {
    for (const [id, record] of this.#records) {
      this.#records.set(id, { ...record, names: record.names.filter((name) => !taken.includes(name)) });
    }
  }

  noteTask({ spec }: Task): void {
    const wanted = new ImageNames([spec]);
    for (const { id, names } of this.#records.values()) {
      if (wanted.has({ id, names })) this.#records.set(id, { id, names, wantedMs: this.deps.clock.nowMs() });
    }
  }

  /** Lists the engine's images. Forgets those that are gone, and records those that `stack deploy` has built. */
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
