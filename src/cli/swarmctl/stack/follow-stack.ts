import {
  DeployedService_State,
  Deployment_Origin,
  Deployment_State,
  DeploymentSchema,
  NAMESPACE_LABEL,
  type Deployment,
} from '../../../api/index.js';
import { Code, commandLine, oneLine, shellWord, SwarmError } from '../../../base/index.js';
import { earlierDataLines } from '../../../client/text/earlier-data.js';
import { withRetries } from '../../../features/connection.js';
import { examineFailure, followDeployment, type Following } from '../../../features/deployments/client/index.js';
import { standingOf, wayBackCommand } from '../../../features/stacks/model/index.js';
import { hasHostLabel } from '../../../features/proxy/model/index.js';
import { CHECK_ADVICE, failedUrls } from '../../../features/proxy/model/url-checks.js';
import { isPreviewTask } from '../../../specs/labels.js';
import { endingWithLeftDatabases } from '../left-databases.js';
import { messageJson, renderJson } from '../render/json.js';
import { showRoutes } from '../routes.js';
import { ProgressView } from '../service/progress-view.js';
import type { Session } from '../session.js';
import { portLines } from './port-lines.js';
import { tellExpiry } from './previews.js';

/** Shows the progress of a deployment until it has ended. Unless it has succeeded, tells what runs now, and throws. */
export function followStack(
  session: Session,
  following: Following,
  printsRecord = false,
  view = new ProgressView(session.terminal),
): Promise<void> {
  const { stack } = following.deployment;
  return endingWithLeftDatabases(session, { stack }, untilVerdict(session, following, printsRecord, view));
}

async function untilVerdict(
  session: Session,
  following: Following,
  printsRecord: boolean,
  view: ProgressView,
): Promise<void> {
  let { deployment } = following;
  try {
    await followDeployment(session, following, (event) => {
      deployment = event.deployment;
      return view.show(...progressOf(deployment));
    });
  } catch (error) {
    const stopped = session.signal.aborted
      ? ['swarmctl: stopped waiting; the swarm continues with the deployment']
      : [];
    await session.note([...stopped, ...waysOn(session, deployment)].join('\n'));
    throw error;
  }
  if (printsRecord)
    await session.print(renderJson(messageJson(DeploymentSchema, { ...deployment, stackStatus: undefined })));
  await conclude(session, deployment);
}

/** What the user can do about a deployment that continues. One under a stock or older leader has no record. */
function waysOn(session: Session, deployment: Deployment): readonly string[] {
  const { stack, number } = deployment;
  const back = wayBackCommand(deployment);
  return [
    `to follow it: ${session.command} stack ${number === 0 ? 'ps' : 'follow'} ${stack}`,
    ...(back === undefined ? [] : [`to undo it: ${commandLine(back, session.command)}`]),
  ];
}

export function progressOf({ services }: Deployment) {
  return services.flatMap(({ name, summary, reason }) =>
    summary === '' ? [] : { name, headline: summary, reasons: reason === '' ? [] : [reason] },
  );
}

async function conclude(session: Session, deployment: Deployment): Promise<void> {
  const { stack, state, reason, origin, revision } = deployment;
  if (state === Deployment_State.OVERTAKEN) {
    throw new SwarmError(
      Code.ABORTED,
      `the deployment was overtaken: ${reason}; see ${session.command} stack follow ${shellWord(stack)}`,
    );
  }
  if (state === Deployment_State.FAILED) {
    await tellFailure(session, deployment);
    throw new SwarmError(Code.ABORTED, `${reason}; correct it and deploy again`);
  }
  const request = { filters: { labels: { [NAMESPACE_LABEL]: stack } } };
  const { services } = await withRetries(session, () => session.control.listServices(request, session.call));
  const isBack = origin === Deployment_Origin.ROLLBACK || origin === Deployment_Origin.AUTOMATIC_ROLLBACK;
  const result = `${stack} is ${isBack ? 'rolled back' : 'deployed'}${revision === 0 ? '' : `, as revision ${revision}`}`;
  await session.note([result, ...(await portLines(session, services))].join('\n'));
  if (services.some(({ spec }) => hasHostLabel(spec)))
    await showRoutes(session, (route) => route.stack === stack, deployment.urls);
  if (services.some(({ spec }) => isPreviewTask(spec?.task))) await tellExpiry(session, stack);
}

export async function tellLastLines(session: Session, service: string, lines: readonly string[]): Promise<void> {
  if (lines.length > 0) await session.note([`last lines of ${service}:`, ...lines.map(oneLine)].join('\n  '));
}

async function tellFailure(session: Session, deployment: Deployment): Promise<void> {
  const { stack, services, urls } = deployment;
  const isByUrl = failedUrls(urls).length > 0;
  const { failedTasks, goesBack } = await examineFailure(session, deployment);
  for (const { service, lastLines, logError } of failedTasks) {
    const lines = logError === undefined ? lastLines : [...lastLines, `(cannot read the log: ${logError})`];
    await tellLastLines(session, service, lines);
  }
  for (const member of services) {
    const standing = standingOf(isByUrl ? { ...member, state: DeployedService_State.DONE } : member);
    if (standing !== undefined) await session.note(`${member.name} ${standing}`);
  }
  if (isByUrl) await session.note(CHECK_ADVICE);
  else for (const { task } of failedTasks) await session.note(`more: ${session.command} task why ${shellWord(task)}`);
  const back = wayBackCommand(deployment);
  if (goesBack) {
    await session.note(`the swarm is rolling it back: see ${session.command} stack follow ${shellWord(stack)}`);
  } else if (back !== undefined) await session.note(`to go back: ${commandLine(back, session.command)}`);
  for (const line of earlierDataLines([deployment], deployment.wayBack, session.command)) await session.note(line);
}
