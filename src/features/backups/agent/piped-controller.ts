import type { Controller, VolumeChanges, WatchRequest } from '../../../agent/exec/index.js';
import {
  containerOfSpec,
  create,
  Mount_Type,
  MountSchema,
  taskName,
  taskState,
  TaskState,
  type BackupPause,
  type ConfigReference,
  type SecretReference,
  type Task,
} from '../../../api/index.js';
import {
  backOffMs,
  canceled,
  Code,
  errorText,
  isSwarmError,
  orAborted,
  reportBug,
  sleep,
  type FeatureLog,
} from '../../../base/index.js';
import { localVolumesOf } from '../../data/model/index.js';
import { PARTIAL_SUFFIX } from '../model/backup-failures.js';
import {
  CAN_PAUSE_VARIABLE,
  CHANGES_ROOT,
  HAS_PARTNERS_VARIABLE,
  PIPE_VARIABLE,
  pipeIn,
  SCRATCH_FILES,
  SERVED_VARIABLE,
} from '../model/pipe.js';
import { servePause } from './pause-service.js';
import { servePipe, type LocalTask } from './pipe-service.js';
import { ScratchServer, type ScratchDeps } from './scratch-server.js';
import type { SharedPauses } from './shared-pauses.js';

const BACK_OFF = { baseMs: 0, factorMs: 500, maxMs: 10_000 };

export interface PipeDeps extends ScratchDeps {
  /** All tasks of this node. */
  readonly tasks: () => readonly LocalTask[];
  readonly changes: VolumeChanges | undefined;
  readonly pauses: SharedPauses;
  readonly log: FeatureLog;
}

/**
 * Creates the controller for any task. If the task has a pipe, the controller also serves the pipe while the task runs:
 * it pauses containers, runs a dump, or starts a scratch server.
 */
export function withBackupPipe(task: Task, deps: PipeDeps): Controller {
  const pipe = pipeIn(task.spec);
  if (pipe === undefined) return deps.controllerOf(task);
  const { changes, log } = deps;
  const partners = pipe.pause?.partners ?? [];
  const request = changes && pipe.pause && watchRequest(task, pipe.pause);
  const job = deps.controllerOf(taskForRestic(task, request, partners.length > 0));
  const scratch = pipe.server.case === 'scratch' ? new ScratchServer(task, pipe, deps) : undefined;
  // The pipe has an abort signal of its own, because the task manager interrupts `wait` whenever the task changes, and
  // a dump must continue then.
  const life = new AbortController();
  let serving: Promise<void> | undefined;
  const stop = async (signal: AbortSignal): Promise<void> => {
    life.abort(canceled('the pipe of a backup job'));
    await orAborted(Promise.resolve(serving), signal);
    await scratch?.remove(signal);
  };
  const serve = async (signal: AbortSignal): Promise<void> => {
    if (changes && request) await servePause({ ...deps, job, changes, request, taskId: task.id, partners }, signal);
    if (pipe.server.case === undefined) return;
    await servePipe({ job, taskId: task.id, pipe, scratch, serving: (id) => serverFor(task, id, deps) }, signal);
  };
  // Frees the scratch space with the copies of changed files. The stopped container keeps that space, and a script that
  // was killed has not emptied it.
  const clear = async (signal: AbortSignal): Promise<void> => {
    await (request && changes?.clear(request.scratch, signal))?.catch((error: unknown) => {
      log.warn({ 'task.id': task.id, error: errorText(error) }, "cannot free a backup's scratch space");
    });
  };
  return {
    ...optionalParts(job),
    update: (changed, signal) => job.update(changed, signal),
    prepare: (signal) => job.prepare(signal),
    start: (signal, report) => job.start(signal, report),
    wait: async (signal) => {
      serving ??= serveWithRetries(serve, task.id, deps, life.signal);
      try {
        await job.wait(signal);
      } catch (error) {
        if (!signal.aborted && !isSwarmError(error, Code.UNAVAILABLE)) await stop(signal).then(() => clear(signal));
        throw error;
      }
      await stop(signal);
      await clear(signal);
    },
    shutdown: (signal) =>
      stop(signal)
        .then(() => job.shutdown(signal))
        .then(() => clear(signal)),
    terminate: (signal) => stop(signal).then(() => job.terminate(signal)),
    remove: (signal) => stop(signal).then(() => job.remove(signal)),
    close: async () => {
      life.abort(canceled('the controller'));
      await serving;
      await job.close();
    },
  };
}

function watchRequest(task: Task, { volume, path, limitMs }: BackupPause): WatchRequest {
  const scratch = { taskName: taskName(task), target: CHANGES_ROOT + path };
  return { volume, scratch, limitMs, skippedSuffix: PARTIAL_SUFFIX };
}

/** Calls `serve` until it succeeds, with growing delays. */
async function serveWithRetries(
  serve: (signal: AbortSignal) => Promise<void>,
  taskId: string,
  { clock, log }: PipeDeps,
  signal: AbortSignal,
): Promise<void> {
  for (let failures = 1; !signal.aborted; failures++) {
    try {
      return await serve(signal);
    } catch (error) {
      reportBug(log, error);
      log.debug({ 'task.id': taskId, error: errorText(error) }, 'cannot serve a backup job, will retry');
      await sleep(clock, backOffMs(failures, BACK_OFF), signal).catch(() => undefined);
    }
  }
}

/** The running task of the service that mounts the job's volume. Each replica may have a volume of its own. */
function serverFor(job: Task, serviceId: string, { tasks }: PipeDeps): LocalTask | undefined {
  const local = localVolumesOf(job);
  const running = tasks().filter(({ task }) => task.serviceId === serviceId && taskState(task) === TaskState.RUNNING);
  const hasVolume = (task: Task): boolean => localVolumesOf(task).some((volume) => local.includes(volume));
  return running.find(({ task }) => local.length === 0 || hasVolume(task));
}

/**
 * The task from which restic's container is created. It gets variables that say what the node will do, and the scratch
 * space. It loses the encoded pipe and the scratch server's secrets and configs, which belong to the database.
 */
function taskForRestic(task: Task, request: WatchRequest | undefined, hasPartners: boolean): Task {
  const container = containerOfSpec(task.spec);
  if (task.spec === undefined || container === undefined) return task;
  const isOwn = ({ target }: SecretReference | ConfigReference): boolean =>
    target.case !== 'file' || !target.value.name.startsWith(SCRATCH_FILES);
  const scratch =
    request &&
    create(MountSchema, { type: Mount_Type.VOLUME, target: request.scratch.target, volumeOptions: { nocopy: true } });
  const value = {
    ...container,
    env: [
      ...container.env.filter((entry) => !entry.startsWith(`${PIPE_VARIABLE}=`)),
      `${SERVED_VARIABLE}=yes`,
      ...(request ? [`${CAN_PAUSE_VARIABLE}=yes`] : []),
      ...(request && hasPartners ? [`${HAS_PARTNERS_VARIABLE}=yes`] : []),
    ],
    mounts: scratch ? [...container.mounts, scratch] : container.mounts,
    secrets: container.secrets.filter(isOwn),
    configs: container.configs.filter(isOwn),
  };
  return { ...task, spec: { ...task.spec, runtime: { case: 'container', value } } };
}

/** The optional methods of a controller, bound to it. */
function optionalParts(controller: Controller): Partial<Controller> {
  const names = ['hasEndedByItself', 'keepStopped', 'containerStatus', 'portStatus', 'logs', 'access'] as const;
  return Object.fromEntries(names.map((name) => [name, controller[name]?.bind(controller)]));
}
