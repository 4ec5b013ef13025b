import {
  create,
  createdMs,
  isJob,
  nameOf,
  stackOf,
  VolumeUseSchema,
  type DataRecord,
  type Service,
  type VolumeUse,
} from '../../../api/index.js';
import { compareTexts } from '../../../base/index.js';
import { isCronJob } from '../../../specs/job-kinds.js';
import { CRON_LABEL } from '../../../specs/labels.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { accountDigests } from './accounts.js';
import { byLastUse } from './data-records.js';
import { mountsOfVolume } from './database-mounts.js';
import { databaseOf } from './databases.js';
import { localVolumesOf, storageIn } from './local-volumes.js';
import { isSameProgram } from './programs.js';
import { serviceAsWriter } from './servers.js';
import { externalStacks, ownerOf, userOf, usesOf } from './volume-owner.js';
import type { VolumeUsers } from './volume-users.js';

/**
 * The limit on the entries in a record's `uses`, so that the record stays small however many services mount its volume.
 */
const USES_MAX = 64;

/**
 * Returns the record with these fields brought up to date with the services: `stack` is the volume's owner, `uses`
 * lists which service mounts it at which path, and `isLeft` says that it has a database which no server uses any more.
 *
 * `DataKeeper` stores the result. Code that reads a record right after a change of a service calls this function too,
 * because the keeper may not have run yet.
 */
export function withUses(tx: ReadTransaction, record: DataRecord, users: VolumeUsers): DataRecord {
  const { volume } = record;
  const stack = ownerOf(volume, record, users) ?? record.stack;
  const services = users.declaring(volume);
  const externalIn = externalStacks(record, services)
    .sort((a, b) => Number(b === stack) - Number(a === stack) || compareTexts(a, b))
    .slice(0, USES_MAX);
  const last = lastServer(record);
  const continuingServers =
    last === undefined ? [] : services.filter((service) => continuesDatabase(service, last, record, users));
  const isLeft = last !== undefined && continuingServers.length === 0 && hasFiles(tx, record);
  if (isLeft) return { ...record, stack, externalIn, isLeft };
  const servers = serversAmong(tx, services, continuingServers, { ...record, stack });
  const others = services.flatMap((service) =>
    usesOf(service, volume).filter(
      (use) => !servers.some((one) => one.service === use.service && one.target === use.target),
    ),
  );
  // While a stack is removed, its backup job may be the last to go. That must not erase the uses of the others.
  const hasOwner = services.some((service) => stackOf(service.spec) === stack && !isCronJob(service));
  const isEarlier = (use: VolumeUse): boolean =>
    use.stack === stack && !services.some((service) => nameOf(service) === use.service);
  const earlier = hasOwner || stack === '' ? [] : record.uses.filter(isEarlier);
  const rest = [...others, ...earlier.map((use) => ({ ...use, serverDirectory: '' }))].sort(
    (a, b) =>
      Number(b.stack === stack) - Number(a.stack === stack) ||
      compareTexts(a.service, b.service) ||
      compareTexts(a.target, b.target),
  );
  return { ...record, stack, externalIn, uses: [...servers, ...rest].slice(0, USES_MAX), isLeft: false };
}

/** The entry in `uses` for the service that serves the volume's database, or that was the last to serve it. */
export function lastServer({ uses }: DataRecord): VolumeUse | undefined {
  return uses.find(({ serverDirectory }) => serverDirectory !== '');
}

/**
 * Whether the service serves the same database files that the mount `last` has served. Two kinds of services do not
 * count. One mounted the volume beside the database server, such as to archive its log. The other is a second server
 * from another stack, as long as the service of the first server still exists.
 */
function continuesDatabase(service: Service, last: VolumeUse, record: DataRecord, users: VolumeUsers): boolean {
  const earlier = record.uses.find((use) => use.service === nameOf(service));
  if (earlier?.serverDirectory === '' && !isKnownServer(service)) return false;
  if (earlier !== undefined && earlier.stack !== last.stack && users.named(last.service) !== undefined) return false;
  return lastingMounts(service, record.volume).some(
    ({ target, directory, isChosen }) => directory === last.serverDirectory && (target === last.target || isChosen),
  );
}

/**
 * The entries in `uses` for the service that looks most like the database server, and for the services that run the
 * same program, as during a rename. A service of the stack that owns the volume ranks highest. So if a second
 * deployment of the project switches to a volume of its own, the database is not reported as unused.
 */
function serversAmong(
  tx: ReadTransaction,
  services: readonly Service[],
  continuingServers: readonly Service[],
  { volume, stack, writerServiceIds }: DataRecord,
): readonly VolumeUse[] {
  const candidates = services.flatMap((service) => {
    const mounts = lastingMounts(service, volume);
    const atUsualPath = mounts.find(({ database }) => database !== undefined);
    const continuesServing = continuingServers.includes(service);
    const hasWritten = writerServiceIds.includes(service.id);
    const mount = atUsualPath ?? (continuesServing || hasWritten ? mounts[0] : undefined);
    // The signs are ordered by weight: each one outweighs all the following ones together.
    const signs = [
      stackOf(service.spec) === stack,
      isKnownServer(service),
      atUsualPath !== undefined,
      continuesServing,
      hasWritten,
    ];
    const rank = signs.reduce((sum, sign) => 2 * sum + Number(sign), 0);
    return mount === undefined ? [] : { service, mount, rank };
  });
  const [best] = candidates.sort(
    (a, b) =>
      b.rank - a.rank || createdMs(a.service) - createdMs(b.service) || compareTexts(a.service.id, b.service.id),
  );
  if (best === undefined) return [];
  const { program } = serviceAsWriter(best.service);
  return candidates
    .filter(({ service }) => isSameProgram(serviceAsWriter(service).program, program))
    .map(({ service, mount: { target, directory } }) =>
      create(VolumeUseSchema, {
        ...userOf(service),
        target,
        serverDirectory: directory,
        account: accountDigests(tx, service.spec, volume),
      }),
    );
}

/**
 * The mounts by which a long-running service writes to a volume without driver options. For a volume with options the
 * result is empty: options can lead to the same files under any name, so nobody can tell that the files are unused.
 */
function lastingMounts(service: Service, volume: string): ReturnType<typeof mountsOfVolume> {
  const runsOnce = isJob(service) || service.spec?.annotations?.labels[CRON_LABEL] !== undefined;
  return runsOnce || storageIn(service, volume) !== 'plain' ? [] : mountsOfVolume(service, volume);
}

function isKnownServer(service: Service): boolean {
  return serviceAsWriter(service).program.serves !== undefined;
}

/**
 * Whether the volume may have been written to. The tasks on its node are checked too, because the record may not show
 * it if the node runs stock Docker.
 */
function hasFiles(tx: ReadTransaction, record: DataRecord): boolean {
  if (record.isLeft || !record.isNew || databaseOf(record) !== undefined) return true;
  const tasks = tx.find('task', by.node(record.nodeId)).filter((task) => localVolumesOf(task).includes(record.volume));
  return byLastUse(tasks).length > 0;
}

/** Asks a node whether files in one of its volumes have changed after a time on its own clock. */
export interface ChangeQuestion {
  readonly volume: string;
  readonly nodeId: string;
  readonly sinceMs: number;
}
