import {
  DeployedService_Change,
  DeployedService_State,
  Deployment_Origin,
  Deployment_State,
  HIDDEN,
  msFromTimestamp,
  nameOf,
  NAMESPACE_LABEL,
  type DeployedService,
  type Deployment,
  type Service,
} from '../api/index.js';
import {
  deployedBy,
  DEPLOYMENT_KIND,
  deploymentResourceName,
  deploymentsIn,
  witnessOf,
} from '../features/deployments/model/index.js';
import { upstreamOf } from '../features/start-order/model/index.js';
import { hiddenDeployment } from '../features/users/manager/index.js';
import { callOf } from './manager.js';
import type { MaskedManager } from './mask.js';
import type { DeployedRow, DeploymentRow } from './model/inventory.js';
import { inOrder } from './model/text.js';

const ORIGINS: Readonly<Record<Deployment_Origin, DeploymentRow['origin']>> = {
  [Deployment_Origin.UPDATES]: 'updates',
  [Deployment_Origin.DEPLOY]: 'deploy',
  [Deployment_Origin.ROLLBACK]: 'rollback',
  [Deployment_Origin.AUTOMATIC_ROLLBACK]: 'rollback',
  [Deployment_Origin.NEW_DATA]: 'new data',
};

const STATES: Readonly<Record<Deployment_State, DeploymentRow['state']>> = {
  [Deployment_State.RUNNING]: 'running',
  [Deployment_State.WRITING]: 'running',
  [Deployment_State.SUCCEEDED]: 'succeeded',
  [Deployment_State.FAILED]: 'failed',
  [Deployment_State.OVERTAKEN]: 'overtaken',
};

const CHANGES: Readonly<Record<DeployedService_Change, DeployedRow['change']>> = {
  [DeployedService_Change.UNCHANGED]: 'unchanged',
  [DeployedService_Change.CREATED]: 'new',
  [DeployedService_Change.UPDATED]: 'changed',
  [DeployedService_Change.REPEATED]: 'runs again',
  [DeployedService_Change.REMOVED]: 'removed',
};

const STEPS: Readonly<Record<DeployedService_State, DeployedRow['state']>> = {
  [DeployedService_State.WORKING]: 'working',
  [DeployedService_State.WAITING]: 'waiting',
  [DeployedService_State.STALLED]: 'stalled',
  [DeployedService_State.DONE]: 'done',
  [DeployedService_State.FAILED]: 'failed',
  [DeployedService_State.HELD_BACK]: 'held back',
  [DeployedService_State.OVERTAKEN]: 'overtaken',
};

const FORGOTTEN = 'the reason is hidden, because the task or service that it quotes is gone';

/** The deployments of a stack, newest first. Every role gets their reasons as a user of another stack does. */
export function deploymentRows(
  manager: MaskedManager,
  stack: string,
  signal: AbortSignal,
): Promise<readonly DeploymentRow[]> {
  const call = callOf({ signal });
  return manager.unmasked(async ({ control }) => {
    const filters = { kind: DEPLOYMENT_KIND, namePrefixes: [deploymentResourceName(stack, '')] };
    const { resources } = await control.listResources({ filters }, call);
    const deployments = deploymentsIn(resources).filter((one) => one.stack === stack);
    if (deployments.length === 0) return [];
    const explained = deployments.flatMap(({ services }) => services).filter(({ reason }) => reason !== '');
    const serviceIds = [...new Set(explained.map(({ serviceId }) => serviceId))];
    const [{ services }, { tasks }] = await Promise.all([
      control.listServices({ filters: { labels: { [NAMESPACE_LABEL]: stack } } }, call),
      serviceIds.length === 0 ? { tasks: [] } : control.listTasks({ filters: { serviceIds } }, call),
    ]);
    const byService = Map.groupBy(tasks, ({ serviceId }) => serviceId);
    const quoted = {
      serviceOf: (id: string) => services.find((service) => service.id === id),
      tasksOf: (id: string) => byService.get(id) ?? [],
    };
    const ranks = startRanks(services);
    const withWitness = (member: DeployedService): DeployedService => {
      const witness = witnessOf(member, quoted.tasksOf(member.serviceId));
      return { ...member, endedTaskIds: witness === undefined ? [] : [witness.id] };
    };
    return deployments
      .map((one) => hiddenDeployment(quoted, one))
      .map((one) => deploymentRow({ ...one, services: one.services.map(withWitness) }, ranks))
      .reverse();
  });
}

/** A service starts after more services than any of those does. */
function startRanks(services: readonly Service[]): ReadonlyMap<string, number> {
  const byName = new Map(services.map((service) => [nameOf(service), service]));
  return new Map([...byName].map(([name, service]) => [name, upstreamOf(service, (one) => byName.get(one)).length]));
}

/** @param deployment with its reasons masked. */
export function deploymentRow(deployment: Deployment, ranks: ReadonlyMap<string, number> = new Map()): DeploymentRow {
  const { number, origin, state, order, reason, revision, wayBack, services, startedAt, endedAt } = deployment;
  const isExplained = services.some((one) => one.reason !== '' && reason.includes(one.reason));
  const rankOf = ({ name }: DeployedService): number => ranks.get(name) ?? Infinity;
  return {
    number,
    // A later release may store values that this one does not know.
    origin: ORIGINS[origin] ?? 'updates',
    state: STATES[state] ?? 'running',
    by: deployedBy(deployment),
    commit: order?.commit ?? '',
    startedMs: msFromTimestamp(startedAt),
    endedMs: msFromTimestamp(endedAt),
    reason: isExplained && (state === Deployment_State.FAILED || reason === HIDDEN) ? '' : readable(reason),
    revision,
    wayBack,
    wayBackPrunes: deployment.wayBackPrunes,
    services: inOrder(services, ({ name }) => name, rankOf).map(deployedRow),
  };
}

function deployedRow({ name, change, state, summary, reason, isJob, endedTaskIds }: DeployedService): DeployedRow {
  const task = state === DeployedService_State.DONE ? undefined : endedTaskIds.at(-1);
  return {
    name,
    isJob,
    change: CHANGES[change] ?? 'changed',
    state: STEPS[state] ?? 'working',
    summary,
    reason: readable(reason),
    ...(task !== undefined && { task }),
  };
}

function readable(reason: string): string {
  return reason === HIDDEN ? FORGOTTEN : reason;
}
