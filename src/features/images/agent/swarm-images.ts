import { TemporaryError, type Executor, type ImageStore } from '../../../agent/exec/index.js';
import { Images, imageOfSpec, isSwarmImage, type Task } from '../../../api/index.js';
import {
  aborted,
  Code,
  errorText,
  isSwarmError,
  orAborted,
  sleep,
  SwarmError,
  type Clock,
} from '../../../base/index.js';
import { createClient, type RpcChannel, type SentPart } from '../../../rpc/index.js';
import { dataOf } from './image-offers.js';

/** More than one attempt, because after an election the managers' agents need some seconds to reach the new leader. */
const ATTEMPTS_MAX = 3;
const RETRY_MS = 2_000;

interface Connected {
  readonly channel: RpcChannel;
  readonly signal: AbortSignal;
}

/** Images that no registry has. A node that missed their push gets them from a manager when a task needs them. */
export class SwarmImages {
  #session: Connected | undefined;
  /** The transfers in progress, by image. All tasks with an image share one. */
  readonly #transfers = new Map<string, Promise<void>>();

  constructor(private readonly deps: { readonly executor: Pick<Executor, 'images'>; readonly clock: Clock }) {}

  /** Runs as long as a session. */
  async run(channel: RpcChannel, signal: AbortSignal): Promise<void> {
    this.#session = { channel, signal };
    await aborted(signal);
    await Promise.allSettled(this.#transfers.values());
    signal.throwIfAborted();
  }

  /** What has to succeed before the task is prepared; undefined for other images. */
  stepFor({ spec }: Task): ((signal: AbortSignal) => Promise<void>) | undefined {
    const name = imageOfSpec(spec);
    const { images } = this.deps.executor;
    if (images === undefined || !isSwarmImage(name)) return undefined;
    return async (signal) => {
      if (!this.#transfers.has(name) && (await images.has(name, signal))) return;
      const transfer =
        this.#transfers.get(name) ?? this.#fetch(name, images).finally(() => this.#transfers.delete(name));
      this.#transfers.set(name, transfer);
      await orAborted(transfer, signal);
    };
  }

  /** Serves the tunnel through which the leader reads an image of this node. */
  async *send(name: string, signal: AbortSignal): AsyncGenerator<SentPart, void, undefined> {
    const { images } = this.deps.executor;
    const canSend =
      images !== undefined &&
      isSwarmImage(name) &&
      (await (images.canSave?.(name, signal) ?? images.has(name, signal)));
    if (!canSend) throw new SwarmError(Code.NOT_FOUND, 'it is not there');
    yield { case: 'ready', value: {} };
    for await (const value of images.save(name, signal)) yield { case: 'data', value };
  }

  async #fetch(name: string, images: ImageStore): Promise<void> {
    const session = this.#session;
    for (let attempt = 1; session?.signal.aborted === false; attempt++) {
      const { channel, signal } = session;
      try {
        if (attempt > 1) await sleep(this.deps.clock, RETRY_MS, signal);
        return await load(dataOf(createClient(Images, channel).fetchImage({ name }, { signal })), images, signal);
      } catch (cause) {
        if (signal.aborted || attempt < ATTEMPTS_MAX) continue;
        if (isSwarmError(cause, Code.UNAVAILABLE))
          throw new TemporaryError(`waits for image ${name}: ${errorText(cause)}`, cause);
        const text = `cannot get image ${name}: ${errorText(cause)}: run swarmctl stack deploy again`;
        throw new SwarmError(Code.NOT_FOUND, text, { cause });
      }
    }
    throw new TemporaryError(`waits for a manager, to get image ${name}`);
  }
}

/**
 * Loads an image into the engine. It reads the first part beforehand, because the engine would report the manager's
 * refusal as a broken archive.
 */
async function load(
  parts: AsyncGenerator<Uint8Array, void, undefined>,
  images: ImageStore,
  signal: AbortSignal,
): Promise<void> {
  const first = await parts.next();
  async function* whole(): AsyncGenerator<Uint8Array, void, undefined> {
    if (first.done !== true) yield first.value;
    yield* parts;
  }
  try {
    await images.load(whole(), signal);
  } finally {
    await parts.return();
  }
}
