import type { DataLoss, Explain, ServiceSpec } from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import type { CallOptions, RpcClient } from '../../../rpc/index.js';

/** The errors which mean that the leader has not answered. They are thrown, so the change does not pass as checked. */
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
  /** What the change loses. Their texts are among the risks too. */
  readonly losses?: readonly DataLoss[];
}

/**
 * Asks the leader to check a change of one service. The verdict is empty if the leader runs stock Docker, or
 * answers with an error. In the second case the leader will refuse the change itself too, and say why.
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
