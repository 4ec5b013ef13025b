// What an embedded node asks of the swarm about its managers.
import { NodeRole, onLatest, RaftMemberStatus_Reachability, type Node } from '../api/index.js';
import { SECOND_MS } from '../base/index.js';
import type { ManagerAccess } from '../engine-api/index.js';

/** Enough for an election. */
const CALL_TIMEOUT_MS = 5 * SECOND_MS;

/** How a demotion is waited for. The leader retries a failed one after five seconds. */
export const DEMOTION_WAIT = { periodMs: 50, timeoutMs: 20 * SECOND_MS };

type Access = Pick<ManagerAccess, 'control'>;

/** The members of the Raft group, as the leader sees them. */
export async function listMembers({ control }: Access, signal: AbortSignal): Promise<readonly Node[]> {
  const { nodes } = await control.listNodes({}, { signal, timeoutMs: CALL_TIMEOUT_MS });
  return nodes.filter(({ managerStatus }) => managerStatus !== undefined);
}

export function isReachable({ managerStatus }: Node): boolean {
  return managerStatus?.reachability === RaftMemberStatus_Reachability.REACHABLE;
}

/** Asks for the demotion of a manager. The leader then takes it out of the Raft group. */
export async function demote({ control }: Access, nodeId: string, signal: AbortSignal): Promise<void> {
  const call = { signal, timeoutMs: CALL_TIMEOUT_MS };
  await onLatest(
    async () => (await control.getNode({ nodeId }, call)).node as Node,
    async ({ meta, spec }) => {
      if (spec?.desiredRole !== NodeRole.MANAGER) return;
      const demoted = { ...spec, desiredRole: NodeRole.WORKER };
      await control.updateNode({ nodeId, nodeVersion: meta?.version, spec: demoted }, call);
    },
  );
}

export async function removeNode({ control }: Access, nodeId: string, signal: AbortSignal): Promise<void> {
  await control.removeNode({ nodeId, force: true }, { signal, timeoutMs: CALL_TIMEOUT_MS });
}
