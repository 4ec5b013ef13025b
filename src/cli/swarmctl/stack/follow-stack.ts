import { PortConfig_Protocol, updateWait, type Service, type Task } from '../../../api/index.js';
import { Code, errorText, sleep, SwarmError } from '../../../base/index.js';
import { oneLine } from '../render/text.js';
import { detailsOf, patiently } from '../service/follow.js';
import { ProgressView } from '../service/progress-view.js';
import type { ServiceView } from '../service/progress.js';
import type { Session } from '../session.js';
import { hasEndedItself, judgeMember, stateOfAll, type MemberProgress } from './stack-progress.js';

const LOOK_PERIOD_MS = 500;

/** How long a stack must keep its state to count as settled or failed. Programs often crash just after their start. */
const STABLE_MS = 3_000;

const LOG_LINES = 20n;

/** The node of a failed task may be away. */
const LOG_TIMEOUT_MS = 20_000;

export interface FollowedStack {
  readonly stack: string;
  /** Of the deployed services. */
  readonly names: readonly string[];
  /** From {@link endedTasks}, before the deployment. */
  readonly earlier: ReadonlySet<string>;
  readonly timeoutMs: number | undefined;
}

/** Shows the progress of all services until they are as declared. If one fails, shows its log and throws the reason. */
export async function followStack(session: Session, followed: FollowedStack): Promise<void> {
  const { stack, names, earlier, timeoutMs = Infinity } = followed;
  const { clock, signal } = session;
  const view = new ProgressView(session.terminal);
  const ended = new Map<string, Task>();
  const startMs = clock.monotonicMs();
  let since = { state: 'working', atMs: startMs };
  try {
    for (;;) {
      const seen = await patiently(session, () => look(session, names));
      if (seen.length < names.length)
        throw new SwarmError(Code.NOT_FOUND, `a service of ${stack} was removed meanwhile`);
      for (const task of seen.flatMap(({ tasks }) => tasks)) {
        if (hasEndedItself(task) && !earlier.has(task.id)) ended.set(task.id, task);
      }
      const members = seen.map((one) => judgeMember(one, [...ended.values()]));
      await view.show(...members);
      const [state, nowMs] = [stateOfAll(members), clock.monotonicMs()];
      if (state !== since.state) since = { state, atMs: nowMs };
      const isStable = nowMs - since.atMs >= STABLE_MS;
      if (state === 'failed' && isStable) throw await failureOf(session, members, seen);
      if (state === 'settled' && isStable) {
        return await session.note(
          [`${stack} is deployed`, ...seen.flatMap(({ service }) => portLines(service))].join('\n'),
        );
      }
      if (state === 'working' && nowMs - startMs >= timeoutMs) throw timedOut(members);
      await sleep(clock, LOOK_PERIOD_MS, signal);
    }
  } finally {
    if (signal.aborted)
      await session.note(`swarmctl: stopped waiting; the swarm continues: see docker stack ps ${stack}`);
  }
}

/** Ids of the tasks of these services that have ended. */
export async function endedTasks(session: Session, names: readonly string[]): Promise<ReadonlySet<string>> {
  const seen = await patiently(session, () => look(session, names));
  return new Set(seen.flatMap(({ tasks }) => tasks.filter(hasEndedItself).map(({ id }) => id)));
}

async function look({ control, call }: Session, names: readonly string[]): Promise<readonly ServiceView[]> {
  const { services } = await control.listServices({ filters: { names: [...names] } }, call);
  if (services.length === 0) return [];
  const [{ tasks }, { nodes }] = await Promise.all([
    control.listTasks({ filters: { serviceIds: services.map(({ id }) => id) } }, call),
    control.listNodes({}, call),
  ]);
  return names
    .flatMap((name) => services.filter(({ spec }) => spec?.annotations?.name === name))
    .map((service) => ({ service, nodes, tasks: tasks.filter(({ serviceId }) => serviceId === service.id) }));
}

/** Names the cause rather than a service that only waited for it. */
async function failureOf(
  session: Session,
  members: readonly MemberProgress[],
  seen: readonly ServiceView[],
): Promise<SwarmError> {
  const failed = members.filter(({ state }) => state === 'failed');
  const causes = failed.filter(({ witness }) => witness !== undefined);
  for (const { name, witness } of causes) {
    const lines = await lastLines(session, witness?.id ?? '');
    if (lines.length > 0) await session.note([`last lines of ${name}:`, ...lines].join('\n  '));
  }
  for (const { service } of seen) {
    if (updateWait(service) !== undefined)
      await session.note(`${service.spec?.annotations?.name} keeps its old version`);
  }
  for (const { witness } of causes) await session.note(`more: swarmctl task why ${witness?.id}`);
  const reasons = (causes.length > 0 ? causes : failed).map((member) => {
    const error = member.witness?.status?.err ?? '';
    return `${member.name}: ${member.failure}${error === '' ? detailsOf(member) : ` (${error})`}`;
  });
  return new SwarmError(Code.ABORTED, `${reasons.join('; ')}; correct it and deploy again`);
}

async function lastLines({ logs, signal }: Session, taskId: string): Promise<readonly string[]> {
  const request = { selector: { taskIds: [taskId] }, options: { follow: false, tail: -LOG_LINES - 1n } };
  const lines: string[] = [];
  try {
    for await (const { messages } of logs.subscribeLogs(request, { signal, timeoutMs: LOG_TIMEOUT_MS })) {
      lines.push(...messages.map(({ data }) => Buffer.from(data).toString()));
    }
  } catch (error) {
    lines.push(`(cannot read the log: ${errorText(error)})`);
  }
  return lines.map(oneLine);
}

function timedOut(members: readonly MemberProgress[]): SwarmError {
  const open = members.filter(({ state }) => state !== 'settled');
  const texts = open.map((member) => `${member.name}: ${member.headline}${detailsOf(member)}`);
  return new SwarmError(Code.DEADLINE_EXCEEDED, `gave up waiting, and the swarm continues: ${texts.join('; ')}`);
}

function portLines({ spec, endpoint }: Service): readonly string[] {
  return (endpoint?.ports ?? [])
    .filter(({ publishedPort }) => publishedPort !== 0)
    .map(
      ({ publishedPort, targetPort, protocol }) =>
        `  port ${publishedPort}/${PortConfig_Protocol[protocol].toLowerCase()} -> ${spec?.annotations?.name}:${targetPort}`,
    );
}
