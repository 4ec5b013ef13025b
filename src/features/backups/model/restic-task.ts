// Builds every task that runs scripts/volume.sh: its arguments, variables, mounts and pipe.
import {
  BackupPipeSchema,
  containerOfSpec,
  create,
  nameOf,
  type BackupPipe,
  type ConfigReference,
  type ContainerSpec,
  type Mount,
  type SecretReference,
  type TaskSpec,
} from '../../../api/index.js';
import { listOf, refusal } from '../../../base/index.js';
import { AUTOMATIC_VARIABLE } from './background-jobs.js';
import { BACKUP_FAILURES } from './backup-failures.js';
import { scratchProgram, scratchServer, type DatabaseServer } from './database-server.js';
import { DUMP_PROGRAMS, ownScript, scriptOf } from './dump-programs.js';
import { jobEnvironment, PAUSE_DEFAULT_MS, type RunSettings } from './job-settings.js';
import { BACKUP_LOAD_LABEL, BACKUP_PAUSE_LABEL } from './labels.js';
import { pipeParts, SCRATCH_FILES } from './pipe.js';
import { NO_PRUNE_VARIABLE } from './pruning.js';
import { ENTRYPOINT, RESTORE_ROOT } from './script.js';
import { serverSettings } from './server-settings.js';
import { shortId, type Snapshot, type WantedSnapshots } from './snapshots.js';

/** A restic repository, described by how a task gets access to it. */
export interface Repository {
  /** Has the image, secrets, networks and mounts that restic needs for the repository, but no volume to back up. */
  readonly task: TaskSpec;
}

/** A volume's server, which is the service that dumps and loads it, and whether a job may run commands there. */
export interface ServerAccess {
  readonly server?: DatabaseServer | undefined;
  /** The versions of the service's spec in whose tasks the job may run commands. Absent: all. */
  readonly specVersions?: readonly bigint[];
  /** Why the job may not run commands in the server. Absent if it may. */
  readonly refusal?: string;
}

/** Stores the volume in the repository. */
export interface Backup extends ServerAccess {
  readonly kind: 'backup';
  readonly settings: RunSettings;
  /** Whether the run also frees the space of expired snapshots. Default: true. */
  readonly prunes?: boolean;
  /** The volume's mount, for its driver and options. Its source and target are replaced. */
  readonly mount: Mount;
  /**
   * The last id in the swarm's lineage. It is absent, like `server`, when a client builds the task of a stored job. The
   * leader adds both for each run; the stored task never runs as it is.
   */
  readonly swarm?: string | undefined;
  /** Whether only containers of one node can write to the volume. */
  readonly isLocal?: boolean;
  /**
   * The database's fingerprint: a hash of its version, user, directory and accounts. It becomes a tag of the snapshot.
   */
  readonly fingerprint?: string | undefined;
  /** The other volumes of the same services that have a backup job, and so may share the pause. */
  readonly partners?: readonly string[];
  /** The other volumes of the same services that have no backup job. */
  readonly leftOut?: readonly string[];
}

/**
 * Fills a volume from a snapshot. The task exits with 0 only once the volume is complete, and any scratch server on it
 * has stopped.
 */
export interface Fill extends ServerAccess {
  readonly kind: 'fill';
  readonly isAutomatic?: boolean;
  readonly snapshot: Snapshot;
  /** The mount of the volume to fill. Its target is ignored. */
  readonly mount: Mount;
  /** The user's own command from the volume's load label. If it is set, it loads dumps of every kind. */
  readonly load?: string | undefined;
  /** Whether the task only undoes what a trial start has changed, in a volume that was filled from this snapshot. */
  readonly isReset?: boolean;
}

/** The trial start: runs a scratch server on filled volumes, checks it, and stops it. */
export interface Start {
  readonly kind: 'start';
  readonly isAutomatic: boolean;
  readonly mount: Mount;
  readonly server: DatabaseServer;
  /** Whether the database's built-in script checks the server. Otherwise it has to become healthy, and stay up. */
  readonly isQueried: boolean;
}

/**
 * What a task with restic does. `snapshots` prints the list that `parseSnapshots` reads. The `share` of a check is the
 * part of the repository's data that it reads, such as `2/7` or `10%`.
 */
export type ResticAction =
  | Backup
  | Fill
  | Start
  | { readonly kind: 'snapshots'; readonly wanted?: WantedSnapshots }
  | { readonly kind: 'prune' | 'unlock' }
  | { readonly kind: 'check'; readonly share: string };

/** What an action adds to the repository's task. */
interface Parts {
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly mount?: Mount;
  readonly pipe?: BackupPipe | undefined;
}

/**
 * The task that does something with a repository. `BACKUP_FAILURES` explains its exit code.
 * @throws SwarmError FailedPrecondition if a snapshot does not fit the database that would get it.
 */
export function resticTask({ task }: Repository, action: ResticAction): TaskSpec {
  const { args, env, mount, pipe } = partsOf(action);
  const { env: repositoryEnv = [], mounts = [], labels = {}, secrets = [], configs = [] } = containerOfSpec(task) ?? {};
  const forNode = pipe && pipeParts(pipe);
  const scratch = pipe?.server.case === 'scratch' ? containerOfSpec(pipe.server.value) : undefined;
  const addedEnv = Object.entries({ ...env, ...switchesOf(action), ...forNode?.env }).map((entry) => entry.join('='));
  return withContainer(task, {
    command: ENTRYPOINT,
    args: [...args],
    labels: { ...labels, ...forNode?.labels },
    env: [...repositoryEnv.filter((entry) => !entry.startsWith('BACKUP_')), ...addedEnv],
    mounts: mount === undefined ? mounts : [...mounts, mount],
    secrets: [...secrets, ...(scratch?.secrets.map(asScratchFile) ?? [])],
    configs: [...configs, ...(scratch?.configs.map(asScratchFile) ?? [])],
  });
}

/** The task with some fields of its container replaced. */
export function withContainer(task: TaskSpec, change: Partial<ContainerSpec>): TaskSpec {
  const container = containerOfSpec(task);
  return container === undefined
    ? task
    : { ...task, runtime: { case: 'container', value: { ...container, ...change } } };
}

/** The variables that only the leader sets, for a single run. */
function switchesOf(action: ResticAction): Parts['env'] {
  if (action.kind === 'backup' && action.prunes === false) return { [NO_PRUNE_VARIABLE]: 'yes' };
  return 'isAutomatic' in action && action.isAutomatic ? { [AUTOMATIC_VARIABLE]: 'yes' } : {};
}

function partsOf(action: ResticAction): Parts {
  switch (action.kind) {
    case 'backup':
      return backupParts(action);
    case 'fill':
      return fillParts(action);
    case 'start':
      return startParts(action);
    case 'snapshots':
      return { args: ['snapshots', action.wanted ?? 'all'] };
    case 'prune':
    case 'unlock':
      return { args: [action.kind] };
    case 'check':
      return { args: ['check', action.share] };
  }
}

function backupParts(backup: Backup): Parts {
  const { settings, mount, swarm, server, specVersions = [], refusal: refused, fingerprint } = backup;
  const { partners = [], leftOut = [] } = backup;
  const { volume, path, pauseMs: limitMs = PAUSE_DEFAULT_MS } = settings;
  const stored = {
    args: ['backup'],
    env: jobEnvironment(settings),
    mount: { ...mount, source: volume, target: path, readonly: true },
  };
  if (swarm === undefined) return stored;
  const builtIn = server?.program && scriptOf(server.program, 'dump', settingsIn(server));
  const script = settings.dump === undefined ? builtIn : ownScript(settings.dump);
  const kind = settings.dump === undefined ? server?.program?.kind : 'custom';
  const obstacle = pauseObstacle(backup);
  const env = {
    ...stored.env,
    BACKUP_SWARM: swarm,
    ...(kind && { BACKUP_KIND: kind, BACKUP_DIRECTORY: server?.directory ?? '' }),
    ...(fingerprint && { BACKUP_FINGERPRINT: fingerprint }),
    ...(leftOut.length > 0 && { BACKUP_LEFT_OUT: listOf(leftOut, Infinity) }),
    ...(obstacle && { BACKUP_NO_PAUSE: obstacle }),
    // Repeated braces are reduced to one, because nodes would take `{{` in a variable for a template.
    ...(kind && refused && { BACKUP_REFUSAL: refused.replace(/\{+/g, '{') }),
  };
  const needsNoNode = script === undefined && obstacle !== undefined;
  if (refused !== undefined || needsNoNode) return { ...stored, env };
  const target = { case: 'serviceId', value: server?.service.id ?? '' } as const;
  const pipe = create(BackupPipeSchema, {
    ...(script !== undefined && { server: target, script, specVersions: [...specVersions] }),
    ...(obstacle === undefined && { pause: { volume, path, limitMs, partners: [...partners] } }),
  });
  return { ...stored, env, pipe };
}

/** Why the volume's containers may not be paused. Undefined if they may. */
function pauseObstacle({ settings, isLocal, refusal: refused }: Backup): string | undefined {
  if (settings.pauseMs === 0) return `the volume's label ${BACKUP_PAUSE_LABEL} allows no pause`;
  if (isLocal !== true) return 'the volume is not local, so a pause would not stop writers on other machines';
  if (!/^(\/\w[\w.-]*)+$/.test(settings.path)) return 'the job mounts the volume at an unusual path';
  return refused && "the user who wrote the backup job may not pause the volume's service";
}

function fillParts(fill: Fill): Parts {
  const { id, path, kind, roomBytes, changesId } = fill.snapshot;
  const filesAction = fill.isReset === true ? 'reset' : 'restore';
  const args = [kind === 'files' ? filesAction : 'load', id, path, `${Math.ceil(roomBytes / 1024)}`];
  return {
    args: changesId ? [...args, changesId] : args,
    mount: { ...fill.mount, target: RESTORE_ROOT + path, readonly: false },
    pipe: kind === 'files' ? undefined : loadPipe(fill),
  };
}

function startParts({ mount, server, isQueried }: Start): Parts {
  const program = isQueried ? server.program : undefined;
  const pipe = create(BackupPipeSchema, {
    server: {
      case: 'scratch',
      value: program ? scratchServer(server, mount, 'filled') : scratchProgram(server, mount),
    },
    script: program ? scriptOf(program, 'check', settingsIn(server)) : '',
    readyScript: program ? scriptOf(program, 'is_started', settingsIn(server)) : '',
    serviceName: nameOf(server.service),
  });
  return { args: ['start'], mount: { ...mount, target: RESTORE_ROOT, readonly: true }, pipe };
}

/** The pipe that loads a dump into a scratch server. Throws if the service cannot load this dump. */
function loadPipe({ snapshot, mount, server, load, refusal: refused }: Fill): BackupPipe {
  const wanted = DUMP_PROGRAMS.find(({ kind }) => kind === snapshot.kind);
  const fact = `snapshot ${shortId(snapshot)} is a dump ${wanted ? `of ${wanted.database?.name}` : "by a command of the volume's"}`;
  if (server === undefined) {
    throw refusal(`${fact}, and no service that could load it mounts the volume: deploy the stack first`);
  }
  if (refused !== undefined) throw refusal(`${fact}, and ${BACKUP_FAILURES.notAllowed.why}: ${refused}`);
  const { program, service } = server;
  const loader = load === undefined ? wanted : undefined;
  if (loader !== undefined && loader !== program) {
    const other = program?.database?.name ?? 'no such database';
    throw refusal(
      `${fact}, but service ${nameOf(service)} runs ${other}: choose another snapshot, or change the service`,
    );
  }
  const settings = settingsIn(server);
  const script = loader === undefined ? load && ownScript(load) : scriptOf(loader, 'load', settings);
  if (script === undefined) throw refusal(`${fact}: give the volume the label ${BACKUP_LOAD_LABEL}, and deploy`);
  return create(BackupPipeSchema, {
    server: { case: 'scratch', value: scratchServer(server, mount, loader) },
    script,
    readyScript: program === undefined ? '' : scriptOf(program, 'ready', settings),
    restarts: loader?.restarts === true,
    serviceName: nameOf(service),
  });
}

function settingsIn({ service }: DatabaseServer): readonly string[] {
  return serverSettings(containerOfSpec(service.spec?.task));
}

/**
 * Turns a secret or config of the scratch server into one of restic's task, under the prefix `SCRATCH_FILES`. That is
 * needed because a node receives only the secrets and configs of its assigned tasks.
 */
function asScratchFile<T extends SecretReference | ConfigReference>(reference: T, at: number): T {
  const { target, $typeName } = reference;
  const name = `${SCRATCH_FILES}${$typeName}.${at}`;
  return target.case === 'file' ? { ...reference, target: { ...target, value: { ...target.value, name } } } : reference;
}
