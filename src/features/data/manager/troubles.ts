import {
  isOnNode,
  isRunnable,
  nameOf,
  nodeFindingId,
  nodeName,
  shownNodeName,
  VolumeTrouble,
  type DataRecord,
  type Finding,
  type Task,
} from '../../../api/index.js';
import { argv, listOf, remedy, type Argv, type Remedy } from '../../../base/index.js';
import { DATA_KEEP_LABEL } from '../../../specs/labels.js';
import { hasMajority, membersWith, objectsIn } from '../../../specs/member-health.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import {
  checkOf,
  copiesOf,
  copiesOfTask,
  dataOfTask,
  dataRecords,
  homeCopy,
  homeName,
  isLatestDirectory,
  isNodeLost,
  localVolumesOf,
  moveCommand,
  needsCopyOnEachNode,
  nodeTrouble,
  rejoinedAs,
  rivalsOf,
  servicesOf,
  silentNodes,
  spreadNodesOf,
  type VolumeUsers,
} from '../model/index.js';
import type { LastBackupLookup } from '../model/last-backup.js';
import { memberPlaces, membersTiedTo } from '../model/member-nodes.js';
import { additionRemedy, replacementRemedy } from './member-remedy.js';
import { olderCopiesRemedy, remedyForNode, removalRemedy } from './node-remedy.js';
import { hasRejoined } from './rejoined.js';
import { withCompanions } from './rules.js';
import { failoverRemedy } from './standbys/findings.js';

type Trouble = Pick<Finding, 'code' | 'what' | 'why' | keyof Remedy>;

interface Doubt {
  readonly text: string;
  readonly advice: Remedy | undefined;
}

/**
 * Says why no task may start on the volume that the record's node has, and what the user can do. Undefined if tasks may
 * start.
 */
export function troubleText(tx: ReadTransaction, record: DataRecord, backupOf: LastBackupLookup): string | undefined {
  const trouble = volumeTrouble(tx, record, backupOf);
  return trouble && `${trouble.what}; ${trouble.action}`;
}

/**
 * The finding for a volume that is missing, recreated or outdated, or whose node has rejoined or was removed. If no
 * service mounts it, only a removed node is reported: the volume itself may have been removed on purpose.
 */
export function troubleFinding(
  tx: ReadTransaction,
  record: DataRecord,
  { users, backupOf }: { readonly users: VolumeUsers; readonly backupOf: LastBackupLookup },
  nowMs: number,
): Finding | undefined {
  const { volume, nodeId } = record;
  const about = { id: volumeFindingId(volume), subject: volume, sinceMs: nowMs, nodeId };
  const isMounted = users.of(volume).length > 0;
  const trouble = isMounted
    ? (volumeTrouble(tx, record, backupOf) ?? rejoinedTrouble(tx, record, backupOf))
    : undefined;
  const severity = isMounted && !hasOtherCopies(tx, volume) ? 'critical' : 'warning';
  if (trouble !== undefined) return { ...trouble, ...about, severity };
  if (tx.get('node', nodeId) !== undefined) return undefined;
  const lost = { ...nodeRemoved(record, isMounted, backupOf(volume) !== undefined), ...about, severity } as const;
  if (!isMounted) return lost;
  const causeId = volumeCauseId(tx, record);
  return { ...lost, ...remedyForNode(tx, nodeId, backupOf), ...(causeId && causeId !== about.id && { causeId }) };
}

function nodeRemoved(record: DataRecord, isMounted: boolean, hasBackup: boolean): Trouble {
  const name = record.volume;
  const home = homeName(record, undefined);
  return {
    code: 'data-node-removed',
    what: `volume ${record.volume} is on ${home}, which was removed from the swarm`,
    why: isMounted ? 'the tasks that need its files wait' : 'no service uses it, and the swarm cannot reach its files',
    ...remedy(
      'if that machine still has the files, let it join again, and run',
      argv`swarmctl data assign ${name} --node NODE`,
      hasBackup && restoreAdvice(name),
      !isMounted && remedy('if you do not need it:', argv`swarmctl data forget ${name}`),
    ),
  };
}

/** The advice for a task that waits because of one of its volumes. Undefined if its volumes are not the cause. */
export function dataRemedy(tx: ReadTransaction, task: Task, backupOf: LastBackupLookup): Remedy | undefined {
  for (const record of dataOfTask(tx, task)) {
    const found =
      volumeTrouble(tx, record, backupOf) ?? rejoinedTrouble(tx, record, backupOf) ?? nodeRemedy(tx, record, backupOf);
    if (found !== undefined) return remedy(found);
  }
  return fullNodeRemedy(tx, task) ?? copyRemedy(tx, task) ?? homelessRemedy(tx, task);
}

/** The id of the finding about the node for whose volumes the task waits. Its remedy covers the task. */
export function dataCauseId(tx: ReadTransaction, task: Task): string | undefined {
  const [record] = task.nodeId === '' ? dataOfTask(tx, task) : [];
  return record && volumeCauseId(tx, record);
}

function volumeCauseId(tx: ReadTransaction, record: DataRecord): string | undefined {
  const { nodeId } = record;
  if (hasRejoined(tx, record)) return volumeFindingId(record.volume);
  const trouble = nodeTrouble(tx.get('node', nodeId));
  if (trouble === 'down') return nodeFindingId(nodeId);
  if (trouble === 'drained') return strandedFindingId(nodeId);
  if (trouble !== 'removed') return undefined;
  // A removed node has no finding of its own, so that of its first volume stands for it.
  const first = dataRecords(tx).find(
    (one) => one.nodeId === nodeId && !checkOf(one)?.trouble && servicesOf(tx, [one.volume]).length > 0,
  );
  return first && volumeFindingId(first.volume);
}

function volumeFindingId(volume: string): string {
  return `data-volume:${volume}`;
}

export function strandedFindingId(nodeId: string): string {
  return `data-node:${nodeId}`;
}

/** For a replica that waits for a node with its own copy of a volume. */
function copyRemedy(tx: ReadTransaction, task: Task): Remedy | undefined {
  const [node] = localVolumesOf(task)
    .flatMap((volume) => spreadNodesOf(tx, volume))
    .flatMap((id) => tx.get('node', id) ?? [])
    .filter((one) => nodeTrouble(one) !== undefined && copiesOfTask(tx, { ...task, nodeId: one.id }).length > 0);
  if (node === undefined || task.nodeId !== '') return undefined;
  const [name, trouble] = [nodeName(node), nodeTrouble(node)];
  return remedy(
    trouble === 'drained' || trouble === 'paused'
      ? argv`swarmctl node activate ${name}`
      : remedy(`bring ${name} back; if it is lost, the replica starts EMPTY after`, argv`swarmctl node rm ${name}`),
    `if its files are only a cache, give the service the label ${DATA_KEEP_LABEL}=false`,
  );
}

/** For a member without volumes, which takes any node that is free. */
function homelessRemedy(tx: ReadTransaction, task: Task): Remedy | undefined {
  const service = tx.get('service', task.serviceId);
  if (service === undefined || task.nodeId !== '' || dataOfTask(tx, task).length > 0) return undefined;
  const waiting = memberPlaces(tx, service).filter(({ nodeId }) => nodeId === '' || isNodeLost(tx, nodeId));
  return additionRemedy(tx, waiting);
}

/**
 * For a replica of a spread service whose volume a user has assigned to a node, or with which another service stays,
 * such as a backup job. All replicas must then run there, but the service's limit of replicas per node may forbid that.
 */
function fullNodeRemedy(tx: ReadTransaction, task: Task): Remedy | undefined {
  const service = tx.get('service', task.serviceId);
  const limit = Number(task.spec?.placement?.maxReplicas ?? 0n);
  if (service === undefined || limit === 0 || task.nodeId !== '') return undefined;
  const replicas = tx.find('task', by.service(service.id)).filter((one) => isOnNode(one) && isRunnable(one));
  const inUse = replicas.flatMap((one) => dataOfTask(tx, one).filter(({ nodeId }) => nodeId === one.nodeId));
  const record = dataOfTask(tx, task).find(
    ({ volume }) => inUse.filter((one) => one.volume === volume).length >= limit,
  );
  if (record === undefined) return undefined;
  const others = servicesOf(tx, [record.volume]).flatMap((one) => (one.id === service.id ? [] : nameOf(one)));
  const spreading = 'to run the others on other nodes, whose copies may be older or EMPTY';
  const home = homeName(record, tx.get('node', record.nodeId));
  return remedy(
    `to run only the replicas that fit on ${home}:`,
    argv`swarmctl service scale ${`${nameOf(service)}=${limit}`}`,
    needsCopyOnEachNode(tx, record.volume)
      ? remedy(`${spreading}:`, argv`swarmctl data forget ${record.volume}`)
      : others.length > 0 && `${spreading}, first take ${record.volume} away from ${others.sort().join(', ')}`,
  );
}

function volumeTrouble(tx: ReadTransaction, record: DataRecord, backupOf: LastBackupLookup): Trouble | undefined {
  const { trouble = VolumeTrouble.NONE, movedTo = '' } = checkOf(record) ?? {};
  if (trouble === VolumeTrouble.NONE) return rivalTrouble(tx, record);
  const { volume } = record;
  const home = homeName(record, tx.get('node', record.nodeId));
  const accept = argv`swarmctl data assign ${volume} --node ${home}`;
  if (trouble === VolumeTrouble.OUTDATED) {
    return {
      code: 'data-outdated',
      what: `volume ${volume} on ${home} is outdated, because its data have moved to ${movedTo}`,
      why: 'the swarm does not know of that move, as after a restore of its backup; no task starts on the old files',
      ...remedy(
        'to continue with the newer files:',
        assignCommand(tx, volume, movedTo),
        'to go back to the old ones:',
        accept,
      ),
    };
  }
  const isMissing = trouble === VolumeTrouble.MISSING;
  const removal = {
    code: isMissing ? 'data-missing' : 'data-made-anew',
    what: `volume ${volume} was removed from ${home}${isMissing ? '' : ' and recreated'}`,
  } as const;
  const doubt = restoreDoubt(tx, record);
  // Without a node to wait for, the others are about to say where the files are.
  if (doubt !== undefined) return doubt.advice && { ...removal, why: doubt.text, ...doubt.advice };
  const directory = homeCopy(record)?.directory;
  const folder = copiesOf(tx, volume).find(isLatestDirectory);
  const where = folder === undefined ? 'are not there any more' : `may still be in the folder ${folder.name}`;
  const own = isMissing ? 'to start with an empty volume:' : 'to continue with the files that it has now:';
  return {
    ...removal,
    why: `its files ${where}, and no task starts without them unless you say so`,
    ...(memberRemedy(tx, record, backupOf) ??
      remedy(
        !isMissing && Boolean(directory) && `if the folder ${directory} was replaced, put it back`,
        rivalsRemedy(tx, record),
        restoreRemedy(tx, volume, backupOf),
        olderCopiesRemedy(tx, [volume]),
        own,
        accept,
      )),
  };
}

/** Why a restored swarm does not trust the recorded volume yet. It has advice if it waits for nodes that are down. */
export function restoreDoubt(tx: ReadTransaction, record: DataRecord): Doubt | undefined {
  if (homeCopy(record)?.isUnconfirmed !== true) return undefined;
  const silent = listOf(silentNodes(tx).map(shownNodeName));
  const text = `the swarm was restored, and ${silent || 'a node'} may have newer files of volume ${record.volume}`;
  return { text, advice: silent === '' ? undefined : remedy(`bring back ${silent}, or remove each node that is lost`) };
}

/** For a record from a backup of the swarm. Only the user knows which of the two copies is the newer one. */
function rivalTrouble(tx: ReadTransaction, record: DataRecord): Trouble | undefined {
  const { volume } = record;
  const hostnames = rivalsOf(record, homeCopy(record)).map(({ hostname }) => hostname);
  if (hostnames.length === 0) return undefined;
  const home = homeName(record, tx.get('node', record.nodeId));
  return {
    code: 'data-outdated',
    what: `volume ${volume} on ${home} may be outdated, because tasks have also used a copy on ${listOf(hostnames)}`,
    why: 'the backup from which the swarm was restored does not know that copy; no task starts until you choose',
    ...remedy(rivalsRemedy(tx, record), `to continue with those on ${home}:`, assignCommand(tx, volume, home)),
  };
}

/** Offers the copies that tasks have used without the knowledge of a restored swarm. They may be the newest. */
function rivalsRemedy(tx: ReadTransaction, record: DataRecord): Remedy {
  const offers = rivalsOf(record, homeCopy(record)).map(({ hostname }) =>
    remedy(`to continue with the files on ${hostname}:`, assignCommand(tx, record.volume, hostname)),
  );
  return remedy(...offers);
}

/**
 * The advice to fail over, or else to restore a backup. That is also given if the volume's backup job has not run yet,
 * because a volume that was restored from another volume can use that volume's snapshots.
 */
function restoreRemedy(tx: ReadTransaction, volume: string, backupOf: LastBackupLookup): Remedy | undefined {
  const [failover, last] = [failoverRemedy(tx, [volume], backupOf), backupOf(volume)];
  if (failover !== undefined || last === undefined) return failover;
  return last.succeededMs === undefined
    ? remedy('if it has a backup:', argv`swarmctl data restore ${volume}`)
    : restoreAdvice(volume);
}

function restoreAdvice(volume: string): Remedy {
  return remedy('to restore its backup:', argv`swarmctl data restore ${volume}`);
}

function rejoinedTrouble(tx: ReadTransaction, record: DataRecord, backupOf: LastBackupLookup): Trouble | undefined {
  const name = rejoinedAs(record, tx.get('node', record.nodeId), () => tx.find('node', by.all()));
  if (name === undefined) return undefined;
  return {
    code: 'data-node-rejoined',
    what: `volume ${record.volume} is on an earlier node named ${name}`,
    why: `${name} has rejoined the swarm, and may be another machine; the volume's tasks wait for the earlier node`,
    ...(memberRemedy(tx, record, backupOf) ??
      remedy(`to continue with what ${name} has:`, assignCommand(tx, record.volume, name))),
  };
}

function nodeRemedy(tx: ReadTransaction, record: DataRecord, backupOf: LastBackupLookup): Remedy | undefined {
  const node = tx.get('node', record.nodeId);
  const trouble = nodeTrouble(node);
  const home = homeName(record, node);
  if (node !== undefined && (trouble === 'drained' || trouble === 'paused')) {
    if (membersTiedTo(tx, [record.volume]).length > 0) return remedyForNode(tx, node.id, backupOf);
    return remedy(argv`swarmctl node activate ${home}`, 'or move the data elsewhere:', moveCommand([record.volume]));
  }
  if (trouble !== 'down' && trouble !== 'removed') return undefined;
  const { volume } = record;
  const restore =
    restoreRemedy(tx, volume, backupOf) ?? remedy('it has no backup of its own', 'see', argv`swarmctl data ls`);
  const state = trouble === 'down' ? `bring ${home} back, unless it is lost` : `the node of ${volume} was removed`;
  const ofMembers = memberRemedy(tx, record, backupOf);
  if (ofMembers !== undefined) return remedy(state, node && removalRemedy(tx, node), ofMembers);
  return remedy(
    state,
    restore,
    olderCopiesRemedy(tx, [volume]),
    'this continues without a restore, and starts EMPTY unless NODE has the files:',
    assignCommand(tx, volume, 'NODE'),
  );
}

/**
 * Whether a member of a replicated group mounts the volume, and a majority of the members is running. Such a group,
 * declared by the label `com.swarmkit.member-of`, replicates its data among its members.
 */
function hasOtherCopies(tx: ReadTransaction, volume: string): boolean {
  return servicesOf(tx, [volume]).some((service) => hasMajority(membersWith(service, objectsIn(tx))));
}

/** For a lost volume. Undefined unless a member of a replicated group needs it. */
function memberRemedy(tx: ReadTransaction, record: DataRecord, backupOf: LastBackupLookup): Remedy | undefined {
  const members = membersTiedTo(tx, [record.volume]);
  return members.length === 0 ? undefined : replacementRemedy(tx, members, backupOf);
}

/** The command that assigns the volume to a node, together with those that are mounted with it. */
function assignCommand(tx: ReadTransaction, volume: string, node: string): Argv {
  return argv`swarmctl data assign ${withCompanions(tx, [volume])} --node ${node}`;
}
