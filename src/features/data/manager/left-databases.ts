import {
  containerOfSpec,
  create,
  LeftDatabaseSchema,
  VolumeTrouble,
  type DataRecord,
  type Finding,
  type LeftDatabase,
  type Service,
  type VolumeUse,
} from '../../../api/index.js';
import { argv, remedy, type Remedy } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import {
  checkOf,
  cleanPath,
  dataRecord,
  homeName,
  lastServer,
  mountsOfVolume,
  mountsVolume,
  slotOfVolume,
  volumeInSlot,
  volumePattern,
  volumePatterns,
  withUses,
  writtenDirectories,
  type VolumeUsers,
} from '../model/index.js';

/** The texts about a database that no server uses any more. */
type Description = Pick<Finding, 'what' | 'why' | keyof Remedy>;

/** A database that no server uses any more, and what has become of the service that last did. */
interface UnusedDatabase {
  readonly record: DataRecord;
  /** The mount by which the database was last served, with the name of that service. */
  readonly server: VolumeUse;
  /** That service as it is now; undefined if it was removed. */
  readonly service: Service | undefined;
  /** The volume that the service now mounts at the path where it had the database. */
  readonly successor: string | undefined;
  readonly users: VolumeUsers;
}

/** The note about a volume whose database no server uses any more. A user has removed its server, or named that loss. */
export function leftFinding(
  tx: ReadTransaction,
  record: DataRecord,
  users: VolumeUsers,
  nowMs: number,
): Finding | undefined {
  const unused = unusedDatabaseIn(tx, record, users);
  if (unused === undefined) return undefined;
  return {
    ...describe(tx, unused),
    id: `data-left:${record.volume}`,
    severity: 'note',
    code: 'data-left',
    subject: record.volume,
    sinceMs: nowMs,
  };
}

/** The same information as in {@link leftFinding}, in the form that listings and plans show. */
export function leftDatabase(tx: ReadTransaction, record: DataRecord, users: VolumeUsers): LeftDatabase | undefined {
  const unused = unusedDatabaseIn(tx, record, users);
  if (unused === undefined) return undefined;
  const { what, why, action } = describe(tx, unused);
  const { service, stack } = unused.server;
  return create(LeftDatabaseSchema, { service, stack, text: `${what}: ${why}. ${capitalized(action)}` });
}

/**
 * Describes the volume's database if no server uses it any more. Returns undefined if the volume was removed, because
 * there are then no files to go back to, and if its node was removed, which has its own finding.
 */
function unusedDatabaseIn(tx: ReadTransaction, stored: DataRecord, users: VolumeUsers): UnusedDatabase | undefined {
  const server = lastServer(stored);
  if (server === undefined || tx.get('node', stored.nodeId) === undefined) return undefined;
  const trouble = checkOf(stored)?.trouble;
  if (trouble === VolumeTrouble.MISSING || trouble === VolumeTrouble.MADE_ANEW) return undefined;
  const record = withUses(tx, stored, users);
  if (!record.isLeft) return undefined;
  const service = users.named(server.service);
  return { record, server, service, successor: service && volumeAt(service, server.target, record.volume), users };
}

function describe(tx: ReadTransaction, unused: UnusedDatabase): Description {
  const { record, server, service, successor, users } = unused;
  const { volume } = record;
  const place = `volume ${volume} on ${homeName(record, tx.get('node', record.nodeId))}`;
  const forget = argv`swarmctl data forget ${volume}`;
  const waysOn = remedy(`to use the files again, mount it at ${server.target}`, 'if you do not need them:', forget);
  const kept = { what: `${place} keeps the database of ${server.service}` };
  if (service === undefined && (server.stack === '' || !users.hasStack(server.stack))) {
    const why = `${server.stack === '' ? 'that service' : `stack ${server.stack}`} was removed, and the files stay`;
    return { ...kept, why, ...waysOn };
  }
  const restored = [successor ?? [], service === undefined ? [] : volumePatterns(service)]
    .flat()
    .find((one) => one !== volume && dataRecord(tx, one)?.restoredFrom === volume);
  if (restored !== undefined) {
    const why = `the service now uses the restored ${restored}, which lacks what was written after the backup`;
    return { ...kept, why, ...remedy('when you have checked the restored data:', forget) };
  }
  return {
    what: `${server.service} has left its database in ${place}`,
    why: reasonOf(unused),
    ...waysOn,
  };
}

/** The directory of its node that the service mounts for writing at a path. */
function directoryAt({ spec }: Pick<Service, 'spec'>, path: string): string | undefined {
  return writtenDirectories(spec).find(({ target }) => target === path)?.directory;
}

function reasonOf({ record, server, service, successor }: UnusedDatabase): string {
  if (service === undefined) return 'the service was removed, and no other has taken its place';
  const [mount] = mountsOfVolume(service, record.volume);
  if (mount !== undefined && mount.target !== server.target) {
    return `it now mounts the volume at ${mount.target}, and its server used ${server.target}`;
  }
  if (mount !== undefined) return `it now uses ${mount.directory} of the volume, not ${server.serverDirectory}`;
  if (successor !== undefined && successor !== record.volume)
    return `it now uses ${successor}, which has different files`;
  const directory = directoryAt(service, server.target);
  if (directory !== undefined) return `it now uses ${directory} of its node`;
  return mountsVolume(service, record.volume)
    ? 'it can no longer write to the volume'
    : 'it no longer mounts the volume, and what it writes now may end with its task';
}

/**
 * The volume that the service now mounts at a path.
 * @param sibling the volume that the replica had before. If each slot has its own volume, this name tells the slot.
 */
function volumeAt(service: Service, path: string, sibling: string): string | undefined {
  const { id, spec, previousSpec } = service;
  const mount = containerOfSpec(spec?.task)?.mounts.find(({ target }) => cleanPath(target) === path);
  const pattern = mount && volumePattern(mount.source, id, spec?.annotations);
  const slots = volumePatterns({ id, spec: previousSpec }).map((earlier) => slotOfVolume(earlier, sibling));
  const slot = slots.find((one) => typeof one === 'bigint');
  return pattern && slot !== undefined ? volumeInSlot(pattern, slot) : pattern;
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
