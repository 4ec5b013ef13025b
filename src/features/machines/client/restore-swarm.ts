import { NodeRole, NodeStatus_State, shownNodeName } from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import { lossIds } from '../../../specs/losses.js';
import { withRetries } from '../../connection.js';
import { unlessUnknown } from '../../leader-abilities.js';
import type { AddContext, TakeStep } from './add-checks.js';
import type { Facts, RestoredSwarm } from './machine.js';
import { waitUntilClear } from './steps.js';

const START_TIMEOUT_MS = 90_000;

/** Writes the state and loads the images, if the request names a backup. */
export async function restoreSwarm(
  { machine, request, report }: AddContext,
  facts: Facts,
  address: string | undefined,
  step: TakeStep,
): Promise<RestoredSwarm | undefined> {
  const source = request.restore;
  if (source === undefined) return undefined;
  // No address was chosen if the machine is a node already. It then keeps its state, so any address will do.
  const advertised = address ?? facts.addresses[0]?.address ?? '127.0.0.1';
  const restored = await step({ kind: 'restoring' }, () => machine.restore(source, advertised, 'installed'));
  await report({ kind: 'restored', restored });
  return restored;
}

/** Waits until the restored manager runs, and unlocks it with the key from its backup. */
export async function startRestored(
  { connection, machine }: AddContext,
  restored: RestoredSwarm,
  step: TakeStep,
): Promise<void> {
  const obstacle = await waitUntilClear(connection, START_TIMEOUT_MS, async () => {
    const { docker } = await machine.gatherFacts();
    if (docker?.state === 'locked') await step({ kind: 'unlocking' }, () => machine.unlock(restored.unlockKey));
    return docker?.state === 'active' ? undefined : 'the restored manager does not start';
  });
  if (obstacle !== undefined)
    throw refusal(`${machine.target.text}: ${obstacle}: see "journalctl --unit swarmd" there`);
}

/**
 * Removes the managers from before a restore. The restore has demoted them, but their machines cannot rejoin as
 * workers, and one may have the new manager's name.
 */
export async function removeFormerManagers(
  { connection }: AddContext,
  restored: RestoredSwarm,
  step: TakeStep,
): Promise<void> {
  const { control, call } = connection;
  const { nodes } = await withRetries(connection, () => control.listNodes({}, call));
  for (const node of nodes) {
    const { id: nodeId, role, status } = node;
    if (!restored.formerManagerIds.includes(nodeId) || role === NodeRole.MANAGER) continue;
    if (restored.isKept && status?.state === NodeStatus_State.READY) continue;
    await step({ kind: 'removing manager', name: shownNodeName(node) }, async () => {
      // To restore a swarm is to give up its former managers. Their volumes keep their records, for a restore.
      const found = await connection.data.listCopies({ leavingNodeId: nodeId }, call).catch(unlessUnknown);
      return control.removeNode({ nodeId, force: true, lose: lossIds(found?.losses ?? []) }, call);
    });
  }
}
