import { join } from 'node:path';
import { LABEL_PREFIX, nameOf } from '../../../api/index.js';
import { argv, commandLine } from '../../../base/index.js';
import { PAYLOAD_BYTES_LIMITS } from '../../../manager/control-api/index.js';
import { hasSwarmRepository } from '../../backups/client/swarm-backups.js';
import { labelProblems, labelSettings } from '../../backups/manager/volume-labels.js';
import {
  BACKUP_DUMP_LABEL,
  BACKUP_LABEL,
  BACKUP_LOAD_LABEL,
  BACKUP_OFF_LABEL,
  BACKUPS_OFF,
  jobEnvironment,
  jobLabels,
  RESTIC_IMAGE,
  RETRY,
  scheduleIn,
  SECRET_FILE,
  seriesOf,
  serviceNameFor,
  VOLUME_LABELS,
  type JobSettings,
} from '../../backups/model/index.js';
import { ENTRYPOINT } from '../../backups/model/script.js';
import { COPY_LABEL, isPerSlot, isVolumeName, slotsAt, volumeInSlot, volumePattern } from '../../data/model/index.js';
import { NAME_LENGTH_MAX } from '../../jobs/manager/index.js';
import { localVolumesOf } from '../model/mounts.js';
import { isSpread, type TasksOf } from '../model/placement.js';
import {
  isGlobal,
  mapValues,
  namedServicesOf,
  replicasOf,
  type Declared,
  type NamedService,
  type Payload,
  type Project,
  type ProjectService,
} from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import type { ProjectDeps } from './compose-cli.js';
import { cutPasswordIn } from './env-files.js';

/** The key under which the stack file declares the secret that holds the project's restic.env. */
const SECRET_KEY = 'swarmkit-restic';

/**
 * Finds the backup repository, and then adds the project's backup jobs with {@link withBackupJobs}. The repository is
 * the one in the restic.env beside the Compose file, or else a repository that the swarm already knows.
 */
export async function withBackups(
  { connection, machine, docker, compose }: Pick<ProjectDeps, 'connection' | 'machine' | 'docker' | 'compose'>,
  project: Project,
  tasksOf: TasksOf,
  remarks: Remarks,
): Promise<Project> {
  const file = join(compose.invocation.directory, SECRET_FILE);
  const isWanted = Object.values(project.volumes ?? {}).some(({ labels }) => scheduleIn(labels) !== undefined);
  if (docker.exists(file) && !docker.exists(`${file}/.`)) {
    // Errors are ignored here. If restic.env cannot be read or is too large, that is reported later, when the files of
    // all secrets are read.
    const bytes = isWanted && (await machine.readFile(file, PAYLOAD_BYTES_LIMITS.secrets).catch(() => undefined));
    const cut = bytes ? cutPasswordIn(bytes) : undefined;
    if (cut !== undefined) remarks.note('misread-file', SECRET_FILE, cut);
    return withBackupJobs(project, { name: `${project.name}_${SECRET_KEY}`, file }, remarks, tasksOf);
  }
  const stored = isWanted ? await storedRepository(connection, project.name) : undefined;
  return withBackupJobs(project, stored, remarks, tasksOf);
}

/**
 * Finds a repository that the swarm knows. It tries the user's secret `STACK-restic`, then the repository of the whole
 * swarm (`'swarm'`), then the restic.env that an earlier deployment has stored. The last is for clones that lack the
 * file, as in CI.
 */
async function storedRepository(
  connection: ProjectDeps['connection'],
  stack: string,
): Promise<Payload | 'swarm' | undefined> {
  const given = `${stack}-restic`;
  const earlier = `${stack}_${SECRET_KEY}`;
  const { secrets } = await connection.control.listSecrets({ filters: { names: [given, earlier] } }, connection.call);
  const find = (name: string) => (secrets.some((one) => nameOf(one) === name) ? { name, external: true } : undefined);
  return find(given) ?? ((await hasSwarmRepository(connection)) ? 'swarm' : find(earlier));
}

/**
 * Turns the backup labels of volumes into cron jobs. The labels are then removed from the volumes: they would be a part
 * of each mount, so a new schedule would restart every task that mounts the volume. If the project has a service with a
 * job's name, such as `db-backup`, that service's keys are added to the job.
 * @param secret the secret with restic.env, `'swarm'` for the repository of the whole swarm, or undefined if there is
 * no repository.
 */
export function withBackupJobs(
  project: Project,
  secret: Payload | 'swarm' | undefined,
  remarks: Remarks,
  tasksOf: TasksOf = () => [],
): Project {
  const jobs: Record<string, ProjectService> = {};
  const services = { ...mapValues(project.services, (service) => withOptOuts(service, project)) };
  const volumes = { ...project.volumes };
  for (const [key, volume] of Object.entries(project.volumes ?? {})) {
    const settings = settingsOf({ project, key, volume }, remarks);
    if (settings === undefined) continue;
    const baseName = serviceNameFor(key, 'backup');
    const base = project.services[baseName];
    delete services[baseName];
    if (secret === undefined && !hasSecret(base)) {
      const remedy = `write RESTIC_REPOSITORY and RESTIC_PASSWORD into ${SECRET_FILE}, and give it to the whole swarm with ${commandLine(argv`swarmctl cluster backup --to restic.env --recovery-file FILE`)}. For this stack alone, put it beside the Compose file, or create the secret ${project.name}-restic from it`;
      remarks.refuse(`volumes.${key}.labels`, `its backups need a repository: ${remedy}`);
    }
    for (const [ownKey, ownName] of slotVolumesOf({ project, key, volume }, tasksOf) ?? [[key, volume.name]]) {
      const name = serviceNameFor(ownKey, 'backup');
      const isTaken = name in jobs || (ownKey !== key && (ownKey in volumes || name in services));
      checkJob({ name, service: base ?? { scale: 0 }, project }, isTaken, remarks);
      const own = { ...settings, ...seriesOf(project.name, ownKey), volume: ownName, turn: Object.keys(jobs).length };
      jobs[name] = jobOf(ownKey, own, base ?? {}, secret !== 'swarm');
      volumes[ownKey] = { ...volume, name: ownName };
    }
  }
  const needsSecret = Object.values(jobs).some(({ secrets }) => secrets?.some(({ source }) => source === SECRET_KEY));
  return {
    ...project,
    services: { ...services, ...jobs },
    volumes: mapValues(volumes, withoutOurLabels),
    ...(needsSecret && typeof secret === 'object' && { secrets: { ...project.secrets, [SECRET_KEY]: secret } }),
  };
}

/** A volume of the project, which may have backup labels. */
interface Candidate {
  readonly project: Project;
  readonly key: string;
  readonly volume: Declared;
}

type SharedSettings = Omit<JobSettings, 'host' | 'path' | 'volume' | 'turn'>;

function usersOf({ project, key }: Candidate): readonly NamedService[] {
  return namedServicesOf(project).filter(({ service }) =>
    service.volumes?.some(({ type, source }) => type === 'volume' && source === key),
  );
}

/**
 * For a volume with `{{.Task.Slot}}` in its name, returns the key and the name of each replica's volume, such as `kv-1`
 * and `shop_kv-1`. Returns undefined for other volumes, and if the names cannot be derived from the Compose file: a
 * global service mounts the volume, the name has the service's id, or it differs between services.
 */
function slotVolumesOf(
  candidate: Candidate,
  tasksOf: TasksOf,
): readonly (readonly [key: string, name: string])[] | undefined {
  const { project, key, volume } = candidate;
  const users = usersOf(candidate);
  const patterns = users.map(({ name, service }) => {
    const annotations = { name: `${project.name}_${name}`, labels: service.deploy?.labels ?? {} };
    const isKnown = !isGlobal(service) && !volume.name.includes('.Service.ID');
    return isKnown ? volumePattern(volume.name, '', annotations) : undefined;
  });
  const [pattern] = patterns;
  if (pattern === undefined || !isPerSlot(pattern) || patterns.some((other) => other !== pattern)) return undefined;
  const slots = new Set(users.flatMap((user) => slotsAt(replicasOf(user.service), tasksOf(user))));
  return [...slots].map((slot) => [`${key}-${slot}`, volumeInSlot(pattern, slot)]);
}

/**
 * Reads and checks a volume's backup labels. Undefined if the volume has no schedule, or no active service mounts it.
 */
function settingsOf(candidate: Candidate, remarks: Remarks): SharedSettings | undefined {
  const { key, volume } = candidate;
  const { name, labels = {} } = volume;
  const labelKey = (label: string): string => `volumes.${key}.labels.${label}`;
  const schedule = scheduleIn(labels);
  const problems = new Map(labelProblems(labels));
  const users = usersOf(candidate);
  if (users.length === 0) return undefined;
  for (const [label, problem] of problems) remarks.refuse(labelKey(label), problem);
  for (const label of Object.keys(labels).filter((one) => one.startsWith(LABEL_PREFIX) && !problems.has(one))) {
    if (label !== COPY_LABEL && !VOLUME_LABELS.includes(label))
      remarks.note('backup-label', labelKey(label), `it has no effect: a volume takes ${VOLUME_LABELS.join(', ')}`);
    if (!labels[BACKUP_LABEL] && [BACKUP_DUMP_LABEL, BACKUP_LOAD_LABEL].includes(label))
      remarks.note('backup-label', labelKey(label), `it has no effect without ${BACKUP_LABEL}`);
  }
  if (schedule === undefined) return undefined;
  const spread = users.find((user) => localVolumesOf(user).some((own) => own.key === key) && isSpread(user));
  const isForEachSlot = slotVolumesOf(candidate, () => []) !== undefined;
  if (!isVolumeName(name) && !isForEachSlot) {
    const remedy = 'remove the label, and give each its job with swarmctl data backup VOLUME --schedule';
    remarks.refuse(labelKey(BACKUP_LABEL), `${name} stands for several volumes: ${remedy}`);
  } else if (spread !== undefined && !isForEachSlot) {
    const remedy = 'keep it on one node, or remove the label';
    remarks.refuse(
      labelKey(BACKUP_LABEL),
      `service ${spread.name} has different files on each of its nodes: ${remedy}`,
    );
  }
  const settings = labelSettings(labels);
  if (settings.dump !== undefined && settings.load === undefined) {
    remarks.refuse(
      labelKey(BACKUP_LOAD_LABEL),
      'a dump needs a load command: add the command that reads the dump from its input',
    );
  }
  return { ...settings, schedule };
}

/** Tells the leader which of the service's volumes have the schedule `off`, and so get no default backup. */
function withOptOuts(service: ProjectService, { volumes }: Project): ProjectService {
  const names = (service.volumes ?? []).flatMap(({ type, source = '' }) => {
    const volume = type === 'volume' ? volumes?.[source] : undefined;
    return volume?.labels?.[BACKUP_LABEL] === BACKUPS_OFF ? volume.name : [];
  });
  if (names.length === 0) return service;
  const { deploy } = service;
  const listed = [deploy?.labels?.[BACKUP_OFF_LABEL] ?? [], ...new Set(names)].flat().join();
  return { ...service, deploy: { ...deploy, labels: { ...deploy?.labels, [BACKUP_OFF_LABEL]: listed } } };
}

function checkJob({ name, service, project }: NamedService, isTaken: boolean, remarks: Remarks): void {
  const key = `services.${name}`;
  if (`${project.name}_${name}`.length > NAME_LENGTH_MAX) {
    remarks.refuse(key, `with the stack's, its name has over ${NAME_LENGTH_MAX} characters: shorten the volume's key`);
  }
  if (isTaken) remarks.refuse(key, 'the backup jobs of two volumes would have this name: change the key of one');
  const hasCommand = (service.command ?? service.entrypoint ?? undefined) !== undefined;
  if (replicasOf(service) === 0 && !hasCommand) return;
  const remedy = 'rename the service; or, to adjust the job, give it "scale: 0" and no command or entrypoint';
  remarks.refuse(key, `a backup job has this name: ${remedy}`);
}

function jobOf(key: string, settings: JobSettings, base: ProjectService, needsSecret: boolean): ProjectService {
  const { environment, volumes = [], secrets = [], deploy } = base;
  return {
    image: RESTIC_IMAGE,
    ...base,
    ...(base.build !== undefined && { image: base.image }),
    entrypoint: ENTRYPOINT,
    command: ['backup'],
    environment: { ...environment, ...jobEnvironment(settings) },
    volumes: [...volumes, { type: 'volume', source: key, target: settings.path, read_only: true }],
    secrets: hasSecret(base) || !needsSecret ? secrets : [...secrets, { source: SECRET_KEY, target: SECRET_FILE }],
    deploy: {
      restart_policy: { condition: 'on-failure', max_attempts: RETRY.attempts, delay: `${RETRY.delaySeconds}s` },
      ...deploy,
      replicas: 0,
      labels: { ...jobLabels(settings), ...deploy?.labels },
    },
  };
}

/** Whether the service, whose keys are added to a backup job, already mounts its own secret as restic.env. */
function hasSecret(service: ProjectService | undefined): boolean {
  const paths = [SECRET_FILE, `/run/secrets/${SECRET_FILE}`];
  return service?.secrets?.some(({ source, target = source }) => paths.includes(target)) === true;
}

/** Beside an empty schedule, further labels stay on the mount, because the default job follows them. */
function withoutOurLabels(volume: Declared): Declared {
  const labels = Object.entries(volume.labels ?? {});
  const others = labels.filter(([key]) => !VOLUME_LABELS.includes(key));
  const schedule = volume.labels?.[BACKUP_LABEL];
  if (schedule === undefined || (schedule === '' && labels.length > others.length + 1)) return volume;
  return { ...volume, labels: Object.fromEntries(others) };
}
