// `data backup --schedule`: a backup job for a volume outside a Compose project.
import {
  create,
  Mount_Type,
  MountSchema,
  NAMESPACE_LABEL,
  onLatest,
  RestartPolicy_RestartCondition,
  RestartPolicySchema,
  ServiceSpecSchema,
  TaskSpecSchema,
  type Mount,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import { argv, Code, commandLine, refusal, SwarmError } from '../../../base/index.js';
import { ArgumentError, readService, type Connection } from '../../connection.js';
import { DATA_KEEP_LABEL } from '../../../specs/labels.js';
import { DATA_LABEL, isVolumeName, localVolumeSources, mountsVolume } from '../../data/model/index.js';
import { NAME_LENGTH_MAX, scheduleProblem } from '../../jobs/manager/index.js';
import {
  jobLabels,
  jobOfVolume,
  KEEP_DEFAULT,
  KEEP_RULE,
  keepFlags,
  PAUSE_RULE,
  pauseMsIn,
  RESTIC_IMAGE,
  RETRY,
  seriesInStack,
  seriesOf,
  serviceNameFor,
  TESTS_OFF,
  type Series,
} from '../model/index.js';
import { resticTask } from '../model/restic-task.js';
import { backupJobs, mountOf, taskFrom, usesOf, type RepositorySettings } from './repository.js';
import { hasSwarmRepository } from './swarm-backups.js';

/** The stack name that the snapshots of a volume get if it belongs to no stack. */
const NO_STACK = 'swarm';

/** The flags of `data backup --schedule`. */
export interface BackupSchedule {
  readonly volume: string;
  /** In cron's syntax. */
  readonly schedule: string;
  /** Such as `daily=7,weekly=4`. */
  readonly keep: string | undefined;
  readonly allowsChanges: boolean;
  /** The longest pause, such as `10s`, or `off`. */
  readonly pause?: string | undefined;
  /** The schedule of restore tests, or `off`. */
  readonly test: string | undefined;
  readonly repository: RepositorySettings | undefined;
}

interface VolumeSource {
  /** A mount of the volume, with the same driver and options as in the volume's services. */
  readonly mount: Mount;
  readonly series: Series;
}

/** Creates or replaces the volume's backup job. The job belongs to no stack, so that no deployment prunes it. */
export async function scheduleBackups(connection: Connection, request: BackupSchedule): Promise<Service> {
  const { control, call } = connection;
  const { volume } = request;
  const old = jobOfVolume(await backupJobs(connection), volume);
  const stack = old?.spec?.annotations?.labels[NAMESPACE_LABEL];
  if (stack !== undefined) {
    throw refusal(`stack ${stack} backs up ${volume} already: change its file, and deploy`);
  }
  const name =
    old?.spec?.annotations?.name ?? serviceNameFor(volume.slice(0, NAME_LENGTH_MAX - '-backup'.length), 'backup');
  const spec = await specOf(connection, name, request);
  const { service } = await (old === undefined
    ? control.createService({ spec }, call)
    : onLatest(
        () => readService(connection, old.id),
        ({ id, meta }) => control.updateService({ serviceId: id, serviceVersion: meta?.version, spec }, call),
      ));
  if (service === undefined) throw new SwarmError(Code.INTERNAL, `the manager has not returned job ${name}`);
  return service;
}

/** Why a text is no valid schedule for restore tests. Undefined if it is valid, or not given. */
export function testScheduleProblem(text: string | undefined): string | undefined {
  const problem = text === undefined || text === TESTS_OFF ? undefined : scheduleProblem(text);
  return problem && `${problem}: write "${TESTS_OFF}", or a schedule such as "0 5 1 * *"`;
}

async function specOf(connection: Connection, name: string, request: BackupSchedule): Promise<ServiceSpec> {
  const { volume, schedule, allowsChanges } = request;
  const problem = scheduleProblem(schedule);
  if (problem !== undefined) throw new ArgumentError(`--schedule: ${problem}: write a schedule such as '0 3 * * *'`);
  const keep = keepFlags(request.keep ?? KEEP_DEFAULT);
  if (keep === undefined) throw new ArgumentError(`--keep: ${KEEP_RULE}`);
  const pauseMs = pauseMsIn(request.pause ?? '');
  if (request.pause !== undefined && pauseMs === undefined) throw new ArgumentError(`--pause: ${PAUSE_RULE}`);
  const testProblem = testScheduleProblem(request.test);
  if (testProblem !== undefined) throw new ArgumentError(`--test-schedule: ${testProblem}`);
  if (request.repository === undefined && !(await hasSwarmRepository(connection))) {
    throw new ArgumentError('--secret: name the secret with RESTIC_REPOSITORY and RESTIC_PASSWORD');
  }
  const base = request.repository
    ? taskFrom(request.repository)
    : create(TaskSpecSchema, { runtime: { case: 'container', value: { image: RESTIC_IMAGE } } });
  const { mount, series } = await findVolume(connection, volume);
  // `turn` staggers the first runs of jobs that are created together. This job is created alone, so it need not wait.
  const settings = { ...series, volume, schedule, keep, allowsChanges, pauseMs, turn: 0, test: request.test };
  const task = resticTask({ task: base }, { kind: 'backup', settings, mount });
  const restart = create(RestartPolicySchema, {
    condition: RestartPolicy_RestartCondition.ON_FAILURE,
    maxAttempts: BigInt(RETRY.attempts),
    delay: { seconds: BigInt(RETRY.delaySeconds) },
  });
  const stays = localVolumeSources(task).length > 0 && { [DATA_LABEL]: 'stay' };
  return create(ServiceSpecSchema, {
    annotations: { name, labels: { ...jobLabels(settings), ...stays } },
    mode: { case: 'replicated', value: { replicas: 0n } },
    task: { ...task, restart },
  });
}

/**
 * Finds how a job must mount the volume, and the volume's series. It refuses a local volume whose node is unknown: the
 * job would create the volume on any node, and all other tasks with that volume would then be pinned there.
 */
async function findVolume(connection: Connection, volume: string): Promise<VolumeSource> {
  const { control, call } = connection;
  if (!isVolumeName(volume))
    throw new ArgumentError(`volume ${volume}: must be a name such as shop_uploads, not a path`);
  const { users, isRecorded } = await usesOf(connection, volume);
  const local = users.filter((service) => mountsVolume(service, volume));
  const global = local.find(({ spec }) => spec?.mode.case?.startsWith('global'));
  if (global !== undefined) {
    const text = `service ${global.spec?.annotations?.name} has another volume ${volume} on each node, and a job backs up one`;
    throw refusal(`${text}: use a replicated service`);
  }
  const serviceIds = local.map(({ id }) => id);
  const { tasks } =
    serviceIds.length === 0 ? { tasks: [] } : await control.listTasks({ filters: { serviceIds } }, call);
  if (!isRecorded && users.length === local.length && tasks.every(({ nodeId }) => nodeId === '')) {
    const remedy = `check its name, start its service, or run ${commandLine(argv`swarmctl data assign ${volume} --node NODE`)}`;
    throw new SwarmError(Code.NOT_FOUND, `the swarm does not know the node of volume ${volume}: ${remedy}`);
  }
  const [series = seriesOf(NO_STACK, volume)] = users.flatMap(
    ({ spec }) => seriesInStack(spec?.annotations?.labels[NAMESPACE_LABEL] ?? '', volume) ?? [],
  );
  const [given] = users.flatMap((service) => mountOf(service, volume)?.volumeOptions ?? []);
  // The leader takes a mount with this label for its own, and would remove it from the job.
  const { [DATA_KEEP_LABEL]: _kept, ...labels } = given?.labels ?? {};
  return {
    // The subpath is cleared, so that the job sees the whole volume.
    mount: create(MountSchema, {
      type: Mount_Type.VOLUME,
      ...(given && { volumeOptions: { ...given, labels, subpath: '' } }),
    }),
    series,
  };
}
