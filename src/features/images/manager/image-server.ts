import {
  create,
  ImageOfferSchema,
  ImagePartSchema,
  Images,
  OfferImageResponseSchema,
  PushImageResponseSchema,
  ReportImageResponseSchema,
  type ImagePart,
  type OfferImageRequest,
  type OfferImageResponse,
  type PushImageRequest,
  type PushImageResponse,
} from '../../../api/index.js';
import { Code, canceled, invalid, newId, SwarmError, type Clock, type Random } from '../../../base/index.js';
import type { AgentRequests } from '../../../manager/agent-requests/index.js';
import { bindService, callingNode, type BoundService, type CallContext } from '../../../rpc/index.js';
import { archiveFrom, fetchImage, type FetchDeps } from './fetch-image.js';
import { Offer } from './offer.js';

/** Time for agents to check which layers they have. */
const ANSWER_MS = 15_000;

/** A node that accepts no data for this long is given up. */
const STALL_MS = 60_000;

/** Time for engines to unpack the last layer. */
const LOAD_MS = 10 * 60_000;

/** Maximum number of images in transfer at the same time. */
const OFFERS_MAX = 16;

export interface ImageServerDeps extends FetchDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly agents: AgentRequests;
}

/**
 * Transfers images from one machine to the agents of others. All connections go to the manager, so nodes need no new
 * port.
 */
export class ImageServer {
  readonly #deps: ImageServerDeps;
  readonly #offers = new Map<string, Offer>();

  constructor(deps: ImageServerDeps) {
    this.#deps = deps;
  }

  service(): BoundService {
    return bindService(Images, {
      offerImage: (request, { signal }) => this.#offer(request, signal),
      pushImage: (requests, { signal }) => this.#push(requests, signal),
      fetchImage: ({ name }, context) => fetchImage(name, context, this.#deps),
      receiveImage: ({ offerId, layersPresent }, context) => this.#receive(offerId, layersPresent, context),
      reportImage: async ({ offerId, error }, context) => {
        this.#offers.get(offerId)?.report(callingNode(context), error);
        return create(ReportImageResponseSchema);
      },
    });
  }

  async #offer(request: OfferImageRequest, signal: AbortSignal): Promise<OfferImageResponse> {
    const { name, imageId, fingerprint, layers, classicArchitecture, nodeIds } = request;
    if (name === '' || imageId === '') {
      throw invalid('name and image_id: both must say which image this is');
    }
    const { clock, random, agents } = this.#deps;
    const offerId = newId(random);
    const message = create(ImageOfferSchema, { offerId, name, imageId, fingerprint, layers, classicArchitecture });
    const offer = new Offer(
      message,
      nodeIds.length > 0 ? nodeIds : agents.listeners('takesImages').map(({ nodeId }) => nodeId),
      clock,
    );
    const [oldest] = this.#offers.keys();
    if (this.#offers.size >= OFFERS_MAX && oldest !== undefined) this.#offers.delete(oldest);
    this.#offers.set(offerId, offer);
    for (const nodeId of offer.nodeIds) {
      const listener = agents.listener(nodeId, 'takesImages');
      if (listener === undefined)
        offer.report(nodeId, 'its agent cannot receive images: it is stock, old or unreachable');
      else listener.requests.push({ request: { case: 'imageOffer', value: message } });
    }
    const nodes = await offer.answers(clock.monotonicMs() + ANSWER_MS, signal);
    return create(OfferImageResponseSchema, { offerId, nodes: [...nodes] });
  }

  async #push(requests: AsyncIterable<PushImageRequest>, signal: AbortSignal): Promise<PushImageResponse> {
    let offer: Offer | undefined;
    try {
      for await (const { offerId, data, sourceNodeId } of requests) {
        offer ??= this.#offers.get(offerId);
        if (offer === undefined)
          throw new SwarmError(Code.NOT_FOUND, 'offer_id: there is no such offer: make a new one');
        if (data.length > 0) await offer.send(data, STALL_MS, signal);
        if (sourceNodeId === '') continue;
        for await (const part of await archiveFrom(sourceNodeId, offer, this.#deps, signal))
          await offer.send(part, STALL_MS, signal);
      }
      if (offer === undefined) throw invalid('offer_id: must be in the first message');
      const nodes = await offer.finish(this.#deps.clock.monotonicMs() + LOAD_MS, signal);
      return create(PushImageResponseSchema, { nodes: [...nodes] });
    } finally {
      if (offer !== undefined) {
        offer.cancel(canceled('the transfer of the image'));
        this.#offers.delete(offer.message.offerId);
      }
    }
  }

  async *#receive(
    offerId: string,
    layersPresent: number,
    context: CallContext,
  ): AsyncGenerator<ImagePart, void, undefined> {
    const offer = this.#offers.get(offerId);
    if (offer === undefined) throw new SwarmError(Code.NOT_FOUND, 'offer_id: there is no such offer any more');
    for await (const data of offer.receive(callingNode(context), layersPresent, context.signal)) {
      yield create(ImagePartSchema, { data });
    }
  }
}
