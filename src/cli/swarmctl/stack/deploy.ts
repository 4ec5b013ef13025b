import {
  isOnlyShown,
  readyProject,
  type DeployFlags,
  type DeployWorld,
  type Review,
} from '../compose/deploy-project.js';
import { openToolchain } from '../compose/toolchain.js';
import { confirm } from '../confirm.js';
import { tellLeftDatabases } from '../left-databases.js';
import { timeoutOf } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { followStack } from './follow-stack.js';
import { showPlan } from './show-plan.js';
import { submitAgreed } from './submit.js';

/** Builds a Compose project, shows the plan, asks, deploys and waits. */
export async function deployProject(
  session: Session,
  stack: string,
  flags: DeployFlags,
  world: DeployWorld,
): Promise<void> {
  // A wrong time-out must not be found only after the build.
  timeoutOf(flags);
  const asks = !isOnlyShown(flags) && flags.yes !== true;
  if (asks && !session.terminal.isInputTyped) {
    throw new UsageError(
      'stack deploy: there is no terminal for a prompt: add --yes, or --plan to see what would change',
    );
  }
  const review: Review = async (plan, messages, view, isFirst) => {
    await showPlan(session, plan, messages, view);
    if (asks) await confirm(session, `Deploy ${stack}?`, isFirst ? undefined : 'no service was changed');
  };
  const stopped = async (error: unknown): Promise<never> => {
    if (session.signal.aborted && !isOnlyShown(flags)) await session.note('swarmctl: stopped; no service was changed');
    throw error;
  };
  const send = async () => {
    using toolchain = await openToolchain(session, world).catch(stopped);
    const ready = await readyProject({ ...toolchain, session }, { stack, flags, review }, world).catch(stopped);
    if (ready === undefined) return undefined;
    const agree = (isFirst: boolean) => ready.agree(isFirst).catch(stopped);
    return await submitAgreed(session, { stack, order: ready.order, flags, agree });
  };
  const sent = await send();
  if (sent === undefined) return;
  await (flags.detach === true ? tellLeftDatabases(session, { stack }) : followStack(session, sent));
}
