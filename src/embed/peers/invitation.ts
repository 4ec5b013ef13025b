import type { Node } from '../../api/index.js';
import { Code, errorText, pollUntil, SwarmError, type Clock, type Logger } from '../../base/index.js';
import type { ManagerAccess } from '../../engine-api/index.js';
import { demote, DEMOTION_WAIT, isReachable, listMembers, removeNode } from '../managers.js';

/**
 * Takes out the managers whose address another process has now, before an empty peer joins at `address`. They would
 * count as down for ever, and the swarm would not survive the next failure.
 */
export async function makeRoom(
  address: string,
  manager: ManagerAccess,
  { clock, log }: { readonly clock: Clock; readonly log: Logger },
  signal: AbortSignal,
): Promise<void> {
  const members = await listMembers(manager, signal);
  const inUse = members.filter(isReachable).map(addressOf);
  if (inUse.includes(address)) throw new SwarmError(Code.UNAVAILABLE, `the manager at ${address} has just answered`);
  const replaced = members.filter((one) => !isReachable(one) && [address, ...inUse].includes(addressOf(one)));
  for (const { id } of replaced) {
    await demote(manager, id, signal);
    const isOut = async () => (await listMembers(manager, signal)).every((one) => one.id !== id) || undefined;
    const wasTakenOut = await pollUntil(isOut, { ...DEMOTION_WAIT, clock, signal });
    if (wasTakenOut === undefined) throw new SwarmError(Code.UNAVAILABLE, `manager ${id} was not demoted in time`);
    log.info({ 'node.id': id, address }, 'a peer has come back without its directory: replacing its former node');
    await removeNode(manager, id, signal).catch((error: unknown) => {
      log.warn({ 'node.id': id, error: errorText(error) }, 'the former node of a peer stays in the list, as down');
    });
  }
}

function addressOf({ managerStatus }: Node): string {
  return managerStatus?.addr ?? '';
}
