import { posix } from 'node:path';

import {
  create,
  DataCopy_Kind,
  DataCopySchema,
  DataLoss_Fate,
  nameOf,
  nodeName,
  taskState,
  TaskState,
  type Node,
  type Service,
  type Task,
} from '../../../../api/index.js';
import {
  dataRecord,
  directoryMounts,
  homeCopy,
  lossOf,
  writtenDirectories,
  type DirectoryMount,
  type LossAdvice,
} from '../../../data/model/index.js';
import type { Change, Problem } from './change.js';
import { keepsRunning, rollbackAdvice, successions, type Succession } from './left-volumes.js';

/**
 * Finds the directories of nodes that a service has mounted for writing, and without which it continues: it gets another
 * path, a volume or nothing, or may no longer run on that node. Directories have no records, so the tasks tell the node,
 * and nothing tells whether the service has written there.
 */
export function leftDirectories(change: Change): readonly Problem[] {
  // Only the services of stacks have their paths from files that may differ by accident.
  if (change.stack === undefined) return [];
  const changed = successions(change).filter(
    ({ old, next }) => old !== next && writtenDirectories(old.spec).length > 0,
  );
  const problems = changed.flatMap((succession) =>
    writtenDirectories(succession.old.spec).flatMap((mount) =>
      nodesWith(change, succession.old, mount)
        .filter((node) => !staysInUse(change, succession, mount, node))
        .flatMap((node) => problemOf(change, succession.next, mount, node)),
    ),
  );
  return [...new Map(problems.map((one) => [`${one.loss?.name} ${one.loss?.hostname}`, one])).values()];
}

type WrittenDirectory = Pick<DirectoryMount, 'directory' | 'target'>;

/** The nodes on which the service has had the directory. One that is scaled to zero may have had it on any. */
function nodesWith({ facts }: Change, service: Service, { directory }: WrittenDirectory): readonly Node[] {
  const tasks = facts.tasks.filter(({ serviceId }) => serviceId === service.id);
  if (tasks.length === 0) return facts.nodes.filter((node) => mountsOn([service], node, () => '').length > 0);
  const hasHadIt = (task: Task): boolean =>
    taskState(task) >= TaskState.RUNNING &&
    taskState(task) !== TaskState.REJECTED &&
    writtenDirectories({ task: task.spec }).some((one) => one.directory === directory);
  const nodeIds = new Set(tasks.filter(hasHadIt).map(({ nodeId }) => nodeId));
  return facts.nodes.filter(({ id }) => nodeIds.has(id));
}

/**
 * Whether the service still has the directory on that node, or another service gets it in this change. One that has
 * always shared it does not count, because it may only be a helper, such as one that makes backups.
 */
function staysInUse(
  { tx, before, after, written }: Change,
  { next }: Succession,
  { directory, target }: WrittenDirectory,
  node: Node,
): boolean {
  const directoryOf = (volume: string): string => {
    const record = dataRecord(tx, volume);
    return record?.nodeId === node.id ? (homeCopy(record)?.directory ?? '') : '';
  };
  // A mount of a parent directory may show the same files at the same path.
  const leadsThere = (mount: DirectoryMount): boolean =>
    mount.directory === directory || posix.join(mount.directory, posix.relative(mount.target, target)) === directory;
  const hasIt = (services: readonly Service[]): boolean => mountsOn(services, node, directoryOf).some(leadsThere);
  const getsIt = (service: Service): boolean =>
    written.has(nameOf(service)) && hasIt([service]) && !hasIt(before.filter(({ id }) => id === service.id));
  return hasIt([next]) || after.filter(keepsRunning).some(getsIt);
}

function mountsOn(services: readonly Service[], node: Node, directoryOf: (volume: string) => string) {
  const specs = services.flatMap(({ spec }) => spec ?? []);
  return directoryMounts(specs, node, directoryOf);
}

function problemOf(change: Change, next: Service, { directory, target }: WrittenDirectory, node: Node) {
  const service = nameOf(next);
  const hostname = nodeName(node);
  const content = `what was written to ${target}`;
  const copy = create(DataCopySchema, { kind: DataCopy_Kind.DIRECTORY, name: directory, hostname, content });
  const isStillMounted = writtenDirectories(next.spec).some((one) => one.directory === directory);
  const remedy = isStillMounted ? `let it run on ${hostname}` : `mount it as before: ${directory}:${target}`;
  const advice: LossAdvice = rollbackAdvice(change) ?? { text: `to keep it, ${remedy}`, command: '' };
  const loss = lossOf(copy, DataLoss_Fate.LEFT_BEHIND, `${service} continues without it`, advice);
  return loss === undefined ? [] : { service, text: loss.text, loss };
}
