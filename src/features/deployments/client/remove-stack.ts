import {
  type Node,
  isOnNode,
  NAMESPACE_LABEL,
  stackOf,
  type Annotations,
  type Service,
  type Task,
} from '../../../api/index.js';
import { Code, isSwarmError, pollUntil, SECOND_MS, shellWord, SwarmError } from '../../../base/index.js';
import { oneOffOf } from '../../../specs/job-kinds.js';
import { type Report, type Connection, pollBy, withRetries } from '../../connection.js';
import { nodeTrouble } from '../../data/model/index.js';
import { isOfStack, isTaskOfStack } from '../../stacks/model/index.js';
import { type KeptVolume, keptVolumes } from './kept-volumes.js';

/** Each poll lists all tasks of the swarm, so its period grows with their number. */
const POLL_PERIOD_MS = 250;
const POLL_MS_PER_TASK = 0.1;

/** If the tasks take longer than this to stop, the event `waiting` is reported once. */
const SLOW_END_MS = 2 * SECOND_MS;

interface Removal {
  readonly kind: 'service' | 'secret' | 'config' | 'network';
  readonly id: string;
  readonly remove: () => Promise<unknown>;
}

/** Removals by the name that the user sees, such as `secret shop_db`. */
type Removals = ReadonlyMap<string, Removal>;

/** What `removeStack` reports while it works. */
export type RemovalEvent =
  | { readonly kind: 'nothing-to-remove' }
  /** The user may remove everything, and the removal begins. `keptVolumes` are the volumes whose data stay. */
  | { readonly kind: 'begun'; readonly keptVolumes: readonly KeptVolume[] }
  /** One object was removed. `what` is its kind and name, such as `secret shop_db`. */
  | { readonly kind: 'removed'; readonly what: string }
  | { readonly kind: 'refused'; readonly error: SwarmError }
  /** Tasks of these services are slow to stop. */
  | { readonly kind: 'waiting'; readonly services: readonly string[] }
  /** The node still has tasks of the stack, but is down, so the removal does not wait for them. */
  | { readonly kind: 'node-down'; readonly node: Node };

/** Thrown if the swarm has refused some removals. Each refusal has been reported as an event. */
export class RemovalsRefused extends Error {}

/**
 * Removes a stack's services, waits until their tasks have ended, and then removes its secrets, configs and networks.
 * Volumes stay, as with `docker stack rm`. The function can be called again after an interruption, and removes the
 * rest.
 */
export async function removeStack(connection: Connection, stack: string, report: Report<RemovalEvent>): Promise<void> {
  const { control, call } = connection;
  const { services: all } = await control.listServices({}, call);
  const services = all.filter(({ spec }) => stackOf(spec) === stack);
  const others = all.filter(({ spec }) => !isOfStack(stack, spec?.annotations, all));
  let periodMs = POLL_PERIOD_MS;
  const readTasks = async (from: Connection): Promise<readonly Task[]> => {
    const { tasks } = await withRetries(from, () => control.listTasks({}, from.call));
    periodMs = Math.max(POLL_PERIOD_MS, tasks.length * POLL_MS_PER_TASK);
    return tasks.filter((task) => isTaskOfStack(stack, task, all));
  };
  const [tasks, payloadsAndNetworks] = await Promise.all([readTasks(connection), otherRemovals(connection, stack)]);
  const volumes = await keptVolumes(connection, { stack, services, tasks, others });
  if (services.length + payloadsAndNetworks.size === 0 && !tasks.some(isOnNode))
    await report({ kind: 'nothing-to-remove' });
  // A one-off command runs as a job that is derived from a service. A stock leader does not remove that job together
  // with the service, so it is removed here.
  const oneOffJobs = all.filter((job) => oneOffOf(job.spec?.annotations) !== undefined && !others.includes(job));
  const serviceRemovalList = serviceRemovals(connection, [...oneOffJobs, ...services]);
  await checkRights(connection, stack, [...serviceRemovalList.values(), ...payloadsAndNetworks.values()]);
  await report({ kind: 'begun', keptVolumes: volumes });
  await removeAll(connection, serviceRemovalList, report);
  await waitForTasksToEnd(connection, readTasks, periodMs, report);
  await removeAll(connection, payloadsAndNetworks, report);
}

/**
 * Throws unless the user's role allows all the removals, so that no stack is left half removed. A stock manager lacks
 * this check: the function then passes, and each forbidden removal is refused later.
 */
async function checkRights(connection: Connection, stack: string, removals: readonly Removal[]): Promise<void> {
  if (removals.length === 0) return;
  const idsOf = (wanted: Removal['kind']): string[] => removals.flatMap(({ kind, id }) => (kind === wanted ? id : []));
  const request = {
    serviceIds: idsOf('service'),
    secretIds: idsOf('secret'),
    configIds: idsOf('config'),
    networkIds: idsOf('network'),
  };
  await connection.userAccess.checkRemoval(request, connection.call).catch((error: unknown) => {
    if (isSwarmError(error, Code.UNIMPLEMENTED)) return;
    if (!isSwarmError(error, Code.PERMISSION_DENIED)) throw error;
    const remedy = `an admin can run: swarmctl stack rm ${shellWord(stack)}`;
    throw new SwarmError(error.code, `nothing was removed; ${remedy}. ${error.message}`);
  });
}

function serviceRemovals({ control, call }: Connection, services: readonly Service[]): Removals {
  return new Map(removalsOf('service', services, (serviceId) => control.removeService({ serviceId }, call)));
}

async function otherRemovals({ control, call }: Connection, stack: string): Promise<Removals> {
  const request = { filters: { labels: { [NAMESPACE_LABEL]: stack } } };
  const [{ secrets }, { configs }, { networks }] = await Promise.all([
    control.listSecrets(request, call),
    control.listConfigs(request, call),
    control.listNetworks(request, call),
  ]);
  return new Map([
    ...removalsOf('secret', secrets, (secretId) => control.removeSecret({ secretId }, call)),
    ...removalsOf('config', configs, (configId) => control.removeConfig({ configId }, call)),
    ...removalsOf('network', networks, (networkId) => control.removeNetwork({ networkId }, call)),
  ]);
}

function removalsOf(
  kind: Removal['kind'],
  objects: readonly { readonly id: string; readonly spec?: { annotations?: Annotations | undefined } | undefined }[],
  remove: (id: string) => Promise<unknown>,
): readonly (readonly [string, Removal])[] {
  return objects
    .map(
      ({ id, spec }) => [`${kind} ${spec?.annotations?.name ?? id}`, { kind, id, remove: () => remove(id) }] as const,
    )
    .sort(([a], [b]) => (a < b ? -1 : 1));
}

/** Removes the objects one after the other. If one is refused, it still tries the others, and throws at the end. */
async function removeAll({ signal }: Connection, removals: Removals, report: Report<RemovalEvent>): Promise<void> {
  let isRefused = false;
  for (const [what, { remove }] of removals) {
    const error = await remove().then(
      () => undefined,
      (cause: unknown) => cause,
    );
    if (error === undefined || isSwarmError(error, Code.NOT_FOUND)) await report({ kind: 'removed', what });
    else if (!isSwarmError(error) || signal.aborted) throw error;
    else {
      const refusal = new SwarmError(error.code, `${what} stays: ${error.message}`);
      if (removals.size === 1) throw refusal;
      isRefused = true;
      await report({ kind: 'refused', error: refusal });
    }
  }
  if (isRefused) throw new RemovalsRefused();
}

/**
 * Waits until the tasks have ended, except on nodes that are down. A node that is down cannot report an end. It stops
 * its tasks when it is back.
 */
async function waitForTasksToEnd(
  connection: Connection,
  readTasks: (from: Connection) => Promise<readonly Task[]>,
  periodMs: number,
  report: Report<RemovalEvent>,
): Promise<void> {
  const { control, clock, signal } = connection;
  const startMs = clock.monotonicMs();
  let hasReportedWait = false;
  const deadlineMs = connection.timeLimit.deadlineMs();
  const poll = async (): Promise<readonly Node[] | undefined> => {
    const waitedMs = clock.monotonicMs() - startMs;
    const left = (await pollBy(connection, deadlineMs, readTasks)).filter(isOnNode);
    if (left.length === 0) return [];
    const { nodes } = await pollBy(connection, deadlineMs, (limited) =>
      withRetries(limited, () => control.listNodes({}, limited.call)),
    );
    const hosts = nodes.filter(({ id }) => left.some(({ nodeId }) => nodeId === id));
    const stopping = left.filter(({ nodeId }) =>
      hosts.some((node) => node.id === nodeId && nodeTrouble(node) !== 'down'),
    );
    if (stopping.length === 0) return hosts;
    const services = [...new Set(stopping.map(({ serviceAnnotations }) => serviceAnnotations?.name ?? ''))].sort();
    if (startMs + waitedMs >= deadlineMs) {
      throw new SwarmError(
        Code.DEADLINE_EXCEEDED,
        `gave up waiting: tasks of ${services.join(', ')} are still stopping`,
      );
    }
    if (!hasReportedWait && waitedMs >= SLOW_END_MS) await report({ kind: 'waiting', services });
    hasReportedWait = waitedMs >= SLOW_END_MS;
    return undefined;
  };
  const down = await pollUntil(poll, { clock, signal, periodMs });
  for (const node of down ?? []) await report({ kind: 'node-down', node });
}
