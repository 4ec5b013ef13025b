// Warns before a restore gives a database passwords that its clients may not have.
import {
  createdMs,
  msFromTimestamp,
  nameOf,
  stackOf,
  type RestoredVolume,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import { listOf } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { servedFiles } from '../../data/model/index.js';
import { isForDatabase, passwordsOf } from '../../data/model/passwords.js';
import { revisionsOf, servicesIn } from '../../stacks/model/index.js';
import { serverOf, type DatabaseServer } from '../model/database-server.js';
import { shortId, type Snapshot } from '../model/index.js';
import { fingerprintOf, fits } from '../model/restore-method.js';
import { placeOf } from './restore-records.js';

const LOCKOUT = 'so its clients may be locked out';

/**
 * The warnings about passwords for one volume of a restore.
 * @param restored the volume. It has no snapshot in an undo.
 * @param snapshots all snapshots of the volume, oldest first.
 */
export function passwordWarnings(
  tx: ReadTransaction,
  restored: RestoredVolume,
  snapshots: readonly Snapshot[] = [],
): readonly string[] {
  const { volume, nodeId } = placeOf(restored);
  const snapshot = snapshots.find(({ id }) => id === restored.snapshot?.id);
  const server = serverOf(tx, volume);
  const beginning = `the database in ${volume} gets the passwords of`;
  if (server === undefined) {
    const isDatabase =
      snapshot?.kind === 'files' && (snapshot.fingerprint !== '' || restored.alternative !== undefined);
    return isDatabase ? [`${beginning} the backup: deploy it with those`] : [];
  }
  if (!hasAccounts(server) || restored.lack !== '' || restored.loadedWith !== '' || restored.standbyAt) return [];
  if (snapshot === undefined)
    return [`${beginning} its earlier files: if they have changed since, its clients are locked out`];
  const fingerprint = fingerprintOf(server, server.service.spec?.task, tx.get('node', nodeId));
  const doubt = snapshot.kind === 'files' ? doubtAbout(snapshot, fingerprint) : undefined;
  if (doubt !== undefined)
    return [`${beginning} the backup, and ${doubt}, ${LOCKOUT}: ${remedyFor(restored, snapshots)}`];
  const clients = clientsWithOtherPasswords(tx, server.service, Date.parse(snapshot.time));
  if (clients.length === 0) return [];
  return [
    `the password of ${listOf(clients)} is not in the variables of ${nameOf(server.service)}, ` +
      `so the restored database may reject it: then set it there, with swarmctl task exec`,
  ];
}

/** Whether the database keeps passwords in its files. Redis reads its password at every start. */
function hasAccounts({ program }: DatabaseServer): boolean {
  return program?.database?.firstStartVariables !== undefined;
}

/** Why the passwords in these files may differ from the service's. Undefined if they are known to be the same. */
function doubtAbout(files: Snapshot, fingerprint: string): string | undefined {
  if (files.hasOtherPasswords) return "it rejected those of the service's variables then";
  if (files.fingerprint === '' || fingerprint === '')
    return 'it is unknown whether its passwords or image have changed since';
  return fits(files, fingerprint) ? undefined : 'its passwords, user or image have changed since';
}

function remedyFor({ alternative }: RestoredVolume, snapshots: readonly Snapshot[]): string {
  if (alternative !== undefined) return '--method dump sets the current passwords';
  const dump = snapshots.findLast(({ kind, state }) => kind !== 'files' && state === 'complete');
  if (dump === undefined) return 'then set the current passwords in the database, with swarmctl task exec';
  return `--snapshot ${shortId(dump)} takes the dump of ${dump.time}, and sets the current passwords`;
}

/**
 * The services in the database's stack whose password the restored database may reject. A restore sets only the
 * passwords in the database's own variables. So a client is listed if its password is no longer among those, or if it
 * has changed to another password that is not among those since the backup.
 */
function clientsWithOtherPasswords(tx: ReadTransaction, database: Service, backupMs: number): readonly string[] {
  const valuesOf = (spec: ServiceSpec | undefined): readonly string[] => [...passwordsOf(spec).values()];
  const services = tx.find('service', by.all()).filter(({ spec }) => stackOf(spec) === stackOf(database.spec));
  const servers = services.filter(({ id, spec }) => id === database.id || servedFiles(spec) !== undefined);
  const current = new Set(servers.flatMap(({ spec }) => valuesOf(spec)));
  const former = new Set([database.spec, ...earlierSpecs(tx, database, 0)].flatMap(valuesOf));
  const mayBeRejected = (service: Service): boolean =>
    [...passwordsOf(service.spec)].some(([variable, password]) => {
      if (current.has(password)) return false;
      const replaced = earlierSpecs(tx, service, backupMs)
        .flatMap((spec) => passwordsOf(spec).get(variable) ?? [])
        .filter((earlier) => earlier !== password);
      return former.has(password) || replaced.some((earlier) => former.has(earlier) || isForDatabase(variable));
    });
  return services.filter((service) => !servers.includes(service) && mayBeRejected(service)).map(nameOf);
}

/** The specs that the service has had since `sinceMs`, as far as the stack's revisions and `previousSpec` tell. */
function earlierSpecs(tx: ReadTransaction, service: Service, sinceMs: number): readonly (ServiceSpec | undefined)[] {
  const revisions = revisionsOf(tx, stackOf(service.spec) ?? '');
  const firstIndex = revisions.findLastIndex(({ resource }) => createdMs(resource) <= sinceMs);
  const remembered = revisions.slice(Math.max(firstIndex, 0)).flatMap(servicesIn);
  const wasUpdated = msFromTimestamp(service.meta?.updatedAt) > sinceMs;
  return [
    ...remembered.filter((earlier) => nameOf(earlier) === nameOf(service)).map(({ spec }) => spec),
    ...(wasUpdated ? [service.previousSpec] : []),
  ];
}
