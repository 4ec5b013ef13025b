import {
  isOnNode,
  isRunnable,
  nodeArgument,
  type Node,
  type Service,
  type ServiceSpec,
  type Task,
} from '../../../api/index.js';
import { argv, commandLine, listOf, refusal } from '../../../base/index.js';
import { DATA_KEEP_LABEL, isDrainingSafely } from '../../../specs/labels.js';
import { memberWords, objectsIn, stopsInPlace } from '../../../specs/member-health.js';
import { awaitedByMove } from '../../../specs/member-waits.js';
import { memberKeyOf } from '../../../specs/members.js';
import { mayHoldUpDrain } from '../../../specs/preview-tasks.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { pinned, pinnedTask } from '../../../specs/data-pin.js';
import { copiesOfTask, dataOfTask, dataRecord, nodesUsing, pinFor } from './data-records.js';
import { DATA_LABEL } from './labels.js';
import {
  localVolumesOf,
  mountsVolume,
  sourcesWith,
  staysWithData,
  storageIn,
  volumePatterns,
} from './local-volumes.js';
import { freeNodes, membersTiedTo } from './member-nodes.js';

/**
 * Returns the spec with its pin, which is the constraint that names the node of the service's volumes. The pin is taken
 * from the data records, and replaces any pin that the spec came with.
 */
export function withDataPin(tx: ReadTransaction, spec: ServiceSpec, old: Service | undefined): ServiceSpec {
  const nodeId = pinFor(tx, { id: old?.id ?? '', spec });
  // A spec with the label `com.swarmkit.data` gets the field `placement` even while it has no pin. Removing a pin
  // leaves an empty `placement`, so the spec before a pin is added then equals the later spec without its pin.
  return staysWithData(spec) && spec.task !== undefined
    ? { ...spec, task: pinnedTask(spec.task, nodeId) }
    : pinned(spec, nodeId);
}

/**
 * Refuses the label `com.swarmkit.data=stay` while tasks on several nodes use volumes with the same name as one of the
 * service's. Each node has different files, and only the user knows which are the right ones.
 */
export function checkOneNodePerVolume(tx: ReadTransaction, spec: ServiceSpec, old: Service | undefined): void {
  if (!staysWithData(spec)) return;
  const service = { id: old?.id ?? '', spec };
  const ofTasks = old === undefined ? [] : tx.find('task', by.service(old.id)).flatMap(localVolumesOf);
  for (const volume of new Set([...volumePatterns(service), ...ofTasks])) {
    if (!mountsVolume(service, volume) || dataRecord(tx, volume) !== undefined) continue;
    // If the service also has a plain volume, that volume decides the service's node. A volume with driver options is
    // then allowed to be in use on several nodes, and is not checked.
    if (storageIn(service, volume) !== 'plain' && sourcesWith(spec.task, 'plain').length > 0) continue;
    const nodeIds = nodesUsing(tx, volume);
    if (nodeIds.size < 2) continue;
    const names = [...nodeIds].map((id) => tx.get('node', id)?.description?.hostname ?? id).sort();
    throw refusal(
      `label ${DATA_LABEL}: volume ${volume} is in use on ${names.join(' and ')}, and each node has its own files: ` +
        `choose one with ${commandLine(argv`swarmctl data assign ${volume} --node NODE`)}, or put {{.Task.Slot}} in the volume's name`,
    );
  }
}

/**
 * Refuses to begin a safe drain that could never end, because tasks that must leave the node have their volumes on it.
 * A safe drain stops a task only when its replacement can run on another node.
 */
export function checkSafeDrain(tx: ReadTransaction, old: Node, node: Node): void {
  if (!isDrainingSafely(node) || isDrainingSafely(old)) return;
  const tasks = tx
    .find('task', by.node(node.id))
    .filter((task) => isWantedOnNode(task) && mayHoldUpDrain(task) && mustMove(tx, task));
  const recorded = tasks.flatMap((task) => dataOfTask(tx, task).map(({ volume }) => volume));
  const volumes = recorded.length > 0 ? recorded : tasks.flatMap((task) => copiesOfTask(tx, task));
  if (volumes.length === 0) return;
  const name = nodeArgument(node, tx.find('node', by.all()));
  const move =
    recorded.length === 0
      ? `each node has its own copy, which cannot be moved. If that is a cache, add the label ${DATA_KEEP_LABEL}=false`
      : (obstacleOfMembers(tx, node.id, volumes) ??
        `move both with ${commandLine(argv`swarmctl node drain ${name} --move-data`)}`);
  throw refusal(
    `tasks on ${name} stay with their data in ${listOf([...new Set(volumes)].sort())}: ${move}, ` +
      `or stop them until the node is active again with ${commandLine(argv`swarmctl node drain ${name} --now`)}`,
  );
}

/** What to do first, if a move of the members that share the node would be refused. */
function obstacleOfMembers(tx: ReadTransaction, nodeId: string, volumes: readonly string[]): string | undefined {
  const members = membersTiedTo(tx, volumes);
  const [missing] = members.flatMap(({ service }) => awaitedByMove(service, nodeId, objectsIn(tx)) ?? []);
  if (missing !== undefined) return `move them once their group no longer lacks ${memberWords(missing)}`;
  const lacksNodes = members.some(({ service }) => {
    const together = members.filter((other) => memberKeyOf(other.service) === memberKeyOf(service));
    return freeNodes(tx, service).length < together.length;
  });
  return lacksNodes ? 'add nodes until each member can move to one of its own' : undefined;
}

function mustMove(tx: ReadTransaction, task: Task): boolean {
  const service = tx.get('service', task.serviceId);
  return service?.spec?.mode.case === 'replicated' && !stopsInPlace(service, task, objectsIn(tx));
}

function isWantedOnNode(task: Task): boolean {
  return isOnNode(task) && isRunnable(task);
}
