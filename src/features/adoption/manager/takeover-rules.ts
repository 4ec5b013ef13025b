import {
  DeployedService_State,
  Deployment_State,
  isComplete,
  Takeover_State,
  TaskState,
  taskState,
  type DeployedService,
  type Deployment,
  type Finding,
  type SavedProject,
  type Takeover,
  type Task,
} from '../../../api/index.js';
import { argv, counted, listOf, MINUTE_MS, refusal, remedy } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { nodeName } from '../../data/manager/index.js';
import { nodeTrouble } from '../../data/model/index.js';
import { deploymentsOf, objectsOfStack, STACK_TABLES } from '../../stacks/model/index.js';
import { isUnderWay, projectOf, takeovers } from '../model/takeovers.js';

const { DONE, STALLED } = DeployedService_State;
const { FINISHING, REVERTING } = Takeover_State;

/**
 * How long the stack may take to come up. Other deployments have no limit, but here the application is down meanwhile.
 */
const DEFAULT_TIMEOUT_MS = 10 * MINUTE_MS;
/**
 * How long a service of the deployment may be stalled before the takeover is reverted, unless the user set a timeout.
 */
const STALL_MS_MAX = MINUTE_MS;

/** The state to which a takeover goes from `SWITCHING`, and the reason if it is reverted. */
export type Verdict = Pick<Takeover, 'state' | 'reason'>;

/** Decides whether a takeover succeeds, or is reverted to Compose. Undefined while the stack may still come up. */
export function verdictOn(
  { request, reason }: Takeover,
  deployment: Deployment | undefined,
  { waitedMs, stalledMs }: { readonly waitedMs: number; readonly stalledMs: number },
): Verdict | undefined {
  if (deployment === undefined)
    return { state: REVERTING, reason: reason || 'the adoption was interrupted, or the stack was removed' };
  if (deployment.state === Deployment_State.SUCCEEDED) return { state: FINISHING, reason: '' };
  if (deployment.state > Deployment_State.SUCCEEDED) return { state: REVERTING, reason: deployment.reason };
  const timeoutMs = request?.timeoutMs ?? 0;
  const isPastDefault = waitedMs >= DEFAULT_TIMEOUT_MS || stalledMs >= STALL_MS_MAX;
  const isTimeUp = timeoutMs > 0 ? waitedMs >= timeoutMs : isPastDefault;
  if (!isTimeUp) return undefined;
  const unfinished = deployment.services.flatMap((one) => (one.state === DONE ? [] : progressOf(one)));
  return {
    state: REVERTING,
    reason: `the stack did not come up in time, which --timeout sets (${unfinished.join('; ')})`,
  };
}

/** A task that crashes at every start may happen to run at this moment, so the tasks that have ended are named too. */
function progressOf({ name, reason, summary, endedTaskIds }: DeployedService): string {
  const ends = endedTaskIds.length === 0 ? '' : `, after ${counted(endedTaskIds.length, 'task')} ended`;
  return `${name}: ${reason || summary + ends}`;
}

/** Whether any service of the deployment is in the state `STALLED`. */
export function isStalled(deployment: Deployment | undefined): boolean {
  return deployment?.services.some(({ state }) => state === STALLED) === true;
}

/** The deployment that the takeover has started. Undefined if it has not begun, or its record is gone. */
export function deploymentOf(tx: ReadTransaction, takeover: Takeover): Deployment | undefined {
  return deploymentsOf(tx, projectOf(takeover).stack).find(({ order }) => order?.id === takeover.orderId);
}

/**
 * The jobs of the deployment that have completed or begun. A revert cannot undo their effects, so users are told of
 * them. A job counts as begun once a node may have started it, because the node's report can be late.
 */
export function jobsOf(tx: ReadTransaction, deployment?: Deployment): Pick<Takeover, 'completedJobs' | 'begunJobs'> {
  const mayHaveRun = (task: Task): boolean =>
    task.nodeId !== '' && task.desiredState > TaskState.READY && taskState(task) !== TaskState.REJECTED;
  const completedJobs: string[] = [];
  const begunJobs: string[] = [];
  for (const { name, serviceId, isJob } of deployment?.services ?? []) {
    const tasks = tx.find('task', by.service(serviceId));
    if (tasks.some(isComplete)) completedJobs.push(name);
    else if (isJob && tasks.some(mayHaveRun)) begunJobs.push(name);
  }
  return { completedJobs, begunJobs };
}

/**
 * Returns the saved project with only the containers that the user has seen in the plan, whose ids are `ids`. It
 * refuses if Compose has since removed or replaced one of them, or has started another.
 */
export function plannedContainers(saved: SavedProject, ids: readonly string[]): SavedProject {
  const containers = saved.containers.filter(({ id }) => ids.includes(id));
  const others = saved.containers.flatMap(({ id, name, startedAt }) => (ids.includes(id) || !startedAt ? [] : name));
  if (containers.length === ids.length && others.length === 0) return { ...saved, containers };
  const change = others.length > 0 ? `started ${listOf(others)}` : 'removed containers';
  throw refusal(`Compose has ${change} since the plan was made, so nothing was stopped: run the command again`);
}

/** The ids of the stack's networks, secrets and configs. */
export function objectIdsOf(tx: ReadTransaction, stack: string): string[] {
  const tables = STACK_TABLES.filter((table) => table !== 'service');
  return tables.flatMap((table) => objectsOfStack(tx, table, stack)).map(({ id }) => id);
}

/** One finding for each takeover whose last step has failed. */
export function takeoverFindings(tx: ReadTransaction): readonly Finding[] {
  return takeovers.all(tx).flatMap((takeover): Finding | [] => {
    if (!isUnderWay(takeover) || takeover.trouble === '') return [];
    const { stack, project, nodeId } = projectOf(takeover);
    const containers = `the containers of the Compose project ${project} on ${nodeName(tx, nodeId)}`;
    const isDown = takeover.state === REVERTING;
    return {
      id: `takeover:${stack}`,
      severity: isDown ? 'critical' : 'warning',
      code: 'takeover-stuck',
      subject: stack,
      what: isDown
        ? `stack ${stack} has not come up, and ${containers} do not all run again`
        : `stack ${stack} runs, but ${containers} are not removed yet`,
      why: takeover.trouble,
      ...stuckRemedy(tx, nodeId),
      sinceMs: takeover.startedMs,
    };
  });
}

function stuckRemedy(tx: ReadTransaction, nodeId: string) {
  if (nodeTrouble(tx.get('node', nodeId)) !== 'down') return remedy('fix that on the node; the swarm keeps trying');
  return remedy(
    `bring ${nodeName(tx, nodeId)} back; the swarm keeps trying`,
    'or, if it is lost for good, end the adoption with',
    argv`swarmctl node rm ${nodeId}`,
  );
}
