import { oneLine } from '../../../base/index.js';
import { readTakeover } from '../../../features/adoption/client/takeovers.js';
import {
  isOnlyShown,
  readyProject,
  type ProjectOptions,
  type Review,
} from '../../../features/compose/client/deploy-project.js';
import type { DeployTools } from '../../../features/compose/client/deps.js';
import { openToolchain } from '../../../features/compose/client/toolchain.js';
import { describeProject, type FoundProject } from '../../../features/compose/model/found-projects.js';
import { lossesOfPlan } from '../../../features/deployments/manager/index.js';
import { agrees, confirm } from '../confirm.js';
import { nameLosses, tellLossIds, type ConsentFlags } from '../losses.js';
import { timeoutOf } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { backUpFirst } from './back-up-first.js';
import { composeDeps } from './compose-deps.js';
import { followStack } from './follow-stack.js';
import { awaitEarlierTakeover, CONTINUES, explainContinuation, followAdoption, toFollow } from './follow-takeover.js';
import { showPlan } from './show-plan.js';
import { submitAgreed, type SubmitFlags } from './submit.js';

/** A takeover that runs out of time starts Compose again, and the user must learn whether that has worked. */
const WAY_BACK_MS = 180_000;

export type DeployFlags = ProjectOptions & SubmitFlags & ConsentFlags & { readonly backup?: boolean };

/** Builds a Compose project, shows the plan, asks, deploys and waits. */
export async function deployProject(
  session: Session,
  stack: string,
  flags: DeployFlags,
  world: DeployTools,
): Promise<void> {
  const { timeLimit } = session;
  const timeoutMs = timeoutOf(flags);
  const asks = !isOnlyShown(flags) && flags.yes !== true;
  if (asks && !session.terminal.isInputTyped) {
    throw new UsageError(
      'stack deploy: there is no terminal for a prompt: add --yes, or --plan to see what would change',
    );
  }
  const lastingNotes: string[] = [];
  const review: Review = async (plan, messages, view, isFirst) => {
    await showPlan(session, stack, plan, { ...view, messages, lastingNotes: lastingNotes.splice(0) });
    if (isOnlyShown(flags)) return tellLossIds(session, lossesOfPlan(plan)).then(() => []);
    const lose = await nameLosses(session, lossesOfPlan(plan), flags);
    if (asks) await confirm(session, `Deploy ${stack}?`, isFirst ? undefined : 'no service was changed');
    return lose;
  };
  const stopped = (error: unknown): never => {
    if (!isOnlyShown(flags)) session.report.explain({ interruption: 'stopped; no service was changed' });
    throw error;
  };
  const offer = (found: FoundProject) =>
    agrees(session, oneLine(`Plan to adopt ${describeProject(found)}, with its data?`));
  const request = { stack, flags: { ...flags, timeoutMs }, review, offerTakeover: asks ? offer : undefined };
  const send = async () => {
    const deps = composeDeps(
      session,
      world,
      flags.print === true || session.report.isVerbose ? undefined : lastingNotes,
    );
    using toolchain = await timeLimit.waitingFor('docker', openToolchain(deps)).catch(stopped);
    const ready = await timeLimit
      .waitingFor('Compose to read and build the project', readyProject(toolchain, request))
      .catch(stopped);
    if (ready === undefined) return undefined;
    const agree = (isFirst: boolean) =>
      timeLimit.waitingFor('the plan, or for the nodes to get their images', ready.agree(isFirst)).catch(stopped);
    const backUp = flags.backup === true ? () => backUpFirst(session, stack) : undefined;
    const submitted = submitAgreed(session, { stack, order: ready.order, flags, agree, backUp });
    return await submitted.then(
      (following) => (ready.adopts() ? ('takeover' as const) : { ...following, mayWatch: toolchain.isAdmin }),
      (error: unknown) => (ready.adopts() ? unlessBegun(session, stack, ready.order.id, error) : Promise.reject(error)),
    );
  };
  if (flags.adopt !== undefined) await awaitEarlierTakeover(session, stack);
  const sent = await send();
  if (sent === 'takeover') timeLimit.extend(WAY_BACK_MS);
  if (sent === 'takeover')
    await (flags.detach === true
      ? session.report.result(CONTINUES, { next: [toFollow(stack)] })
      : followAdoption(session, stack));
  else if (sent !== undefined && flags.detach !== true) await followStack(session, sent);
}

/** A call that has failed may have stopped Compose, and the user must learn what has come of that. */
async function unlessBegun(session: Session, stack: string, orderId: string, error: unknown): Promise<'takeover'> {
  const takeover = await readTakeover(session, stack).catch(() => explainContinuation(session, stack));
  if (takeover?.orderId !== orderId) throw error;
  return 'takeover';
}
