import { isDown, isInMesh, nameOf, nodeName, type Finding } from '../../../api/index.js';
import { listOf, remedy } from '../../../base/index.js';
import { isStock } from '../../../specs/node-programs.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { needsClientIp } from './client-ip.js';

/** Names the nodes that rewrite the addresses of clients, although a service wants them. */
export function clientIpFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  const nodes = tx.find('node', by.all()).filter((node) => !isDown(node) && isStock(node) && isInMesh(node));
  const services =
    nodes.length === 0 ? [] : tx.find('service', by.all()).filter(({ spec }) => needsClientIp(spec?.task));
  if (services.length === 0) return [];
  const names = listOf(nodes.map(nodeName));
  return [
    {
      id: 'client-ip',
      severity: 'note',
      code: 'client-ip-lost',
      subject: '',
      what: `${listOf(services.map(nameOf))} cannot see the addresses of clients that connect through ${names}`,
      why: 'stock Docker replaces the address with its own',
      ...remedy('send clients to the other nodes, or run swarmd there'),
      sinceMs: nowMs,
    },
  ];
}
