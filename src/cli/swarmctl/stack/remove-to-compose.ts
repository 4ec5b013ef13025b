import {
  explainOlderLeader,
  nameOf,
  needsNewerLeader,
  stackOf,
  type FinishHandbackResponse,
  type HandbackPlan,
} from '../../../api/index.js';
import { argv, Code, commandLine, isSwarmError, oneLine, refusal, SwarmError } from '../../../base/index.js';
import { readAdopted } from '../../../features/adoption/client/adopted-project.js';
import { startLine } from '../../../features/adoption/client/compose-start.js';
import { recordedVolumes } from '../../../features/data/client/node-volumes.js';
import { folderOfVolume } from '../../../features/folders/model/folder-names.js';
import { confirm } from '../confirm.js';
import { moveAndShow } from '../nouns/data-move.js';
import type { Session } from '../session.js';
import { removeAndTell } from './remove.js';

/** Shows the plan, asks, brings the data to the project's node while the stack serves, and then removes the stack. */
export async function removeToCompose(session: Session, stack: string, isConfirmed: boolean): Promise<void> {
  const plan = await checkedPlan(session, stack);
  const { nodeId, hostname, placeholders, deliveries, volumes } = plan;
  const { services } = await session.control.listServices({}, session.call);
  if (!plan.isAdopted && nodeId === '' && !services.some(({ spec }) => stackOf(spec) === stack))
    return removeAndTell(session, stack);
  await session.notes(stepsOf(stack, plan).map(oneLine), '');
  await session.notes([...plan.unseen, ...plan.notes, ...plan.variableWarnings].map(oneLine), 'Warning: ');
  if (!isConfirmed) await confirm(session, `Remove stack ${stack}? It is down until you start Compose.`);
  let finished: FinishHandbackResponse;
  try {
    for (const move of plan.moves) {
      // A service that fails must not block the way back, so nothing waits for the new tasks.
      await moveAndShow(session, { volumes: move.volumes, nodeId, replace: true }, hostname, { detach: true });
    }
    if (plan.moves.length > 0) await checkedPlan(session, stack);
    for (const job of services.filter((service) => plan.backupJobs.includes(nameOf(service)))) {
      await session.control.removeService({ serviceId: job.id }, session.call);
      await session.print(`removed service ${nameOf(job)}`);
    }
    await removeAndTell(session, stack, { flag: '--to-compose', volumes });
    const request = { stack, placeholders, delivered: deliveries.map(({ volume }) => volume) };
    finished = await session.handbacks.finishHandback(request, session.stream);
    for (const line of finished.lines) await session.print(oneLine(line));
  } catch (error) {
    await session.note(`swarmctl: do not start Compose yet: to continue, fix any errors, and run ${wayBack(stack)}`);
    throw error;
  }
  const question = recreationWarnings(finished);
  await session.notes([...plan.unseen, ...plan.variableWarnings, ...question], 'Warning: ');
  // Without input, Compose takes the default answer, which keeps the volume.
  await session.print(oneLine(startLine(plan)) + (question.length > 0 ? ' </dev/null' : ''));
}

function recreationWarnings({ removesHashes, hashedVolumes }: FinishHandbackResponse): string[] {
  if (removesHashes && hashedVolumes.length === 0) return [];
  const which = removesHashes ? hashedVolumes.join(', ') : 'a volume';
  return [`Compose may offer to recreate ${which}, which deletes the data: answer no, and never pass it --yes`];
}

/** After a plain removal. Only admins can ask for a plan, and only a current leader has one. */
export async function mentionWayBack(session: Session, stack: string): Promise<void> {
  try {
    const adopted = await readAdopted(session, stack);
    const hasFolders = (await recordedVolumes(session)).some(({ name }) => folderOfVolume(stack, name) !== undefined);
    if (adopted !== undefined) await session.note(`to go back to Compose with the current data, run ${wayBack(stack)}`);
    if (!hasFolders) return;
    const { deliveries, hostname } = await session.handbacks.planHandback({ stack }, session.call);
    for (const { volume, to } of deliveries.filter((one) => one.to.case === 'directory' && !one.isInPlace)) {
      const remedy = `the current files are in volume ${volume}, and ${wayBack(stack)} brings them back`;
      await session.note(oneLine(`Warning: ${to.value} on ${hostname} is outdated: ${remedy}`));
    }
  } catch (error) {
    if (!isSwarmError(error) || session.signal.aborted) throw error;
  }
}

function wayBack(stack: string): string {
  return commandLine(argv`swarmctl stack rm --to-compose ${stack}`);
}

async function checkedPlan({ handbacks, stream }: Session, stack: string): Promise<HandbackPlan> {
  const plan = await handbacks.planHandback({ stack, checksNode: true }, stream).catch((error: unknown) => {
    if (!isSwarmError(error, Code.PERMISSION_DENIED)) return explainOlderLeader('hand a stack back to Compose')(error);
    throw new SwarmError(error.code, 'nothing was removed: --to-compose needs the role admin');
  });
  if (plan.refusals.length > 0) throw refusal(`nothing was removed: ${plan.refusals.join('; ')}`);
  const replaces = plan.moves.flatMap(({ replaced }) => replaced);
  if (plan.setsCopiesAside || replaces.length === 0) return plan;
  const move = commandLine(argv`swarmctl data move ${replaces} --to ${plan.hostname} --replace`);
  throw needsNewerLeader(`keep the copies on ${plan.hostname} if they have changed`, `delete them with ${move}`);
}

function moveLines({ volumes, replaced, unchanged }: HandbackPlan['moves'][number], hostname: string): string[] {
  return volumes.map((name) => {
    const move = `move volume ${name} to ${hostname}`;
    if (unchanged.includes(name)) return `${move}, and delete the outdated copy there`;
    return replaced.includes(name) ? `${move}, and set the copy there aside` : move;
  });
}

function stepsOf(stack: string, { moves, deliveries, placeholders, backupJobs, hostname }: HandbackPlan): string[] {
  return [
    ...moves.flatMap((move) => moveLines(move, hostname)),
    ...backupJobs.map((job) => `remove backup job ${job}`),
    `remove stack ${stack}, and keep its data`,
    ...deliveries.map(({ volume, to, isInPlace }) => {
      if (isInPlace) return `leave ${to.value} as it is: it has the current files`;
      if (to.case === 'otherVolume') return `copy volume ${volume} to ${to.value}, where Compose looks for it`;
      return `put the files of volume ${volume} into ${to.value}, and keep the outdated ones aside`;
    }),
    ...placeholders.map(
      ({ service, volumes }) =>
        `leave a stopped container of ${service}, from which Compose takes ${Object.keys(volumes).join(', ')}`,
    ),
  ];
}
