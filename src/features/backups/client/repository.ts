import {
  containerOfSpec,
  create,
  Mount_Type,
  TaskSpecSchema,
  nameOf,
  type ContainerSpec,
  type Service,
  type TaskSpec,
} from '../../../api/index.js';
import { Code, isSwarmError, SwarmError } from '../../../base/index.js';
import { backedUpBy, BACKUP_OF_LABEL } from '../model/index.js';
import { resolve } from '../../../cli/swarmctl/resolve.js';
import type { Session } from '../../../cli/swarmctl/session.js';
import { UsageError } from '../../../cli/swarmctl/usage-error.js';
import { parseBind } from '../../../cli/swarmctl/values/mounts.js';
import { RESTIC_IMAGE, seriesIn, usualName, type Series } from './job.js';
import { SECRET_FILE } from './script.js';

/** What names a repository without a backup job. */
export interface RepositoryFlags {
  readonly secret?: string;
  readonly image?: string;
  readonly network?: string;
  readonly bind?: readonly string[];
}

export interface Repository {
  /** A task that reaches it: image, secrets, networks and mounts, but not the volume. */
  readonly task: TaskSpec;
  /** That of the volume's job, if it has one. */
  readonly series: Series | undefined;
}

/** The repository that the flags name, or else the one that the volume's job writes to. */
export async function repositoryOf(
  session: Session,
  volume: string | undefined,
  flags: RepositoryFlags,
): Promise<Repository> {
  const jobs = await backupJobs(session);
  const job = volume === undefined ? undefined : jobFor(jobs, volume);
  const task = job?.spec?.task;
  const series = seriesIn(containerOfSpec(task)?.env ?? []);
  if (flags.secret !== undefined) return { task: await taskFrom(session, flags), series };
  const lonely = (['image', 'network', 'bind'] as const).find((flag) => flags[flag] !== undefined);
  if (lonely !== undefined)
    throw new UsageError(`--${lonely}: add --secret; without it, the backup job's settings count`);
  if (volume === undefined) throw new UsageError('name a volume, or list a whole repository with --secret');
  if (task === undefined || series === undefined) {
    const remedy = `if its stack is gone, run docker secret create NAME ${SECRET_FILE}, and add --secret NAME`;
    throw noJob(volume, job === undefined ? jobs : [], remedy);
  }
  const mounts = containerOfSpec(task)?.mounts.filter(({ target }) => target !== series.path) ?? [];
  // Only a mounted repository ties the task to a node. The volume's own node may be gone.
  const placement = mounts.some(({ type }) => type === Mount_Type.BIND) ? task.placement : undefined;
  return { task: withContainer({ ...task, placement }, { mounts }), series };
}

export async function backupJobs({ control, call }: Session): Promise<readonly Service[]> {
  const { services } = await control.listServices({ filters: { labels: { [BACKUP_OF_LABEL]: '' } } }, call);
  return services.filter((service) => backedUpBy(service) !== undefined);
}

/** Of several jobs the newest: a renamed stack may have left one. */
export function jobOfVolume(jobs: readonly Service[], volume: string): Service | undefined {
  const version = ({ meta }: Service): bigint => meta?.version?.index ?? 0n;
  return jobs.filter((job) => backedUpBy(job) === volume).sort((a, b) => Number(version(b) - version(a)))[0];
}

export function noJob(volume: string, jobs: readonly Service[], remedy: string): SwarmError {
  const others = jobs.map(backedUpBy).sort((a = '', b = '') => a.localeCompare(b));
  const known = others.length === 0 ? '' : ` (these have one: ${others.join(', ')})`;
  return new SwarmError(Code.NOT_FOUND, `volume ${volume} has no backup job of swarmctl${known}: ${remedy}`);
}

export async function taskFrom(session: Session, flags: RepositoryFlags): Promise<TaskSpec> {
  const { secret: given = '', image = RESTIC_IMAGE, network, bind = [] } = flags;
  const mounts = bind.map((text) => parseBind('--bind', text));
  const secret = await resolve(session, 'secret', given).catch((error: unknown) => {
    if (!isSwarmError(error, Code.NOT_FOUND)) throw error;
    throw new SwarmError(
      Code.NOT_FOUND,
      `there is no secret ${given}: run docker secret create ${given} ${SECRET_FILE}`,
    );
  });
  const target = { case: 'file', value: { name: SECRET_FILE, uid: '0', gid: '0', mode: 0o444 } } as const;
  const secrets = [{ secretId: secret.id, secretName: nameOf(secret), target }];
  return create(TaskSpecSchema, {
    runtime: { case: 'container', value: { image, secrets, mounts } },
    networks: network === undefined ? [] : [{ target: (await resolve(session, 'network', network)).id }],
  });
}

export function withContainer(task: TaskSpec, change: Partial<ContainerSpec>): TaskSpec {
  const container = containerOfSpec(task);
  return container === undefined
    ? task
    : { ...task, runtime: { case: 'container', value: { ...container, ...change } } };
}

/** After a restore the job backs up a volume of another name, and people still ask by the first. */
function jobFor(jobs: readonly Service[], volume: string): Service | undefined {
  const hadName = ({ spec }: Service): boolean => {
    const series = seriesIn(containerOfSpec(spec?.task)?.env ?? []);
    return series !== undefined && usualName(series) === volume;
  };
  return jobOfVolume(jobs, volume) ?? jobs.find(hadName);
}
