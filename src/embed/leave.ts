import { Code, errorText, pollUntil, refusal, SwarmError, type Clock } from '../base/index.js';
import type { Client } from '../client/types.js';
import type { CurrentNode } from '../daemon/local-node.js';
import type { LocalNode } from '../engine-api/index.js';
import { demote, DEMOTION_WAIT, isReachable, listMembers } from './managers.js';

export interface LeaveDeps {
  readonly local: LocalNode;
  readonly current: CurrentNode;
  readonly clock: Clock;
  readonly client: Client;
  /** Closes the node. */
  readonly close: () => Promise<void>;
}

/** Takes the node out of its swarm. A refusal leaves it running; after any other outcome it is closed. */
export async function leaveSwarm(deps: LeaveDeps, force: boolean, signal: AbortSignal): Promise<void> {
  const { local, current, client, close } = deps;
  signal.throwIfAborted();
  const isManager = current.node?.view().role !== 'swarm-worker' && current.node?.isRemoved !== true;
  const obstacle = isManager ? await obstacleToLeaving(local, signal) : undefined;
  if (obstacle !== undefined && !force) throw refusal(`leave: ${obstacle}, or pass force: true`);
  try {
    await client.close();
    if (isManager && obstacle === undefined) await becomeWorker(deps, force, signal);
    await local.leave(true);
  } finally {
    await close();
  }
}

async function obstacleToLeaving(local: LocalNode, signal: AbortSignal): Promise<string | undefined> {
  try {
    const manager = local.manager();
    const others = (await listMembers(manager, signal)).filter(({ id }) => id !== manager.nodeId);
    if (others.length === 0) return "the swarm's state would be erased with its last manager: add another one";
    const hasMajority = others.filter(isReachable).length * 2 > others.length;
    return hasMajority ? undefined : 'the other managers would have no majority: start those that are down';
  } catch (error) {
    signal.throwIfAborted();
    return `this manager cannot be demoted now (${errorText(error)}): try again later`;
  }
}

/** Otherwise the others would go on counting this node's vote. */
async function becomeWorker({ local, current, clock }: LeaveDeps, force: boolean, signal: AbortSignal): Promise<void> {
  let reason = 'the leader has not done it in time';
  const look = async (): Promise<true | undefined> => {
    if (current.node?.view().role === 'swarm-worker') return true;
    try {
      const manager = local.manager();
      await demote(manager, manager.nodeId, signal);
    } catch (error) {
      // The demotion itself ends this manager, and may move the leadership.
      reason = errorText(error);
    }
    return undefined;
  };
  if ((await pollUntil(look, { ...DEMOTION_WAIT, clock, signal })) === true || force) return;
  throw new SwarmError(Code.UNAVAILABLE, `leave: this manager was not demoted (${reason}): start it, and try again`);
}
