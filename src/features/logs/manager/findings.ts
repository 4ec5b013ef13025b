import { hasEnded, nameOf, nodeName, type Finding, type Node } from '../../../api/index.js';
import { argv, remedy } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { DAMAGED_LOGS_LABEL, UNREADABLE_LOGS_LABEL } from '../model/labels.js';

/** The findings about damaged log stores and unreadable container logs, which nodes report in their engine labels. */
export function logFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  const nodes = tx.find('node', by.all());
  return nodes.flatMap((node) => [...damagedStoreFindings(node, nowMs), ...unreadableLogFindings(tx, node, nowMs)]);
}

/** One finding for each service that has a running task with an unreadable log on the node. */
function unreadableLogFindings(tx: ReadTransaction, node: Node, nowMs: number): readonly Finding[] {
  const taskIds = node.description?.engine?.labels[UNREADABLE_LOGS_LABEL]?.split(',') ?? [];
  const tasks = taskIds.flatMap((id) => tx.get('task', id) ?? []);
  const running = tasks.filter((task) => task.nodeId === node.id && !hasEnded(task));
  const serviceIds = new Set(running.map(({ serviceId }) => serviceId));
  const services = [...serviceIds].flatMap((id) => tx.get('service', id) ?? []);
  return services.map((service) => ({
    id: `container-log-unreadable:${node.id}:${service.id}`,
    severity: 'warning',
    code: 'container-log-unreadable',
    subject: nameOf(service),
    what: `new log lines of ${nameOf(service)} on node ${nodeName(node)} cannot be read or stored`,
    why: "the container's log file is damaged, for example by a full disk, and the engine stops reading there",
    ...remedy(
      `check that the disk of ${nodeName(node)} has free space, then replace the container:`,
      argv`swarmctl service restart ${nameOf(service)}`,
    ),
    sinceMs: nowMs,
    nodeId: node.id,
  }));
}

function damagedStoreFindings(node: Node, nowMs: number): readonly Finding[] {
  const path = node.description?.engine?.labels[DAMAGED_LOGS_LABEL];
  if (path?.endsWith('.damaged') !== true) return [];
  const subject = nodeName(node);
  return [
    {
      id: `stored-logs-damaged:${node.id}`,
      severity: 'warning',
      code: 'stored-logs-damaged',
      subject,
      what: `node ${subject} has lost its stored logs`,
      why: 'their file was damaged, so the node has set it aside and stores new lines in an empty one',
      ...remedy(`check the disk of ${subject}, and delete the damaged file there:`, argv`rm -- ${path}`),
      sinceMs: nowMs,
      nodeId: node.id,
    },
  ];
}
