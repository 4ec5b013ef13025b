import { callWithin, RPC_TIMEOUT_MS } from '../../../agent/deadline.js';
import type { Executor, FetchWatcher } from '../../../agent/exec/index.js';
import type { RequestTaker } from '../../../agent/request-taker.js';
import { Images, type ImageOffer } from '../../../api/index.js';
import { errorText, type Clock, type Logger } from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';

export interface ImageOffersDeps {
  readonly executor: Pick<Executor, 'images'>;
  readonly cleaner?: { readonly fetching: FetchWatcher } | undefined;
  readonly clock: Clock;
  readonly log: Logger;
}

export function imageTaker(channel: RpcChannel, deps: ImageOffersDeps): RequestTaker {
  return {
    abilities: ['takesImages'],
    takes: { imageOffer: (offer, signal) => takeImage(channel, offer, deps, signal) },
  };
}

/** Receives an image that a client offers to this node, unless the node has it. Never throws. */
async function takeImage(
  channel: RpcChannel,
  offer: ImageOffer,
  { executor, cleaner, clock, log }: ImageOffersDeps,
  signal: AbortSignal,
): Promise<void> {
  const client = createClient(Images, channel);
  const { offerId, name } = offer;
  const receive = async (): Promise<void> => {
    const existing = (await executor.images?.present(offer, signal)) ?? 0;
    if (existing !== 'all') {
      const parts = client.receiveImage({ offerId, layersPresent: existing }, { signal });
      await executor.images?.load(dataOf(parts), signal);
      log.info({ image: name }, 'received an image');
    }
  };
  let error = '';
  try {
    await (cleaner?.fetching(name, receive, signal) ?? receive());
  } catch (failure) {
    if (signal.aborted) return;
    error = errorText(failure);
    log.warn({ image: name, error }, 'cannot receive an image');
  }
  try {
    await callWithin(clock, RPC_TIMEOUT_MS, signal, (options) => client.reportImage({ offerId, error }, options));
  } catch (failure) {
    log.debug({ image: name, error: errorText(failure) }, 'cannot report what became of an image');
  }
}

export async function* dataOf(
  parts: AsyncIterable<{ readonly data: Uint8Array }>,
): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const { data } of parts) yield data;
}
