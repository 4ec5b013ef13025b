import { nodeName, type Finding, type Node } from '../../../api/index.js';
import { argv, remedy } from '../../../base/index.js';
import { DAMAGED_LOGS_LABEL } from '../model/labels.js';

export function damagedLogsFindings(node: Node, nowMs: number): readonly Finding[] {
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
