import type { Deployment, DeploymentOrder } from '../../../api/index.js';
import { oneLine } from '../render/text.js';
import type { WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import type { Deployer } from './deployer.js';
import type { Following } from './follow-stack.js';
import { deadlineOf } from './order.js';
import { PlanOutdated, submit, untilPlanHolds } from './submit.js';

/** A plan to which the user has agreed. */
export interface Agreed {
  readonly deployer: Deployer;
  /** The volumes that the plan expects on a node, with that node's id and name. */
  readonly claim?: { readonly volumes: readonly string[]; readonly nodeId: string; readonly node: string };
}

export interface Agreement {
  readonly stack: string;
  /** All plans are sent with the same order, so at most one of them is carried out. */
  readonly order: DeploymentOrder;
  readonly flags: WaitFlags & { readonly yes?: boolean; readonly takeOver?: boolean };
  /** Makes a plan, shows it and asks. */
  readonly agree: (isFirst: boolean) => Promise<Agreed>;
}

export interface Sent extends Following {
  readonly accepted: Deployment;
}

/** Has the leader accept a plan that the user has seen. Whenever the stack has changed since, it begins again. */
export async function submitAgreed(session: Session, { stack, order, flags, agree }: Agreement): Promise<Sent> {
  const assignments = new Set<string>();
  let deadlineMs = Infinity;
  const attempt = async (isFirst: boolean): Promise<Sent> => {
    const { deployer, claim } = await agree(isFirst);
    // The time that a user takes for an answer does not count.
    if (isFirst || flags.yes !== true) deadlineMs = deadlineOf(session, flags);
    const prepare = async (): Promise<void> => {
      if (claim === undefined || claim.volumes.length === 0) return;
      // Another deployment may have put these volumes to use on another node.
      if (await deployer.isOutdated()) throw new PlanOutdated(stack);
      const { volumes, nodeId, node } = claim;
      await session.data.assignData({ volumes: [...volumes], nodeId, keepOutdated: true }, session.call);
      for (const volume of volumes) assignments.add(`volume ${volume} was assigned to ${node}, and stays so`);
    };
    const accepted = await submit(session, deployer, {
      stack,
      order,
      takeOver: flags.takeOver === true,
      deadlineMs,
      prepare,
    });
    return { accepted, look: deployer.look, deadlineMs };
  };
  try {
    return await untilPlanHolds(session, attempt);
  } catch (error) {
    for (const text of assignments) await session.note(oneLine(`swarmctl: ${text}`));
    throw error;
  }
}
