import {
  nameOf,
  nodeName,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  portRanges,
  type PortConfig,
  type Service,
} from '../../../api/index.js';
import { listOf } from '../../../base/index.js';
import { withRetries, type Connection } from '../../../features/connection.js';
import { privatePortsOf } from '../../../features/ports/model/index.js';
import { isLive } from '../../../specs/replicas.js';

/**
 * One line for each published port or range. A port in host mode or on one address answers only where its tasks run, so its line
 * names those nodes.
 */
export async function portLines(connection: Connection, services: readonly Service[]): Promise<readonly string[]> {
  const lines: string[] = [];
  for (const service of services) {
    const ports = [
      ...(service.endpoint?.ports ?? []).map((port) => ({ ...port, address: '' })),
      ...privatePortsOf(service.spec?.task).map((port) => ({ ...port, publishMode: PortConfig_PublishMode.HOST })),
    ].filter(({ publishedPort }) => publishedPort !== 0);
    const nodes = ports.some(isOnHost) ? await withRetries(connection, () => nodesOf(connection, service)) : [];
    for (const { first: port, ...range } of portRanges(ports)) {
      const host = port.address.includes(':') ? `[${port.address}]` : port.address;
      const published = `${host && `${host}:`}${range.published}/${PortConfig_Protocol[port.protocol].toLowerCase()}`;
      const where = isOnHost(port) ? ` (on ${listOf(nodes) || 'no node'})` : '';
      lines.push(`  port ${published} -> ${nameOf(service)}:${range.target}${where}`);
    }
  }
  return lines.sort();
}

function isOnHost({ publishMode }: Pick<PortConfig, 'publishMode'>): boolean {
  return publishMode === PortConfig_PublishMode.HOST;
}

async function nodesOf({ control, call }: Connection, { id }: Service): Promise<readonly string[]> {
  const [{ tasks }, { nodes }] = await Promise.all([
    control.listTasks({ filters: { serviceIds: [id] } }, call),
    control.listNodes({}, call),
  ]);
  const used = new Set(tasks.filter(isLive).map(({ nodeId }) => nodeId));
  return nodes.filter((node) => used.has(node.id)).map(nodeName);
}
