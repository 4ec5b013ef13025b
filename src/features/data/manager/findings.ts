import {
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
import { argv, remedy } from '../../../base/index.js';
import { pinOf } from '../../../specs/data-pin.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import {
  byLastUse,
  DATA_LABEL,
  dataOfTask,
  dataRecord,
  dataRecords,
  homeName,
  localVolumesOf,
  mountsLocalVolumes,
  mountsVolume,
  OVERLAP_REMEDY,
  overlapOf,
  pinFor,
  volumePatterns,
  volumeUsers,
} from '../model/index.js';
import type { BackupOf } from '../model/last-backup.js';
import { collectedFindings } from './collected-files.js';
import { leftFinding } from './left-databases.js';
import { copyFinding } from './owner-findings.js';
import { plainServerFindings } from './plain-servers.js';
import { nodesWithLeftovers } from './records.js';
import { nodeName } from './rules.js';
import { serverFindings } from './server-findings.js';
import { strandedFindings } from './stranded-volumes.js';
import { troubleFinding } from './troubles.js';
import { isDeclaredAs } from './users.js';

/** Our leader restores a pin at once. One that is missing for this long has another leader. */
const UNPINNED_MS = 10_000;

/** What is wrong with local volumes. A service that waits for the node of its volume has its usual finding. */
export function dataFindings(tx: ReadTransaction, nowMs: number, backupOf: BackupOf): readonly Finding[] {
  const services = tx.find('service', by.all()).filter(mountsLocalVolumes);
  const [records, users] = [dataRecords(tx), volumeUsers(tx)];
  return [
    ...services.flatMap((service) => {
      const tasks = tx.find('task', by.service(service.id));
      const found =
        elsewhere(tx, service, tasks) ??
        unpinned(tx, service, nowMs) ??
        leftBehind(tx, service, tasks) ??
        overlapping(tx, service);
      const subject = nameOf(service);
      return found === undefined ? [] : { ...found, id: `data:${subject}`, subject, serviceId: service.id };
    }),
    ...serverFindings(tx),
    ...plainServerFindings(tx, nowMs),
    ...records
      .flatMap((record) => [
        troubleFinding(tx, record, { users, backupOf }, nowMs),
        copyFinding(record, users),
        leftFinding(tx, record, users, nowMs),
        unsettled(tx, record, nowMs),
      ])
      .filter((finding) => finding !== undefined),
    ...collectedFindings(tx),
    ...strandedFindings(tx, records, users, nowMs),
  ];
}

type OfService = Omit<Finding, 'id' | 'subject'> | undefined;

function elsewhere(tx: ReadTransaction, service: Service, tasks: readonly Task[]): OfService {
  for (const task of tasks.filter(isOnNode).filter(isRunnable)) {
    const record = dataOfTask(tx, task).find(({ nodeId }) => nodeId !== task.nodeId);
    if (record === undefined) continue;
    const home = homeName(record, tx.get('node', record.nodeId));
    return {
      severity: 'critical',
      code: 'data-elsewhere',
      what: `service ${nameOf(service)} runs on ${nodeName(tx, task.nodeId)}, but its volume ${record.volume} is on ${home}`,
      why: `a stock or older leader started it there, with different files; its next task starts on ${home}`,
      ...remedy('choose which files to use:', argv`swarmctl data assign ${record.volume} --node NODE`),
      sinceMs: createdMs(task),
    };
  }
  return undefined;
}

function unpinned(tx: ReadTransaction, service: Service, nowMs: number): OfService {
  const nodeId = pinFor(tx, service);
  const sinceMs = updatedMs(service);
  if (nodeId === '' || pinOf(service.spec?.task) === nodeId || nowMs - sinceMs < UNPINNED_MS) return undefined;
  return {
    severity: 'warning',
    code: 'data-unpinned',
    what: `service ${nameOf(service)} may start without its data`,
    why: `a deployment under a stock or older leader dropped the constraint that keeps it on ${nodeName(tx, nodeId)}`,
    ...remedy(argv`docker service update --constraint-add ${`NODE.id==${nodeId}`} ${nameOf(service)}`),
    sinceMs,
  };
}

/** Lasts for as long as the history has a task on the earlier node. */
function leftBehind(tx: ReadTransaction, service: Service, tasks: readonly Task[]): OfService {
  const mode = service.spec?.mode;
  if (mode?.case !== 'replicated' || mode.value.replicas !== 1n) return undefined;
  const [last, ...others] = byLastUse(tasks);
  const earlier = others.find(({ slot, nodeId }) => slot === last?.slot && nodeId !== last.nodeId);
  if (last === undefined || earlier === undefined) return undefined;
  const volumes = localVolumesOf(earlier).filter((volume) => {
    const record = dataRecord(tx, volume);
    const isDecided = record !== undefined && [record.nodeId, ...record.earlierNodeIds].includes(earlier.nodeId);
    return mountsVolume(service, volume) && !isDecided && !isDeclaredAs(tx, volume, 'memory');
  });
  if (volumes.length === 0) return undefined;
  const [from, to] = [nodeName(tx, earlier.nodeId), nodeName(tx, last.nodeId)];
  return {
    severity: 'warning',
    code: 'data-left-behind',
    what: `service ${nameOf(service)} has left ${volumes.join(' and ')} behind on ${from}`,
    why: `it has moved to ${to}, and local volumes do not follow; the label ${DATA_LABEL}=stay prevents that`,
    ...remedy('to go back to those files:', argv`swarmctl data assign ${volumes} --node ${from}`),
    sinceMs: createdMs(last),
    event: earlier.id,
  };
}

function overlapping(tx: ReadTransaction, service: Service): OfService {
  const why = overlapOf(service.spec);
  // The old server of a database is stopped first.
  if (why === undefined || volumePatterns(service).some((volume) => dataRecord(tx, volume)?.database)) return undefined;
  return {
    // Most programs can share their files, and the plan has warned of this.
    severity: 'note',
    code: 'data-overlap',
    what: `two tasks of service ${nameOf(service)} share its files during an update`,
    why,
    ...remedy(OVERLAP_REMEDY),
    sinceMs: updatedMs(service),
  };
}

function unsettled(tx: ReadTransaction, record: DataRecord, nowMs: number): Finding | undefined {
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
