import { explainStockLeader, type Deployments, type StackServicesResponse } from '../../../api/index.js';
import type { CallOptions, RpcClient } from '../../../rpc/index.js';
import type { Verb } from '../model/verbs.js';

export type VerbCalls = Pick<RpcClient<typeof Deployments>, `${Verb}Stack`>;

/** Asks the leader to stop, start or restart services. It continues without the client. */
export function sendVerb(
  { deployments, call }: { readonly deployments: VerbCalls; readonly call: CallOptions },
  verb: Verb,
  request: Parameters<VerbCalls['stopStack']>[0],
): Promise<StackServicesResponse> {
  const otherwise = `use swarmctl service ${verb === 'restart' ? 'restart' : 'scale'}`;
  return deployments[`${verb}Stack`](request, call).catch(explainStockLeader(`${verb} a stack`, otherwise));
}
