import {
  DeployedService_State,
  Deployment_Origin,
  Deployment_State,
  DeploymentSchema,
  NAMESPACE_LABEL,
  type Deployment,
  type Service,
} from '../../../api/index.js';
import { argv, commandLine, listOf } from '../../../base/index.js';
import { aftermathText } from '../../../client/text/aftermath.js';
import { earlierDataLines } from '../../../client/text/earlier-data.js';
import { withRetries } from '../../../features/connection.js';
import { examineFailure, followDeployment, type Following } from '../../../features/deployments/client/index.js';
import { hasHostLabel } from '../../../features/proxy/model/index.js';
import { CHECK_ADVICE, failedUrls } from '../../../features/proxy/model/url-checks.js';
import {
  isFinished,
  lacksNode,
  releaseLines,
  standingOf,
  wayBackCommand,
} from '../../../features/stacks/model/index.js';
import { lostPathRemedy } from '../../../specs/lost-paths.js';
import { isPreviewTask } from '../../../specs/labels.js';
import { messageJson, renderJson } from '../render/json.js';
import { Failure, type Advice } from '../render/report.js';
import { routeLines } from '../routes.js';
import type { Session } from '../session.js';
import { DeploymentView } from './deployment-view.js';
import { endingWithConflicts } from './ending-with-conflicts.js';
import { portLines } from './port-lines.js';
import { expiryLines } from './previews.js';

/** Steps of services have their names as keys, which have no spaces. */
const ROLLBACK_STEP = 'automatic rollback';

interface FollowOptions {
  readonly printsRecord?: boolean;
  readonly view?: DeploymentView;
  /** Runs before the result of a success, and returns the next steps. */
  readonly closing?: () => Promise<readonly Advice[]>;
}

/** Shows the progress of a deployment until it has ended. Unless it has succeeded, tells what runs now, and throws. */
export async function followStack(session: Session, following: Following, options: FollowOptions = {}): Promise<void> {
  const { printsRecord = false, view = new DeploymentView(session), closing } = options;
  let { deployment } = following;
  const untilVerdict = async (): Promise<void> => {
    await followDeployment(session, following, (event) => view.show((deployment = event.deployment))).catch(
      (error: unknown) => explainWaysOn(session, deployment, view, error),
    );
    if (printsRecord)
      await session.print(renderJson(messageJson(DeploymentSchema, { ...deployment, stackStatus: undefined })));
    if (deployment.state !== Deployment_State.SUCCEEDED)
      throw await failureOf(session, deployment, view, following.deadlineMs);
  };
  await endingWithConflicts(session, deployment.stack, untilVerdict());
  const { stack, origin, revision, urls } = deployment;
  const services = await servicesOf(session, deployment);
  const asRevision = revision === 0 ? '' : `, as revision ${revision}`;
  // The records of deployments outlast their stack.
  if (services.length === 0) return session.report.result(`${stack} has been removed`);
  for (const { name, reason } of deployment.services.filter(lacksNode))
    session.report.warn(`${view.nameOf(deployment, name)} ${reason}`);
  const isBack = origin === Deployment_Origin.ROLLBACK || origin === Deployment_Origin.AUTOMATIC_ROLLBACK;
  const hasRoutes = services.some(({ spec }) => hasHostLabel(spec));
  const lines = [
    `${stack} is ${isBack ? 'rolled back' : 'deployed'}${asRevision}`,
    ...(await portLines(session, services)),
    ...(hasRoutes ? await routeLines(session, (route) => route.stack === stack, urls) : []),
    ...releaseLines(deployment, (name) => view.nameOf(deployment, name)),
    ...(services.some(({ spec }) => isPreviewTask(spec?.task)) ? await expiryLines(session, stack) : []),
  ];
  await session.report.result(lines.join('\n'), { next: (await closing?.()) ?? [] });
}

/** What the user can do about a deployment that continues. One under a stock leader has no record. */
function explainWaysOn({ report }: Session, deployment: Deployment, view: DeploymentView, error: unknown): never {
  const { stack, number } = deployment;
  const back = wayBackCommand(deployment);
  const undo = back === undefined ? [] : [`to undo it: ${commandLine(back)}`];
  report.explain({
    interruption: 'stopped waiting; the swarm continues with the deployment',
    standing: view.isVerbose ? undo : standingLines(deployment, view),
    next: {
      text: 'to follow it',
      command: commandLine(argv`swarmctl stack ${number === 0 ? 'ps' : 'follow'} ${stack}`),
    },
  });
  throw error;
}

async function servicesOf(session: Session, { stack }: Deployment): Promise<readonly Service[]> {
  const request = { filters: { labels: { [NAMESPACE_LABEL]: stack } } };
  return (await withRetries(session, () => session.control.listServices(request, session.call))).services;
}

async function failureOf(
  session: Session,
  deployment: Deployment,
  view: DeploymentView,
  deadlineMs: number,
): Promise<Failure> {
  const { stack, state, urls } = deployment;
  const reason = view.inUsersWords(deployment, deployment.reason);
  const follow = commandLine(argv`swarmctl stack follow ${stack}`);
  const cause = state === Deployment_State.OVERTAKEN ? `the deployment was overtaken: ${reason}` : reason;
  const services = await servicesOf(session, deployment);
  if (services.length === 0) return new Failure(cause, { standing: [`${stack} has been removed since`] });
  if (state === Deployment_State.OVERTAKEN)
    return new Failure(cause, { next: { text: 'to see what follows', command: follow } });
  const isByUrl = failedUrls(urls).length > 0;
  session.report.explain({
    interruption: 'stopped waiting; the swarm continues, and may roll the deployment back',
    standing: [`the deployment has failed: ${cause}`],
    next: { text: 'to follow it', command: follow },
  });
  const step = { key: ROLLBACK_STEP, label: 'rollback' };
  const { failedTasks, aftermath } = await examineFailure(session, deployment, deadlineMs, () =>
    session.report.step({ ...step, state: 'running', detail: 'going back to the version that served' }),
  );
  const rollback = aftermath.kind === 'rollback' ? aftermath.rollback : undefined;
  const isBack = rollback?.state === Deployment_State.SUCCEEDED;
  if (rollback !== undefined && isFinished(rollback))
    await session.report.step({ ...step, state: isBack ? 'done' : 'failed' });
  const outcome = aftermathText(stack, aftermath);
  const logs = failedTasks.map(({ service, lastLines, logError }) => ({
    of: view.nameOf(deployment, service),
    lines: logError === undefined ? lastLines : [...lastLines, `(cannot read the log: ${logError})`],
  }));
  const standing = [
    ...(isBack ? [] : standingLines(rollback ?? deployment, view, isByUrl && rollback === undefined)),
    ...(isByUrl || deployment.services.some(({ release }) => release?.failedCheck) ? [CHECK_ADVICE] : []),
    ...(outcome === undefined ? [] : [view.inUsersWords(deployment, outcome)]),
    ...earlierDataLines([deployment], deployment.wayBack, session.command),
  ];
  const whys = isByUrl ? [] : failedTasks.map(({ task }) => commandLine(argv`swarmctl task why ${task}`));
  await session.report.detail(...whys.map((command) => `more: ${command}`));
  if (rollback !== undefined && !isFinished(rollback))
    return new Failure(cause, { logs, standing, next: { text: 'to follow it', command: follow } });
  const ofPath = lostPathOf(deployment, services);
  if (ofPath !== undefined) return new Failure(cause, { logs, standing, next: { text: ofPath } });
  const back = rollback === undefined ? wayBackCommand(deployment) : undefined;
  const command = back === undefined ? whys[0] : commandLine(back);
  const text = 'correct it and deploy again';
  const next = command === undefined ? { text } : { text: `${text}; ${back ? 'to go back' : 'to see more'}`, command };
  return new Failure(cause, { logs, standing, next });
}

/** The remedy if each service that has failed lacks a path of its node, which a rollback would need too. */
function lostPathOf(deployment: Deployment, services: readonly Service[]): string | undefined {
  const remedies = deployment.services
    .filter(({ state }) => state === DeployedService_State.FAILED)
    .map(({ serviceId, reason }) => {
      const service = services.find(({ id }) => id === serviceId);
      return service && lostPathRemedy(service, reason);
    });
  return remedies.includes(undefined) ? undefined : remedies[0];
}

/** Services that stand alike share a line. Those that are down come last. */
function standingLines(deployment: Deployment, view: DeploymentView, haveAllStarted = false): readonly string[] {
  const standings = deployment.services.flatMap((service) => {
    const shown = haveAllStarted ? { ...service, state: DeployedService_State.DONE } : service;
    const standing = standingOf(shown, { isBrief: !view.isVerbose });
    return standing === undefined ? [] : { ...standing, name: view.nameOf(deployment, service.name) };
  });
  if (view.isVerbose) return standings.map(({ name, text }) => `${name} ${text}`);
  const downLast = standings.toSorted((a, b) => Number(a.isDown) - Number(b.isDown));
  return [...Map.groupBy(downLast, ({ text }) => text)].map(([text, alike]) => {
    const names = listOf(alike.map(({ name }) => name));
    if (alike.length === 1) return `${names} ${text}`;
    const plural = alike[0]?.plural;
    return plural === undefined ? `each of ${names} ${text}` : `${names} ${plural}`;
  });
}
