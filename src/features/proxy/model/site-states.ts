import { hash } from 'node:crypto';

import {
  containerOfSpec,
  create,
  minuteText,
  msFromTimestamp,
  SiteStatesSchema,
  type Service,
  type ServiceSpec,
  type SiteStates,
} from '../../../api/index.js';
import { resourceKind, type ReadTransaction } from '../../../store/index.js';
import { hostsOf, routeKey, urlOf, type Host } from './labels.js';
import { enabledProxy } from './records.js';
import { MONITORING_FLAGS, TASK_COUNTERS_FLAG } from './traefik-monitoring.js';

export const SITES_KIND = { name: 'com.swarmkit.sites', description: 'which sites behind the proxy work' };
const STATES = resourceKind(SITES_KIND, SiteStatesSchema, () => 'states');

export const putSiteStates = STATES.put;

/** The stored results of the URL checks: which routes have worked, which fail, the outages and the failing replicas. */
export function siteStates(tx: ReadTransaction): SiteStates {
  return STATES.get(tx, 'states') ?? create(SiteStatesSchema);
}

/**
 * The id of a route in `SiteStates` and in the names of Traefik's routers. It depends only on the name and the path, so
 * Traefik's counters keep their meaning while other routes come and go.
 */
export function routeId(host: Host): string {
  return hash('sha256', routeKey(host)).slice(0, 12);
}

/**
 * Whether the proxy counts requests and checks URLs. Its stored service may lack the flags for it.
 */
export function isMonitored(tx: ReadTransaction): boolean {
  return hasFlags(tx, MONITORING_FLAGS);
}

/** Whether the proxy can count the requests of single tasks. */
export function countsTasks(tx: ReadTransaction): boolean {
  return hasFlags(tx, [...MONITORING_FLAGS, TASK_COUNTERS_FLAG]);
}

function hasFlags(tx: ReadTransaction, flags: readonly string[]): boolean {
  const args = containerOfSpec(tx.get('service', enabledProxy(tx)?.serviceId ?? '')?.spec?.task)?.args ?? [];
  return flags.every((flag) => args.includes(flag));
}

/**
 * The worst result among the last checks of these services' URLs: `broken` if a failing URL has worked before.
 * Undefined if all of them work, or are in maintenance.
 */
export function urlFailureOf(tx: ReadTransaction, services: readonly Service[]): 'broken' | 'never-worked' | undefined {
  const { failing, worked, inMaintenance } = siteStates(tx);
  if (failing.length === 0 || !isMonitored(tx)) return undefined;
  const ids = services
    .flatMap(({ spec }) => hostsOf(spec).map(routeId))
    .filter((id) => failing.includes(id) && !inMaintenance.includes(id));
  if (ids.length === 0) return undefined;
  return ids.some((id) => worked.includes(id)) ? 'broken' : 'never-worked';
}

/**
 * Warnings for a deployment's plan about the service's URLs that have worked, but already fail before the deployment.
 */
export function outageWarnings(tx: ReadTransaction, spec: ServiceSpec | undefined): readonly string[] {
  const settings = enabledProxy(tx);
  if (settings === undefined || hostsOf(spec).length === 0) return [];
  const { failingSince, worked } = siteStates(tx);
  return hostsOf(spec).flatMap((host) => {
    const since = failingSince[routeId(host)];
    if (since === undefined || !worked.includes(routeId(host))) return [];
    return `${urlOf(host, settings)} has failed since ${minuteText(msFromTimestamp(since))}, so it will cause no rollback`;
  });
}
