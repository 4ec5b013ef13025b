import { stockLeaderRefusal, type Node, type Service } from '../api/index.js';
import { Code, SwarmError } from '../base/index.js';
import { callOf, isLeaderOurs, type Manager } from './manager.js';
import type { MaskedManager } from './mask.js';
import type { Swarm } from './model/swarm.js';

export interface ActionContext<M extends Manager = MaskedManager> {
  readonly manager: M;
  /** The name of the session, and whether it is that of one of the swarm's users. */
  readonly actor: { readonly name: string; readonly isUser: boolean };
  readonly swarm: Swarm;
  readonly nowMs: number;
  /** Path of the control socket for the commands shown; undefined if it is the default one. */
  readonly socket: string | undefined;
  readonly signal: AbortSignal;
}

export async function serviceOf(
  { service: id }: { readonly service: string },
  context: ActionContext<Manager>,
): Promise<Service> {
  const { service } = await context.manager.control.getService({ serviceId: id }, callOf(context));
  if (service === undefined) throw new SwarmError(Code.NOT_FOUND, `service ${id} not found`);
  return service;
}

/**
 * The version that the plan was made for. Managers write a service's object during an update, so its own version would
 * change without anybody's action.
 */
export function versionOf(object: Service | Node): string {
  if (object.$typeName === 'docker.swarmkit.v1.Service')
    return String(object.specVersion?.index ?? object.meta?.version?.index);
  return JSON.stringify(object.spec?.availability ?? 0);
}

export function checkVersion(present: string, planned: string): void {
  if (present !== planned) throw changedMeanwhile();
}

export function changedMeanwhile(): SwarmError {
  return new SwarmError(Code.ABORTED, 'somebody has changed it in the meantime: review the new plan first');
}

export async function needOurLeader(context: ActionContext, action: string): Promise<void> {
  if (!(await isLeaderOurs(context))) throw stockLeaderRefusal(action);
}
