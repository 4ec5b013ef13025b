import type { Explain, ServiceSpec } from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import type { CallOptions, RpcClient } from '../../../rpc/index.js';

/** After these errors nobody has looked at the change, so it must not count as checked. */
const NO_ANSWER: readonly Code[] = [Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED, Code.CANCELED];

interface CheckAccess {
  readonly explain: Pick<RpcClient<typeof Explain>, 'checkService'>;
  readonly call: CallOptions;
}

/** The result of the leader's checks of a change to one service. */
export interface ServiceVerdict {
  /** Why the change must not be sent. */
  readonly obstacles: readonly string[];
  /** Warnings that the user must see before the change is sent. */
  readonly risks: readonly string[];
}

/**
 * Has the leader check a change of one service. The verdict is empty if the leader is too old for that, or would refuse
 * the change anyway, which it then explains itself.
 */
export async function checkServiceChange(
  { explain, call }: CheckAccess,
  request: { readonly serviceId?: string; readonly spec: ServiceSpec; readonly rollback?: boolean },
): Promise<ServiceVerdict> {
  try {
    return await explain.checkService(request, call);
  } catch (error) {
    if (!isSwarmError(error) || NO_ANSWER.includes(error.code)) throw error;
    return { obstacles: [], risks: [] };
  }
}
