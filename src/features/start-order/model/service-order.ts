import { wrongLabel, type Service } from '../../../api/index.js';
import { isCronJob } from '../../../specs/job-kinds.js';
import { CRON_LABEL } from '../../../specs/labels.js';
import type { ReadTransaction } from '../../../store/index.js';
import { afterNames } from './after.js';
import { AFTER_LABEL } from './labels.js';
import { storedUpstreamOf } from './stored-upstream.js';
import type { Upstream } from './upstream.js';

/** Refuses a start order that could never be met. One that a stock manager has already accepted is let through. */
export function checkOrder(tx: ReadTransaction, service: Service, old?: Service): void {
  const problem = problemOf(tx, service);
  if (problem === undefined || (old !== undefined && problem === problemOf(tx, old))) return;
  throw wrongLabel(AFTER_LABEL, service.spec?.annotations?.labels[AFTER_LABEL] ?? '', problem, '');
}

function problemOf(tx: ReadTransaction, service: Service): string | undefined {
  if (afterNames(service.spec).length === 0) return undefined;
  if (isCronJob(service))
    return `a cron job starts by its schedule and cannot wait; remove this label or ${CRON_LABEL}`;
  const upstreams = storedUpstreamOf(tx, service);
  const itself = upstreams.find((each) => each.service === service);
  if (itself !== undefined) return `a cycle: ${cycleWords(itself)}; first remove one of these names from its label`;
  const cron = upstreams.find((each) => each.via === undefined && each.service && isCronJob(each.service));
  return cron && `${cron.name} is a cron job, which never completes; name a service, or a job without a schedule`;
}

function cycleWords(itself: Upstream): string {
  const names: string[] = [];
  for (let at: Upstream | undefined = itself; at !== undefined; at = at.via) names.unshift(at.name);
  return [itself.name, ...names].join(' after ');
}
