import { NEVER, within } from '../../../../base/index.js';
import { isOurSocket } from './engine-settings.js';
import type { Host } from './host.js';
import { API_SOCKET } from './units.js';

/** A restart includes the container's grace period. */
const CALL_TIMEOUT_MS = 120_000;

export interface RunningContainer {
  readonly name: string;
  /** The service, if the container is a task. */
  readonly service: string | undefined;
  /** Whether it has mounted a Docker socket that was replaced since. A bind mount keeps the old file. */
  readonly isCutOff: boolean;
}

interface Listed {
  readonly Id: string;
  readonly Names: readonly string[];
  readonly State: string;
  readonly Labels: Readonly<Record<string, string>> | null;
  readonly Mounts: readonly { readonly Source?: string }[] | null;
}

/** Lists the running containers, the oldest first. */
export async function runningContainers(socket: string, host: Host): Promise<readonly RunningContainer[]> {
  const get = <T>(path: string): Promise<T> =>
    within(host.clock, CALL_TIMEOUT_MS, NEVER, (signal) => host.ask<T>(socket, { method: 'GET', path }, signal));
  const isCutOff = async ({ Id, Mounts }: Listed): Promise<boolean> => {
    if (Mounts?.some(({ Source = '' }) => isOurSocket(Source)) !== true) return false;
    const { State } = await get<{ readonly State: { readonly Pid: number } }>(`/containers/${Id}/json`);
    return /\/(docker|engine)\.sock\/\/deleted /.test(host.read(`/proc/${State.Pid}/mountinfo`) ?? '');
  };
  const running = (await get<readonly Listed[]>('/containers/json')).filter(({ State }) => State === 'running');
  return Promise.all(
    running.toReversed().map(async (one) => ({
      // Links add names with a second slash.
      name: one.Names.find((name) => name.lastIndexOf('/') === 0)?.slice(1) ?? one.Id,
      service: one.Labels?.['com.docker.swarm.service.name'],
      isCutOff: await isCutOff(one).catch(() => false),
    })),
  );
}

/** Starts the containers that ran before, and reports those that have lost the Docker socket. */
export async function restoreContainers(
  before: readonly RunningContainer[],
  { startsStopped, restartsCutOff }: { readonly startsStopped: boolean; readonly restartsCutOff: boolean },
  host: Host,
): Promise<void> {
  const running = new Map((await runningContainers(API_SOCKET, host)).map((one) => [one.name, one]));
  for (const { name, isCutOff } of before.filter(({ service }) => service === undefined)) {
    const now = running.get(name);
    if (startsStopped && now === undefined) await startContainer('start', name, host);
    else if (restartsCutOff && now?.isCutOff === true && !isCutOff) {
      await startContainer('restart', name, host);
      running.delete(name);
    }
  }
  for (const { name, service, isCutOff } of running.values()) {
    if (isCutOff) host.report({ kind: 'container cut off', name, isTask: service !== undefined });
  }
}

async function startContainer(verb: 'start' | 'restart', name: string, host: Host): Promise<void> {
  host.report({ kind: 'container', verb, name });
  const request = { method: 'POST', path: `/containers/${name}/${verb}` } as const;
  await within(host.clock, CALL_TIMEOUT_MS, NEVER, (signal) => host.ask(API_SOCKET, request, signal)).catch(
    (error: unknown) => host.report({ kind: 'container failed', name, error }),
  );
}
