import {
  createdMs,
  isJob,
  isRunnable,
  nameOf,
  Rivalry,
  taskState,
  TaskState,
  type Finding,
  type Service,
  type Task,
} from '../../../api/index.js';
import { argv, remedy } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import {
  databaseOf,
  dataRecord,
  filesText,
  mayShareFiles,
  rivalryOf,
  secondServerRemedy,
  serviceAsWriter,
  taskAsWriter,
  TWO_SERVERS,
  writesTo,
  type Database,
  type Writer,
  type WrittenMount,
} from '../model/index.js';
import { sharingContextIn } from './server-permits.js';

interface Running {
  readonly service: Service;
  readonly task: Task;
  readonly writer: Writer;
  readonly mount: WrittenMount;
}

/**
 * The findings about a second database server on the same files. Either its node keeps the task from starting, or both
 * servers run because their node does not check for this.
 */
export function serverFindings(tx: ReadTransaction): readonly Finding[] {
  const findings = new Map<string, Finding>();
  const bySource = new Map<string, Running[]>();
  for (const service of tx.find('service', by.all())) {
    if (serviceAsWriter(service).mounts.length === 0) continue;
    for (const task of tx.find('task', by.service(service.id)).filter(isRunnable)) {
      const waiting = waitingFinding(tx, service, task);
      if (waiting !== undefined) findings.set(waiting.id, waiting);
      if (taskState(task) !== TaskState.RUNNING) continue;
      const writer = taskAsWriter(task);
      for (const mount of writer.mounts.filter(({ source, directory }) => !(source + directory).includes('.Task.'))) {
        const key = `${task.nodeId} ${mount.source}`;
        const running = bySource.get(key) ?? [];
        bySource.set(key, running);
        // Two tasks of a service are enough to show a conflict, so further replicas are skipped.
        if (running.at(-2)?.service !== service) running.push({ service, task, writer, mount });
      }
    }
  }
  for (const running of bySource.values()) {
    const both = running.length > 1 ? twoWritersFinding(tx, running) : undefined;
    if (both !== undefined) findings.set(both.id, both);
  }
  return [...findings.values()];
}

function waitingFinding(tx: ReadTransaction, service: Service, task: Task): Finding | undefined {
  const wait = taskState(task) === TaskState.STARTING ? task.status?.serverWait : undefined;
  if (wait === undefined) return undefined;
  const holder = tx.get('task', wait.holderTaskId);
  const first = tx.get('service', wait.holderServiceId);
  const isHandedOver = wait.holderTaskId !== '' && (holder === undefined || !isRunnable(holder));
  const isHolderRemoved = wait.holderServiceId !== '' && first === undefined;
  if (isHandedOver || isHolderRemoved) return undefined;
  const name = nameOf(service);
  const runs = (one: Task): boolean => isRunnable(one) && taskState(one) === TaskState.RUNNING;
  const isDown = !isJob(service) && !tx.find('task', by.service(service.id)).some(runs);
  return {
    id: `data-server:${name}`,
    severity: isDown ? 'critical' : 'warning',
    code: 'data-second-server',
    subject: name,
    what: `a task of service ${name} waits, because ${filesText(wait)} already have a server`,
    why: `that server is ${wait.holder}, and ${TWO_SERVERS}`,
    ...(first === undefined
      ? remedy("stop it on the task's node:", argv`docker stop CONTAINER`, `or give ${name} a volume of its own`)
      : secondServerRemedy(service, first, wait.rivalry)),
    sinceMs: createdMs(task),
    serviceId: service.id,
    covers: [`service:${name}`],
  };
}

/**
 * Finds two running database servers on the same files. A node with stock Docker starts a second
 * server without a check, and an upgrade of that node does not stop it.
 */
function twoWritersFinding(tx: ReadTransaction, unsorted: readonly Running[]): Finding | undefined {
  const running = unsorted.toSorted((a, b) => createdMs(a.service) - createdMs(b.service));
  for (const [at, second] of running.entries()) {
    const database = databaseUnder(tx, second.mount);
    if (database === undefined) continue;
    const earlierWriters = running
      .slice(0, at)
      .filter(({ task, writer }) => task !== second.task && writesTo(writer, second.mount));
    for (const first of earlierWriters) {
      const rivalry = rivalryOf(first.writer, second.writer, database);
      const both = [first.service, second.service] as const;
      if (rivalry === Rivalry.NONE || mayShareFiles(both, rivalry, second.mount, sharingContextIn(tx))) continue;
      const [oldName, newName] = both.map(nameOf);
      const who = oldName === newName ? `two tasks of service ${oldName}` : `services ${oldName} and ${newName}`;
      const stop =
        oldName !== newName && remedy('stop the newer one at once:', argv`swarmctl service scale ${`${newName}=0`}`);
      return {
        id: `data-twins:${second.mount.source}`,
        severity: 'critical',
        code: 'data-two-writers',
        subject: second.mount.source,
        what: `${who} both write to ${filesText({ ...second.mount, database: database.name })}`,
        why: `${TWO_SERVERS}; a stock node has started the second one`,
        ...remedy(stop, secondServerRemedy(second.service, first.service, rivalry)),
        sinceMs: Math.max(createdMs(first.task), createdMs(second.task)),
        serviceId: second.service.id,
      };
    }
  }
  return undefined;
}

function databaseUnder(tx: ReadTransaction, { database, isVolume, source }: WrittenMount): Database | undefined {
  const record = database === undefined && isVolume ? dataRecord(tx, source) : undefined;
  return record === undefined ? database : databaseOf(record);
}
