import {
  isDown,
  isJob,
  isRunnable,
  nameOf,
  NodeSpec_Availability,
  TaskState,
  taskState,
  type Service,
  type Task,
} from '../../../api/index.js';
import { listOf, pollUntil } from '../../../base/index.js';
import { DRAIN_LABEL, movedFrom, MEMBER_OF_LABEL } from '../../../specs/labels.js';
import { memberWords, type SwarmObjects } from '../../../specs/member-health.js';
import { awaitedByDrain } from '../../../specs/member-waits.js';
import { memberOf } from '../../../specs/members.js';
import { mayHoldUpDrain } from '../../../specs/preview-tasks.js';
import { pollBy, type Connection, type Report } from '../../connection.js';
import { localVolumesOf } from '../../data/model/index.js';
import { isLeaderStock } from '../../leader-abilities.js';
import { whyTasksWait } from '../model/index.js';

/** Poll interval while a drain is in progress. */
const POLL_PERIOD_MS = 500;

/** A drain has stalled if no task has left for this long. */
const STALLED_MS = 30_000;

/** How long a drain is followed after the last task has left. A new task may take that long to pull its image. */
const PATIENCE_MS = 10 * 60_000;

export type DrainState =
  | { readonly kind: 'drained' }
  | { readonly kind: 'stopping'; readonly tasks: number }
  | {
      /** `cancelled`: somebody has cancelled the drain. */
      readonly kind: 'replacing' | 'cancelled';
      readonly tasks: number;
      readonly beingReplaced: number;
      /** Why tasks wait. */
      readonly reasons: readonly string[];
      /** What the other tasks wait for. That is usual, and worth telling only once the drain has stalled. */
      readonly delays: readonly string[];
      readonly waitsForMembers: boolean;
    };

export interface DrainProgress {
  readonly state: DrainState;
  readonly hasStalled: boolean;
}

/**
 * Reports a safe drain until it has ended or the time is up, and returns its last report.
 * @param givesUp whether the time is also up when no task has left for `PATIENCE_MS`.
 */
export async function followDrain(
  connection: Connection,
  { nodeId, givesUp }: { readonly nodeId: string; readonly givesUp: boolean },
  report: Report<DrainProgress>,
): Promise<DrainProgress> {
  const { clock, signal, timeLimit } = connection;
  const deadlineMs = timeLimit.deadlineMs();
  let last!: DrainProgress;
  let fewest = { tasks: Infinity, sinceMs: 0 };
  const poll = async (): Promise<DrainProgress | undefined> => {
    const state = await pollBy(connection, deadlineMs, (limited) => drainStateOf(limited, nodeId));
    // Tasks that are told to stop end within their grace period.
    const tasks = state.kind === 'replacing' ? state.tasks : 0;
    if (tasks < fewest.tasks || state.kind !== 'replacing') fewest = { tasks, sinceMs: clock.monotonicMs() };
    const stillMs = clock.monotonicMs() - fewest.sinceMs;
    last = { state, hasStalled: stillMs >= STALLED_MS };
    await report(last);
    const isOver = state.kind === 'drained' || state.kind === 'cancelled' || (givesUp && stillMs >= PATIENCE_MS);
    return isOver ? last : undefined;
  };
  return (await pollUntil(poll, { clock, signal, periodMs: POLL_PERIOD_MS, timeoutMs: timeLimit.leftMs })) ?? last;
}

async function drainStateOf(connection: Connection, nodeId: string): Promise<DrainState> {
  const { control, call } = connection;
  const { node } = await control.getNode({ nodeId }, call);
  const { tasks } = await control.listTasks({ filters: { nodeIds: [nodeId] } }, call);
  const all = tasks.filter((task) => taskState(task) <= TaskState.RUNNING);
  // A stock leader waits for the tasks of previews too.
  const isAllAwaited = all.every(mayHoldUpDrain) || isLeaderStock((await control.listNodes({}, call)).nodes);
  const live = isAllAwaited ? all : all.filter(mayHoldUpDrain);
  if (node?.spec?.availability === NodeSpec_Availability.DRAIN) {
    // A node that is down cannot report that its tasks have stopped.
    return live.length === 0 || isDown(node) ? { kind: 'drained' } : { kind: 'stopping', tasks: live.length };
  }
  const staying = live.filter(isRunnable);
  const serviceIds = [...new Set(staying.map(({ serviceId }) => serviceId))].filter((id) => id !== '');
  const [replacements, members, services] = await Promise.all([
    newestReplacements(connection, staying, serviceIds),
    waitingMembers(connection, nodeId),
    servicesWith(connection, serviceIds),
  ]);
  const waiting = services.flatMap((service) => whyServiceStays(service) ?? []);
  const delays = services
    .filter((service) => whyServiceStays(service) === undefined)
    .flatMap((service) => delayOf(service, staying, replacements) ?? []);
  const inProgress = replacements.filter(
    (task) => task.desiredState <= TaskState.RUNNING && taskState(task) <= TaskState.RUNNING,
  );
  const errors = new Set(replacements.map(({ status }) => status?.err ?? '').filter((err) => err !== ''));
  const kind = node?.spec?.annotations?.labels[DRAIN_LABEL] === undefined ? 'cancelled' : 'replacing';
  return {
    kind,
    tasks: staying.length,
    beingReplaced: inProgress.length,
    reasons: [...members, ...waiting, ...errors],
    delays,
    waitsForMembers: members.length > 0,
  };
}

async function servicesWith({ control, call }: Connection, idPrefixes: string[]): Promise<readonly Service[]> {
  return idPrefixes.length === 0 ? [] : (await control.listServices({ filters: { idPrefixes } }, call)).services;
}

/** Why the drain moves no task of a replicated service now. */
function whyServiceStays(service: Service): string | undefined {
  const reason = service.spec?.mode.case === 'replicated' ? whyTasksWait(service) : undefined;
  return reason && `${nameOf(service)} stays because ${reason}`;
}

/** What the service's tasks on the node wait for, if no error says so. Global tasks and members just stop last. */
function delayOf(service: Service, staying: readonly Task[], replacements: readonly Task[]): string | undefined {
  const name = nameOf(service);
  if (isJob(service)) return `job ${name} has not finished`;
  if (service.spec?.mode.case !== 'replicated' || memberOf(service) !== undefined) return undefined;
  const isOwn = ({ serviceId }: Task): boolean => serviceId === service.id;
  const next = replacements.find(isOwn);
  if (next === undefined) {
    const volumes = staying.filter(isOwn).flatMap(localVolumesOf);
    return volumes.length > 0 ? `${name} stays with ${listOf(volumes)}` : `${name} has no replacement yet`;
  }
  if (next.status?.err) return undefined;
  const isHeldBack = taskState(next) === TaskState.READY && next.desiredState === TaskState.READY;
  return isHeldBack ? `too few tasks of ${name} run to stop another` : `the new task of ${name} does not run yet`;
}

/** For whom the node's members of replicated groups wait. A member that is down has no task there. */
async function waitingMembers({ control, call }: Connection, nodeId: string): Promise<readonly string[]> {
  const { services } = await control.listServices({ filters: { labels: { [MEMBER_OF_LABEL]: '' } } }, call);
  if (services.length === 0) return [];
  const { tasks } = await control.listTasks({ filters: { serviceIds: services.map(({ id }) => id) } }, call);
  const { nodes } = await control.listNodes({}, call);
  const swarm: SwarmObjects = {
    services: () => services,
    tasksOf: (id) => tasks.filter(({ serviceId }) => serviceId === id),
    nodes: () => nodes,
  };
  return services.flatMap((service) => {
    const missing = awaitedByDrain(service, nodeId, swarm);
    return missing === undefined ? [] : `${nameOf(service)} waits for ${memberWords(missing)}`;
  });
}

/** The newest replacement of each task that has any. It may have failed. */
async function newestReplacements(
  { control, call }: Connection,
  staying: readonly Task[],
  serviceIds: string[],
): Promise<readonly Task[]> {
  if (serviceIds.length === 0) return [];
  const { tasks } = await control.listTasks({ filters: { serviceIds } }, call);
  const newest = new Map<string, Task>();
  // Order by version: times would mislead after a change of the managers' clocks.
  const versionOf = ({ meta }: Task): number => Number(meta?.version?.index ?? 0n);
  for (const task of tasks.toSorted((left, right) => versionOf(left) - versionOf(right))) {
    newest.set(movedFrom(task) ?? '', task);
  }
  return staying.flatMap(({ id }) => newest.get(id) ?? []);
}
