// Finds the service that keeps a database in a volume, and builds its scratch server: a copy of that service on a
// scratch volume, without a network. A restore uses one to load a dump, and for the trial start.
import {
  containerOfSpec,
  create,
  HealthConfigSchema,
  Mount_Type,
  Mount_VolumeOptionsSchema,
  MountSchema,
  nameOf,
  stackOf,
  TaskSpecSchema,
  type ConfigReference,
  type ContainerSpec,
  type Mount,
  type SecretReference,
  type TaskSpec,
} from '../../../api/index.js';
import { FOLDERS_LABEL, NETWORK_MODE_LABEL, PRIVATE_FILES_LABEL } from '../../../specs/labels.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { startsPatroni } from '../../data/model/fellow-volumes.js';
import { databaseOf, dataRecord, mountsOfVolume, serviceAsWriter } from '../../data/model/index.js';
import { folderVolumesOf } from '../../data/model/sent-files.js';
import { DUMP_PROGRAMS, type DumpProgram } from './dump-programs.js';
import { INIT_DIRECTORY, mayReachNode, scratchMounts, scratchSecrets, type ScratchOrigin } from './scratch-mounts.js';
import { PATRONI_SH } from './scripts.gen.js';
import { keepsRunning } from './service-volumes.js';

/** The variables of MySQL and MariaDB that give root a password which the spec does not show. */
const UNKNOWN_ROOT = /^(MYSQL|MARIADB)_(RANDOM_ROOT_PASSWORD|ROOT_PASSWORD_HASH(_FILE)?)=./;

/** The capabilities with which a program could change its node, or make a read-only mount writable. */
const NODE_CAPABILITY = /^(CAP_)?(ALL|DAC_READ_SEARCH|SYS_(ADMIN|MODULE|RAWIO|TIME|BOOT))$/i;

/** The stop grace period of a scratch server. It is long, because the database flushes the loaded data as it stops. */
const STOP_SECONDS = 120n;

/** The server of a volume: the service that writes to it, and in whose container dumps run. */
export interface DatabaseServer extends ScratchOrigin {
  /** The script that dumps, loads and checks the database. Undefined for any other program. */
  readonly program: DumpProgram | undefined;
  /** Where the database's files are within the volume, such as `/pgdata`. Empty for all of it. */
  readonly directory: string;
}

/**
 * Finds the volume's server: of the services that write to the volume, the one that looks most like its database.
 * @param stack if given, only services of this stack count. `serverAccessOf` decides whether a job may run commands in
 * the service.
 */
export function serverOf(tx: ReadTransaction, volume: string, stack?: string): DatabaseServer | undefined {
  const record = dataRecord(tx, volume);
  const writers = tx
    .find('service', by.or(by.mountSource(volume), by.mountSource('{{')))
    .filter(keepsRunning)
    .filter(({ spec }) => stack === undefined || stackOf(spec) === stack)
    .flatMap((service) =>
      mountsOfVolume(service, volume).map(({ database: databaseOfPath, directory }) => {
        const database = databaseOfPath ?? (record && databaseOf(record));
        const { serves, commandLine } = serviceAsWriter(service).program;
        const runsServer = serves !== undefined && serves === database;
        const hasImageCommand = commandLine === '';
        const hasDatabasePath = databaseOfPath !== undefined;
        // The weights rank the three signs strictly: each one outweighs all later ones together.
        const likeness = 4 * Number(runsServer) + 2 * Number(hasImageCommand) + Number(hasDatabasePath);
        const program = DUMP_PROGRAMS.find((candidate) => candidate.database === database);
        return { service, volume, program, directory: directory.slice(0, -1), likeness };
      }),
    );
  return writers.sort((a, b) => b.likeness - a.likeness || (nameOf(a.service) < nameOf(b.service) ? -1 : 1))[0];
}

/**
 * The task of a scratch server. It has the container spec of the real service, but no network, and can write to nothing
 * that is in use.
 * @param target the mount of the scratch volume.
 * @param loader the built-in program that will load a dump. Undefined if the user's command from the volume's load
 * label does that, and `filled` for a trial start, where the volume has its files already.
 */
export function scratchServer(
  server: DatabaseServer,
  target: Mount,
  loader: DumpProgram | 'filled' | undefined,
): TaskSpec {
  const { service, program, copies } = server;
  const { task } = service.spec ?? {};
  const container = containerOfSpec(task);
  if (container === undefined) return create(TaskSpecSchema);
  // The engine gives an empty volume to the owner of the image's directory, and a database that does not start as root
  // could not change that. So for such a database the node prepares the volume, and the engine copies nothing into it.
  const hasNumericUser = /^[1-9]/.test(container.user);
  const needsOwner = loader !== 'filled' && program !== undefined && hasNumericUser;
  const mounts = scratchMounts(server, (mount, source = target.source) =>
    onScratchVolume(mount, { ...target, source }, needsOwner),
  );
  const emptyVolumes = loader === 'filled' ? [] : [target.source, ...(server.restored?.values() ?? [])];
  const folders = folderVolumesOf(container).map((name) => copies?.get(name) ?? name);
  const mountedFolders = folders.filter((name) => mounts.some(({ source }) => source === name));
  // The node prepares the volumes in the folders label: it creates their subpaths, and gives them to the container's
  // user.
  const labels = { [NETWORK_MODE_LABEL]: 'none', [FOLDERS_LABEL]: [...mountedFolders, ...emptyVolumes].join() };
  const hasFolders = labels[FOLDERS_LABEL] !== '' && (needsOwner || folders.length > 0 || server.directory !== '');
  const privateFiles = container.labels[PRIVATE_FILES_LABEL];
  const value: ContainerSpec = {
    ...container,
    env: loader !== 'filled' && loader?.kind === 'mysql' ? withKnownRoot(container.env) : container.env,
    labels: {
      ...(hasFolders ? labels : { [NETWORK_MODE_LABEL]: 'none' }),
      ...(privateFiles !== undefined && { [PRIVATE_FILES_LABEL]: privateFiles }),
    },
    ...commandWithoutPeers(server, container, loader !== 'filled'),
    mounts: [...mounts, create(MountSchema, { type: Mount_Type.TMPFS, target: INIT_DIRECTORY })],
    secrets: scratchSecrets(container, server, mountedFolders).filter((reference) => !isInitScript(reference)),
    configs: container.configs.filter((reference) => !isInitScript(reference)),
    healthcheck: program === undefined ? container.healthcheck : create(HealthConfigSchema, { test: ['NONE'] }),
    stopGracePeriod: { $typeName: 'google.protobuf.Duration', seconds: STOP_SECONDS, nanos: 0 },
    dnsConfig: undefined,
  };
  return { ...create(TaskSpecSchema), runtime: { case: 'container', value }, resources: task?.resources };
}

/**
 * The task of a scratch server for a program that is no known database. The service's own health check decides whether
 * the trial start passes. Bind mounts and capabilities that could affect the node are left out.
 */
export function scratchProgram(server: DatabaseServer, target: Mount): TaskSpec {
  const task = scratchServer({ ...server, program: undefined }, target, 'filled');
  const container = containerOfSpec(task);
  if (container === undefined) return task;
  const value = {
    ...container,
    mounts: container.mounts.filter((mount) => !mayReachNode(mount)),
    capabilityAdd: container.capabilityAdd.filter((name) => !NODE_CAPABILITY.test(name)),
  };
  return { ...task, runtime: { case: 'container', value } };
}

/**
 * Whether Patroni runs the service's PostgreSQL. The command may be built into the image, so the image's name and
 * `PATRONI_` variables count as signs too.
 */
export function runsPatroni({ service, program }: DatabaseServer): boolean {
  return program?.kind === 'postgres' && startsPatroni(service);
}

/** Whether the service is a member of a MongoDB replica set. */
export function isReplicaSetMember({ service }: DatabaseServer): boolean {
  const { command = [], args = [] } = containerOfSpec(service.spec?.task) ?? {};
  return [...command, ...args].some((word) => word.includes('--replSet'));
}

/** The command with which the server starts without the other members of its cluster. */
function commandWithoutPeers(
  server: DatabaseServer,
  { command, args }: ContainerSpec,
  isEmpty: boolean,
): Pick<ContainerSpec, 'command' | 'args'> {
  if (!runsPatroni(server)) return { command: withoutReplicaSet(command), args: withoutReplicaSet(args) };
  const path = mountsOfVolume(server.service, server.volume)[0]?.target ?? '';
  return { command: ['sh', '-c', PATRONI_SH, 'postgres'], args: [path, isEmpty ? 'new' : 'filled'] };
}

/** The service's mount, with the scratch volume in place of the real volume. */
function onScratchVolume(mount: Mount, { source, volumeOptions }: Mount, staysEmpty: boolean): Mount {
  const { subpath = '', nocopy = false } = mount.volumeOptions ?? {};
  const options = { ...(volumeOptions ?? create(Mount_VolumeOptionsSchema)), subpath, nocopy: nocopy || staysEmpty };
  return create(MountSchema, { type: mount.type, source, target: mount.target, volumeOptions: options });
}

/**
 * A command without MongoDB's replica set flags, because a member that is alone accepts no writes. The flags are also
 * removed from a shell script within the command.
 */
function withoutReplicaSet(words: readonly string[]): string[] {
  return words
    .filter((word, at) => !/^--(replSet|keyFile)(=|$)/.test(word) && !/^--(replSet|keyFile)$/.test(words[at - 1] ?? ''))
    .map((word) => word.replace(/(?<=\s)--(replSet|keyFile)[= ]+("[^"]*"|'[^']*'|[^\s;&|'"])+/g, ''));
}

/**
 * MySQL's variables, with a known root password in place of a random or hashed one. The load has to log in as root,
 * because only root may load what root has defined. The script replaces this password before it loads anything.
 */
function withKnownRoot(env: string[]): string[] {
  if (!env.some((entry) => UNKNOWN_ROOT.test(entry))) return env;
  const others = env.map((entry) =>
    entry.replace(/^(MYSQL|MARIADB)_(RANDOM_ROOT|ROOT|ONETIME)_PASSWORD/, 'SWARMKIT_$&'),
  );
  return [...others, 'MYSQL_ROOT_PASSWORD=Only-4-the-load', 'SWARMKIT_LOCKS_ROOT=yes'];
}

function isInitScript({ target }: SecretReference | ConfigReference): boolean {
  return target.case === 'file' && target.value.name.startsWith(INIT_DIRECTORY);
}
