import {
  DataLoss_Fate,
  explainStockLeader,
  nameOf,
  stackOf,
  type FinishHandbackResponse,
  type HandbackPlan,
} from '../../../api/index.js';
import { Code, counted, isSwarmError, oneLine, refusal, SwarmError } from '../../../base/index.js';
import { startLine } from '../../../features/adoption/client/compose-start.js';
import { confirm } from '../confirm.js';
import { nameLosses, type ConsentFlags } from '../losses.js';
import { moveAndShow } from '../nouns/data-move.js';
import type { Session } from '../session.js';
import { removeAndShow, removeKeepingData, wayBack } from './remove.js';

/** Shows the plan, asks, brings the data to the project's node while the stack serves, and then removes the stack. */
export async function removeToCompose(session: Session, stack: string, flags: ConsentFlags): Promise<void> {
  const plan = await checkedPlan(session, stack);
  const { nodeId, hostname, placeholders, deliveries, volumes } = plan;
  const { services } = await session.control.listServices({}, session.call);
  if (!plan.isAdopted && nodeId === '' && !services.some(({ spec }) => stackOf(spec) === stack))
    return removeKeepingData(session, stack);
  const { report } = session;
  await report.note(
    stepsOf(stack, plan, report.isVerbose)
      .map(oneLine)
      .join(report.isVerbose ? '\n' : '\n  '),
  );
  await report.warnOfLosses(plan.losses);
  for (const warning of [...plan.unseen, ...plan.notes]) report.warn(warning);
  await nameLosses(session, plan.losses, flags);
  if (flags.yes !== true) await confirm(session, `Remove stack ${stack}? It is down until you start Compose.`);
  const lines: string[] = [];
  let finished: FinishHandbackResponse;
  try {
    for (const move of plan.moves) {
      // A service that fails must not block the way back, so nothing waits for the new tasks.
      const options = { detach: true, told: plan.losses.filter(({ fate }) => fate === DataLoss_Fate.SET_ASIDE) };
      await moveAndShow(session, { volumes: move.volumes, nodeId, replace: true }, hostname, options);
    }
    if (plan.moves.length > 0) await checkedPlan(session, stack);
    for (const job of services.filter((service) => plan.backupJobs.includes(nameOf(service)))) {
      await session.control.removeService({ serviceId: job.id }, session.call);
      if (report.isVerbose) await session.print(`removed service ${nameOf(job)}`);
    }
    lines.push(...(await removeAndShow(session, stack, { flag: '--to-compose', volumes })).lines);
    const request = { stack, placeholders, delivered: deliveries.map(({ volume }) => volume) };
    finished = await session.handbacks.finishHandback(request, session.stream);
  } catch (error) {
    const next = { text: 'do not start Compose yet: to continue, fix any errors, and run', command: wayBack(stack) };
    report.explain({ interruption: 'interrupted', next });
    throw error;
  }
  for (const line of [...lines, ...finished.lines]) await report.print(oneLine(line));
  const question = recreationWarnings(finished);
  for (const warning of question) report.warn(warning);
  await report.result(`${stack} is DOWN until you start Compose`);
  // Without input, Compose takes the default answer, which keeps the volume.
  const start = oneLine(startLine(plan)) + (question.length > 0 ? ' </dev/null' : '');
  await session.print(start.length > report.width ? start.replace(/: (?=cd |docker )/, ':\n  ') : start);
}

function recreationWarnings({ hashedVolumes }: FinishHandbackResponse): string[] {
  if (hashedVolumes.length === 0) return [];
  const which = hashedVolumes.join(', ');
  return [`Compose may offer to recreate ${which}, which deletes the data: answer no, and never pass it --yes`];
}

async function checkedPlan({ handbacks, stream }: Session, stack: string): Promise<HandbackPlan> {
  const plan = await handbacks.planHandback({ stack, checksNode: true }, stream).catch((error: unknown) => {
    if (!isSwarmError(error, Code.PERMISSION_DENIED)) return explainStockLeader('hand a stack back to Compose')(error);
    throw new SwarmError(error.code, 'nothing was removed: --to-compose needs the role admin');
  });
  if (plan.refusals.length > 0) throw refusal(`nothing was removed: ${plan.refusals.join('; ')}`);
  return plan;
}

/** Volumes that are moved alike share a line, unless `isVerbose`. */
function moveLines({ moves, hostname }: HandbackPlan, isVerbose: boolean): string[] {
  const all = moves.flatMap(({ volumes, replaced, unchanged }) =>
    volumes.map((name) => {
      if (unchanged.includes(name)) return { name, rest: ', and delete the outdated copy there' };
      return { name, rest: replaced.includes(name) ? ', and set the copy there aside' : '' };
    }),
  );
  return [...Map.groupBy(all, ({ name, rest }) => (isVerbose ? name : rest)).values()].map((alike) => {
    const names = alike.map(({ name }) => name).join(', ');
    return `move ${alike.length === 1 ? 'volume' : 'volumes'} ${names} to ${hostname}${alike[0]?.rest}`;
  });
}

function stepsOf(stack: string, plan: HandbackPlan, isVerbose: boolean): string[] {
  const { deliveries, placeholders, backupJobs } = plan;
  const jobs = backupJobs.length === 0 ? [] : [`remove ${counted(backupJobs.length, 'backup job')}`];
  return [
    ...(isVerbose ? [] : [`Plan for ${stack}:`]),
    ...moveLines(plan, isVerbose),
    ...(isVerbose ? backupJobs.map((job) => `remove backup job ${job}`) : jobs),
    `remove stack ${stack}, and keep its data`,
    ...deliveries.flatMap(({ volume, to, isInPlace }) => {
      if (isInPlace) return isVerbose ? `leave ${to.value} as it is: it has the current files` : [];
      if (to.case === 'otherVolume') return `copy volume ${volume} to ${to.value}, where Compose looks for it`;
      return `put the files of volume ${volume} into ${to.value}, and keep the outdated ones aside`;
    }),
    ...placeholders.map(
      ({ service, volumes }) =>
        `leave a stopped container of ${service}, from which Compose takes ${Object.keys(volumes).join(', ')}`,
    ),
  ];
}
