// Keeps services between two sizes by their processor use. A service asks for that with two labels:
//
//   docker service update --reserve-cpu 0.5 \
//     --label-add autoscaler.replicas=2-10 --label-add autoscaler.cpu=70 web
//
// 70 is the wanted use of each task, in percent of its reservation, or else of its limit. In a Compose file, the labels
// go under deploy.labels. Copy this file into a project that has swarmkit-ts installed, and run it on a manager:
//
//   docker service create --name autoscaler --constraint node.role==manager \
//     --mount type=bind,src=/opt/autoscaler,dst=/opt/autoscaler --mount type=bind,src=/run,dst=/host/run \
//     node:24 node /opt/autoscaler/autoscaler.ts /host/run/swarmd.sock
//
// With the process executor, leave out the mounts and the socket.
//
// A deployment with another number, or one by docker stack deploy, does stop tasks. The autoscaler returns to the higher
// number 30 s after it has ended, and then shrinks the service only as the load allows. A higher number
// holds at once, and 0 stops the service until somebody sets more. It stores nothing, so after its own restart
// it goes by the load alone. Each of its changes is an update, so that is what `docker service rollback` undoes.
import { ClientError, connect, type Client, type Leader, type Service, type Task } from 'swarmkit-ts/client';

const RANGE_LABEL = 'autoscaler.replicas';
const CPU_LABEL = 'autoscaler.cpu';

/** Nodes report every 5 s while somebody asks. */
const PERIOD_MS = 5_000;
const READING_AGE_MS_MAX = 20_000;
/** How long the load must ask for more tasks, or for fewer. With one pause for both, the number would swing. */
const UP_AFTER_MS = 30_000;
const DOWN_AFTER_MS = 5 * 60_000;
/** Programs are busy while they start, which says nothing about the load. */
const WARM_UP_MS = 60_000;
/** Nothing changes while the use is this close to the target. */
const TOLERANCE = 0.1;

interface Rule {
  readonly min: number;
  readonly max: number;
  /** The reservation or the limit of a task, and the part of it that a task should use. */
  readonly fullNanoCpus: number;
  readonly targetNanoCpus: number;
}

interface Advice {
  readonly replicas: number;
  readonly why: string;
}

/** What the autoscaler remembers of a service. */
interface Memory {
  specVersion: number | undefined;
  replicas: number;
  /** The number from before somebody else lowered it. */
  lowered: number;
  /** The numbers that the load has asked for since the last change or pause. */
  wishes: { readonly atMs: number; readonly replicas: number }[];
  said: string;
  seenMs: number;
}

/** Runs until the client is closed. Of several copies, one acts. */
export function autoscale(swarm: Client, log: (line: string) => void): Promise<never> {
  const memories = new Map<string, Memory>();
  const look = async (service: Service, { client }: Leader): Promise<void> => {
    const memory = remember(memories, service, swarm.clock.monotonicMs());
    const line = await scale(swarm, client, service, memory).catch(messageOf);
    if (line !== memory.said) log(`${service.spec.name}: ${line}`);
    memory.said = line;
  };
  const filter = { labels: { [RANGE_LABEL]: '' } };
  return swarm.control('service', look, { name: 'autoscaler', filter, periodMs: PERIOD_MS, ttlMs: 3 * PERIOD_MS });
}

/** The processor use of each task that has a fresh reading, by its id. */
async function readUse(swarm: Client): Promise<Map<string, number>> {
  const fresh = (await swarm.usage()).filter(({ ageMs = Infinity }) => ageMs <= READING_AGE_MS_MAX);
  return new Map(fresh.flatMap(({ tasks }) => tasks.map(({ taskId, nanoCpus }) => [taskId, nanoCpus])));
}

function remember(memories: Map<string, Memory>, { id, spec, specVersion }: Service, seenMs: number): Memory {
  // Such a service is gone, or another copy has looked after it.
  for (const [other, old] of memories) if (seenMs - old.seenMs > READING_AGE_MS_MAX) memories.delete(other);
  const replicas = spec.replicated?.replicas ?? 0;
  const memory = memories.get(id) ?? { specVersion, replicas, lowered: 0, wishes: [], said: '', seenMs };
  if (specVersion !== memory.specVersion) {
    memory.lowered = replicas === 0 ? 0 : Math.max(memory.lowered, memory.replicas);
    Object.assign(memory, { specVersion, replicas, wishes: [] });
  }
  memories.set(id, Object.assign(memory, { seenMs }));
  return memory;
}

/** Looks at one service, and changes its size if the time has come. Returns what there is to say about it. */
async function scale(swarm: Client, fenced: Leader['client'], service: Service, memory: Memory): Promise<string> {
  const readings = await readUse(swarm);
  const { replicas } = memory;
  const rule = ruleOf(service);
  if (typeof rule === 'string') return `is not scaled: ${rule}`;
  if (replicas === 0) return 'rests, because somebody has set it to 0';
  if (isUpdating(service)) return 'rests until its update has ended';

  const tasks = await swarm.tasks.list({ service: service.id, desiredState: 'running' });
  const wish = wishOf(replicas, rule, tasks, warmReadings(tasks, readings, swarm.clock.nowMs()));
  const next = decide(memory, rule, wish, swarm.clock.monotonicMs());
  if (next.replicas === replicas) return `stays at ${replicas}: ${next.why}`;
  if (await isBeingDeployed(swarm, service)) return 'rests until the deployment of its stack has ended';

  let isOutdated = false;
  const { specVersion } = await fenced.services.update(service.id, (spec, current) => {
    isOutdated = current.specVersion !== service.specVersion;
    if (!isOutdated) spec.replicated = { replicas: next.replicas };
  });
  if (isOutdated) return 'rests, because somebody has just changed it';
  Object.assign(memory, { specVersion, replicas: next.replicas, lowered: 0, wishes: [] });
  return `${replicas} -> ${next.replicas}: ${next.why}`;
}

/** The rule in the labels, or what is wrong with them. */
function ruleOf({ spec }: Service): Rule | string {
  const [min = 0, max = 0] =
    /^(\d+)-(\d+)$/
      .exec(spec.labels[RANGE_LABEL] ?? '')
      ?.slice(1)
      .map(Number) ?? [];
  const percent = Number(spec.labels[CPU_LABEL]);
  const { reservations, limits } = spec.task.resources ?? {};
  const fullNanoCpus = reservations?.nanoCpus || limits?.nanoCpus;
  if (spec.replicated === undefined) return 'only a replicated service has a number of tasks to set';
  if (min < 1 || min > max) return `${RANGE_LABEL} must be a range from 1 or more, such as 2-10`;
  if (!Number.isFinite(percent) || percent <= 0) return `${CPU_LABEL} must be a percentage, such as 70`;
  if (!fullNanoCpus) return 'give it a reservation or a limit of processors, of which the percentage is taken';
  return { min, max, fullNanoCpus, targetNanoCpus: (fullNanoCpus * percent) / 100 };
}

function isUpdating({ updateStatus }: Service): boolean {
  return ['updating', 'paused', 'rollback-started', 'rollback-paused'].includes(updateStatus?.state ?? '');
}

/** A change of one of its services would make a deployment of `swarmctl stack deploy` fail as overtaken. */
async function isBeingDeployed(swarm: Client, { spec }: Service): Promise<boolean> {
  const stack = spec.labels['com.docker.stack.namespace'];
  if (stack === undefined) return false;
  const last = await swarm.follow(stack, { timeoutMs: 0 }).catch((error: unknown) => {
    if (!(error instanceof ClientError) || (error.deployment === undefined && error.code !== 'not-found')) throw error;
    return error.deployment;
  });
  return last?.state === 'running';
}

function warmReadings(tasks: readonly Task[], readings: Map<string, number>, nowMs: number): number[] {
  return tasks
    .filter(({ status }) => status.state === 'running' && nowMs - (status.timestamp?.getTime() ?? 0) >= WARM_UP_MS)
    .flatMap(({ id }) => readings.get(id) ?? []);
}

/** The number of tasks that would use what they should. A task without a reading never argues for a change. */
function wishOf(replicas: number, rule: Rule, tasks: readonly Task[], known: readonly number[]): Advice {
  const unknown = Math.max(0, replicas - known.length);
  if (unknown >= replicas / 2) return { replicas, why: 'half of its tasks or more are new, or have no reading' };
  const used = known.reduce((sum, nanoCpus) => sum + nanoCpus, 0);
  const ifIdle = used / rule.targetNanoCpus;
  const ifBusy = (used + unknown * Math.max(rule.fullNanoCpus, rule.targetNanoCpus)) / rule.targetNanoCpus;
  if (ifIdle > replicas * (1 + TOLERANCE)) {
    if (tasks.some(({ status }) => status.state === 'pending')) return { replicas, why: 'tasks find no node' };
    return { replicas: Math.ceil(ifIdle), why: 'its use is above the target' };
  }
  if (ifBusy < replicas * (1 - TOLERANCE)) return { replicas: Math.ceil(ifBusy), why: 'its use is below the target' };
  return { replicas, why: 'its use is near the target' };
}

/** Notes the wish, and follows it only as far as all wishes of the last 30 s, or of the last five minutes, have gone. */
function decide(memory: Memory, { min, max }: Rule, wish: Advice, nowMs: number): Advice {
  const { replicas, lowered } = memory;
  // After a pause or an error, the old wishes say nothing about the time between.
  const isContinuous = nowMs - (memory.wishes.at(-1)?.atMs ?? nowMs) <= READING_AGE_MS_MAX;
  const recent = memory.wishes.filter(({ atMs }) => isContinuous && nowMs - atMs <= DOWN_AFTER_MS + READING_AGE_MS_MAX);
  const wishes = (memory.wishes = [...recent, { atMs: nowMs, replicas: wish.replicas }]);
  const ofLast = (ms: number): number[] => {
    const from = wishes.findLastIndex(({ atMs }) => nowMs - atMs >= ms);
    return from < 0 ? [replicas] : wishes.slice(from).map((one) => one.replicas);
  };
  const inRange = (count: number): number => Math.min(max, Math.max(min, count));

  if (nowMs - (wishes[0]?.atMs ?? nowMs) < UP_AFTER_MS) return { replicas, why: wish.why };
  const corrected = inRange(Math.max(replicas, lowered));
  if (corrected !== replicas) {
    return { replicas: corrected, why: lowered > replicas ? 'somebody had set it back' : 'it was outside its range' };
  }
  memory.lowered = 0;
  const up = Math.min(2 * replicas, ...ofLast(UP_AFTER_MS));
  const down = Math.max(Math.ceil(replicas / 2), ...ofLast(DOWN_AFTER_MS));
  return { replicas: inRange(up > replicas ? up : Math.min(replicas, down)), why: wish.why };
}

function messageOf(error: unknown): string {
  if (error instanceof ClientError) return error.message;
  throw error;
}

if (import.meta.main) {
  const stop = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM']) process.once(name, () => stop.abort());
  try {
    await using swarm = await connect({ socket: process.argv[2], signal: stop.signal });
    console.log('autoscaler: started');
    await autoscale(swarm, console.log);
  } catch (error) {
    if (!stop.signal.aborted) {
      console.error(`autoscaler: ${messageOf(error)}`);
      process.exitCode = 1;
    }
  }
}
