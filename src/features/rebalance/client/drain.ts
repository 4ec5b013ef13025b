import {
  isDown,
  isRunnable,
  nameOf,
  NodeSpec_Availability,
  TaskState,
  taskState,
  type Task,
} from '../../../api/index.js';
import { pollUntil } from '../../../base/index.js';
import { DRAIN_LABEL, movedFrom, MEMBER_OF_LABEL } from '../../../specs/labels.js';
import { memberWords, type SwarmObjects } from '../../../specs/member-health.js';
import { awaitedByDrain } from '../../../specs/member-waits.js';
import { mayHoldUpDrain } from '../../../specs/preview-tasks.js';
import { pollBy, type Connection, type Report } from '../../connection.js';
import { isLeaderStock } from '../../leader-abilities.js';
import { whyTasksWait } from '../model/index.js';

/** Poll interval while a drain is in progress. */
const POLL_PERIOD_MS = 500;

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
    };

/** Reports a safe drain until it has ended or the time is up, and returns its last state. */
export async function followDrain(
  connection: Connection,
  nodeId: string,
  report: Report<DrainState>,
): Promise<DrainState> {
  const { clock, signal, timeLimit } = connection;
  const deadlineMs = timeLimit.deadlineMs();
  let state!: DrainState;
  const poll = async (): Promise<DrainState | undefined> => {
    state = await pollBy(connection, deadlineMs, (limited) => drainStateOf(limited, nodeId));
    await report(state);
    return state.kind === 'drained' || state.kind === 'cancelled' ? state : undefined;
  };
  return (await pollUntil(poll, { clock, signal, periodMs: POLL_PERIOD_MS, timeoutMs: timeLimit.leftMs })) ?? state;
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
  const [replacements, members, waiting] = await Promise.all([
    newestReplacements(connection, staying, serviceIds),
    waitingMembers(connection, nodeId),
    waitingServices(connection, serviceIds),
  ]);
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
  };
}

/** Why the drain moves no task of some replicated services now. */
async function waitingServices(connection: Connection, idPrefixes: string[]): Promise<readonly string[]> {
  if (idPrefixes.length === 0) return [];
  const { services } = await connection.control.listServices({ filters: { idPrefixes } }, connection.call);
  return services.flatMap((service) => {
    const reason = service.spec?.mode.case === 'replicated' ? whyTasksWait(service) : undefined;
    return reason === undefined ? [] : `${service.spec?.annotations?.name} stays because ${reason}`;
  });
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
