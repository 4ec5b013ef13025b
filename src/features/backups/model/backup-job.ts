// Recognises backup jobs among the services, and finds the job of a volume.
import { containerOfSpec, Mount_Type, stackOf, type Mount, type Service, type TaskSpec } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { CRON_LABEL, CRON_OF_LABEL, ONE_OFF_OF_LABEL } from '../../../specs/labels.js';
import { authorOf, SECRET_FILE, seriesIn } from './job-settings.js';
import { BACKUP_OF_LABEL } from './labels.js';
import { usualName, type Series } from './series.js';

/**
 * The name of the volume that a backup job backs up. Undefined for other services. The job's label counts only if the
 * job also mounts the volume, so that no user can pass a job off as the backup of another stack's volume.
 */
export function backedUpBy({ spec }: Pick<Service, 'spec'>): string | undefined {
  const labels = spec?.annotations?.labels ?? {};
  const { [BACKUP_OF_LABEL]: volume, [CRON_LABEL]: schedule } = labels;
  if (volume === undefined || schedule === undefined) return undefined;
  // A service with the label of a one-off command or of a cron run is no backup job. The role `deploy` may create such
  // services outside all stacks, where they would pass for an admin's job.
  if (labels[ONE_OFF_OF_LABEL] !== undefined || labels[CRON_OF_LABEL] !== undefined) return undefined;
  return volumeMountsOf(spec?.task).some(({ source }) => source === volume) ? volume : undefined;
}

/**
 * The series into which a backup job writes its snapshots. Undefined if the job's variables name another stack than its
 * own, which only a forged job does. A job outside all stacks may name any stack, because only admins create such jobs.
 */
export function ownSeries(job: Pick<Service, 'spec'>): Series | undefined {
  const series = backedUpBy(job) === undefined ? undefined : seriesIn(containerOfSpec(job.spec?.task)?.env ?? []);
  return [undefined, series?.host].includes(stackOf(job.spec)) ? series : undefined;
}

/** The task's mounts of the type `volume`, whatever their driver. */
export function volumeMountsOf(spec: TaskSpec | undefined): readonly Mount[] {
  if (spec?.runtime.case !== 'container') return [];
  return spec.runtime.value.mounts.filter(({ type }) => type === Mount_Type.VOLUME);
}

/**
 * The backup job of a volume. If there are several, the most recently changed job counts, because a renamed stack may
 * have left an old job behind. A guest's job comes last.
 */
export function jobOfVolume(jobs: readonly Service[], volume: string): Service | undefined {
  const version = ({ meta }: Service): bigint => meta?.version?.index ?? 0n;
  return jobs
    .filter((job) => backedUpBy(job) === volume)
    .sort((a, b) => Number(isGuestJob(a)) - Number(isGuestJob(b)) || Number(version(b) - version(a)))[0];
}

/** Whether a user with the role `deploy` has written the job, for a volume outside the job's stack. */
export function isGuestJob(job: Service): boolean {
  return authorOf(job.spec) !== undefined && backedUpBy(job)?.startsWith(`${stackOf(job.spec)}_`) !== true;
}

/**
 * Like `jobOfVolume`, but also finds a job by the default name of its volume, `STACK_KEY`. A Compose file may have
 * switched the volume to a restored copy with `name:`, while users still type the default name.
 */
export function jobFor(jobs: readonly Service[], volume: string): Service | undefined {
  const hadName = (job: Service): boolean => {
    const series = ownSeries(job);
    return series !== undefined && usualName(series) === volume;
  };
  return jobOfVolume(jobs, volume) ?? jobs.find(hadName);
}

/** The error for a volume without a backup job. */
export function noJob(volume: string, jobs: readonly Service[], remedy: string): SwarmError {
  const others = jobs.map(backedUpBy).sort((a = '', b = '') => a.localeCompare(b));
  const known = others.length === 0 ? '' : ` (these have one: ${others.join(', ')})`;
  const isStack = jobs.some(({ spec }) => stackOf(spec) === volume);
  const advice = isStack ? `${volume} is a stack, so name its volumes` : remedy;
  return new SwarmError(Code.NOT_FOUND, `volume ${volume} has no backup job of swarmctl${known}: ${advice}`);
}

/** The error for a request that names no repository, about a volume for which none is known. */
export function noRepository(volume: string, jobs: readonly Service[]): SwarmError {
  if (volume === '') return new SwarmError(Code.NOT_FOUND, 'name a volume, or list a whole repository with --secret');
  const remedy = `if its stack is gone, run docker secret create NAME ${SECRET_FILE}, and add --secret NAME`;
  return noJob(volume, jobFor(jobs, volume) === undefined ? jobs : [], remedy);
}
