import { refusal } from '../base/index.js';
import type { CurrentNode } from '../daemon/local-node.js';
import type { LocalNode, Resumption } from '../engine-api/index.js';

/**
 * Starts the node that the state directory holds, and waits a while for it. It may be `pending` afterwards.
 * @throws SwarmError that says why it cannot run.
 */
export async function resumeNode(
  { local, current }: { readonly local: LocalNode; readonly current: CurrentNode },
  resumption: Resumption,
  signal: AbortSignal,
): Promise<'resumed' | 'removed'> {
  await local.resume(signal, resumption);
  if (current.node?.isRemoved === true) return 'removed';
  const { state, error } = local.status();
  if (state === 'error') throw refusal(error);
  if (state !== 'locked') return 'resumed';
  const hasKey = resumption.unlockKey !== undefined;
  const problem = hasKey ? 'does not unlock this manager' : 'is missing, and this manager is locked';
  throw refusal(`unlockKey ${problem}: on another manager, swarmctl cluster unlock-key prints it`);
}
