import { isDeepStrictEqual } from 'node:util';

import {
  create,
  isOnNode,
  NodeStatus_State,
  PlainServersSchema,
  type Finding,
  type PlainServer,
} from '../../../api/index.js';
import { argv, printable, remedy, type Random } from '../../../base/index.js';
import { by, resourceKind, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { DATA_SHARED_LABEL, databaseNamed, filesText, sharesData, TWO_SERVERS } from '../model/index.js';
import { nodeName } from './rules.js';

const KIND = { name: 'com.swarmkit.plain-servers', description: "Plain containers that serve a task's database files" };
const REPORTS = resourceKind(KIND, PlainServersSchema, ({ nodeId }) => nodeId);

/**
 * Limits on a node's report. The number of entries and their length are limited, because the report is stored. The
 * container's name is checked, because it appears in commands that users paste into their shell.
 */
const SERVERS_MAX = 32;
const TEXT_LENGTH_MAX = 4096;
const CONTAINER_NAME = /^\w[\w.-]*$/;

/**
 * Stores a node's report of the containers outside the swarm that run a database server on a task's files or on an
 * outdated copy. It replaces that node's last report. The report is kept in the store, because every manager computes
 * its own findings from the store.
 */
export function notePlainServers(
  tx: WriteTransaction,
  nodeId: string,
  reported: readonly PlainServer[],
  random: Random,
): void {
  const servers = reported.filter(isWellFormed).slice(0, SERVERS_MAX);
  for (const old of REPORTS.all(tx)) if (tx.get('node', old.nodeId) === undefined) REPORTS.remove(tx, old.nodeId);
  if (isDeepStrictEqual(servers, REPORTS.get(tx, nodeId)?.servers ?? [])) return;
  if (servers.length === 0) REPORTS.remove(tx, nodeId);
  else REPORTS.put(tx, random, create(PlainServersSchema, { nodeId, servers }));
}

/** A finding for each container that a node has reported with {@link notePlainServers}, unless that node is down. */
export function plainServerFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  return REPORTS.all(tx)
    .filter(({ nodeId }) => (tx.get('node', nodeId)?.status?.state ?? NodeStatus_State.DOWN) !== NodeStatus_State.DOWN)
    .flatMap(({ nodeId, servers }) => servers.flatMap((server) => findingOf(tx, nodeId, server, nowMs) ?? []));
}

function findingOf(tx: ReadTransaction, nodeId: string, server: PlainServer, nowMs: number): Finding | undefined {
  if (server.movedTo !== '') return outdatedCopyFinding(tx, nodeId, server, nowMs);
  const [service] = tx.find('service', by.name(server.service));
  if (service === undefined || sharesData(service.spec?.annotations)) return undefined;
  const hasTaskThere = tx.find('task', by.service(service.id)).some((task) => task.nodeId === nodeId && isOnNode(task));
  if (!hasTaskThere) return undefined;
  const { container } = server;
  const node = nodeName(tx, nodeId);
  return {
    id: `data-twins:${nodeId}:${container}`,
    severity: 'critical',
    code: 'data-two-writers',
    subject: printable(server.source),
    what: `container ${container} on ${node} and service ${server.service} both write to ${printable(filesText(server))}`,
    why: `${TWO_SERVERS}; that container is not a task, so the swarm does not stop it`,
    // The advice is to kill the container, and not to stop it. A database server that shuts down cleanly writes a
    // checkpoint, which hides what the other server has committed.
    ...remedy(
      `kill and remove the container on ${node} at once, so that it writes nothing more:`,
      argv`docker rm --force ${container}`,
      'then dump the database before its service restarts, and check the data',
    ),
    sinceMs: nowMs,
    serviceId: service.id,
    nodeId,
  };
}

function outdatedCopyFinding(tx: ReadTransaction, nodeId: string, server: PlainServer, nowMs: number): Finding {
  const { container, source, movedTo } = server;
  const node = nodeName(tx, nodeId);
  return {
    id: `data-old-copy:${nodeId}:${container}`,
    severity: 'warning',
    code: 'data-old-copy-in-use',
    subject: printable(source),
    what: `container ${container} on ${node} serves an outdated copy of ${printable(filesText(server))}`,
    why: `the data have moved to ${printable(movedTo)}, so its clients read old rows, and their writes stay in that copy`,
    ...remedy(
      `stop the container on ${node}:`,
      argv`docker stop ${container}`,
      `if it is meant to serve the old files, give it the label ${DATA_SHARED_LABEL}=true`,
    ),
    sinceMs: nowMs,
    nodeId,
  };
}

function isWellFormed({ container, service, stack, source, database, movedTo }: PlainServer): boolean {
  const isShort = (container + service + stack + source + movedTo).length <= TEXT_LENGTH_MAX;
  const isKnown = database === '' ? movedTo !== '' : databaseNamed(database) !== undefined;
  return isShort && CONTAINER_NAME.test(container) && isKnown;
}
