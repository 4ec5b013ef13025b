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
 * What must be said before a database gets other files: the passwords in them may not be those of the services.
 * @param one without a snapshot for an undo.
 * @param snapshots those of the volume, oldest first.
 */
export function passwordWarnings(
  tx: ReadTransaction,
  one: RestoredVolume,
  snapshots: readonly Snapshot[] = [],
): readonly string[] {
  const { volume, nodeId } = placeOf(one);
  const snapshot = snapshots.find(({ id }) => id === one.snapshot?.id);
  const server = serverOf(tx, volume);
  const keeps = `warning: the database in ${volume} gets the passwords of`;
  if (server === undefined) {
    const isDatabase = snapshot?.kind === 'files' && (snapshot.fingerprint !== '' || one.alternative !== undefined);
    return isDatabase ? [`${keeps} the backup: deploy it with those`] : [];
  }
  if (!hasAccounts(server) || one.lack !== '' || one.loadedWith !== '') return [];
  if (snapshot === undefined)
    return [`${keeps} its earlier files: if they have changed since, its clients are locked out`];
  const fingerprint = fingerprintOf(server, server.service.spec?.task, tx.get('node', nodeId));
  const doubt = snapshot.kind === 'files' ? doubtAbout(snapshot, fingerprint) : undefined;
  if (doubt !== undefined) return [`${keeps} the backup, and ${doubt}, ${LOCKOUT}: ${remedyFor(one, snapshots)}`];
  const clients = clientsWithOtherPasswords(tx, server.service, Date.parse(snapshot.time));
  if (clients.length === 0) return [];
  return [
    `warning: the password of ${listOf(clients)} is not in the variables of ${nameOf(server.service)}, ` +
      `so the restored database may reject it: then set it there, with swarmctl task exec`,
  ];
}

/** Redis reads its password at every start. */
function hasAccounts({ program }: DatabaseServer): boolean {
  return program?.database?.firstStartVariables !== undefined;
}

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
 * The services of the database's stack with a password that a restore does not set: one that the database's variables
 * no longer have, or one that has changed since the backup without them.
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

/** The specs that the service has had from that time on, as far as the swarm remembers them. */
function earlierSpecs(tx: ReadTransaction, service: Service, sinceMs: number): readonly (ServiceSpec | undefined)[] {
  const revisions = revisionsOf(tx, stackOf(service.spec) ?? '');
  const then = revisions.findLastIndex(({ resource }) => createdMs(resource) <= sinceMs);
  const remembered = revisions.slice(Math.max(then, 0)).flatMap(servicesIn);
  const wasUpdated = msFromTimestamp(service.meta?.updatedAt) > sinceMs;
  return [
    ...remembered.filter((one) => nameOf(one) === nameOf(service)).map(({ spec }) => spec),
    ...(wasUpdated ? [service.previousSpec] : []),
  ];
}
