import { Takeover_State, type Takeover } from '../../../api/index.js';
import { argv, commandLine, counted, oneLine } from '../../../base/index.js';
import { followTakeover, readTakeover } from '../../../features/adoption/client/takeovers.js';
import { isUnderWay, projectOf } from '../../../features/adoption/model/takeovers.js';
import { nodeNames } from '../names.js';
import { Failure, type Advice, type FailureParts } from '../render/report.js';
import type { Session } from '../session.js';
import { DeploymentView } from './deployment-view.js';
import { followStack } from './follow-stack.js';
import { shortName } from './plan-summary.js';
import { composeLines } from './takeover-results.js';

const { ADOPTED, FINISHING, REVERTING } = Takeover_State;

export const CONTINUES = 'the swarm ends the adoption by itself, and starts Compose again if it fails';

const UNLESS_BEGUN = "if it had not begun, Compose's containers were not touched";

/** Shows a takeover until the stack or Compose runs. Throws unless it is the stack. */
export async function followAdoption(session: Session, stack: string): Promise<void> {
  const { report } = session;
  const view = new DeploymentView(session);
  let isTold = false;
  const show = async ({ state, deployment }: Takeover): Promise<void> => {
    if (isTold) return;
    if (deployment !== undefined) await view.show(deployment);
    isTold = state === REVERTING;
    if (isTold) await report.result(`${stack} has not come up: removing it, and starting Compose's containers again`);
  };
  const takeover = await followTakeover(session, stack, show).catch((error: unknown) => {
    explainContinuation(session, stack, true);
    throw error;
  });
  const { state, deployment, trouble, reason } = takeover;
  if (deployment === undefined || (state !== ADOPTED && state !== FINISHING)) {
    const text = deployment === undefined ? 'run the command again' : 'correct it and run the command again';
    const cause = deployment === undefined ? reason : view.inUsersWords(deployment, reason);
    throw new Failure(cause, { ...(await aftermathOf(session, stack, takeover)), next: { text } });
  }
  const closing = async (): Promise<readonly Advice[]> => {
    if (state === ADOPTED)
      await report.note(`the containers of the Compose project ${projectOf(takeover).project} are removed`);
    else report.warn(`Compose's containers are stopped, and the swarm keeps trying to remove them: ${trouble}`);
    await tellOldCopies(session, takeover);
    const example = deployment.services.find(({ isJob }) => !isJob)?.name ?? `${stack}_SERVICE`;
    const text = `change scripts and cron lines that call docker compose: docker exec takes a container_name, or on a manager ${example}.1`;
    return [
      { text },
      { text: 'to go back to Compose', command: commandLine(argv`swarmctl stack rm ${stack} --to-compose`) },
    ];
  };
  await followStack(session, { deployment, reread: async () => deployment, deadlineMs: Infinity }, { view, closing });
}

/** After a success: where the logs and files of the removed containers are. */
export async function tellOldCopies(session: Session, takeover: Takeover): Promise<void> {
  const { oldCopies } = takeover;
  if (oldCopies.length === 0) return;
  const head = "Compose's logs (container.log) and files outside volumes (files/) are in";
  const hostname = oneLine(await hostnameOf(session, takeover));
  if (!session.report.isVerbose)
    return session.report.note(`${head} ${counted(oldCopies.length, 'volume')} on ${hostname}: see swarmctl data ls`);
  await session.report.detail(
    `${head} these volumes on ${hostname}:`,
    ...oldCopies.toSorted().map((volume) => `  ${oneLine(volume)}`),
    'to delete one that you no longer need: swarmctl data prune VOLUME',
  );
}

/** A command that is repeated after an interruption can make its plan only when the stack or Compose runs. */
export async function awaitEarlierTakeover(session: Session, stack: string): Promise<void> {
  const earlier = await readTakeover(session, stack);
  if (earlier === undefined || !isUnderWay(earlier)) return;
  await session.report.note(`waiting for the end of an earlier adoption by ${stack}`);
  const ended = await followTakeover(session, stack, () => undefined);
  if (ended.reason === '') return;
  await session.report.failure(new Failure(`it has failed: ${ended.reason}`, await aftermathOf(session, stack, ended)));
}

export function explainContinuation({ report }: Session, stack: string, hasBegun = false): undefined {
  const standing = hasBegun ? [CONTINUES] : [CONTINUES, UNLESS_BEGUN];
  report.explain({ interruption: 'stopped waiting', standing, next: toFollow(stack) });
}

export function toFollow(stack: string): Advice {
  return { text: 'to follow it', command: commandLine(argv`swarmctl stack follow ${stack}`) };
}

async function aftermathOf(session: Session, stack: string, takeover: Takeover): Promise<FailureParts> {
  const { logs, completedJobs, begunJobs } = takeover;
  const jobs = [
    ...completedJobs.map((name) => `the job ${name} has run, and its changes, such as a migration, are not undone`),
    ...begunJobs.map((name) => `the job ${name} has begun and not completed, so a migration may be partly applied`),
  ];
  const compose = composeLines(takeover, await hostnameOf(session, takeover));
  return {
    logs: logs.map(({ service, lastLines }) => ({
      of: session.report.isVerbose ? service : shortName(stack, service),
      lines: lastLines,
    })),
    standing: [
      ...(jobs.length > 0 ? jobs : ['no migration job has run, so there is no migration to undo']),
      ...compose,
    ],
  };
}

async function hostnameOf(session: Session, takeover: Takeover): Promise<string> {
  const { nodeId } = projectOf(takeover);
  return (await nodeNames(session, [nodeId])).get(nodeId) ?? nodeId;
}
