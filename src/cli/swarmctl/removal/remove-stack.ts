import { isOnNode, NAMESPACE_LABEL, stackOf, type Annotations, type Service, type Task } from '../../../api/index.js';
import { Code, isSwarmError, shellWord, sleep, SwarmError } from '../../../base/index.js';
import { CRON_OF_LABEL, oneOffOf } from '../../../features/automation/model/index.js';
import { patiently } from '../../../features/connection.js';
import { nodeTrouble } from '../../../features/data/model/index.js';
import { forEach } from '../each.js';
import { shownNodeName } from '../names.js';
import { oneLine } from '../render/text.js';
import type { Session } from '../session.js';
import { keptVolumes } from './kept-volumes.js';

const LOOK_PERIOD_MS = 250;

/** A wait that takes longer gets a note. */
const SLOW_END_MS = 2_000;

interface Removal {
  readonly kind: 'service' | 'secret' | 'config' | 'network';
  readonly id: string;
  readonly remove: () => Promise<unknown>;
}

/** By what the user reads, such as `secret shop_db`. */
type Removals = ReadonlyMap<string, Removal>;

/**
 * Removes what `docker stack rm` does, and waits until the tasks have ended. Each step reads what is left, so the
 * command can be repeated after an interrupt.
 */
export async function removeStack(session: Session, stack: string, timeoutMs: number | undefined): Promise<void> {
  const { control, call } = session;
  const { services: all } = await control.listServices({}, call);
  const services = all.filter(({ spec }) => stackOf(spec) === stack);
  const others = all.filter(({ spec }) => !isOfStack(stack, spec?.annotations, all));
  const readTasks = async (): Promise<readonly Task[]> => {
    const { tasks } = await patiently(session, () => control.listTasks({}, call));
    return tasks.filter((task) => isOfStack(stack, task.serviceAnnotations, all));
  };
  const [tasks, rest] = await Promise.all([readTasks(), otherRemovals(session, stack)]);
  const volumes = await keptVolumes(session, { stack, services, tasks, others });
  if (services.length + rest.size === 0 && !tasks.some(isOnNode)) {
    await session.note(`stack ${stack} has nothing to remove`);
  }
  // An older leader does not remove one-off commands with their service.
  const commands = all.filter((job) => oneOffOf(job.spec?.annotations) !== undefined && !others.includes(job));
  const first = serviceRemovals(session, [...commands, ...services]);
  await checkRights(session, stack, [...first.values(), ...rest.values()]);
  try {
    await perform(session, first);
    await untilEnded(session, readTasks, timeoutMs);
    await perform(session, rest);
  } catch (error) {
    const again = `${session.command} stack rm ${stack}`;
    await session.note(`swarmctl: stack ${stack} is not removed yet: to go on, correct any refusal, and run ${again}`);
    throw error;
  } finally {
    for (const line of volumes) await session.print(oneLine(line));
  }
}

/** Runs of cron jobs and one-off commands belong where their service does, or by their name if that is gone. */
export function isOfStack(stack: string, annotations: Annotations | undefined, services: readonly Service[]): boolean {
  const own = stackOf({ annotations });
  const parent = annotations?.labels[CRON_OF_LABEL] ?? oneOffOf(annotations);
  if (own !== undefined || parent === undefined) return own === stack;
  const service = services.find(({ spec }) => spec?.annotations?.name === parent);
  return service === undefined ? parent.startsWith(`${stack}_`) : stackOf(service.spec) === stack;
}

/** Throws unless the user may make all the removals. An older manager cannot tell, and refuses them one by one. */
async function checkRights(session: Session, stack: string, removals: readonly Removal[]): Promise<void> {
  if (removals.length === 0) return;
  const idsOf = (wanted: Removal['kind']): string[] => removals.flatMap(({ kind, id }) => (kind === wanted ? id : []));
  const request = {
    serviceIds: idsOf('service'),
    secretIds: idsOf('secret'),
    configIds: idsOf('config'),
    networkIds: idsOf('network'),
  };
  await session.userAccess.checkRemoval(request, session.call).catch((error: unknown) => {
    if (isSwarmError(error, Code.UNIMPLEMENTED)) return;
    if (!isSwarmError(error, Code.PERMISSION_DENIED)) throw error;
    const remedy = `an admin can run: swarmctl stack rm ${shellWord(stack)}`;
    throw new SwarmError(error.code, `nothing was removed; ${remedy}. ${error.message}`);
  });
}

function serviceRemovals({ control, call }: Session, services: readonly Service[]): Removals {
  return new Map(removalsOf('service', services, (serviceId) => control.removeService({ serviceId }, call)));
}

async function otherRemovals({ control, call }: Session, stack: string): Promise<Removals> {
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

function perform(session: Session, removals: Removals): Promise<void> {
  return forEach(session, [...removals.keys()], async (what) => {
    try {
      await removals.get(what)?.remove();
    } catch (error) {
      if (!isSwarmError(error) || session.signal.aborted) throw error;
      if (error.code !== Code.NOT_FOUND) throw new SwarmError(error.code, `${what} stays: ${error.message}`);
    }
    await session.print(`removed ${what}`);
  });
}

/** A node that is down cannot report an end. It stops its tasks when it is back. */
async function untilEnded(
  session: Session,
  readTasks: () => Promise<readonly Task[]>,
  timeoutMs: number | undefined,
): Promise<void> {
  const { control, call, clock, signal } = session;
  const startMs = clock.monotonicMs();
  for (let isTold = false; ; await sleep(clock, LOOK_PERIOD_MS, signal)) {
    const lookedMs = clock.monotonicMs();
    const left = (await readTasks()).filter(isOnNode);
    if (left.length === 0) return;
    const { nodes } = await patiently(session, () => control.listNodes({}, call));
    const hosts = nodes.filter(({ id }) => left.some(({ nodeId }) => nodeId === id));
    const stopping = left.filter(({ nodeId }) =>
      hosts.some((node) => node.id === nodeId && nodeTrouble(node) !== 'down'),
    );
    if (stopping.length === 0) {
      for (const name of hosts.map(shownNodeName).map(oneLine)) {
        await session.note(`swarmctl: warning: node ${name} is down, and may run tasks of the stack until it is back`);
      }
      return;
    }
    const names = [...new Set(stopping.map(({ serviceAnnotations }) => serviceAnnotations?.name ?? ''))]
      .sort()
      .join(', ');
    if (timeoutMs !== undefined && lookedMs - startMs >= timeoutMs) {
      throw new SwarmError(Code.DEADLINE_EXCEEDED, `gave up waiting: tasks of ${names} are still stopping`);
    }
    if (isTold || lookedMs - startMs < SLOW_END_MS) continue;
    await session.note(`waiting until the tasks of ${names} have stopped`);
    isTold = true;
  }
}
