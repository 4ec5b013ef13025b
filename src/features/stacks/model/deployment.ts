import {
  DeployedService_Change,
  DeployedService_State,
  Deployment_Origin,
  Deployment_State,
  DeploymentSchema,
  NAMESPACE_LABEL,
  recordKind,
  withCaseKept,
  type DeployedService,
  type Deployment,
  type Resource,
} from '../../../api/index.js';
import { argv, counted, type Argv } from '../../../base/index.js';

/** Kind of the resources that hold the records of deployments. */
export const DEPLOYMENT_KIND = 'com.swarmkit.deployment';

const { WORKING, WAITING, STALLED, DONE, HELD_BACK } = DeployedService_State;
const { UNCHANGED, CREATED } = DeployedService_Change;

export const { resourceOf: deploymentResource, recordIn: deploymentIn } = recordKind(
  DEPLOYMENT_KIND,
  DeploymentSchema,
  ({ stack, number }) => ({ name: deploymentResourceName(stack, number), labels: { [NAMESPACE_LABEL]: stack } }),
);

/** The name of a deployment's resource. With an empty number, the prefix that all records of the stack have. */
export function deploymentResourceName(stack: string, number: number | ''): string {
  return `${DEPLOYMENT_KIND}/${withCaseKept(stack)}/${number}`;
}

/** The deployments among these resources, oldest first. */
export function deploymentsIn(resources: readonly Resource[]): readonly Deployment[] {
  return resources.flatMap((resource) => deploymentIn(resource) ?? []).sort((a, b) => a.number - b.number);
}

export function isFinished({ state }: Deployment): boolean {
  return state !== Deployment_State.RUNNING && state !== Deployment_State.WRITING;
}

/** Whether the deployment was submitted in one request, so that its end need not be guessed from a pause. */
export function isSingleRequest({ origin }: Deployment): boolean {
  return origin !== Deployment_Origin.UPDATES && origin !== Deployment_Origin.NEW_DATA;
}

/**
 * Whether the next deployment of the stack has to wait for this one. One that is stalled until a correction does not
 * block.
 */
export function isInTheWay(deployment: Deployment): boolean {
  if (deployment.state === Deployment_State.WRITING) return true;
  const has = (wanted: DeployedService_State): boolean => deployment.services.some(({ state }) => state === wanted);
  const isStalled = has(STALLED) && !has(WORKING);
  return isSingleRequest(deployment) && !isFinished(deployment) && !isStalled;
}

/** Whether the service counts as done although it waits for a node that is down or drained. Its reason names that. */
export function lacksNode({ state, reason }: DeployedService): boolean {
  return state === DONE && reason !== '';
}

/** Whether the service should have running tasks, and has none of any version. */
export function runsNothing({ isJob, state, wanted, running, runningOld }: DeployedService): boolean {
  return !isJob && state !== DONE && wanted > 0 && running + runningOld === 0;
}

/** Who made the deployment, such as `ci` or `ann@laptop`. Empty if that is unknown. */
export function deployedBy({ origin, user, order }: Deployment): string {
  if (origin === Deployment_Origin.AUTOMATIC_ROLLBACK || origin === Deployment_Origin.NEW_DATA) return 'the swarm';
  return user || (order?.account ?? '');
}

/** The command that undoes the deployment; undefined if nothing ran before it. */
export function wayBackCommand({ stack, wayBack, wayBackPrunes }: Deployment): Argv | undefined {
  const prune = wayBackPrunes ? ['--prune'] : [];
  return wayBack === 0 ? undefined : argv`swarmctl stack rollback ${stack} --to ${wayBack} ${prune}`;
}

/** What runs of a service. */
interface Standing {
  /** The end of a sentence that begins with the service's name. */
  readonly text: string;
  /** The same after several names, where that reads well. */
  readonly plural?: string;
  /** It ran before the deployment, and has no running task now. */
  readonly isDown: boolean;
}

/** Undefined if the service needs no tasks. */
export function standingOf(service: DeployedService, { isBrief }: { readonly isBrief: boolean }): Standing | undefined {
  const { isJob, change, state, wanted, running, runningOld } = service;
  if (isJob || wanted === 0 || (state === DONE && running === 0)) return undefined;
  if (state === DONE) {
    const version = change === UNCHANGED ? 'unchanged' : 'the new version';
    return { text: `runs ${version}`, plural: `run ${version}`, isDown: false };
  }
  const future = {
    [WORKING]: '; its tasks continue starting',
    [WAITING]: '; it continues when the services that it waits for are ready',
  };
  const next = state === WORKING || state === WAITING ? future[state] : '';
  if (runsNothing(service)) {
    if (change === CREATED) return { text: `does not run${next}`, isDown: false };
    const rest = isBrief && state === WORKING ? ' until its new tasks are ready' : `: no task runs${next}`;
    return { text: `is DOWN${rest}`, isDown: true };
  }
  if (running === 0 && state === HELD_BACK) return { text: 'keeps its old version', isDown: false };
  if (running === 0 && runningOld >= wanted) return { text: `runs its old version${next}`, isDown: false };
  // A task that runs is ready once it has passed a health check, or has lasted some seconds.
  const tasks = `${counted(running, 'ready task')} of the new version and ${runningOld} of the old one`;
  return { text: `has ${tasks}, and needs ${wanted}${next}`, isDown: false };
}
