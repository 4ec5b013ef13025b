import { nameOf } from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import type { RestorePlan } from '../../../features/deployments/manager/index.js';
import { patiently } from '../../../features/connection.js';
import { planRollback, type PlannedRollback } from '../../../features/deployments/client/index.js';
import { confirm } from '../confirm.js';
import { endingWithLeftDatabases, tellLeftDatabases } from '../left-databases.js';
import { restoreText } from '../pages/stack.js';
import type { World } from '../program.js';
import { oneLine } from '../render/text.js';
import { resolveService } from '../resolve.js';
import { followService } from '../service/follow.js';
import { timeoutOf, type WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import { longCall, lookAtRecord } from './deployer.js';
import { followStack } from './follow-stack.js';
import { deadlineOf, newOrder } from './order.js';
import { orUnsure, PlanOutdated, untilPlanHolds } from './submit.js';

export interface RollbackFlags extends WaitFlags {
  readonly to?: string;
  readonly dryRun?: boolean;
  readonly showValues?: boolean;
  readonly prune?: boolean;
  readonly yes?: boolean;
}

/**
 * Shows the leader's plan, asks if a volume changes, rolls back and waits. A new plan keeps the revision, so two users
 * who roll back at once do not go back two steps.
 */
export async function rollBack(
  session: Session,
  { stack, revision }: { readonly stack: string; readonly revision: number },
  flags: RollbackFlags,
  world: Pick<World, 'describeClient' | 'files'>,
): Promise<void> {
  const { control, deployments, explain, terminal } = session;
  const access = { control, deployments, explain, call: longCall(session) };
  const prune = flags.prune === true;
  const plan = async (): Promise<PlannedRollback> =>
    shown(session, await patiently(session, () => planRollback(access, { stack, revision, prune })), flags);
  if (flags.dryRun === true) return void (await plan());
  const order = await newOrder(session, world);
  let asks = false;
  const { outcome, changes } = await untilPlanHolds(session, async () => {
    const planned = await plan();
    asks ||= planned.volumeSwitches.length > 0 && flags.yes !== true && terminal.isInputTyped;
    if (asks) await confirm(session, `Roll ${stack} back?`);
    const send = () => planned.send(order, planned.basis);
    const answer = await orUnsure(session, stack, patiently(session, send));
    if (answer.case === 'outdated') throw new PlanOutdated(stack);
    return { outcome: answer, changes: planned.changes };
  });
  if (flags.detach === true) return tellLeftDatabases(session, { stack });
  if (outcome.case !== 'accepted') {
    return endingWithLeftDatabases(session, { stack }, followServices(session, changes, flags));
  }
  await followStack(session, outcome.value, { look: lookAtRecord(session), deadlineMs: deadlineOf(session, flags) });
}

/** Throws if the leader would refuse it. */
async function shown(session: Session, plan: PlannedRollback, flags: RollbackFlags): Promise<PlannedRollback> {
  const { stack, target, changes, obstacle, volumeSwitches } = plan;
  await session.print(restoreText(stack.names, target, changes, flags));
  if (obstacle !== '') throw refusal(`nothing was changed: ${obstacle}`);
  for (const text of volumeSwitches) await session.note(oneLine(`warning: ${text}`));
  return plan;
}

/** For a rollback of which an older leader keeps no record. */
async function followServices(session: Session, { changed, created }: RestorePlan, flags: WaitFlags): Promise<void> {
  for (const service of [...changed.map(({ now }) => now), ...created]) {
    const { id } = await resolveService(session, nameOf(service));
    await followService(session, id, { aim: 'forward', timeoutMs: timeoutOf(flags) });
  }
}
