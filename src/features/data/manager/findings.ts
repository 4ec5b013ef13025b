import {
  CopyRole,
  createdMs,
  isOnNode,
  isRunnable,
  nameOf,
  updatedMs,
  type DataRecord,
  type Finding,
  type Service,
  type Task,
} from '../../../api/index.js';
import { argv, listOf, remedy } from '../../../base/index.js';
import { pinOf } from '../../../specs/data-pin.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import {
  byLastUse,
  copiesOn,
  dataOfTask,
  dataRecord,
  dataRecords,
  firstRecord,
  homeName,
  isOfRemovedSlot,
  localVolumesOf,
  mountsLocalVolumes,
  mountsVolume,
  moveCommand,
  nodeTrouble,
  OVERLAP_REMEDY,
  overlapOf,
  ownVolumeAdvice,
  pinFor,
  rejoinedAs,
  staysWithVolume,
  volumePatterns,
  volumeUsers,
  type VolumeUsers,
} from '../model/index.js';
import type { LastBackupLookup } from '../model/last-backup.js';
import { newerCopyFindings } from './copy-findings.js';
import { leftFolderFindings } from './left-folders.js';
import { membersOn } from './member-remedy.js';
import { remedyForNode } from './node-remedy.js';
import { plainServerFindings } from './plain-servers.js';
import { nodesWithLeftovers } from './records.js';
import { nodeName } from './rules.js';
import { serverFindings } from './server-findings.js';
import { standbyFindings } from './standbys/findings.js';
import { strandedFindingId, troubleFinding } from './troubles.js';
import { isDeclaredAs } from './users.js';

/**
 * How long a service may lack its pin, the constraint for the node of its volumes, before that is reported. A leader of
 * this release restores the pin at once. So after this time, the leader must run stock Docker,
 * which does not restore it.
 */
const UNPINNED_MS = 10_000;

/**
 * The findings about local volumes, as `swarmctl cluster doctor` lists them. A service that waits for the node of its
 * volume is not reported here, because the general finding for waiting services covers it.
 */
export function dataFindings(tx: ReadTransaction, nowMs: number, backupOf: LastBackupLookup): readonly Finding[] {
  const services = tx.find('service', by.all()).filter(mountsLocalVolumes);
  const records = dataRecords(tx);
  const users = volumeUsers(tx);
  return [
    ...services.flatMap((service) => {
      const tasks = tx.find('task', by.service(service.id));
      const found =
        elsewhereFinding(tx, service, tasks) ??
        unpinnedFinding(tx, service, nowMs) ??
        leftBehindFinding(tx, service, tasks) ??
        overlapFinding(tx, service);
      const subject = nameOf(service);
      return found === undefined ? [] : { ...found, id: `data:${subject}`, subject, serviceId: service.id };
    }),
    ...serverFindings(tx),
    ...plainServerFindings(tx, nowMs),
    ...records
      .flatMap((record) => [
        troubleFinding(tx, record, { users, backupOf }, nowMs),
        copyFinding(record, users),
        ...newerCopyFindings(tx, record, nowMs),
        ...leftFolderFindings(tx, record),
        unsettledFinding(tx, record, nowMs),
      ])
      .filter((finding) => finding !== undefined),
    ...standbyFindings(tx, records),
    ...strandedFindings(tx, records, { users, backupOf }, nowMs),
  ];
}

type ServiceFinding = Omit<Finding, 'id' | 'subject'> | undefined;

/** Finds a task that runs on another node than its volume's record names. */
function elsewhereFinding(tx: ReadTransaction, service: Service, tasks: readonly Task[]): ServiceFinding {
  for (const task of tasks.filter(isOnNode).filter(isRunnable)) {
    const record = dataOfTask(tx, task).find(({ nodeId }) => nodeId !== task.nodeId);
    if (record === undefined) continue;
    const home = homeName(record, tx.get('node', record.nodeId));
    return {
      severity: 'critical',
      code: 'data-elsewhere',
      what: `service ${nameOf(service)} runs on ${nodeName(tx, task.nodeId)}, but its volume ${record.volume} is on ${home}`,
      why: `a stock leader started it there, with different files; its next task starts on ${home}`,
      ...remedy('choose which files to use:', argv`swarmctl data assign ${record.volume} --node NODE`),
      sinceMs: createdMs(task),
    };
  }
  return undefined;
}

/** Finds that the service lacks the constraint that keeps it on the node of its volumes. */
function unpinnedFinding(tx: ReadTransaction, service: Service, nowMs: number): ServiceFinding {
  const nodeId = pinFor(tx, service);
  const sinceMs = updatedMs(service);
  if (nodeId === '' || pinOf(service.spec?.task) === nodeId || nowMs - sinceMs < UNPINNED_MS) return undefined;
  return {
    severity: 'warning',
    code: 'data-unpinned',
    what: `service ${nameOf(service)} may start without its data`,
    why: `a deployment under a stock leader dropped the constraint that keeps it on ${nodeName(tx, nodeId)}`,
    ...remedy(argv`docker service update --constraint-add ${`NODE.id==${nodeId}`} ${nameOf(service)}`),
    sinceMs,
  };
}

/**
 * Finds a single replica that a stock leader has moved without its volumes. The finding lasts for as long as the store
 * keeps one of the replica's old tasks on the earlier node.
 */
function leftBehindFinding(tx: ReadTransaction, service: Service, tasks: readonly Task[]): ServiceFinding {
  const mode = service.spec?.mode;
  if (mode?.case !== 'replicated' || mode.value.replicas !== 1n) return undefined;
  const [last, ...others] = byLastUse(tasks);
  const earlier = others.find(({ slot, nodeId }) => slot === last?.slot && nodeId !== last.nodeId);
  if (last === undefined || earlier === undefined) return undefined;
  const volumes = localVolumesOf(earlier).filter(
    (volume) =>
      mountsVolume(service, volume) && staysWithVolume(service, volume) && isLeftUnasked(tx, volume, earlier.nodeId),
  );
  if (volumes.length === 0) return undefined;
  // No volume can be assigned to a removed node. If its machine joins again, it has another id.
  const isRemoved = tx.get('node', earlier.nodeId) === undefined;
  const from = isRemoved ? 'a node that was removed' : nodeName(tx, earlier.nodeId);
  const first = isRemoved
    ? 'if that machine still has the files, let it join again, and run'
    : 'to go back to those files:';
  const to = nodeName(tx, last.nodeId);
  return {
    severity: 'warning',
    code: 'data-left-behind',
    what: `service ${nameOf(service)} has left ${volumes.join(' and ')} behind on ${from}`,
    why: `it has moved to ${to} while the volume had no record, as under a stock leader`,
    ...remedy(first, argv`swarmctl data assign ${volumes} --node ${isRemoved ? 'NODE' : from}`),
    sinceMs: createdMs(last),
    event: earlier.id,
  };
}

/** Whether the node has a copy of the volume that is not its home, and that no command has left there. */
function isLeftUnasked(tx: ReadTransaction, volume: string, nodeId: string): boolean {
  const record = dataRecord(tx, volume);
  if (record?.nodeId === nodeId || isDeclaredAs(tx, volume, 'memory')) return false;
  // A record follows a node that joins again to its new id, and so says nothing of the earlier one.
  const node = tx.get('node', nodeId);
  if (record && (node === undefined || rejoinedAs(record, node, () => tx.find('node', by.all())))) return false;
  const { copies } = record ?? firstRecord(tx, volume);
  return !copies.some((copy) => copy.nodeId === nodeId && copy.role > CopyRole.CURRENT && !copy.isFound);
}

function overlapFinding(tx: ReadTransaction, service: Service): ServiceFinding {
  const why = overlapOf(service.spec);
  // A database needs no finding, because its old task is always stopped before the new one starts.
  if (why === undefined || volumePatterns(service).some((volume) => dataRecord(tx, volume)?.database)) return undefined;
  return {
    // This is only a note, because most programs can share their files, and the deployment's plan has warned of it.
    severity: 'note',
    code: 'data-overlap',
    what: `two tasks of service ${nameOf(service)} share its files during an update`,
    why,
    ...remedy(OVERLAP_REMEDY),
    sinceMs: updatedMs(service),
  };
}

/** Finds a node that has yet to keep or undo the copy of a move. */
function unsettledFinding(tx: ReadTransaction, record: DataRecord, nowMs: number): Finding | undefined {
  const { volume, settleError, arriving } = record;
  const nodeId = arriving ? record.nodeId : nodesWithLeftovers(record)[0];
  if (nodeId === undefined || (arriving && settleError === '')) return undefined;
  const subject = nodeName(tx, nodeId);
  return {
    id: `data-move:${volume}`,
    severity: 'warning',
    code: 'data-unsettled',
    subject,
    what: `${subject} has not cleaned up after a move of volume ${volume}`,
    why: settleError === '' ? 'it has not answered yet, and may have a half copy' : settleError,
    ...remedy(`do not use ${volume} on ${subject}; the swarm keeps trying`),
    sinceMs: nowMs,
    nodeId,
  };
}

/**
 * Finds a stack that is a second deployment of another stack's project, and uses that stack's volume. Only a leader
 * with stock Docker accepts such a stack.
 */
function copyFinding(record: DataRecord, users: VolumeUsers): Finding | undefined {
  const [first] = copiesOn(record, users);
  if (first === undefined) return undefined;
  const [service, foreign] = first;
  const { volume, owner, stack, hasDatabase } = foreign;
  return {
    id: `data-owner:${volume}`,
    severity: hasDatabase ? 'critical' : 'warning',
    code: 'data-two-stacks',
    subject: volume,
    what: `stack ${stack} uses volume ${volume}, which belongs to stack ${owner}`,
    why: `both are copies of one project, so ${stack} works on the data of ${owner}`,
    ...remedy(`${ownVolumeAdvice(foreign)}; then deploy ${stack}`),
    sinceMs: createdMs(service),
    serviceId: service.id,
  };
}

/**
 * A finding for each node that is drained or down and has volumes. It is a warning only if tasks wait for a drained
 * node. Otherwise it is a note, because the findings about the node and the waiting services already raise alerts.
 */
function strandedFindings(
  tx: ReadTransaction,
  records: readonly DataRecord[],
  { users, backupOf }: { readonly users: VolumeUsers; readonly backupOf: LastBackupLookup },
  nowMs: number,
): readonly Finding[] {
  return [...Map.groupBy(records, ({ nodeId }) => nodeId)].flatMap(([nodeId, own]): Finding | [] => {
    const node = tx.get('node', nodeId);
    const trouble = nodeTrouble(node);
    const first = own[0];
    if (first === undefined || (trouble !== 'drained' && trouble !== 'down')) return [];
    if (rejoinedAs(first, node, () => tx.find('node', by.all())) !== undefined) return [];
    const home = homeName(first, node);
    const volumes = own.map(({ volume }) => volume);
    const services = volumes.flatMap((volume) =>
      users.declaring(volume).filter((service) => !isOfRemovedSlot(tx, service, volume)),
    );
    const isNeeded = services.length > 0;
    // Tasks that wait for a drained node get a warning at once. Their wait cannot end by itself, and the service's own
    // finding comes only after some seconds.
    const stopsTasks =
      trouble === 'drained' && services.some(({ id }) => tx.find('task', by.service(id)).some(isRunnable));
    return {
      id: strandedFindingId(nodeId),
      severity: stopsTasks ? 'warning' : 'note',
      code: 'data-stranded',
      subject: home,
      what: `${home} is ${trouble}, and has ${volumes.length === 1 ? 'volume' : 'the volumes'} ${listOf(volumes)}`,
      why: isNeeded ? 'no task that needs those files can run elsewhere' : 'no service currently uses those files',
      ...(trouble === 'drained'
        ? remedy(argv`swarmctl node activate ${home}`, 'or before you remove the node:', moveCommand(volumes))
        : remedy(`bring ${home} back`, 'if it is lost, see the last backups:', argv`swarmctl data ls`)),
      ...(membersOn(tx, nodeId).some((member) => member.volumes.length > 0) && remedyForNode(tx, nodeId, backupOf)),
      sinceMs: nowMs,
      nodeId,
    };
  });
}
