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
import { FOLDERS_LABEL, NETWORK_MODE_LABEL } from '../../../specs/labels.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { databaseOf, dataRecordIn, dataResourceName, mountsOfVolume, serviceAsWriter } from '../../data/model/index.js';
import { folderVolumesOf } from '../../data/model/sent-files.js';
import { DUMP_PROGRAMS, type DumpProgram } from './dump-programs.js';
import { INIT_DIRECTORY, mayReachNode, scratchMounts, scratchSecrets, type ScratchOrigin } from './scratch-mounts.js';
import { PATRONI_SH } from './scripts.gen.js';
import { keepsRunning } from './service-volumes.js';

/** With one of these, the variables of MySQL or MariaDB do not tell the password of root. */
const UNKNOWN_ROOT = /^(MYSQL|MARIADB)_(RANDOM_ROOT_PASSWORD|ROOT_PASSWORD_HASH(_FILE)?)=./;

/** With these, a program could change its node, or make a read-only mount writable. */
const NODE_CAPABILITY = /^(CAP_)?(ALL|DAC_READ_SEARCH|SYS_(ADMIN|MODULE|RAWIO|TIME|BOOT))$/i;

/** For a server that writes out what it has loaded. */
const STOP_SECONDS = 120n;

/** The service in whose container a volume is dumped and loaded. */
export interface DatabaseServer extends ScratchOrigin {
  /** Undefined if it is no database that has one. */
  readonly program: DumpProgram | undefined;
  /** Where the database's files are within the volume, such as `/pgdata`. Empty for all of it. */
  readonly directory: string;
}

/**
 * Of the services that write to the volume, the one that looks most like its database.
 * @param stack only its services count. Whether a job may enter the service, `entryOf` decides.
 */
export function serverOf(tx: ReadTransaction, volume: string, stack?: string): DatabaseServer | undefined {
  const [record] = tx.find('resource', by.name(dataResourceName(volume))).map(dataRecordIn);
  const writers = tx
    .find('service', by.or(by.mountSource(volume), by.mountSource('{{')))
    .filter(keepsRunning)
    .filter(({ spec }) => stack === undefined || stackOf(spec) === stack)
    .flatMap((service) =>
      mountsOfVolume(service, volume).map(({ database: meant, directory }) => {
        const database = meant ?? (record && databaseOf(record));
        const { serves, commandLine: line } = serviceAsWriter(service).program;
        const likeness = [meant, line === '', serves && serves === database].reduce(
          (sum, is, at) => sum + (is ? 2 ** at : 0),
          0,
        );
        const program = DUMP_PROGRAMS.find((one) => one.database === database);
        return { service, volume, program, directory: directory.slice(0, -1), likeness };
      }),
    );
  return writers.sort((a, b) => b.likeness - a.likeness || (nameOf(a.service) < nameOf(b.service) ? -1 : 1))[0];
}

/**
 * The database on a new volume, with its settings, but with no network and nothing else that it could write to.
 * @param loader undefined if the command in the volume's label loads the dump, and `filled` if nothing is loaded.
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
  // The engine would give the empty volume to the owner of the image's directory, and only root could take it back.
  const needsOwner = loader !== 'filled' && program !== undefined && /^[1-9]/.test(container.user);
  const mounts = scratchMounts(server, (mount, source = target.source) =>
    moved(mount, { ...target, source }, needsOwner),
  );
  const fresh = loader === 'filled' ? [] : [target.source, ...(server.restored?.values() ?? [])];
  const folders = folderVolumesOf(container).map((name) => copies?.get(name) ?? name);
  const kept = folders.filter((name) => mounts.some(({ source }) => source === name));
  // As a folder, the new volume gets its subpaths, and belongs to the server's user.
  const labels = { [NETWORK_MODE_LABEL]: 'none', [FOLDERS_LABEL]: [...kept, ...fresh].join() };
  const hasFolders = labels[FOLDERS_LABEL] !== '' && (needsOwner || folders.length > 0 || server.directory !== '');
  const value: ContainerSpec = {
    ...container,
    env: loader !== 'filled' && loader?.kind === 'mysql' ? withKnownRoot(container.env) : container.env,
    labels: hasFolders ? labels : { [NETWORK_MODE_LABEL]: 'none' },
    ...commandWithoutPeers(server, container, loader !== 'filled'),
    mounts: [...mounts, create(MountSchema, { type: Mount_Type.TMPFS, target: INIT_DIRECTORY })],
    secrets: scratchSecrets(container, server, kept).filter((one) => !isInitScript(one)),
    configs: container.configs.filter((one) => !isInitScript(one)),
    healthcheck: program === undefined ? container.healthcheck : create(HealthConfigSchema, { test: ['NONE'] }),
    stopGracePeriod: { $typeName: 'google.protobuf.Duration', seconds: STOP_SECONDS, nanos: 0 },
    dnsConfig: undefined,
  };
  return { ...create(TaskSpecSchema), runtime: { case: 'container', value }, resources: task?.resources };
}

/** The service with its own health check, for a test of a program about which nothing is known. */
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

/** Whether Patroni runs the service's PostgreSQL. The image may hold the command, so its name and the variables count too. */
export function runsPatroni({ service, program }: DatabaseServer): boolean {
  const { image = '', command = [], args = [], env = [] } = containerOfSpec(service.spec?.task) ?? {};
  const isStarted = [...command, ...args].some((word) => /(^|[\s/])patroni(\s|$)/.test(word));
  const isConfigured = env.some((entry) => entry.startsWith('PATRONI_'));
  return program?.kind === 'postgres' && (isStarted || isConfigured || image.includes('patroni'));
}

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
  if (!runsPatroni(server)) return { command: alone(command), args: alone(args) };
  const path = mountsOfVolume(server.service, server.volume)[0]?.target ?? '';
  return { command: ['sh', '-c', PATRONI_SH, 'postgres'], args: [path, isEmpty ? 'new' : 'filled'] };
}

function moved(mount: Mount, { source, volumeOptions }: Mount, staysEmpty: boolean): Mount {
  const { subpath = '', nocopy = false } = mount.volumeOptions ?? {};
  const options = { ...(volumeOptions ?? create(Mount_VolumeOptionsSchema)), subpath, nocopy: nocopy || staysEmpty };
  return create(MountSchema, { type: mount.type, source, target: mount.target, volumeOptions: options });
}

/** A member of a MongoDB replica set takes no writes without the others. The flags may stand in a shell script. */
function alone(words: readonly string[]): string[] {
  return words
    .filter((word, at) => !/^--(replSet|keyFile)(=|$)/.test(word) && !/^--(replSet|keyFile)$/.test(words[at - 1] ?? ''))
    .map((word) => word.replace(/(?<=\s)--(replSet|keyFile)[= ]+("[^"]*"|'[^']*'|[^\s;&|'"])+/g, ''));
}

/** Only root may load what root has defined. The script replaces this password before it loads anything. */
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
