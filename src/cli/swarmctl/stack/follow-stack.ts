import {
  DeployedService_State,
  Deployment_Origin,
  Deployment_State,
  DeploymentSchema,
  isRunnable,
  NAMESPACE_LABEL,
  PortConfig_Protocol,
  type DeployedService,
  type Deployment,
  type Service,
} from '../../../api/index.js';
import { Code, commandLine, errorText, shellWord, sleep, SwarmError } from '../../../base/index.js';
import { patiently } from '../../../features/connection.js';
import { isFinished, standingOf, wayBackCommand, witnessOf } from '../../../features/deployments/model/index.js';
import { endingWithLeftDatabases } from '../left-databases.js';
import { messageJson, renderJson } from '../render/json.js';
import { oneLine } from '../render/text.js';
import { ProgressView } from '../service/progress-view.js';
import type { Session } from '../session.js';
import { readDeployments, type Look } from './deployer.js';

/** Time between two looks. It grows with the time that the deployment has taken. */
const LOOK_MS_MIN = 100;
const LOOK_MS_MAX = 1_000;
const LOOK_MS_PER_MS = 0.02;

const LOG_LINES = 20n;

/** The node of a failed task may be away. */
const LOG_TIMEOUT_MS = 20_000;

export interface Following {
  readonly look: Look;
  /** On the monotonic clock. */
  readonly deadlineMs: number;
  readonly printsRecord?: boolean;
}

/** Shows the progress of a deployment until it has ended. Unless it has succeeded, tells what runs now, and throws. */
export function followStack(session: Session, accepted: Deployment, following: Following): Promise<void> {
  return endingWithLeftDatabases(session, { stack: accepted.stack }, untilVerdict(session, accepted, following));
}

async function untilVerdict(session: Session, accepted: Deployment, following: Following): Promise<void> {
  const { clock, signal } = session;
  const view = new ProgressView(session.terminal);
  const startMs = clock.monotonicMs();
  let deployment = accepted;
  try {
    for (;;) {
      await view.show(...deployment.services.filter(({ summary }) => summary !== '').map(progressOf));
      if (isFinished(deployment)) break;
      if (clock.monotonicMs() >= following.deadlineMs) throw timedOut(deployment);
      await sleep(clock, Math.min(LOOK_MS_MAX, LOOK_MS_MIN + (clock.monotonicMs() - startMs) * LOOK_MS_PER_MS), signal);
      deployment = await following.look(deployment);
    }
  } catch (error) {
    await session.note(
      [
        ...(signal.aborted ? ['swarmctl: stopped waiting; the swarm goes on with the deployment'] : []),
        ...waysOn(session, deployment),
      ].join('\n'),
    );
    throw error;
  }
  if (following.printsRecord === true) await session.print(renderJson(messageJson(DeploymentSchema, deployment)));
  await conclude(session, deployment);
}

/** What the user can do about a deployment that goes on. One under a stock or older leader has no record. */
function waysOn(session: Session, deployment: Deployment): readonly string[] {
  const { stack, number } = deployment;
  const back = wayBackCommand(deployment);
  return [
    `to follow it: ${session.command} stack ${number === 0 ? 'ps' : 'follow'} ${stack}`,
    ...(back === undefined ? [] : [`to undo it: ${commandLine(back, session.command)}`]),
  ];
}

function progressOf({ name, summary, reason }: DeployedService) {
  return { name, headline: summary, reasons: reason === '' ? [] : [reason] };
}

async function conclude(session: Session, deployment: Deployment): Promise<void> {
  const { stack, state, reason, origin, revision } = deployment;
  if (state === Deployment_State.OVERTAKEN) {
    throw new SwarmError(
      Code.ABORTED,
      `the deployment was overtaken: ${reason}; see ${session.command} stack follow ${stack}`,
    );
  }
  if (state === Deployment_State.FAILED) {
    await tellFailure(session, deployment);
    throw new SwarmError(Code.ABORTED, `${reason}; correct it and deploy again`);
  }
  const request = { filters: { labels: { [NAMESPACE_LABEL]: stack } } };
  const { services } = await patiently(session, () => session.control.listServices(request, session.call));
  const isBack = origin === Deployment_Origin.ROLLBACK || origin === Deployment_Origin.AUTOMATIC_ROLLBACK;
  const result = `${stack} is ${isBack ? 'rolled back' : 'deployed'}${revision === 0 ? '' : `, as revision ${revision}`}`;
  await session.note([result, ...services.flatMap(portLines).sort()].join('\n'));
}

async function tellFailure(session: Session, deployment: Deployment): Promise<void> {
  const { stack, services, number } = deployment;
  const failed = services.filter(
    ({ state, endedTaskIds }) => state === DeployedService_State.FAILED && endedTaskIds.length > 0,
  );
  const next = (await readDeployments(session, stack)).find((one) => one.number > number && number > 0);
  const goesBack = next?.origin === Deployment_Origin.AUTOMATIC_ROLLBACK;
  const subjects: string[] = [];
  for (const member of failed) {
    const request = { filters: { serviceIds: [member.serviceId] } };
    const { tasks } = await patiently(session, () => session.control.listTasks(request, session.call));
    const witness = witnessOf(member, tasks);
    const lines = witness === undefined ? [] : await lastLines(session, witness.id);
    if (lines.length > 0) await session.note([`last lines of ${member.name}:`, ...lines].join('\n  '));
    // Restarts delete the failed task, so its place lasts longer. After a rollback, the place tells nothing of it.
    const isUndone =
      goesBack || !tasks.some((task) => isRunnable(task) && task.specVersion?.index === witness?.specVersion?.index);
    subjects.push(witness !== undefined && isUndone ? witness.id : `${member.name}.${member.endedSlot}`);
  }
  for (const member of services) {
    const standing = standingOf(member);
    if (standing !== undefined) await session.note(`${member.name} ${standing}`);
  }
  for (const subject of subjects) await session.note(`more: ${session.command} task why ${shellWord(subject)}`);
  const back = wayBackCommand(deployment);
  if (goesBack) {
    await session.note(`the swarm is rolling it back: see ${session.command} stack follow ${stack}`);
  } else if (back !== undefined) await session.note(`to go back: ${commandLine(back, session.command)}`);
}

async function lastLines({ logs, signal }: Session, taskId: string): Promise<readonly string[]> {
  const request = { selector: { taskIds: [taskId] }, options: { follow: false, tail: -LOG_LINES - 1n } };
  const lines: string[] = [];
  try {
    for await (const { messages } of logs.subscribeLogs(request, { signal, timeoutMs: LOG_TIMEOUT_MS })) {
      lines.push(...messages.map(({ data }) => Buffer.from(data).toString()));
    }
  } catch (error) {
    lines.push(`(cannot read the log: ${errorText(error)})`);
  }
  return lines.map(oneLine);
}

function timedOut({ services }: Deployment): SwarmError {
  const texts = services
    .filter(({ state }) => state !== DeployedService_State.DONE)
    .map(({ name, summary, reason }) => `${name}: ${summary || 'starting'}${reason === '' ? '' : ` (${reason})`}`);
  return new SwarmError(Code.DEADLINE_EXCEEDED, `gave up waiting, and the swarm continues: ${texts.join('; ')}`);
}

function portLines({ spec, endpoint }: Service): readonly string[] {
  return (endpoint?.ports ?? [])
    .filter(({ publishedPort }) => publishedPort !== 0)
    .map(
      ({ publishedPort, targetPort, protocol }) =>
        `  port ${publishedPort}/${PortConfig_Protocol[protocol].toLowerCase()} -> ${spec?.annotations?.name}:${targetPort}`,
    );
}
