import { DataLoss_Kind, nameOf, type Service } from '../../../../api/index.js';
import { lossOfKind } from '../../../../specs/losses.js';
import { replicaCountOf } from '../../../../specs/scaling.js';
import type { ReadTransaction } from '../../../../store/index.js';
import { coversName, HOST_LABEL, hostsOf, labelOf, routeKey, type Host } from '../../../proxy/model/labels.js';
import { enabledProxy, proxyState } from '../../../proxy/model/records.js';
import { routeId, siteStates } from '../../../proxy/model/site-states.js';
import { isRollback, problemWith, type Change, type Problem } from './change.js';

/**
 * Finds the domains on which these services would stop answering. A new name beside the lost one is no excuse, because
 * it may be mistyped.
 * @param removes the beginning of each text, such as "this deployment removes".
 */
export function lostDomains(
  { tx, kind, before, after }: Pick<Change, 'tx' | 'kind' | 'before' | 'after'>,
  removes: string,
): readonly Problem[] {
  const kept = new Set(after.flatMap(({ spec }) => hostsOf(spec).map(routeKey)));
  return before.flatMap((old) => {
    const service = nameOf(old);
    const dropped = hostsOf(old.spec).filter((host) => !kept.has(routeKey(host)));
    return dropped.flatMap((host) => {
      const next = after.find((one) => nameOf(one) === service);
      const left = hostsOf(next?.spec);
      if (left.some((other) => covers(other, host))) return [];
      const text = `${removes} the domain ${routeKey(host)}`;
      // A rollback undoes the domains that a release has added.
      if (isRollback(kind) || (left.length > 0 && isUnused(tx, old, host))) return { service, text };
      return problemWith(service, lossOfKind(DataLoss_Kind.SETTING, routeKey(host), text, remedyFor(host, old, next)));
    });
  });
}

/** Whether `wider` gets all requests of `host`, as a wildcard or a shorter path does. */
function covers(wider: Host, host: Host): boolean {
  return coversName(wider.name, host.name) && `${host.path}/`.startsWith(`${wider.path}/`);
}

/** Whether the service has certainly served no visitor there. Redirects and wildcards are not checked, so they may have. */
function isUnused(tx: ReadTransaction, { id, spec }: Service, host: Host): boolean {
  if (enabledProxy(tx) === undefined || proxyState(tx).holders[routeKey(host)] !== id) return true;
  const { failing, worked } = siteStates(tx);
  return !worked.includes(routeId(host)) && (failing.includes(routeId(host)) || replicaCountOf(spec) === 0n);
}

function remedyFor(host: Host, old: Service, next: Service | undefined): string {
  const label = labelOf(host);
  const known = hostsOf(old.spec).map(routeKey);
  const added = hostsOf(next?.spec).find((one) => labelOf(one) === label && !known.includes(routeKey(one)));
  if (added === undefined) return `to keep it, leave it in ${label}`;
  const entryOf = ({ name, port, path }: Host): string => (label === HOST_LABEL ? `${name}:${port}${path}` : name);
  return `to keep it, list both in ${label} (${entryOf(host)},${entryOf(added)}), or correct ${routeKey(added)}`;
}
