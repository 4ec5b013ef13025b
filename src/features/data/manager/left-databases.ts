import {
  containerOfSpec,
  create,
  createdMs,
  LeftDatabaseSchema,
  nameOf,
  VolumeTrouble,
  type DataRecord,
  type Finding,
  type LeftDatabase,
  type Service,
  type VolumeUse,
} from '../../../api/index.js';
import { argv, remedy, type Argv, type Remedy } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { revisionsOf, servicesIn } from '../../stacks/model/index.js';
import {
  checkOf,
  cleanPath,
  dataRecord,
  dataRecords,
  dataResourceName,
  homeName,
  lastServer,
  mountsOfVolume,
  mountsVolume,
  slotOfVolume,
  volumeInSlot,
  volumePattern,
  volumePatterns,
  VolumeUsers,
  withUses,
} from '../model/index.js';

type Words = Pick<Finding, 'what' | 'why' | keyof Remedy> & { readonly isMeant: boolean };

/** A database that no server uses any more, and what has become of its last one. */
interface Leaving {
  readonly record: DataRecord;
  readonly server: VolumeUse;
  /** That service as it is now; undefined if it was removed. */
  readonly service: Service | undefined;
  /** The volume that it has at the same path now. */
  readonly successor: string | undefined;
  readonly users: VolumeUsers;
}

export function leftFinding(
  tx: ReadTransaction,
  record: DataRecord,
  users: VolumeUsers,
  nowMs: number,
): Finding | undefined {
  const leaving = leavingOf(tx, record, users);
  if (leaving === undefined) return undefined;
  const { isMeant, ...words } = wordsOf(tx, leaving);
  return {
    ...words,
    id: `data-left:${record.volume}`,
    severity: isMeant ? 'note' : 'warning',
    code: 'data-left',
    subject: record.volume,
    sinceMs: nowMs,
  };
}

export function leftDatabase(tx: ReadTransaction, record: DataRecord, users: VolumeUsers): LeftDatabase | undefined {
  const leaving = leavingOf(tx, record, users);
  if (leaving === undefined) return undefined;
  const { what, why, action, isMeant } = wordsOf(tx, leaving);
  const { service, stack } = leaving.server;
  return create(LeftDatabaseSchema, { service, stack, isMeant, text: `${what}: ${why}. ${capitalized(action)}` });
}

/** The databases that a service has left if it is like this. The store need not have that change yet. */
export function databasesLeftBy(tx: ReadTransaction, service: Service): readonly LeftDatabase[] {
  const users = new VolumeUsers([...tx.find('service', by.all()).filter(({ id }) => id !== service.id), service]);
  return dataRecords(tx)
    .filter((record) => lastServer(record)?.service === nameOf(service))
    .flatMap((record) => leftDatabase(tx, record, users) ?? []);
}

/** A volume that was removed has no files to go back to, and one whose node was removed has its own finding. */
function leavingOf(tx: ReadTransaction, stored: DataRecord, users: VolumeUsers): Leaving | undefined {
  const server = lastServer(stored);
  if (server === undefined || tx.get('node', stored.nodeId) === undefined) return undefined;
  const trouble = checkOf(stored)?.trouble;
  if (trouble === VolumeTrouble.MISSING || trouble === VolumeTrouble.MADE_ANEW) return undefined;
  const record = withUses(tx, stored, users);
  if (!record.isLeft) return undefined;
  const service = users.named(server.service);
  return { record, server, service, successor: service && volumeAt(service, server.target, record.volume), users };
}

function wordsOf(tx: ReadTransaction, leaving: Leaving): Words {
  const { record, server, service, successor, users } = leaving;
  const { volume } = record;
  const place = `volume ${volume} on ${homeName(record, tx.get('node', record.nodeId))}`;
  const forget = argv`swarmctl data forget ${volume}`;
  const kept = { what: `${place} keeps the database of ${server.service}`, isMeant: true };
  if (service === undefined && (server.stack === '' || !users.hasStack(server.stack))) {
    const why = `${server.stack === '' ? 'that service' : `stack ${server.stack}`} was removed, and the files stay`;
    return {
      ...kept,
      why,
      ...remedy(`to use them again, mount it at ${server.target}`, 'if you do not need them:', forget),
    };
  }
  if (successor !== undefined && dataRecord(tx, successor)?.restoredFrom === volume) {
    const why = `the service now uses the restored ${successor}, which lacks what was written after the backup`;
    return { ...kept, why, ...remedy('when you have checked the restored data:', forget) };
  }
  const drop = remedy('if you do not need those data:', forget);
  const what = `${server.service} has left its database in ${place}`;
  if (successor !== undefined && isOlder(tx, successor, volume)) {
    const why = `it is back on ${successor}, and what it wrote meanwhile is only in ${volume}`;
    const copy = `to copy that out, mount ${volume} in a second database service`;
    return { what, why, ...remedy(copy, wayBack(tx, leaving, 'to use it again'), drop), isMeant: false };
  }
  return { what, why: reasonOf(leaving), ...remedy(wayBack(tx, leaving, 'to go back'), drop), isMeant: false };
}

function reasonOf({ record, server, service, successor }: Leaving): string {
  if (service === undefined) return 'the service was removed, and no other has taken its place';
  const [mount] = mountsOfVolume(service, record.volume);
  if (mount !== undefined && mount.target !== server.target) {
    return `it now mounts the volume at ${mount.target}, and its server used ${server.target}`;
  }
  if (mount !== undefined) return `it now uses ${mount.directory} of the volume, not ${server.serverDirectory}`;
  if (successor !== undefined && successor !== record.volume)
    return `it now uses ${successor}, which has different files`;
  return mountsVolume(service, record.volume)
    ? 'it can no longer write to the volume'
    : 'it no longer mounts the volume, and what it writes now may end with its task';
}

/** A rollback alone would last only until the next deployment of the stack's file. */
function wayBack(tx: ReadTransaction, leaving: Leaving, aim: string): Remedy {
  const { record, server } = leaving;
  const [mount, command] = [
    `${aim}, mount ${record.volume} at ${server.target} as before`,
    rollbackCommand(tx, leaving),
  ];
  if (server.stack === '') return command === undefined ? remedy(mount) : remedy(`${aim}, run`, command);
  return remedy(`${mount} in the file and deploy`, command && remedy('or for now run', command));
}

function rollbackCommand(tx: ReadTransaction, { record, server, service }: Leaving): Argv | undefined {
  const hadIt = (earlier: Pick<Service, 'id' | 'spec'>): boolean =>
    nameOf(earlier) === server.service &&
    mountsOfVolume(earlier, record.volume).some(
      ({ target, directory }) => target === server.target && directory === server.serverDirectory,
    );
  const revision = revisionsOf(tx, server.stack).findLast((one) => one.hasRun && servicesIn(one).some(hadIt));
  if (revision !== undefined) {
    const prune = service === undefined ? ['--prune'] : [];
    return argv`swarmctl stack rollback ${server.stack} --to ${revision.number} ${prune}`;
  }
  const isLastChange = service !== undefined && hadIt({ id: service.id, spec: service.previousSpec });
  return isLastChange ? argv`swarmctl service rollback ${server.service}` : undefined;
}

/** @param sibling a volume of the slot that is meant, if each slot has its own. */
function volumeAt(service: Service, path: string, sibling: string): string | undefined {
  const { id, spec, previousSpec } = service;
  const mount = containerOfSpec(spec?.task)?.mounts.find(({ target }) => cleanPath(target) === path);
  const pattern = mount && volumePattern(mount.source, id, spec?.annotations);
  const slots = volumePatterns({ id, spec: previousSpec }).map((earlier) => slotOfVolume(earlier, sibling));
  const slot = slots.find((one) => typeof one === 'bigint');
  return pattern && slot !== undefined ? volumeInSlot(pattern, slot) : pattern;
}

function isOlder(tx: ReadTransaction, volume: string, other: string): boolean {
  const [one, second] = [volume, other].map((name) => tx.find('resource', by.name(dataResourceName(name)))[0]);
  const hasServed = dataRecord(tx, volume)?.uses.some(({ serverDirectory }) => serverDirectory !== '') === true;
  return hasServed && one !== undefined && second !== undefined && createdMs(one) < createdMs(second);
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
