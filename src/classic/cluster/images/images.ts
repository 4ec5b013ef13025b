import { canceled, Code, errorText, LinkedController, SwarmError, type Clock } from '../../../base/index.js';
import type { Engine, EngineCall, Engines } from '../../model/index.js';
import { systemOfImage, systemsOfLoad } from '../engine-texts.js';
import { healthyOf, isUnreachable, nameOf, noHealthyNode, onAll, refreshAll, throwRefusals } from '../on-all.js';
import { queryOf } from '../query.js';
import { FanOut } from '../streams/fan-out.js';
import { merge } from '../streams/merge.js';
import { errorLine, errorOf, readProgress } from '../streams/progress.js';
import type { ProgressLine } from '../types.js';
import { findImages, joinImageName } from './image-name.js';

/** How far the fastest engine may be ahead of the slowest while they receive an archive. */
const AHEAD_BYTES_MAX = 8 * 1024 * 1024;
/** An engine that reads nothing of an archive for this long is dropped, so that the others can continue. */
const STALLED_MS = 60_000;

/** How the operation ended on one engine. */
type Ending =
  | { readonly kind: 'done' | 'unreachable'; readonly message: string }
  /** `system`: the image is for a different operating system than the engine's. */
  | { readonly kind: 'refused' | 'system'; readonly message: string };

/** Image operations on several engines. An unreachable engine does not fail a call to the others. */
export class Images {
  readonly #engines: Engines;
  readonly #clock: Clock;

  constructor(engines: Engines, clock: Clock) {
    this.#engines = engines;
    this.#clock = clock;
  }

  /** Makes engines pull an image from its registry, all in parallel. */
  pull(
    engines: readonly Engine[],
    options: URLSearchParams,
    auth: string | undefined,
    signal: AbortSignal,
  ): AsyncIterable<ProgressLine> {
    const name = joinImageName(options.get('fromImage') ?? '', options.get('tag') ?? '');
    const label = `Pulling ${name}...`;
    const call: EngineCall = {
      method: 'POST',
      path: '/images/create',
      query: queryOf(options),
      ...(auth === undefined ? {} : { headers: { 'X-Registry-Auth': auth } }),
    };
    return this.#each(engines, signal, {
      action: 'Pull',
      first: { status: label },
      last: { status: label },
      textOf: (status) => `${label} : ${status}`,
      open: (engine, ended) => engine.api.open(call, ended),
    });
  }

  /** Streams one archive to all healthy engines as it arrives. */
  spread(
    path: '/images/create' | '/images/load',
    options: URLSearchParams,
    archive: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): AsyncIterable<ProgressLine> {
    const engines = this.#healthy();
    const fanOut = new FanOut(archive, { aheadBytesMax: AHEAD_BYTES_MAX, stalledMs: STALLED_MS }, this.#clock);
    const readers = new Map(engines.map((engine) => [engine, fanOut.reader()]));
    const isLoad = path === '/images/load';
    return this.#each(engines, signal, {
      action: isLoad ? 'Load' : 'Import',
      textOf: (status) => (isLoad ? `Loading Image... : ${status}` : status),
      open: (engine, ended) =>
        engine.api.open(
          {
            method: 'POST',
            path,
            query: queryOf(options),
            headers: { 'Content-Type': 'application/x-tar' },
            body: readers.get(engine),
          },
          ended,
        ),
      leave: (engine) => readers.get(engine)?.[Symbol.dispose](),
    });
  }

  /** Removes a name, and the images left without one, on all engines that have it. */
  async remove(name: string, options: URLSearchParams, signal: AbortSignal): Promise<readonly ProgressLine[]> {
    const path = `/images/${encodeURIComponent(name)}`;
    const call = { method: 'DELETE', path, query: queryOf(options) } as const;
    const outcome = await this.#onHolders(name, `No such image ${name}`, signal, async ({ api }) =>
      api.json<readonly ProgressLine[] | undefined>(call, signal),
    );
    return outcome.flatMap((lines) => lines ?? []);
  }

  /** Tags an image on all engines that have it. */
  async tag(name: string, options: URLSearchParams, signal: AbortSignal): Promise<void> {
    const path = `/images/${encodeURIComponent(name)}/tag`;
    const call = { method: 'POST', path, query: queryOf(options) } as const;
    await this.#onHolders(name, `No such image: ${name}`, signal, ({ api }) => api.json(call, signal));
  }

  async #onHolders<T>(
    name: string,
    missing: string,
    signal: AbortSignal,
    call: (engine: Engine) => Promise<T>,
  ): Promise<readonly T[]> {
    const all = [...new Set(findImages(name, this.#engines).map(({ engine }) => engine))];
    if (all.length === 0) throw new SwarmError(Code.NOT_FOUND, missing);
    const healthy = healthyOf(all);
    const outcome = await onAll(healthy.length > 0 ? healthy : all, signal, call);
    await refreshAll(
      outcome.done.map(({ engine }) => engine),
      'images',
    );
    throwRefusals(outcome);
    return outcome.done.map(({ value }) => value);
  }

  #healthy(): readonly Engine[] {
    const engines = healthyOf(this.#engines.active);
    if (engines.length === 0) throw noHealthyNode();
    return engines;
  }

  /** Streams the progress of all engines, each line with its engine's name, and an error at the end if one refused. */
  async *#each(engines: readonly Engine[], signal: AbortSignal, work: Work): AsyncGenerator<ProgressLine, void> {
    using linked = new LinkedController(signal);
    const endings: Ending[] = [];
    try {
      yield* merge(
        engines.map((engine) => this.#one(engine, work, endings, linked.signal)),
        linked.signal,
      );
    } finally {
      linked.abort(canceled('the work with images'));
    }
    const last = finalError(endings);
    if (last !== undefined) yield errorLine(last);
  }

  async *#one(engine: Engine, work: Work, endings: Ending[], signal: AbortSignal): AsyncGenerator<ProgressLine, void> {
    const id = nameOf(engine);
    if (work.first !== undefined) yield { ...work.first, id };
    let failure: unknown;
    try {
      for await (const line of readProgress(await work.open(engine, signal))) {
        const message = errorOf(line);
        if (message !== undefined) failure = new SwarmError(Code.UNKNOWN, message);
        else if (typeof line['status'] === 'string') yield { ...line, id, status: work.textOf(line['status']) };
        else yield { ...line, id };
      }
    } catch (error) {
      signal.throwIfAborted();
      failure = error;
    } finally {
      work.leave?.(engine);
    }
    await refreshAll([engine], 'images');
    const ending = endingOf(failure, work.action);
    endings.push(ending);
    if (ending.message !== '') yield { status: work.textOf(ending.message), id };
    else if (work.last !== undefined) yield { ...work.last, id };
  }
}

/** An operation that several engines perform. */
interface Work {
  /** How messages name the operation. */
  readonly action: string;
  readonly first?: ProgressLine;
  readonly last?: ProgressLine;
  readonly textOf: (status: string) => string;
  readonly open: (engine: Engine, signal: AbortSignal) => Promise<AsyncIterable<Uint8Array>>;
  readonly leave?: (engine: Engine) => void;
}

function endingOf(failure: unknown, action: string): Ending {
  if (failure === undefined) return { kind: 'done', message: '' };
  const message = errorText(failure);
  const systems = systemsOfLoad(message);
  if (systems !== undefined) {
    const { image, engine } = systems;
    return {
      kind: 'system',
      message: `${action} skipped because image is for ${image} and engine is running ${engine}`,
    };
  }
  if (systemOfImage(message) !== undefined) return { kind: 'system', message };
  return { kind: isUnreachable(failure) ? 'unreachable' : 'refused', message };
}

/** The error to report at the end; undefined if all engines that could have the image have it. */
function finalError(endings: readonly Ending[]): string | undefined {
  const refused = endings.findLast(({ kind }) => kind === 'refused');
  if (refused !== undefined) return refused.message;
  if (endings.some(({ kind }) => kind === 'done')) return undefined;
  return endings.at(-1)?.message;
}
