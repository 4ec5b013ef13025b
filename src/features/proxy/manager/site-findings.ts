import {
  minuteText,
  msFromTimestamp,
  nameOf,
  nodeName,
  stackOf,
  taskName,
  type FailingReplica,
  type Finding,
  type Outage,
  type ReportRoutesRequest,
} from '../../../api/index.js';
import { argv, counted, listOf, remedy } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { CHECK_LABEL, enabledProxy, hostsOf, PROXY_NAME, proxyState, urlOf, type Route } from '../model/index.js';
import { isMonitored, routeId, siteStates } from '../model/site-states.js';
import { answerText, statusText } from '../model/url-checks.js';

const BAD_GATEWAY = 502;

/**
 * The findings about sites that are down or fail many requests, replicas that fail their URL checks, and a proxy that cannot monitor sites.
 */
export function siteFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  if (enabledProxy(tx) === undefined) return [];
  if (!isMonitored(tx)) return [outdated(nowMs)];
  const { outages, lastingErrors, failingReplicas } = siteStates(tx);
  const byTask = new Map(failingReplicas.map((replica) => [replica.taskId, replica]));
  return [
    ...outages.flatMap((outage) => siteFailing(tx, outage, true) ?? []),
    ...lastingErrors.flatMap((errors) => siteFailing(tx, errors, false) ?? []),
    ...[...byTask.values()].flatMap((replica) => replicaFailing(tx, replica) ?? []),
  ];
}

/** The problem for the route's row in `proxy status`. Empty unless its site is down. */
export function outageProblem(tx: ReadTransaction, route: Route): string {
  const outage = siteStates(tx).outages.find(({ serviceId }) => serviceId === route.service.id);
  return outage?.routeIds.includes(routeId(route)) ? `it ${statusText(outage.status)}` : '';
}

/** A note for `proxy status` on why some requests are not counted. Empty if all are. */
export function countersNote(
  tx: ReadTransaction,
  nodeIds: readonly string[],
  reports: ReadonlyMap<string, ReportRoutesRequest>,
): string {
  if (enabledProxy(tx) === undefined) return '';
  if (!isMonitored(tx))
    return 'The proxy counts no requests yet. When all nodes are upgraded, an admin can run: swarmctl proxy enable';
  const names = nodeIds
    .filter((id) => reports.has(id) && reports.get(id)?.traffic === undefined)
    .flatMap((id) => tx.get('node', id) ?? [])
    .map(nodeName);
  if (names.length === 0) return '';
  return `Requests on ${listOf(names)} are not counted. Upgrade swarmd there, and run: swarmctl service update ${PROXY_NAME} --force`;
}

function siteFailing(tx: ReadTransaction, outage: Outage, isDown: boolean): Finding | undefined {
  const { serviceId, routeIds, status, since, change, log, taskId } = outage;
  const service = tx.get('service', serviceId);
  const settings = enabledProxy(tx);
  const host = hostsOf(service?.spec).find((one) => routeId(one) === routeIds[0]);
  if (service === undefined || settings === undefined || host === undefined) return undefined;
  // A 502 from a port that refuses connections is skipped here, because the finding `host-refused` explains it better.
  const isRefused = service.endpoint?.virtualIps.some(
    ({ addr }) => `${addr.split('/')[0]}:${host.port}` in proxyState(tx).refusing,
  );
  if (isRefused === true && status === BAD_GATEWAY) return undefined;
  const name = nameOf(service);
  const stack = stackOf(service.spec);
  const sinceMs = msFromTimestamp(since);
  const others = routeIds.length > 1 ? `, like ${counted(routeIds.length - 1, 'other URL')} of ${name}` : '';
  const start = minuteText(sinceMs);
  return {
    id: `site:${name}`,
    severity: isDown ? 'critical' : 'warning',
    code: isDown ? 'site-down' : 'site-errors',
    subject: name,
    what: answerText({ url: urlOf(host, settings), status }) + (isDown ? '' : ' to many requests') + others,
    why: `${name} runs, but ${isDown ? 'its requests' : 'a tenth of its requests or more'} have failed since ${start}${change && `, after ${change}`}${log}`,
    ...remedy(
      'check the services that it needs, and read its log:',
      argv`swarmctl service logs ${name}`,
      isDown ? `if only this page fails, set another path with the label ${CHECK_LABEL}` : undefined,
    ),
    sinceMs,
    serviceId,
    ...(stack && { stack }),
    ...(tx.get('task', taskId) && { taskId }),
  };
}

function replicaFailing(
  tx: ReadTransaction,
  { taskId, routeId: id, status, since }: FailingReplica,
): Finding | undefined {
  const task = tx.get('task', taskId);
  const settings = enabledProxy(tx);
  const service = tx.get('service', task?.serviceId ?? '');
  const node = tx.get('node', task?.nodeId ?? '');
  const host = hostsOf(service?.spec).find((one) => routeId(one) === id);
  if (!task || !service || !node || !settings || !host) return undefined;
  const name = nameOf(service);
  const stack = stackOf(service.spec);
  return {
    id: `replica:${taskId}`,
    severity: 'warning',
    code: 'replica-failing',
    subject: name,
    what: `task ${taskName(task)} on ${nodeName(node)} ${statusText(status)}`,
    why: `other tasks pass the check of ${urlOf(host, settings)}, so the proxy sends the requests to them until it recovers`,
    ...remedy(
      'read its log:',
      argv`docker service logs ${taskId}`,
      'if it does not recover, replace the tasks:',
      argv`swarmctl service update ${name} --force`,
    ),
    sinceMs: msFromTimestamp(since),
    serviceId: service.id,
    taskId,
    ...(stack && { stack }),
  };
}

function outdated(sinceMs: number): Finding {
  return {
    id: 'proxy-outdated',
    severity: 'note',
    code: 'proxy-outdated',
    subject: PROXY_NAME,
    what: 'the proxy counts no requests and checks no URLs',
    why: 'its service lacks the arguments for that',
    ...remedy('replace its tasks one by one:', argv`swarmctl proxy enable`),
    sinceMs,
  };
}
