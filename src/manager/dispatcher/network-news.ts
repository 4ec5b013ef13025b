import {
  create,
  KeysForNodeSchema,
  msFromTimestamp,
  nameOf,
  NetworkNewsSchema,
  RemovedNodeSchema,
  sameNetworks,
  serviceNetworks,
  taskNetworks,
  type Cluster,
  type KeysForNode,
  type LostNode,
  type NetworkNews,
  type Node,
  type Service,
  type Task,
} from '../../api/index.js';
import { SECOND_MS } from '../../base/index.js';
import { nodeKeyOf, sealKeys } from '../../gossip/index.js';
import { runsSwarmd } from '../../specs/node-programs.js';
import { isHalted } from '../../specs/stops.js';
import { by, type ReadTransaction } from '../../store/index.js';

/** The tasks of a removed node have this long to finish their requests. It is Docker's default grace period. */
export const REMOVAL_GRACE_MS = 10 * SECOND_MS;

/** Keeps a session message below gRPC's 4 MiB. */
const ENDED_TASKS_MAX = 50_000;

export interface NewsFacts {
  readonly cluster: Cluster | undefined;
  /** Tasks that have ended without their node's knowledge. */
  readonly endedTasks: readonly Task[];
  readonly hasSession: (nodeId: string) => boolean;
  readonly nowMs: number;
}

/** The part of the news that is the same for all nodes. */
export function commonNews(tx: ReadTransaction, facts: NewsFacts): NetworkNews {
  const { cluster, endedTasks, nowMs } = facts;
  const lostNodes = cluster?.lostNodes ?? [];
  const removed = lostNodes.filter(({ removedAt }) => removedAt !== undefined);
  const nodes = removed.length === 0 ? [] : tx.find('node', by.all());
  const addresses = new Set(nodes.map(({ status }) => status?.addr));
  const standsIn = sharedByAlike((task) => mayStandIn(task, tx.get('service', task.serviceId)));
  const { fallback = [], out = [] } = Object.groupBy(endedTasks.slice(0, ENDED_TASKS_MAX), (task) =>
    standsIn(task) ? 'fallback' : 'out',
  );
  return create(NetworkNewsSchema, {
    endedTaskIds: [...out.map(({ id }) => id), ...lostNodes.flatMap(({ taskIds }) => taskIds)],
    fallbackTaskIds: fallback.map(({ id }) => id),
    removedNodes: removed
      .filter((lost) => graceLeftMs(lost, nowMs) === 0)
      .map(({ nodeId, name, addr }) =>
        create(RemovedNodeSchema, { nodeId, name, addr: addresses.has(addr) ? '' : addr }),
      ),
    sealedKeys: sealedKeys(nodes, facts),
  });
}

/** The news for one node. Stock engines get none. */
export function newsFor(node: Node, news: NetworkNews, managersSecret: string): NetworkNews | undefined {
  if (!runsSwarmd(node)) return undefined;
  return managersSecret === '' ? news : { ...news, nodeKey: nodeKeyOf(managersSecret, node.id) };
}

/** Whoever knows this token can become a manager anyway, and the user can replace it. */
export function managersSecretOf(cluster: Cluster | undefined): string {
  return cluster?.rootCa?.joinTokens?.manager ?? '';
}

/** A removal that another leader's clock has put into the future gets no grace period. */
export function graceLeftMs({ removedAt }: LostNode, nowMs: number): number {
  const leftMs = removedAt === undefined ? 0 : msFromTimestamp(removedAt) + REMOVAL_GRACE_MS - nowMs;
  return leftMs > 0 && leftMs <= REMOVAL_GRACE_MS ? leftMs : 0;
}

/** Repeats the test only if a task announces something else than the last one of its service. */
function sharedByAlike(test: (task: Task) => boolean): (task: Task) => boolean {
  const lastOf = new Map<string, { readonly task: Task; readonly result: boolean }>();
  const announceSame = (a: Task, b: Task): boolean =>
    a.spec === b.spec && a.endpoint === b.endpoint && a.serviceAnnotations === b.serviceAnnotations;
  return (task) => {
    const last = lastOf.get(task.serviceId);
    if (last !== undefined && announceSame(last.task, task)) return last.result;
    const result = test(task);
    lastOf.set(task.serviceId, { task, result });
    return result;
  };
}

/** Whether the service still wants tasks, and still owns all names, addresses and ports that the ended task announces. */
function mayStandIn(task: Task, service: Service | undefined): boolean {
  if (service?.spec === undefined || isHalted(service)) return false;
  const { mode } = service.spec;
  if (mode.case === 'replicated' && mode.value.replicas === 0n) return false;
  const { ports = [], virtualIps = [] } = service.endpoint ?? {};
  const networks = serviceNetworks(service.spec);
  const hasNames =
    task.serviceAnnotations?.name === nameOf(service) &&
    taskNetworks(task, service).every((own) => networks.some((one) => sameNetworks([one], [own])));
  const hasAddresses = (task.endpoint?.virtualIps ?? []).every((own) =>
    virtualIps.some(({ addr }) => addr === own.addr),
  );
  const hasPorts = (task.endpoint?.ports ?? []).every((own) =>
    ports.some(({ protocol, publishedPort }) => protocol === own.protocol && publishedPort === own.publishedPort),
  );
  return hasNames && hasAddresses && hasPorts;
}

/** A node whose tasks were orphaned gets no keys. They are listed only until it has dropped out of the gossip. */
function sealedKeys(nodes: readonly Node[], { cluster, hasSession }: NewsFacts): KeysForNode[] {
  const secret = managersSecretOf(cluster);
  if (cluster === undefined || secret === '') return [];
  const lostIds = new Set(cluster.lostNodes.map(({ nodeId }) => nodeId));
  const absent = nodes.filter((node) => !hasSession(node.id) && !lostIds.has(node.id) && runsSwarmd(node));
  return absent.map(({ id }) =>
    create(KeysForNodeSchema, { nodeId: id, sealed: sealKeys(nodeKeyOf(secret, id), cluster.networkBootstrapKeys) }),
  );
}
