import {
  DeployedService_Change,
  DeployedService_State,
  Deployment_Origin,
  Deployment_State,
  HIDDEN,
  msFromTimestamp,
  nameOf,
  type DeployedService,
  type Deployment,
  type Service,
} from '../api/index.js';
import type { ControlAccess } from '../features/automation/manager/index.js';
import {
  noRevisions,
  currentRevision,
  readStack,
  servicePairs,
  wholeHistory,
  type Stack,
} from '../features/deployments/manager/index.js';
import { readPreviews } from '../features/previews/client/previews.js';
import {
  deployedBy,
  stackSettings,
  failedTaskOf,
  hasReleaseFailed,
  releaseText,
  type StackRevision,
} from '../features/stacks/model/index.js';
import { upstreamOf } from '../features/start-order/model/index.js';
import { hiddenDeployment } from '../features/users/manager/index.js';
import { changesLine, serviceWords, type ServiceWords } from './change-words.js';
import { linksOf, proxiesFor } from './links.js';
import { callOf, isLeaderOurs } from './manager.js';
import type { MaskedManager } from './mask.js';
import type { DeployedRow, DeploymentRow, ListedDeployment, StackDetail } from './model/inventory.js';
import type { Swarm } from './model/swarm.js';
import { inOrder } from './model/text.js';
import { shortened } from './plan-steps.js';

/** Changes in the details of one deployment. */
const CHANGES_MAX = 40;

const STOCK_LEADER = 'the leader is a stock engine, which neither records revisions nor rolls stacks back';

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

/** Every role gets the reasons of deployments as a user of another stack does. */
export async function stackDetail(
  manager: MaskedManager,
  name: string,
  swarm: Swarm,
  signal: AbortSignal,
): Promise<StackDetail> {
  const isOurs = await isLeaderOurs({ manager, signal });
  return manager.unmasked(async ({ control }) => {
    const access = { control, call: callOf({ signal }) };
    const stack = await readStack(access, name);
    const present = currentRevision(stack);
    const note = isOurs ? noteOf(stack, present) : STOCK_LEADER;
    const rows = await maskedRows(access, stack);
    const deployments = rows.map((row, at) => {
      const revision = stack.revisions.find(({ number }) => number === row.revision);
      const [isFirst, isLast] = [rows[at - 1], rows[at + 1]].map((other) => other?.revision !== row.revision);
      const kept = revision && { number: revision.number, state: revision.state, isPresent: revision === present };
      return { ...row, ...changesOf(stack, row, isFirst ? revision : undefined), ...(isLast && kept && { kept }) };
    });
    const preview = (await readPreviews(access)).get(name);
    return {
      links: linksOf(stack.services, swarm, await proxiesFor(stack.services, access)),
      ...(preview && { expiresMs: preview.expiresMs }),
      deployments: deployments.reverse(),
      ...(note && { note }),
    };
  });
}

function noteOf({ name, revisions, services }: Stack, present: StackRevision | undefined): string | undefined {
  if (present !== undefined) return undefined;
  const isUnwanted = revisions.length === 0 && stackSettings(services) === undefined;
  return isUnwanted ? noRevisions(name).message : 'the current state is not recorded as a revision';
}

/** @param revision that which it made. Without it and the one before, the record only tells which services changed. */
function changesOf(
  stack: Stack,
  { services }: DeploymentRow,
  revision: StackRevision | undefined,
): Pick<ListedDeployment, 'line' | 'changes'> {
  const before = revision && stack.revisions.find(({ number }) => number === revision.number - 1);
  const recorded = services.flatMap(({ name, change }) => (change === 'unchanged' ? [] : { name, words: change }));
  const changed: readonly ServiceWords[] =
    revision === undefined || before === undefined
      ? recorded
      : servicePairs(before, revision).map(({ name, before: old, after }) =>
          old && after ? serviceWords(stack, old, after) : { name, words: after ? 'new' : 'removed' },
        );
  const unknown = revision !== undefined && before === undefined ? 'the oldest revision' : 'nothing changed';
  const line = changesLine(stack.name, changed) || changesLine(stack.name, recorded) || unknown;
  return {
    line: revision?.from === undefined ? line : `back to revision ${revision.from}`,
    changes: shortened(
      changed.flatMap(({ steps = [] }) => steps),
      CHANGES_MAX,
    ),
  };
}

async function maskedRows({ control, call }: ControlAccess, stack: Stack): Promise<readonly DeploymentRow[]> {
  const deployments = wholeHistory(stack);
  const explained = deployments.flatMap(({ services }) => services).filter(({ reason }) => reason !== '');
  const serviceIds = [...new Set(explained.map(({ serviceId }) => serviceId))];
  const { tasks } =
    serviceIds.length === 0 ? { tasks: [] } : await control.listTasks({ filters: { serviceIds } }, call);
  const byService = Map.groupBy(tasks, ({ serviceId }) => serviceId);
  const quoted = {
    serviceOf: (id: string) => stack.services.find((service) => service.id === id),
    tasksOf: (id: string) => byService.get(id) ?? [],
  };
  const ranks = startRanks(stack.services);
  const withWitness = (deployed: DeployedService): DeployedService => {
    const witness = failedTaskOf(deployed, quoted.tasksOf(deployed.serviceId));
    return { ...deployed, endedTaskIds: witness === undefined ? [] : [witness.id] };
  };
  return deployments
    .map((one) => hiddenDeployment(quoted, one))
    .map((one) => deploymentRow({ ...one, services: one.services.map(withWitness) }, ranks));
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

function deployedRow(entry: DeployedService): DeployedRow {
  const { name, change, state, summary, reason, isJob, endedTaskIds, release } = entry;
  const verdict = release === undefined ? '' : releaseText(release);
  const task = state === DeployedService_State.DONE ? undefined : endedTaskIds.at(-1);
  return {
    name,
    isJob,
    change: CHANGES[change] ?? 'changed',
    state: hasReleaseFailed(entry) ? 'failed' : (STEPS[state] ?? 'working'),
    summary,
    reason:
      hasReleaseFailed(entry) || (reason === '' && state === DeployedService_State.DONE) ? verdict : readable(reason),
    ...(task !== undefined && { task }),
  };
}

function readable(reason: string): string {
  return reason === HIDDEN ? FORGOTTEN : reason;
}
