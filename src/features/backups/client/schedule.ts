// `data backup --schedule`: a backup job for a volume outside a Compose project.
import {
  NAMESPACE_LABEL,
  onLatest,
  withLabels,
  type Mount,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import { argv, Code, commandLine, refusal, SwarmError } from '../../../base/index.js';
import { ArgumentError, readService, type Connection } from '../../connection.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import { DATA_LABEL, isVolumeName, localVolumeSources, mountsVolume } from '../../data/model/index.js';
import { NAME_LENGTH_MAX, scheduleProblem } from '../../jobs/manager/index.js';
import { testScheduleProblem } from '../manager/volume-labels.js';
import {
  jobOfVolume,
  KEEP_DEFAULT,
  KEEP_RULE,
  keepFlags,
  PAUSE_RULE,
  pauseMsIn,
  seriesInStack,
  seriesOf,
  serviceNameFor,
  type Series,
} from '../model/index.js';
import { NO_STACK, standaloneJob } from '../model/standalone-job.js';
import { backupJobs, mountOf, taskFrom, usesOf, type RepositorySettings } from './repository.js';
import { hasSwarmRepository } from './swarm-backups.js';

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
  /** How one of its services mounts the volume. */
  readonly mount: Mount | undefined;
  readonly series: Series;
}

/** Creates or replaces the volume's backup job. The leader then removes its default job. */
export async function scheduleBackups(connection: Connection, request: BackupSchedule): Promise<Service> {
  const { control, call } = connection;
  const { volume } = request;
  const old = jobOfVolume((await backupJobs(connection)).filter(isDeclared), volume);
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
  const { mount, series } = await findVolume(connection, volume);
  // `turn` staggers the first runs of jobs that are created together. This job is created alone, so it need not wait.
  const settings = { ...series, volume, schedule, keep, allowsChanges, pauseMs, turn: 0, test: request.test };
  const spec = standaloneJob({ name, settings, mount, repository: request.repository && taskFrom(request.repository) });
  return localVolumeSources(spec.task).length > 0 ? withLabels(spec, { [DATA_LABEL]: 'stay' }) : spec;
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
  const mount = users.map((service) => mountOf(service, volume)).find((one) => one?.volumeOptions !== undefined);
  return { mount, series };
}
