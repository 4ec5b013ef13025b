import {
  createdMs,
  findObjects,
  isRunnable,
  isStandingBy,
  jobRunOf,
  nameOf,
  NodeStatus_State,
  TaskState,
  type Node,
  type Service,
  type Task,
} from '../api/index.js';
import { Code, isSwarmError, SwarmError, refusal } from '../base/index.js';
import { lookupsAt, type Named } from '../rpc/index.js';
import { CRON_OF_LABEL } from '../specs/labels.js';
import { replicasOf } from '../specs/replicas.js';
import { ArgumentError, type Connection } from './connection.js';

/** Matches listed in the error for an ambiguous name. */
const MATCHES_SHOWN_MAX = 5;

/** Finds the one object that a user means. */
export async function resolve<K extends keyof Named>(
  { control, call }: Connection,
  kind: K,
  given: string,
): Promise<Named[K]> {
  if (given === '') throw new ArgumentError(`the id or name of a ${kind} must not be empty`);
  const { by, objects } = await findObjects(given, lookupsAt(control, call)[kind]);
  const [first] = objects;
  if (first === undefined) throw new SwarmError(Code.NOT_FOUND, `${kind} ${given} not found`);
  if (objects.length > 1) throw ambiguous(given, kind, objects, by === 'name');
  return first;
}

function ambiguous(
  given: string,
  kind: string,
  found: readonly { readonly id: string }[],
  isName: boolean,
): SwarmError {
  const ids = found.slice(0, MATCHES_SHOWN_MAX).map(({ id }) => id);
  const more = found.length > ids.length ? ', …' : '';
  const what = isName ? 'have that name' : 'have that id prefix';
  const message = `${kind} ${given} is ambiguous: ${found.length} ${kind}s ${what} (${ids.join(', ')}${more})`;
  return refusal(message);
}

/** Docker's name for the node that answers the request. */
const SELF = 'self';

/** Finds a node by id, hostname or id prefix, or the node of the manager that answers. */
export async function resolveNode(connection: Connection, given: string): Promise<Node> {
  return resolve(connection, 'node', given === SELF ? await ownNodeId(connection) : given);
}

async function ownNodeId({ operator, call }: Connection): Promise<string> {
  try {
    return (await operator.examine({ askMembers: false }, call)).self?.nodeId ?? SELF;
  } catch (error) {
    if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
    const remedy = 'a stock manager does not tell which node it is: write its name, as swarmctl node ls shows it';
    throw new SwarmError(Code.NOT_FOUND, `node ${SELF} not found: ${remedy}`, { cause: error });
  }
}

export function resolveService(connection: Connection, given: string): Promise<Service> {
  return resolve(connection, 'service', given);
}

/**
 * Finds a task by its place in a service, id or id prefix. A place is `web.2`, or `agent.HOSTNAME` for a global
 * service. If a service has only one place, its name is enough.
 * @param wanted which of the two to take while a new task stands by for the old one.
 */
export async function resolveTask(connection: Connection, given: string, wanted: 'old' | 'new' = 'old'): Promise<Task> {
  const tasks = await tasksInPlace(connection, given);
  const inPlace = currentOf(tasks.length > 0 ? tasks : await tasksOfOnlyPlace(connection, given), wanted);
  if (inPlace !== undefined) return inPlace;
  return resolve(connection, 'task', given).catch(async (error: unknown) => {
    if (!isSwarmError(error, Code.NOT_FOUND)) throw error;
    throw new SwarmError(Code.NOT_FOUND, error.message + (await taskHint(connection, given)));
  });
}

/**
 * Advice for a task that was not found. Users often leave out the slot or the stack, or do not know that a job's slots
 * start at 0.
 */
async function taskHint(connection: Connection, given: string): Promise<string> {
  const { services } = await connection.control.listServices({}, connection.call);
  const names = [given, given.replace(/\.[^.]*$/, '')];
  const meant =
    services.find((service) => names.includes(nameOf(service))) ??
    services.find((service) => names.some((name) => nameOf(service).endsWith(`_${name}`)));
  if (meant === undefined) return '';
  const { name, places } = await placesOf(connection, meant);
  const [place] = places.keys();
  if (place === undefined) return `: service ${name} has no tasks`;
  return `: write it like ${name}.${place}; swarmctl service ps ${name} lists the tasks`;
}

async function tasksOfOnlyPlace(connection: Connection, name: string): Promise<readonly Task[]> {
  const [service] = (await connection.control.listServices({ filters: { names: [name] } }, connection.call)).services;
  const [only, ...others] = service === undefined ? [] : (await placesOf(connection, service)).places.values();
  return only === undefined || others.length > 0 ? [] : only;
}

/** The tasks that are not being removed, by their slot or node. For a cron job, those of its last run. */
async function placesOf(
  { control, call }: Connection,
  given: Service,
): Promise<{ readonly name: string; readonly places: ReadonlyMap<string, readonly Task[]> }> {
  const runs = await control.listServices({ filters: { labels: { [CRON_OF_LABEL]: nameOf(given) } } }, call);
  const service = runs.services.toSorted((a, b) => createdMs(b) - createdMs(a))[0] ?? given;
  const { tasks } = await control.listTasks({ filters: { serviceIds: [service.id] } }, call);
  const kept = tasks.filter(({ desiredState }) => desiredState < TaskState.REMOVE);
  return {
    name: nameOf(service),
    places: new Map(replicasOf(service, kept).map((replica) => [replica.key, replica.tasks])),
  };
}

/** The tasks at a place of a service. The last dot separates service and place; ids have no dots. */
async function tasksInPlace({ control, call }: Connection, given: string): Promise<readonly Task[]> {
  const dot = given.lastIndexOf('.');
  if (dot <= 0) return [];
  const name = given.slice(0, dot);
  const place = given.slice(dot + 1);
  const [{ services }, { nodes }] = await Promise.all([
    control.listServices({ filters: { names: [name] } }, call),
    control.listNodes({ filters: { names: [place] } }, call),
  ]);
  if (services.length === 0) return [];
  const nodeIds = new Set([place, ...nodes.map(({ id }) => id)]);
  const { tasks } = await control.listTasks({ filters: { serviceIds: services.map(({ id }) => id) } }, call);
  // Slots of jobs start at 0, so slot 0 does not always mean a global service.
  const isThere = ({ slot, nodeId }: Task): boolean => `${slot}` === place || (slot === 0n && nodeIds.has(nodeId));
  return tasks.filter(isThere);
}

/** The current task among those of one slot. Completed tasks of a job's earlier runs do not count. */
function currentOf(tasks: readonly Task[], wanted: 'old' | 'new'): Task | undefined {
  const run = tasks.reduce((last, task) => Math.max(last, Number(jobRunOf(task))), 0);
  const inPlace = tasks.filter((task) => Number(jobRunOf(task)) === run).sort((a, b) => createdMs(b) - createdMs(a));
  // After a clock change, the newest timestamp may not belong to the current task.
  const runnable = inPlace.filter(isRunnable);
  return runnable.find((task) => isStandingBy(task) === (wanted === 'new')) ?? runnable[0] ?? inPlace[0];
}

/**
 * Finds a node, and prefers the ready one among namesakes. After a restore or a rejoin, a machine's former node has the
 * same name.
 */
export async function resolveReadyNode(connection: Connection, given: string): Promise<Node> {
  const { nodes } = await connection.control.listNodes({ filters: { names: [given] } }, connection.call);
  const [ready, ...others] = nodes.filter(({ status }) => status?.state === NodeStatus_State.READY);
  return ready !== undefined && others.length === 0 ? ready : resolveNode(connection, given);
}
