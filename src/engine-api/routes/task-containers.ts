import {
  containerIdOf,
  createdMs,
  hasEnded,
  taskIdIn,
  taskName,
  taskState,
  TaskState,
  type Task,
} from '../../api/index.js';
import { servicesWithContainerName } from '../../features/tunnels/model/container-names.js';
import { by, type ReadTransaction } from '../../store/index.js';
import { ApiError, type HttpRequest } from '../http/index.js';
import { withContainerName } from './container-names.js';
import type { RouteContext } from './context.js';

/** In a large swarm, a shorter prefix nearly always fits some container. */
const CONTAINER_ID = /^[0-9a-f]{4,64}$/;

/** Docker shows this much of a task's id. */
const TASK_PREFIX_MIN = 12;

/** What `docker inspect` looks for after containers. */
const NAMED_TABLES = ['service', 'node', 'network', 'volume', 'secret', 'config'] as const;

/** What `docker exec`, `logs` and `cp` ask. A `container_name` never stops or removes a task. */
const TAKES_CONTAINER_NAME = /\/(json|exec|logs|archive)$/;

/** The task that a request names, unless it means a container that the engine of this machine knows by that name. */
export async function remoteTask(
  context: RouteContext,
  { params, path, signal }: HttpRequest,
): Promise<Task | undefined> {
  const name = params['id'] ?? '';
  const task = await byOwnName(context, name, signal);
  if (task !== undefined || !TAKES_CONTAINER_NAME.test(path) || /^[0-9a-f]{12,}$/.test(name)) return task;
  return byContainerName(context, name, signal);
}

/** A stopped container, as a refused `docker compose up` leaves it, does not hide a task that runs. */
async function byContainerName(context: RouteContext, name: string, signal: AbortSignal): Promise<Task | undefined> {
  const { node } = context;
  const stored = node.store()?.view((tx) => servicesWithContainerName(tx, name));
  if ((stored ?? node.agentView?.()?.tasks ?? []).length === 0) return undefined;
  const local = await localState(context, name, signal);
  if (local === 'running') return undefined;
  const { services, tasks } = await withContainerName(context, name, signal);
  if (services.length > 1 && local === 'absent') {
    const remedy = `name one of their containers, or on a manager a task such as ${services[0]}.1`;
    throw new ApiError(
      'not-found',
      `No such container: ${name} (services ${services.join(' and ')} have that name: ${remedy})`,
    );
  }
  const [task] =
    services.length === 1 ? tasks.filter((one) => runs(one) || containerIdOf(one) !== '').sort(currentFirst) : [];
  // A worker does not know whether an ended task has a successor on another node.
  return task !== undefined && (runs(task) || (local === 'absent' && stored !== undefined)) ? task : undefined;
}

async function byOwnName(context: RouteContext, name: string, signal: AbortSignal): Promise<Task | undefined> {
  const store = context.node.store();
  if (store === undefined) return undefined;
  const find = (): Task | undefined => store.view((tx) => taskCalled(tx, name));
  // Only container ids have no index, and cost more than a question to the engine.
  if (!CONTAINER_ID.test(name) && find() === undefined) return undefined;
  return (await localState(context, name, signal)) === 'absent' ? find() : undefined;
}

/** Whether `docker inspect NAME` means an object of the swarm. It asks for a container first, and takes any. */
export function namesSwarmObject(tx: ReadTransaction, name: string, task: Task): boolean {
  if (servicesWithContainerName(tx, name).length > 0) return false;
  const isIn = (table: (typeof NAMED_TABLES)[number]): boolean =>
    tx.find(table, by.or(by.name(name), by.idPrefix(name))).length > 0;
  return task.id.startsWith(name) || NAMED_TABLES.some(isIn);
}

/** An engine that is down has nothing to offer. One that refuses the name gives its own reason. */
async function localState(
  { machine }: RouteContext,
  name: string,
  signal: AbortSignal,
): Promise<'running' | 'stopped' | 'absent'> {
  if (machine === undefined) return 'absent';
  try {
    const path = `/containers/${encodeURIComponent(name)}/json`;
    const { State } = await machine.json<{ readonly State?: { readonly Running: boolean } }>(
      { method: 'GET', path },
      signal,
    );
    return State?.Running === false ? 'stopped' : 'running';
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return error.kind === 'not-found' || error.kind === 'unavailable' ? 'absent' : 'running';
  }
}

function taskCalled(tx: ReadTransaction, name: string): Task | undefined {
  const [task, other] = candidates(tx, name).filter(({ spec }) => spec?.runtime.case === 'container');
  if (other === undefined) return task;
  throw new ApiError('invalid-parameter', `multiple IDs found with provided prefix: ${name}`);
}

function candidates(tx: ReadTransaction, name: string): readonly Task[] {
  if (name.includes('.')) {
    const named = tx.get('task', taskIdIn(name));
    return named !== undefined && taskName(named) === name ? [named] : inPlace(tx, name).slice(0, 1);
  }
  const begun = name.length < TASK_PREFIX_MIN ? [] : tx.find('task', by.idPrefix(name));
  if (begun.length > 0 || !CONTAINER_ID.test(name)) return begun;
  return tx.find('task', by.all()).filter((task) => containerIdOf(task).startsWith(name));
}

/** The tasks of `web.1`, or of `agent.HOSTNAME` in a global service: those that run first, then the newest. */
function inPlace(tx: ReadTransaction, name: string): readonly Task[] {
  const dot = name.indexOf('.');
  const place = name.slice(dot + 1);
  const [service] = tx.find('service', by.name(name.slice(0, dot)));
  if (service === undefined) return [];
  const nodeIds = new Set([place, ...tx.find('node', by.name(place)).map(({ id }) => id)]);
  return tx
    .find('task', by.service(service.id))
    .filter(({ slot, nodeId }) => `${slot}` === place || (slot === 0n && nodeIds.has(nodeId)))
    .sort(currentFirst);
}

function currentFirst(a: Task, b: Task): number {
  return Number(runs(b)) - Number(runs(a)) || createdMs(b) - createdMs(a);
}

function runs(task: Task): boolean {
  return taskState(task) >= TaskState.STARTING && !hasEnded(task);
}
