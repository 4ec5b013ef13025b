import type { ComposeProjects, PlainContainerState } from '../../../agent/exec/index.js';
import { ContainerTrouble, type SavedProject_Container } from '../../../api/index.js';
import { MINUTE_MS, pollUntil, type Clock } from '../../../base/index.js';
import { TROUBLE_PHRASES, UP_MS } from '../model/container-trouble.js';

const { UNHEALTHY, RESTARTING } = ContainerTrouble;

/**
 * How long the containers are watched at most. An application may restart a few times until its database answers, and a
 * health check needs time too.
 */
const WATCH_MS = MINUTE_MS;
const POLL_MS = 500;

interface WatchDeps {
  readonly projects: Pick<ComposeProjects, 'stateOf'>;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** The current run of a container, and when it was first seen. */
interface Run {
  readonly startedAt: string;
  readonly sinceMs: number;
}

/**
 * Watches containers that have just been started, until all those that have not exited are up at the same time, or
 * until the time limit. Returns a text about what is wrong for each container that is not up, by the container's name.
 * The trouble that a container had before the takeover does not count.
 */
export async function watchStartedContainers(
  containers: readonly Pick<SavedProject_Container, 'id' | 'name' | 'trouble'>[],
  { projects, clock, signal }: WatchDeps,
): Promise<Record<string, string>> {
  const runs = new Map<string, Run>();
  const failing = new Map<string, string>();
  const poll = async (): Promise<true | undefined> => {
    let isSettled = true;
    failing.clear();
    for (const { id, name, trouble } of containers) {
      const state = await projects.stateOf(id, signal);
      const startedAt = state?.startedAt ?? '';
      const earlier = runs.get(id);
      const run = earlier?.startedAt === startedAt ? earlier : { startedAt, sinceMs: clock.monotonicMs() };
      runs.set(id, run);
      const fault = faultOf(state, clock.monotonicMs() - run.sinceMs, trouble);
      if (fault === undefined) continue;
      failing.set(name, fault);
      const mayRecover = startedAt !== '';
      if (mayRecover) isSettled = false;
    }
    return isSettled || undefined;
  };
  await pollUntil(poll, { clock, signal, periodMs: POLL_MS, timeoutMs: WATCH_MS });
  return Object.fromEntries(failing);
}

function faultOf(
  state: PlainContainerState | undefined,
  runningMs: number,
  before: ContainerTrouble,
): string | undefined {
  if (state === undefined) return 'was removed';
  if (before === RESTARTING) return undefined;
  if (state.startedAt === '') return state.exitCode ? `has exited with code ${state.exitCode}` : 'has exited';
  if (state.isRestarting === true || runningMs < UP_MS) return TROUBLE_PHRASES[RESTARTING];
  if (before === UNHEALTHY) return undefined;
  if (state.isUnhealthy === true) return TROUBLE_PHRASES[UNHEALTHY];
  return state.isStarting ? 'has not passed its health check yet' : undefined;
}
