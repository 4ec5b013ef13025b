import {
  Code,
  errorText,
  invalid,
  isObject,
  isSwarmError,
  SwarmError,
  toSwarmError,
  type Clock,
} from '../../../base/index.js';
import type { Engine } from '../../model/index.js';
import { readBuildPlacement, type PlacementRequest } from '../../placement/index.js';
import { systemOfImage } from '../engine-texts.js';
import { nameOf, refreshAll } from '../on-all.js';
import { errorLine, errorOf, readProgress } from '../streams/progress.js';
import { queryOf } from '../query.js';
import type { BuildCall, ProgressLine } from '../types.js';
import { BuildSessions } from './build-sessions.js';

/** Prefix of the build id of a request that only uploads the context for another build. */
const UPLOAD_PREFIX = 'upload-request:';
/** Value of the query parameter `version` for a BuildKit build. */
const BUILDKIT = '2';

/** How long a newer client may open sessions after it has connected to a builder. */
const BUILDER_MS = 10 * 60_000;
/** How long such a session first waits for a build of an older client, which starts at the same time. */
const OLDER_BUILD_MS = 500;

/** Chooses the engine for a build as for a container with these needs, see {@link Placer}. */
export type ChooseBuilder = (needs: PlacementRequest) => Engine;

/** Builds images, each on one engine. */
export class Builds {
  readonly #sessions: BuildSessions<Engine>;
  readonly #choose: ChooseBuilder;
  readonly #clock: Clock;
  #builder: { readonly engine: Engine; readonly untilMs: number } | undefined;

  constructor(clock: Clock, choose: ChooseBuilder) {
    this.#clock = clock;
    this.#sessions = new BuildSessions(clock);
    this.#choose = choose;
  }

  /** The engine's build output. Rejects before the first bytes if the engine refuses the build. */
  async *build({ query, headers, context }: BuildCall, signal: AbortSignal): AsyncGenerator<Uint8Array, void> {
    const buildId = query.get('buildid') ?? '';
    const { passed, needs } = readBuild(query);
    const isUpload = buildId.startsWith(UPLOAD_PREFIX);
    const { place: engine, end } = isUpload
      ? { place: await this.#sessions.wait('build', buildId.slice(UPLOAD_PREFIX.length), signal), end: () => undefined }
      : this.#sessions.begin(query.get('session') ?? '', buildId, () => this.#choose(needs));
    try {
      const call = { method: 'POST', path: '/build', query: queryOf(passed), headers, body: context } as const;
      const stream = await engine.api.open(call, signal);
      if (query.get('version') === BUILDKIT) yield* stream;
      else for await (const line of readProgress(stream)) yield encode({ ...advised(line), id: nameOf(engine) });
    } catch (error) {
      signal.throwIfAborted();
      throw withAdvice(error);
    } finally {
      end();
      await refreshAll([engine], 'images');
    }
  }

  /** Cancels a BuildKit build. */
  async cancel(id: string, signal: AbortSignal): Promise<void> {
    const engine = await this.#sessions.wait('build', id, signal);
    await engine.api.json({ method: 'POST', path: '/build/cancel', query: { id } }, signal);
  }

  /**
   * Records which engine builds for clients that talk to the builder directly, so that their sessions go there, too.
   */
  noteBuilder(engine: Engine): void {
    this.#builder = { engine, untilMs: this.#clock.monotonicMs() + BUILDER_MS };
  }

  /** The engine that runs the build of a session. Waits for the build to start. */
  async session(id: string, signal: AbortSignal): Promise<Engine> {
    const builder = this.#builder;
    if (builder === undefined || builder.untilMs < this.#clock.monotonicMs() || builder.engine.view.state !== 'healthy')
      return this.#sessions.wait('session', id, signal);
    try {
      return await this.#sessions.wait('session', id, signal, OLDER_BUILD_MS);
    } catch (error) {
      signal.throwIfAborted();
      if (isSwarmError(error, Code.DEADLINE_EXCEEDED)) return builder.engine;
      throw error;
    }
  }
}

/** Separates the placement needs of a build from the query that is passed on. */
function readBuild(query: URLSearchParams): { readonly passed: URLSearchParams; readonly needs: PlacementRequest } {
  const hostConfig = { CpuShares: Number(query.get('cpushares') ?? 0), Memory: Number(query.get('memory') ?? 0) };
  const given = readArgs(query.get('buildargs'));
  const { request, buildArgs } = readBuildPlacement(given, hostConfig);
  const passed = new URLSearchParams(query);
  if (Object.keys(buildArgs).length < Object.keys(given).length) passed.set('buildargs', JSON.stringify(buildArgs));
  return { passed, needs: request };
}

/** Build arguments by name; null if declared without a value. */
function readArgs(text: string | null): Readonly<Record<string, string | null>> {
  if (text === null || text === '') return {};
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new SwarmError(Code.INVALID_ARGUMENT, `buildargs: not JSON: ${errorText(error)}`, { cause: error });
  }
  if (value === null) return {};
  if (!isObject(value) || !Object.values(value).every((one) => one === null || typeof one === 'string')) {
    throw invalid('buildargs: must be a JSON object of names and values');
  }
  return value as Readonly<Record<string, string | null>>;
}

function withAdvice(error: unknown): SwarmError {
  const refused = toSwarmError(error);
  const message = adviceFor(refused.message);
  return message === undefined ? refused : new SwarmError(refused.code, message, { cause: error });
}

function advised(line: ProgressLine): ProgressLine {
  const message = adviceFor(errorOf(line) ?? '');
  return message === undefined ? line : { ...line, ...errorLine(message) };
}

/** For an image of another operating system, explains how to choose a matching engine. */
function adviceFor(message: string): string | undefined {
  const system = systemOfImage(message);
  if (system === undefined) return undefined;
  return `Could not build image: ${message}. Consider using --build-arg 'constraint:ostype==${system}'`;
}

function encode(line: ProgressLine): Uint8Array {
  return ENCODER.encode(`${JSON.stringify(line)}\n`);
}

const ENCODER = new TextEncoder();
