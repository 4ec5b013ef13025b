import {
  isDown,
  isInMesh,
  isRunnable,
  nameOf,
  nodeName,
  TaskState,
  taskState,
  type Finding,
  type Node,
  type PortHolder,
  type Service,
  type Task,
} from '../../../api/index.js';
import { argv, listOf, remedy } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import type { NodePort } from '../model/index.js';
import { holdersOn, holdingTexts } from '../model/port-conflicts.js';
import { localPorts, meshPorts } from '../model/port-uses.js';

interface WatchedUse {
  readonly service: Service;
  readonly ports: readonly NodePort[];
  /** The node on which tasks fail. Absent for the ports of the routing mesh. */
  readonly nodeId?: string;
}

export interface WatchedNode {
  readonly node: Node;
  readonly uses: readonly WatchedUse[];
  /** Changes with the ports. */
  readonly key: string;
}

/** The ports that the routing mesh serves, and those of tasks that keep failing on their node. */
export function watchedPorts(tx: ReadTransaction): readonly WatchedNode[] {
  const all = tx.find('service', by.all()).flatMap((service) => usesOf(tx, service));
  if (all.length === 0) return [];
  const byNode = Map.groupBy(all, ({ nodeId }) => nodeId);
  const keyOf = (uses: readonly WatchedUse[]): string => JSON.stringify(uses.map(({ ports }) => ports));
  const mesh = byNode.get(undefined) ?? [];
  const meshKey = keyOf(mesh);
  return tx.find('node', by.all()).flatMap((node) => {
    const own = byNode.get(node.id);
    const uses = [...(isInMesh(node) ? mesh : []), ...(own ?? [])];
    return isDown(node) || uses.length === 0 ? [] : { node, uses, key: own === undefined ? meshKey : keyOf(uses) };
  });
}

export function heldPortFindings(
  { node, uses }: WatchedNode,
  all: readonly PortHolder[],
  nowMs: number,
): readonly Finding[] {
  if (all.length === 0) return [];
  return uses.flatMap(({ service, ports, nodeId }): Finding[] => {
    const holders = holdersOn(ports, all);
    if (holders.length === 0) return [];
    const name = nameOf(service);
    const host = nodeName(node);
    const containers = [...new Set(holders.map(({ container }) => container))];
    const effect = nodeId === undefined ? `IPv4 clients reach ${name} instead` : `tasks of ${name} cannot start there`;
    return [
      {
        id: `port-held:${name}:${node.id}${nodeId === undefined ? '' : ':host'}`,
        severity: 'warning',
        code: 'port-held',
        subject: name,
        what: `service ${name} publishes a port that is in use on node ${host}`,
        why: `${listOf(holdingTexts(holders, host))}, and ${effect}`,
        ...remedy(
          `give ${name} another port`,
          `or stop the holder on ${host}${containers.includes('') ? '' : ':'}`,
          !containers.includes('') && [...argv`docker stop`, ...containers],
        ),
        sinceMs: nowMs,
        nodeId: node.id,
        serviceId: service.id,
      },
    ];
  });
}

function usesOf(tx: ReadTransaction, service: Service): readonly WatchedUse[] {
  const mesh = meshPorts(service.endpoint?.ports);
  const local = localPorts(service.spec);
  if (mesh.length + local.length === 0) return [];
  const tasks = tx.find('task', by.service(service.id));
  const nodesWith = (test: (task: Task) => boolean): Set<string> =>
    new Set(tasks.filter(test).map(({ nodeId }) => nodeId));
  const running = nodesWith((task) => taskState(task) === TaskState.RUNNING);
  const wanted = nodesWith(isRunnable);
  const failing = [...nodesWith((task) => taskState(task) === TaskState.FAILED)].filter(
    (id) => wanted.has(id) && !running.has(id),
  );
  return [
    ...(running.size > 0 ? [{ service, ports: mesh }] : []),
    ...failing.map((nodeId) => ({ service, ports: local, nodeId })),
  ].filter(({ ports }) => ports.length > 0);
}
