import {
  create,
  EndpointSpecSchema,
  isOwnLabel,
  JobStatusSchema,
  nameOf,
  NAMESPACE_LABEL,
  RestartPolicy_RestartCondition,
  RestartPolicySchema,
  ServiceSchema,
  TaskSpecSchema,
  timestampFromMs,
  VersionSchema,
  withLabels,
  type Service,
  type ServiceSpec,
  type TaskSpec,
} from '../../../api/index.js';
import { Code, newId, SwarmError } from '../../../base/index.js';
import { CRON_OF_LABEL, DEFAULT_BACKUP_LABEL } from '../../../specs/labels.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { DATA_LABEL } from '../../data/model/index.js';
import { madeByItself } from '../../automation/model/index.js';
import { CRON_TIME_LABEL } from '../model/labels.js';
import type { CronDeps } from './cron-hooks.js';

/** How often a run retries a failed task, unless the service specifies something else. */
const ATTEMPTS = 3n;

/** Suffixes for the names of runs that users start within the same minute. */
const LETTERS = 'abcdefghijklmnopqrstuvwxyz'.split('');

const BY_HAND = 'by hand';

/** Those of our labels that a run gets from its job. */
const INHERITED = [DATA_LABEL, DEFAULT_BACKUP_LABEL];

/** A run to start. */
export interface NewRun {
  readonly service: Service;
  readonly tasks: number;
  /** The scheduled time; undefined if a user wants the run now. */
  readonly timeMs: number | undefined;
  readonly nowMs: number;
}

/** Creates the job for a run. Undefined if the time has already had its run. */
export function newRun(tx: ReadTransaction, { random, hooks }: CronDeps, wanted: NewRun): Service | undefined {
  const { service, timeMs, nowMs } = wanted;
  const name = nameOf(service);
  const isFree = (run: string): boolean => tx.find('service', by.name(run)).length === 0;
  const runName =
    timeMs === undefined
      ? LETTERS.map((letter) => `${timedName(name, nowMs)}${letter}`).find(isFree)
      : [timedName(name, timeMs)].find(isFree);
  if (runName === undefined) {
    if (timeMs !== undefined) return undefined;
    const text = `service ${name}: ${LETTERS.length} runs were started in this minute: try again in the next one`;
    throw new SwarmError(Code.RESOURCE_EXHAUSTED, text);
  }
  const run = create(ServiceSchema, {
    id: newId(random),
    spec: runSpec(runName, wanted, hooks.taskOfRun(tx, service, nowMs)),
    specVersion: {},
    jobStatus: create(JobStatusSchema, {
      jobIteration: create(VersionSchema),
      lastExecution: timestampFromMs(nowMs),
    }),
  });
  const reason =
    timeMs === undefined
      ? `somebody started a run of ${name}`
      : `it was time for ${name}: ${new Date(timeMs).toISOString()}`;
  return madeByItself(run, { kind: 'other', isExempt: false, reason });
}

/** `backup-20261220-0300`, in UTC, so that no two times have the same name. */
export function timedName(name: string, atMs: number): string {
  const [date = '', time = ''] = new Date(atMs).toISOString().split('T');
  return `${name}-${date.replaceAll('-', '')}-${time.slice(0, 5).replace(':', '')}`;
}

function runSpec(
  runName: string,
  { service, tasks, timeMs }: NewRun,
  task: TaskSpec | undefined,
): ServiceSpec | undefined {
  const { spec } = service;
  if (spec === undefined) return undefined;
  const name = spec.annotations?.name ?? '';
  const { update: _, rollback: __, ...kept } = spec;
  const own = Object.keys(spec.annotations?.labels ?? {}).filter(
    (label) => isOwnLabel(label) && !INHERITED.includes(label),
  );
  const time = timeMs === undefined ? BY_HAND : new Date(timeMs).toISOString();
  const labelled = withLabels(kept, {
    ...Object.fromEntries(own.map((label) => [label, undefined])),
    // Otherwise, `docker stack deploy --prune` and `docker stack rm` would treat the run as a service of the stack's
    // file.
    [NAMESPACE_LABEL]: undefined,
    [CRON_OF_LABEL]: name,
    [CRON_TIME_LABEL]: time,
  });
  return {
    ...labelled,
    annotations: labelled.annotations && { ...labelled.annotations, name: runName },
    task: withAttempts(task ?? create(TaskSpecSchema)),
    endpoint: { ...(spec.endpoint ?? create(EndpointSpecSchema)), ports: [] },
    mode: {
      case: 'replicatedJob',
      value: {
        $typeName: 'docker.swarmkit.v1.ReplicatedJob',
        maxConcurrent: BigInt(tasks),
        totalCompletions: BigInt(tasks),
      },
    },
  };
}

/** By default, a service restarts its tasks forever, so a job that always fails would never end. */
export function withAttempts(task: TaskSpec): TaskSpec {
  const restart = task.restart ?? create(RestartPolicySchema, { condition: RestartPolicy_RestartCondition.ANY });
  if (restart.condition === RestartPolicy_RestartCondition.NONE || restart.maxAttempts !== 0n) return task;
  // Drop the window: attempts outside it would not count towards the limit.
  const { window: _, ...kept } = restart;
  return { ...task, restart: { ...kept, condition: RestartPolicy_RestartCondition.ON_FAILURE, maxAttempts: ATTEMPTS } };
}
