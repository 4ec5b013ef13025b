import { access, readFile, rename, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

import type {
  HeldRound,
  MoveRound,
  PassProgress,
  Round,
  RoundCosts,
  RoundVolume,
  StandbyFiles,
} from '../../../agent/exec/index.js';
import { errorText, refusal, toSwarmError, WakeUp } from '../../../base/index.js';
import { CopyProcess } from '../../../platform/changed-files/copy-process.js';
import { tooSlow } from '../../../platform/changed-files/protocol.js';
import type { PassCost, RoundPlace } from '../../../platform/changed-files/rounds/protocol.js';
import { ledgerPath, statePath, type StandbyState } from '../../../platform/changed-files/rounds/saved-files.js';
import { unlessMissing } from '../../../platform/project-folders/open-folder.js';
import { NodeDisk } from '../../../platform/storage/disk.js';
import { measureDisk } from '../../../platform/system/machine-usage.js';
import type { Engine } from '../engine/engine.js';
import { directoryOf, type EngineVolume, type EngineVolumes } from './local-volumes.js';
import { checkNoInnerMounts } from './transfer-files.js';
import { fingerprintFiles } from './volume-files.js';
import type { WriterPauses } from './writer-pauses.js';

/** How often a round repeats its live pass to shorten the pause, and its pause to get an instant. */
const ATTEMPTS_MAX = 3;

/** A live pass is repeated if it has taken more than this share of the longest pause. */
const SHORT_SHARE = 0.25;

/** The checksums of a volume of 1 TB. */
const DESCRIPTION_BYTES_MAX = 300 * 2 ** 20;

/** What `compare` has seen of a source, and the round that is known to have exactly those files. */
interface Sight {
  readonly fingerprint: string | undefined;
  readonly roundId?: string;
}

/** Standby copies on a Docker Engine. A copy process exists only during a round in which files have changed. */
export class EngineStandbys implements StandbyFiles {
  readonly #disk = new NodeDisk();
  readonly #sights = new Map<string, Sight>();

  /** @param program the program that the copy process runs. */
  constructor(
    private readonly engine: Engine,
    private readonly volumes: EngineVolumes,
    private readonly pauses: WriterPauses,
    private readonly program: string,
  ) {}

  async disk(signal: AbortSignal): ReturnType<StandbyFiles['disk']> {
    const directory = await this.engine.localPath(`${this.engine.dataDir}/volumes`);
    if (directory === undefined || !(await this.volumes.hasDirectAccess(signal)))
      throw refusal("swarmd has no direct access to its engine's files");
    return measureDisk(directory);
  }

  async compare({ name, base }: RoundVolume, signal: AbortSignal): ReturnType<StandbyFiles['compare']> {
    const { root, beside } = await this.#placeOf(name, signal);
    const fingerprint = await fingerprintFiles(root, signal);
    const last = this.#sights.get(name);
    if (fingerprint !== undefined && fingerprint === last?.fingerprint && last.roundId === base) return 'same';
    this.#sights.set(name, { fingerprint });
    if (base === '') return 'unknown';
    return access(ledgerPath(beside, base)).then(
      () => 'changed',
      () => 'unknown',
    );
  }

  async learn({ name, base }: RoundVolume, description: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void> {
    const path = ledgerPath((await this.#placeOf(name, signal)).beside, base);
    async function* limited(): AsyncGenerator<Uint8Array, void, undefined> {
      let bytes = 0;
      for await (const data of description) {
        bytes += data.length;
        if (bytes > DESCRIPTION_BYTES_MAX) throw refusal(`the standby copy of ${name} has too many files`);
        yield data;
      }
    }
    await writeFile(`${path}.new`, limited(), { mode: 0o600 });
    await rename(`${path}.new`, path);
  }

  async *send(
    volumes: readonly RoundVolume[],
    pauseMsMax: number,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array, RoundCosts> {
    await this.disk(signal);
    const places = await this.#withPlaces(volumes, signal);
    await using copier = new CopyProcess(this.program);
    const costs = { usedMs: 0, pausedMs: 0, failure: '', slowVolume: '' };
    const run = async (): Promise<void> => {
      await copier.call('beginRound', places, signal);
      await this.#reachInstant(copier, volumes, pauseMsMax, costs, signal);
      await copier.call('endRound', volumes[0]?.next.id ?? '', signal);
    };
    const running = run().catch((error: unknown) => {
      costs.failure = errorText(error);
      copier[Symbol.dispose]();
    });
    yield* copier.output();
    await running;
    if (costs.failure === '') costs.usedMs = await copier.call('usedMs', undefined, signal);
    return costs;
  }

  async beginMove(
    volumes: readonly RoundVolume[],
    onProgress: (progress: PassProgress) => void,
    signal: AbortSignal,
  ): Promise<MoveRound> {
    const places = await this.#withPlaces(volumes, signal);
    await using opening = new AsyncDisposableStack();
    const copier = opening.use(
      new CopyProcess(this.program, (notice) => {
        if (notice !== 'flushed') onProgress({ ...notice, volume: volumes[notice.index]?.name ?? '' });
      }),
    );
    await copier.call('beginRound', places, signal);
    opening.move();
    return new ProcessRound(copier, signal);
  }

  async look(name: string, verifies: boolean, signal: AbortSignal): Promise<HeldRound | undefined> {
    const place = await this.#placeOf(name, signal);
    const { round, pending } = await stateAt(place);
    if (pending === undefined && (round === undefined || !verifies)) return round && { round };
    await using copier = new CopyProcess(this.program);
    try {
      await copier.call('settle', { places: [place], verifies }, signal);
    } catch (error) {
      if (signal.aborted || pending === undefined) throw error;
      return { round: pending.round, error: errorText(error) };
    }
    const settled = await stateAt(place);
    return settled.round && { round: settled.round };
  }

  async note(name: string, round: Round | undefined, signal: AbortSignal): Promise<void> {
    const place = await this.#placeOf(name, signal);
    const state: StandbyState = round === undefined ? {} : { ...(await stateAt(place)), round };
    await this.#disk.writeFileAtomic(statePath(place.beside), Buffer.from(JSON.stringify(state)), 0o600);
  }

  async adopt(name: string, round: Round, signal: AbortSignal): Promise<void> {
    const place = await this.#placeOf(name, signal);
    await using copier = new CopyProcess(this.program);
    await copier.call('adopt', { ...place, round }, signal);
  }

  async *describe(name: string, signal: AbortSignal): AsyncGenerator<Uint8Array, void, undefined> {
    const { root } = await this.#placeOf(name, signal);
    await using copier = new CopyProcess(this.program);
    const described = copier.call('describe', root, signal);
    described.catch(() => copier[Symbol.dispose]());
    yield* copier.output();
    await described;
  }

  async receive(
    standbys: readonly RoundVolume[],
    changes: AsyncIterable<Uint8Array>,
    onPass: (() => void) | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const places = (await this.#withPlaces(standbys, signal)).map(({ next, ...place }) => ({ ...place, round: next }));
    await using copier = new CopyProcess(this.program, onPass);
    // A broken input makes the call fail, which removes its journals.
    copier.feed(changes).catch(() => undefined);
    await copier.call('receive', { volumes: places, isMove: onPass !== undefined }, signal);
  }

  /** Sends changes until the receiver has one instant. It pauses only if the last pass promises that this will do. */
  async #reachInstant(
    copier: CopyProcess,
    volumes: readonly RoundVolume[],
    limitMs: number,
    costs: RoundCosts,
    signal: AbortSignal,
  ): Promise<void> {
    const names = volumes.map(({ name }) => name);
    const onResumed = (pausedMs: number): void => void (costs.pausedMs += pausedMs);
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const last = await passUntilShort(copier, SHORT_SHARE * limitMs, costs, signal);
      if (last === undefined) return this.#noteRest(volumes);
      const slowVolume = names[last.slowest] ?? '';
      if (last.workMs > limitMs) {
        costs.slowVolume = slowVolume;
        throw tooSlow(limitMs);
      }
      const request = { volumes: names, copiers: [copier], neededMs: last.workMs, limitMs, onResumed };
      await this.pauses
        .during(request, (pause, limited) => copier.call('pausedPass', pause, limited), signal)
        .catch((error: unknown) => {
          if (costs.pausedMs > limitMs / 2) costs.slowVolume = slowVolume;
          throw toSwarmError(error);
        });
      if (await copier.call('afterPause', undefined, signal)) return;
    }
    throw refusal('a checkpoint, or a change of files that had been at rest, has spoiled each pause');
  }

  /** From now on, any write changes a file's times. So the fingerprint tells of it, and no process is needed. */
  #noteRest(volumes: readonly RoundVolume[]): void {
    for (const { name, next } of volumes)
      this.#sights.set(name, { fingerprint: this.#sights.get(name)?.fingerprint, roundId: next.id });
  }

  #withPlaces(volumes: readonly RoundVolume[], signal: AbortSignal) {
    return Promise.all(
      volumes.map(async (volume) => {
        const place = await this.#placeOf(volume.name, signal);
        await checkNoInnerMounts(place.root);
        return { ...volume, ...place };
      }),
    );
  }

  async #placeOf(name: string, signal: AbortSignal): Promise<RoundPlace> {
    const volume = await this.engine.find<EngineVolume>(`/volumes/${encodeURIComponent(name)}`, signal);
    const root = volume && (await directoryOf(this.engine, volume));
    const beside = volume && (await this.engine.localPath(dirname(volume.Mountpoint)));
    if (root === undefined || beside === undefined) throw refusal(`swarmd cannot reach the files of volume ${name}`);
    return { root, beside };
  }
}

class ProcessRound implements MoveRound {
  readonly changes = this.#read();
  readonly #hasRead = new WakeUp();
  #readBytes = 0;

  constructor(
    private readonly copier: CopyProcess,
    private readonly signal: AbortSignal,
  ) {}

  pass(isFinal: boolean): Promise<void> {
    return this.copier.call('movePass', isFinal, this.signal);
  }

  async endPass(isFinal: boolean): Promise<void> {
    const writtenBytes = await this.copier.call('endMovePass', isFinal, this.signal);
    while (this.#readBytes < writtenBytes) await this.#hasRead.wait(this.signal);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.copier[Symbol.asyncDispose]();
  }

  async *#read(): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const data of this.copier.output()) {
      yield data;
      this.#readBytes += data.length;
      this.#hasRead.notify();
    }
  }
}

/** Makes live passes while they get shorter. Returns the cost of the last, or undefined if the files are at rest. */
async function passUntilShort(
  copier: CopyProcess,
  shortMs: number,
  costs: RoundCosts,
  signal: AbortSignal,
): Promise<PassCost | undefined> {
  let last = { workMs: Infinity, slowest: 0 };
  for (let pass = 0; pass < ATTEMPTS_MAX && last.workMs > shortMs; pass++) {
    const before = last;
    last = await copier.call('livePass', undefined, signal);
    costs.usedMs = await copier.call('usedMs', undefined, signal);
    if (await copier.call('isInstant', undefined, signal)) return undefined;
    if (last.workMs > before.workMs / 2) break;
  }
  return last;
}

async function stateAt({ beside }: RoundPlace): Promise<StandbyState> {
  return JSON.parse((await readFile(statePath(beside), 'utf8').catch(unlessMissing)) ?? '{}') as StandbyState;
}
