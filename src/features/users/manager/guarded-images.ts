import type { MessageInitShape } from '@bufbuild/protobuf';

import type { Images, PushImageRequestSchema } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import type { RpcClient } from '../../../rpc/index.js';
import { withOnlyTag } from '../../images/manager/image-archive.js';
import { stackOfImage } from '../../images/model/stack-image.js';
import { hasRole } from '../model/index.js';
import type { Guard } from './guard.js';
import { needsRole, refusal } from './refusal.js';

type Client = RpcClient<typeof Images>;
type Part = MessageInitShape<typeof PushImageRequestSchema>;

/** The leader keeps no more offers than this. */
const OFFERS_MAX = 16;

/**
 * Lets a user with the role deploy send images under the names of its own stacks. Nodes load whatever they get, so the
 * archive is repacked here, with the name of the offer as its only one.
 */
export function guardedImages(client: Client, guard: Guard): Partial<Client> {
  /** The names that this connection has offered, by the id of the offer. */
  const offered = new Map<string, string>();
  const allow = (name: string): void => {
    const stack = stackOfImage(name);
    if (stack === undefined) throw needsRole(guard.user, 'image push', 'admin');
    if (!hasRole(guard.user, 'deploy')) throw needsRole(guard.user, 'image push', 'deploy');
    guard.allowStack(stack);
  };
  return {
    offerImage: async (request, options) => {
      const { name = '' } = request;
      allow(name);
      const response = await client.offerImage(request, options);
      offered.set(response.offerId, name);
      if (offered.size > OFFERS_MAX) offered.delete(offered.keys().next().value ?? '');
      return response;
    },
    pushImage: async (requests, options) => {
      const parts = requests[Symbol.asyncIterator]();
      const first = await parts.next();
      const { offerId = '', data }: Part = first.done === true ? {} : first.value;
      const name = offered.get(offerId);
      if (name === undefined) throw refusal(guard.user, 'offer_id: this connection has made no such offer: make one');
      async function* archive(): AsyncGenerator<Uint8Array, void> {
        if (data !== undefined) yield data;
        for await (const part of { [Symbol.asyncIterator]: () => parts }) if (part.data !== undefined) yield part.data;
      }
      return client.pushImage(repacked(offerId, name, archive()), options);
    },
  };
}

async function* repacked(
  offerId: string,
  name: string,
  archive: AsyncIterable<Uint8Array>,
): AsyncGenerator<Part, void> {
  yield { offerId };
  const wrong = (reason: string): SwarmError =>
    new SwarmError(Code.INVALID_ARGUMENT, `image ${name}: the archive is not as docker save writes it (${reason})`);
  for await (const data of withOnlyTag(archive, name, { wrong, keepsPlatforms: true })) yield { data };
}
