import type { Deployment, DeploymentOrder } from '../../../api/index.js';
import { newId, oneLine, shellWord, SwarmError } from '../../../base/index.js';
import type { Report } from '../../../features/connection.js';
import {
  orderOf,
  StackBusy,
  submitDeployment,
  type Following,
  type Submission,
  type SubmitEvent,
} from '../../../features/deployments/client/index.js';
import { deployedBy } from '../../../features/stacks/model/index.js';
import type { World } from '../program.js';
import { ago } from '../render/human.js';
import { timeoutOf, type WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';

export interface SubmitFlags extends WaitFlags {
  readonly yes?: boolean;
  readonly takeOver?: boolean;
}

/** @param directory that of the project, if the deployment comes from one. */
export async function newOrder(
  { signal }: Session,
  { describeClient, files }: Pick<World, 'describeClient' | 'files'>,
  directory?: string,
): Promise<DeploymentOrder> {
  const { account = '', commit } = (await describeClient?.(directory, signal)) ?? {};
  return orderOf(newId(files.random), account, commit);
}

export async function submitAgreed(
  session: Session,
  { flags, ...rest }: Pick<Submission, 'stack' | 'order' | 'agree'> & { readonly flags: SubmitFlags },
): Promise<Following> {
  const how = { takeOver: flags.takeOver === true, asks: flags.yes !== true, timeoutMs: timeoutOf(flags) };
  try {
    return await submitDeployment(session, { ...rest, ...how }, submitNotes(session, rest.stack));
  } catch (error) {
    if (!(error instanceof StackBusy)) throw error;
    const text = `gave up waiting for ${described(session, error.other)}, and changed no service`;
    throw new SwarmError(error.code, `${text}: add --take-over to replace it`);
  }
}

export function submitNotes(session: Session, stack: string): Report<SubmitEvent> {
  const textOf = (event: SubmitEvent): string => {
    switch (event.kind) {
      case 'plan-outdated':
        return `${stack} has changed since the plan was made; this is the new plan`;
      case 'waiting-for-turn':
        return `waiting for ${described(session, event.other)}; --take-over would replace it`;
      case 'stopped-waiting':
        return 'swarmctl: stopped waiting; no service was changed';
      case 'answer-lost':
        return `swarmctl: the swarm may have received the deployment, and will then continue: see ${session.command} stack follow ${shellWord(stack)}`;
      case 'volume-stays-assigned':
        return `swarmctl: volume ${event.volume} was assigned to ${event.node}, and stays so`;
    }
  };
  return (event) => session.note(oneLine(textOf(event)));
}

function described({ clock }: Session, other: Deployment): string {
  return `the deployment that ${deployedBy(other) || 'somebody'} began ${ago(other.startedAt, clock.nowMs())}`;
}
