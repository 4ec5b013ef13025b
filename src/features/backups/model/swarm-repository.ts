// The swarm's own repository, and which repository a backup job uses.
import {
  containerOfSpec,
  create,
  Mount_Type,
  nameOf,
  SwarmRepositorySchema,
  TaskSpecSchema,
  type Secret,
  type Service,
  type ServiceSpec,
  type SwarmRepository,
  type TaskSpec,
} from '../../../api/index.js';
import { imageSetting } from '../../../specs/default-image.js';
import { ONE_OFF_OF_LABEL } from '../../../specs/labels.js';
import { resourceKind, type ReadTransaction } from '../../../store/index.js';
import { LEGO_SCRIPT_PREFIX } from '../../proxy/model/certificates.js';
import { backedUpBy, ownSeries } from './backup-job.js';
import { RESTIC_IMAGE, SECRET_FILE } from './job-settings.js';

export const SWARM_REPOSITORY_KIND = { name: 'com.swarmkit.backup.repository', description: "The swarm's repository" };

/** The name prefix of the internal secrets with the swarm's restic.env. No service of a user can mount them. */
export const SWARM_KEYS_PREFIX = 'com.swarmkit.backup/keys-';

/** The name prefixes of internal secrets that only the leader's jobs get: keys of the repository or a DNS provider. */
const KEY_PREFIXES = [SWARM_KEYS_PREFIX, LEGO_SCRIPT_PREFIX];

/** The name prefix of a session's job. In a session, the leader runs restic by exec to store the swarm's state. */
export const SESSION_NAME = 'swarmkit-backup';

/**
 * The paths at which a job that uses the swarm's repository may mount its volume. Mounted elsewhere, the volume could
 * replace the restic program, and so steal the repository's keys.
 */
const SERIES_PATH = /^\/data\/\w[\w.-]*$/;

export const { get: swarmRepositorySettings, put: putSwarmRepository } = resourceKind(
  SWARM_REPOSITORY_KIND,
  SwarmRepositorySchema,
  () => '',
  () => SWARM_REPOSITORY_KIND.name,
);

/** A task spec with access to the swarm's repository. Undefined if the swarm has no repository. */
export function swarmRepository(tx: ReadTransaction): TaskSpec | undefined {
  const settings = swarmRepositorySettings(tx);
  return settings && taskWithKeys(settings);
}

/** A task with restic's image and the secret of the swarm's repository. */
export function taskWithKeys({ secretId, secretName, ...stored }: SwarmRepository): TaskSpec {
  const { image } = imageSetting(stored, RESTIC_IMAGE);
  const target = { case: 'file', value: { name: SECRET_FILE, uid: '0', gid: '0', mode: 0o400 } } as const;
  return create(TaskSpecSchema, {
    runtime: { case: 'container', value: { image, secrets: [{ secretId, secretName, target }] } },
  });
}

/**
 * A task spec with access to the repository of a backup job, without the job's volume. That is the job's own
 * repository, or else the swarm's. The spec for the swarm's repository takes nothing from the job, because a user with
 * the role `deploy` may have written the job, and must not get the swarm's keys.
 */
export function repositoryOfJob(tx: ReadTransaction, job: Pick<Service, 'spec'>): TaskSpec | undefined {
  if (hasOwnRepository(job.spec)) return ownRepository(job);
  // A job whose variables name another stack gets no access, because it would expire that stack's snapshots.
  return SERIES_PATH.test(ownSeries(job)?.path ?? '') ? swarmRepository(tx) : undefined;
}

/** Whether the job mounts a restic.env. */
export function hasOwnRepository(spec: ServiceSpec | undefined): boolean {
  return ownKeysId(spec) !== undefined;
}

/** The id of the secret that the job mounts as its restic.env. */
export function ownKeysId(spec: ServiceSpec | undefined): string | undefined {
  const paths = [SECRET_FILE, `/run/secrets/${SECRET_FILE}`];
  const secrets = containerOfSpec(spec?.task)?.secrets ?? [];
  return secrets.find(({ target }) => target.case === 'file' && paths.includes(target.value.name))?.secretId;
}

/** Whether it is an internal secret with the keys of the swarm's repository or of a DNS provider. */
export function holdsSwarmKeys(secret: Secret): boolean {
  return KEY_PREFIXES.some((prefix) => nameOf(secret).startsWith(prefix));
}

/** Whether the task mounts a secret for which `holdsSwarmKeys` is true. */
export function usesSwarmKeys(task: TaskSpec | undefined): boolean {
  const secrets = containerOfSpec(task)?.secrets ?? [];
  return secrets.some(({ secretName }) => KEY_PREFIXES.some((prefix) => secretName.startsWith(prefix)));
}

/** Whether it is the job of a session: see manager/repository-session.ts. */
export function isSession(spec: ServiceSpec | undefined): boolean {
  const { name = '', labels = {} } = spec?.annotations ?? {};
  return name.startsWith(`${SESSION_NAME}-`) && labels[ONE_OFF_OF_LABEL] === '' && usesSwarmKeys(spec?.task);
}

/** The job's task without the mount of the backed-up volume. What remains is the access to the job's repository. */
export function ownRepository(job: Pick<Service, 'spec'>): TaskSpec | undefined {
  const task = job.spec?.task;
  const volume = backedUpBy(job);
  const container = containerOfSpec(task);
  if (task === undefined || container === undefined) return undefined;
  const mounts = container.mounts.filter(({ type, source }) => type !== Mount_Type.VOLUME || source !== volume);
  // The job's placement is kept only if the repository may be a bind mount. Otherwise any node will do, which matters
  // when the volume's node is gone.
  const placement = mounts.some(({ type }) => type === Mount_Type.BIND) ? task.placement : undefined;
  return { ...task, placement, runtime: { case: 'container', value: { ...container, mounts } } };
}
