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
import { by, type ReadTransaction } from '../../store/index.js';
import { ApiError, type HttpRequest } from '../http/index.js';
import type { RouteContext } from './context.js';

/** In a large swarm, a shorter prefix nearly always fits some container. */
const CONTAINER_ID = /^[0-9a-f]{4,64}$/;

/** Docker shows this much of a task's id. */
const TASK_PREFIX_MIN = 12;

/** What `docker inspect` looks for after containers. */
const NAMED_TABLES = ['service', 'node', 'network', 'volume', 'secret', 'config'] as const;

/** The task that a request names, unless the engine of this machine has such a container. */
export async function remoteTask(context: RouteContext, { params, signal }: HttpRequest): Promise<Task | undefined> {
  const name = params['id'] ?? '';
  const store = context.node.store();
  if (store === undefined) return undefined;
  const find = (): Task | undefined => store.view((tx) => taskCalled(tx, name));
  // Only container ids have no index, and cost more than a question to the engine.
  if (!CONTAINER_ID.test(name) && find() === undefined) return undefined;
  return (await isLocal(context, name, signal)) ? undefined : find();
}

/** Whether `docker inspect NAME` means an object of the swarm. It asks for a container first, and takes any. */
export function namesSwarmObject(tx: ReadTransaction, name: string, task: Task): boolean {
  const isIn = (table: (typeof NAMED_TABLES)[number]): boolean =>
    tx.find(table, by.or(by.name(name), by.idPrefix(name))).length > 0;
  return task.id.startsWith(name) || NAMED_TABLES.some(isIn);
}

/** An engine that is down has nothing to offer. One that refuses the name gives its own reason. */
async function isLocal({ machine }: RouteContext, name: string, signal: AbortSignal): Promise<boolean> {
  try {
    await machine?.json({ method: 'GET', path: `/containers/${encodeURIComponent(name)}/json` }, signal);
    return machine !== undefined;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return error.kind !== 'not-found' && error.kind !== 'unavailable';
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
  const runs = (task: Task): number => Number(taskState(task) >= TaskState.STARTING && !hasEnded(task));
  return tx
    .find('task', by.service(service.id))
    .filter(({ slot, nodeId }) => `${slot}` === place || (slot === 0n && nodeIds.has(nodeId)))
    .sort((a, b) => runs(b) - runs(a) || createdMs(b) - createdMs(a));
}
