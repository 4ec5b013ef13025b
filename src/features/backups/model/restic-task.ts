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
import { DUMP_PROGRAMS, scriptOf } from './dump-programs.js';
import { jobEnvironment, PAUSE_DEFAULT_MS, type RunSettings } from './job-settings.js';
import { BACKUP_LOAD_LABEL, BACKUP_PAUSE_LABEL } from './labels.js';
import { pipeParts, SCRATCH_FILES } from './pipe.js';
import { NO_PRUNE_VARIABLE } from './pruning.js';
import { ENTRYPOINT, RESTORE_ROOT } from './script.js';
import { serverSettings } from './server-settings.js';
import { shortId, type Snapshot } from './snapshots.js';

export interface Repository {
  /** A task that reaches it: image, secrets, networks and mounts, but not the volume. */
  readonly task: TaskSpec;
}

/** The service that dumps and loads a volume, and whether a job may run commands there. */
export interface ServerAccess {
  readonly server?: DatabaseServer | undefined;
  /** The versions of the service's spec in whose tasks the job may run commands. Absent: all. */
  readonly specVersions?: readonly bigint[];
  /** Why the job may not. */
  readonly refusal?: string;
}

/** Stores the volume in the repository. */
export interface Backup extends ServerAccess {
  readonly kind: 'backup';
  readonly settings: RunSettings;
  /** Default: true. */
  readonly prunes?: boolean;
  /** Has the volume's driver and options. */
  readonly mount: Mount;
  /**
   * The swarm's id in its lineage. It and the server are absent in a stored job, which only an earlier leader runs
   * unchanged.
   */
  readonly swarm?: string | undefined;
  /** Whether only containers of one node can write to the volume. */
  readonly isLocal?: boolean;
  /** From `fingerprintOf`. */
  readonly fingerprint?: string | undefined;
  /** From `partnersOf` and `leftOutWith`. */
  readonly partners?: readonly string[];
  readonly leftOut?: readonly string[];
}

/** Fills a volume from a snapshot. The task ends with 0 only when the volume is complete, and no server runs on it. */
export interface Fill extends ServerAccess {
  readonly kind: 'fill';
  readonly isAutomatic?: boolean;
  readonly snapshot: Snapshot;
  /** Of the new volume. Its target does not matter. */
  readonly mount: Mount;
  /** The command in the volume's label, from the settings of its job. It loads dumps of every kind. */
  readonly load?: string | undefined;
  /** The volume has the snapshot's files already, and a trial start has changed them. */
  readonly isReset?: boolean;
}

/** The trial start: runs a scratch server on filled volumes, checks it, and stops it. */
export interface Start {
  readonly kind: 'start';
  readonly isAutomatic: boolean;
  readonly mount: Mount;
  readonly server: DatabaseServer;
  /** Whether the script of its database checks it. Otherwise it has to become healthy, and stay up. */
  readonly isQueried: boolean;
}

/** `snapshots` prints what `parseSnapshots` reads. `share`: the part of the data that is read, such as `2/7` or `10%`. */
export type ResticAction =
  | Backup
  | Fill
  | Start
  | { readonly kind: 'snapshots' | 'prune' | 'unlock' }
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
  const script = settings.dump ?? (server?.program && scriptOf(server.program, 'dump', settingsIn(server)));
  const kind = settings.dump === undefined ? server?.program?.kind : 'custom';
  const obstacle = pauseObstacle(backup);
  const env = {
    ...stored.env,
    BACKUP_SWARM: swarm,
    ...(kind && { BACKUP_KIND: kind, BACKUP_DIRECTORY: server?.directory ?? '' }),
    ...(fingerprint && { BACKUP_FINGERPRINT: fingerprint }),
    ...(leftOut.length > 0 && { BACKUP_LEFT_OUT: listOf(leftOut, Infinity) }),
    ...(obstacle && { BACKUP_NO_PAUSE: obstacle }),
    // Nodes would take double braces for a template.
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
  const script = loader === undefined ? load : scriptOf(loader, 'load', settings);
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

/** A secret or config of the scratch server, as one of restic's task. A node gets only those of its tasks. */
function asScratchFile<T extends SecretReference | ConfigReference>(reference: T, at: number): T {
  const { target, $typeName } = reference;
  const name = `${SCRATCH_FILES}${$typeName}.${at}`;
  return target.case === 'file' ? { ...reference, target: { ...target, value: { ...target.value, name } } } : reference;
}
