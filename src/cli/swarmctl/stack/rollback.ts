import { stoppedExcept } from '../../../specs/stops.js';
import { nameOf, type Service } from '../../../api/index.js';
import { printable, refusal } from '../../../base/index.js';
import { earlierDataLines } from '../../../client/text/earlier-data.js';
import { rollbackChangesText } from '../../../client/text/rollback-plan.js';
import { submitNotes } from '../../../client/text/submit-notes.js';
import { awaitRollbackPlan, followingRecord, submitRollback } from '../../../features/deployments/client/index.js';
import type { RollbackWithFiles } from '../../../features/deployments/client/roll-back.js';
import { newOrder, type OrderDeps } from '../../../features/deployments/client/submit.js';
import { serviceChanges } from '../../../features/deployments/manager/index.js';
import { fileChangeLines } from '../../../features/folders/model/changes.js';
import { confirm } from '../confirm.js';
import { nameLosses, tellLossIds, type ConsentFlags } from '../losses.js';
import type { WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import { followStack } from './follow-stack.js';
import { briefWarnings, changesText, rowLines, shortName } from './plan-summary.js';
import { noteWriter } from './submit.js';

export interface RollbackFlags extends WaitFlags, ConsentFlags {
  readonly to?: string;
  readonly plan?: boolean;
  readonly showValues?: boolean;
  readonly prune?: boolean;
}

/** Shows the leader's plan, asks if it has risks, rolls back and waits. */
export async function rollBack(
  session: Session,
  { stack, revision }: { readonly stack: string; readonly revision: number },
  flags: RollbackFlags,
  world: OrderDeps,
): Promise<void> {
  const request = { stack, revision, prune: flags.prune === true };
  if (flags.plan === true) {
    const planned = await awaitRollbackPlan(session, request);
    await show(session, planned, flags);
    return tellLossIds(session, planned.losses);
  }
  let asks = false;
  const agree = async (planned: RollbackWithFiles): Promise<readonly string[]> => {
    await show(session, planned, flags);
    const lose = await nameLosses(session, planned.losses, flags);
    asks ||= planned.risks.length > 0 && flags.yes !== true && session.terminal.isInputTyped;
    if (asks) await confirm(session, `Roll ${stack} back?`);
    return lose;
  };
  const submission = { ...request, order: await newOrder(session, world), agree };
  const deployment = await submitRollback(session, submission, submitNotes(noteWriter(session), stack));
  if (flags.detach !== true) await followStack(session, followingRecord(session, deployment));
}

/** Throws if the leader would refuse it. */
async function show(session: Session, plan: RollbackWithFiles, flags: RollbackFlags): Promise<void> {
  const { report } = session;
  const { stack, target, changes, obstacle, losses } = plan;
  const risks = plan.risks.filter((risk) => !losses.some(({ text }) => text === risk));
  const isBrief = !report.isVerbose && flags.showValues !== true;
  await (isBrief
    ? report.print(summaryOf(plan, flags))
    : session.print(rollbackChangesText(stack.names, target, changes, flags)));
  if (obstacle !== '') throw refusal(`nothing was changed: ${obstacle}`);
  for (const service of stoppedExcept(stack.services, changes.kept))
    await report.print(`${nameOf(service)}: is stopped, and starts again`);
  for (const line of fileChangeLines(plan.files)) await report.print(printable(line));
  for (const line of earlierDataLines(stack.deployments, target.number, session.command)) await report.note(line);
  const warnings = risks.map((text) => ({
    name: stack.services.map(nameOf).find((name) => text.startsWith(`${name} `)) ?? stack.name,
    text,
  }));
  for (const text of isBrief ? briefWarnings(stack.name, warnings) : risks) report.warn(text);
  await report.warnOfLosses(losses);
}

function summaryOf({ stack, target, changes }: RollbackWithFiles, { prune }: RollbackFlags): string {
  const row = (service: Service, action: string, why: string) => ({
    name: shortName(stack.name, nameOf(service)),
    action,
    why,
  });
  const rows = [
    ...changes.changed.map(({ earlier, now }) =>
      row(now, 'roll back', changesText(serviceChanges(stack.names, now, earlier, false), 'earlier')),
    ),
    ...changes.created.map((service) => row(service, 'recreate', '')),
    ...changes.kept.map((service) => row(service, prune === true ? 'remove' : 'keep', 'the revision lacks it')),
  ];
  const head = `Plan for ${stack.name}, back to revision ${target.number}:`;
  return [rows.length === 0 ? `${head} nothing to change` : head, ...rowLines(rows)].join('\n');
}
