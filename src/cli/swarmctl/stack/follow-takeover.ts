import { Takeover_State, type Takeover } from '../../../api/index.js';
import { Code, oneLine, shellWord, SwarmError } from '../../../base/index.js';
import { followTakeover, readTakeover } from '../../../features/adoption/client/takeovers.js';
import { isUnderWay, projectOf } from '../../../features/adoption/model/takeovers.js';
import { nodeNames } from '../names.js';
import { ProgressView } from '../service/progress-view.js';
import type { Session } from '../session.js';
import { followStack, progressOf, tellLastLines } from './follow-stack.js';
import { composeLines, oldCopyLines } from './takeover-results.js';

const { ADOPTED, FINISHING, REVERTING } = Takeover_State;

/** Shows a takeover until the stack or Compose runs. Throws unless it is the stack. */
export async function followAdoption(session: Session, stack: string): Promise<void> {
  const view = new ProgressView(session.terminal);
  let isTold = false;
  const show = async ({ state, deployment }: Takeover): Promise<void> => {
    if (isTold) return;
    if (deployment !== undefined) await view.show(...progressOf(deployment));
    isTold = state === REVERTING;
    if (isTold) await session.note(`${stack} has not come up: removing it, and starting Compose's containers again`);
  };
  const takeover = await followTakeover(session, stack, show).catch(async (error: unknown) => {
    await session.note(continuesText(session, stack));
    throw error;
  });
  const { state, deployment, trouble } = takeover;
  if (deployment === undefined || (state !== ADOPTED && state !== FINISHING)) {
    await tellFailure(session, takeover);
    const remedy = deployment === undefined ? 'run the command again' : 'correct it and run the command again';
    throw new SwarmError(Code.ABORTED, `${takeover.reason}; ${remedy}`);
  }
  await followStack(session, { deployment, reread: async () => deployment, deadlineMs: Infinity }, false, view);
  const { project } = projectOf(takeover);
  const example = deployment.services.find(({ isJob }) => !isJob)?.name ?? `${stack}_SERVICE`;
  const lines = [
    state === ADOPTED
      ? `the containers of the Compose project ${project} are removed`
      : `warning: Compose's containers are stopped, and the swarm keeps trying to remove them: ${trouble}`,
    `  change scripts and cron lines that call docker compose: docker exec takes a container_name, or on a manager ${example}.1`,
    `  to go back to Compose: ${session.command} stack rm ${shellWord(stack)} --to-compose`,
  ];
  await session.note(lines.join('\n'));
  await tellOldCopies(session, takeover);
}

export async function tellOldCopies(session: Session, takeover: Takeover): Promise<void> {
  if (takeover.oldCopies.length === 0) return;
  await session.note(oldCopyLines(takeover, await hostnameOf(session, takeover), session.command).join('\n'));
}

/** A command that is repeated after an interruption can make its plan only when the stack or Compose runs. */
export async function awaitEarlierTakeover(session: Session, stack: string): Promise<void> {
  const earlier = await readTakeover(session, stack);
  if (earlier === undefined || !isUnderWay(earlier)) return;
  await session.note(`waiting for the end of an earlier takeover by ${stack}`);
  const ended = await followTakeover(session, stack, () => undefined);
  if (ended.reason === '') return;
  await session.note(oneLine(`it has failed: ${ended.reason}`));
  await tellFailure(session, ended);
}

export function continuesText({ command }: Session, stack: string): string {
  return `the swarm ends the takeover by itself, and starts Compose again if it fails: see ${command} stack follow ${shellWord(stack)}`;
}

async function tellFailure(session: Session, takeover: Takeover): Promise<void> {
  const { logs, completedJobs, begunJobs } = takeover;
  for (const { service, lastLines } of logs) await tellLastLines(session, service, lastLines);
  const jobs = [
    ...completedJobs.map((name) => `the job ${name} has run, and its changes, such as a migration, are not undone`),
    ...begunJobs.map((name) => `the job ${name} has begun and not completed, so a migration may be partly applied`),
  ];
  const compose = composeLines(takeover, await hostnameOf(session, takeover));
  await session.note([...(jobs.length > 0 ? jobs : ['no migration job has run']), ...compose].join('\n'));
}

async function hostnameOf(session: Session, takeover: Takeover): Promise<string> {
  const { nodeId } = projectOf(takeover);
  return (await nodeNames(session, [nodeId])).get(nodeId) ?? nodeId;
}
