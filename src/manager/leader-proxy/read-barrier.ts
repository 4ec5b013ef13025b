import { Control } from '../../api/index.js';
import { Code, isSwarmError } from '../../base/index.js';
import { lostLeadership, type RaftGroup } from '../../consensus/group/index.js';
import { mapHandlers, type AnyHandler, type BoundService } from '../../rpc/index.js';
import { LINEARIZABLE } from './served-services.js';

/** Codes of refusals that may be due to the current objects, such as "update out of sequence". */
const REFUSALS: readonly Code[] = [
  Code.ALREADY_EXISTS,
  Code.FAILED_PRECONDITION,
  Code.INVALID_ARGUMENT,
  Code.NOT_FOUND,
  Code.UNKNOWN,
];

type Leadership = Pick<RaftGroup, 'isLeading' | 'readBarrier'>;

/**
 * Wraps a service so that its reads are linearizable. Before each read, the leader confirms that it still leads, and
 * that it has applied everything acknowledged before. Followers refuse reads. A change proves the same by being
 * committed, but its refusal does not, so the leader confirms that afterwards. Returns services without such reads
 * unchanged.
 */
export function withReadBarrier(bound: BoundService, group: Leadership): BoundService {
  if (!bound.service.methods.some((method) => LINEARIZABLE.has(method))) return bound;
  return mapHandlers(bound, (handler, method) => {
    if (method.methodKind !== 'unary') return handler;
    if (LINEARIZABLE.has(method)) {
      return async (request, context) => {
        await group.readBarrier(context.signal);
        return await handler(request, context);
      };
    }
    return bound.service === Control ? confirmingRefusals(handler, group) : handler;
  });
}

function confirmingRefusals(handler: AnyHandler, group: Leadership): AnyHandler {
  return async (request, context) => {
    if (!group.isLeading) throw lostLeadership();
    try {
      return await handler(request, context);
    } catch (error) {
      if (isSwarmError(error) && REFUSALS.includes(error.code)) await group.readBarrier(context.signal);
      throw error;
    }
  };
}
