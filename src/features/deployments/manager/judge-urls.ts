import {
  createdMs,
  DeployedService_Change,
  DeployedService_State,
  Deployment_Origin,
  Deployment_State,
  msFromTimestamp,
  UrlCheck_State,
  type DeployedService,
  type Deployment,
  type Service,
  type UrlCheck,
} from '../../../api/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { failedUrls, failureText, pendingUrls, waitText } from '../../proxy/model/url-checks.js';
import { lacksNode, revisionsOf, servicesOfStack } from '../../stacks/model/index.js';

/** The most URL checks that a deployment's record stores. If there are more, URLs that work are left out first. */
const RECORDED_MAX = 100;

/**
 * Starts or continues the checks of the services' URLs, and returns the results so far. A new `id` starts them again.
 * @param changedMs when the services were changed. A URL that was already failing before then gives only a warning.
 * @param pagesMs a service whose tasks were all replaced since this time must not answer 404 where it had a page.
 */
export type CheckUrls = (
  tx: ReadTransaction,
  id: string,
  services: readonly Service[],
  changedMs: number,
  pagesMs: number,
) => readonly UrlCheck[];

/**
 * Checks the URLs of a deployment whose services are all done. The deployment goes back to RUNNING while answers are
 * pending, and fails if a URL has stopped working. A deployment in any other state is returned unchanged.
 */
export function judgeUrls(tx: ReadTransaction, judged: Deployment, check: CheckUrls | undefined): Deployment {
  if (judged.state !== Deployment_State.SUCCEEDED || check === undefined) return judged;
  const { stack, number, order, services: entries } = judged;
  // Choose the services whose URLs are checked. A deployment that no client has requested as a whole (single changes,
  // automatic rollbacks) has entries only for changed services, so the stack's other services are added. A service that
  // runs no task because its node is down is left out.
  const services = servicesOfStack(tx, stack).filter(({ id }) => {
    const entry = entries.find(({ serviceId }) => serviceId === id);
    return entry === undefined ? order === undefined : !lacksNode(entry) || entry.running > 0;
  });
  // These values are part of the checks' id, so a further change of a service or a crash of a task restarts the checks.
  const versions = entries.map((one) => `${one.serviceId} ${one.digest} ${one.endedTaskIds.length}`);
  const all = check(
    tx,
    [stack, number, ...versions].join(),
    services,
    isRetry(tx, judged) ? 0 : msFromTimestamp(judged.startedAt),
    pagesMsOf(tx, judged),
  );
  const works = ({ state }: UrlCheck): number => Number(state === UrlCheck_State.ANSWERED);
  const urls = all.toSorted((a, b) => works(a) - works(b)).slice(0, RECORDED_MAX);
  const pending = pendingUrls(all);
  const failed = failedUrls(all);
  const [cause] = failed;
  if (cause !== undefined) {
    const marked = entries.map((entry) => withUrlState(entry, failed, DeployedService_State.FAILED, failureText));
    const reason = `${cause.service}: ${failureText(cause)}`;
    return { ...judged, urls, services: marked, state: Deployment_State.FAILED, reason };
  }
  if (pending.length === 0) return { ...judged, urls };
  const waiting = entries.map((entry) => withUrlState(entry, pending, DeployedService_State.WORKING, waitText));
  return { ...judged, urls, services: waiting, state: Deployment_State.RUNNING, endedAt: undefined };
}

/**
 * Whether the deployment changes nothing, and the stack's newest revision has failed. URLs that were already failing
 * then fail this deployment too. Otherwise deploying a broken version twice would succeed.
 */
function isRetry(tx: ReadTransaction, { stack, services }: Deployment): boolean {
  const isUnchanged = services.every(({ change }) => change === DeployedService_Change.UNCHANGED);
  return isUnchanged && revisionsOf(tx, stack).at(-1)?.state === 'failed';
}

/** When the judged version was deployed. A rollback need not keep a page, because its version may be older than that. */
function pagesMsOf(tx: ReadTransaction, deployment: Deployment): number {
  const { stack, origin, startedAt } = deployment;
  if (origin === Deployment_Origin.ROLLBACK || origin === Deployment_Origin.AUTOMATIC_ROLLBACK) return Infinity;
  const retried = isRetry(tx, deployment) ? revisionsOf(tx, stack).at(-1) : undefined;
  return retried === undefined ? msFromTimestamp(startedAt) : createdMs(retried.resource);
}

function withUrlState(
  entry: DeployedService,
  checks: readonly UrlCheck[],
  state: DeployedService_State,
  textOf: (check: UrlCheck) => string,
): DeployedService {
  const check = checks.find(({ service }) => service === entry.name);
  if (check === undefined) return entry;
  const reason = check.status === 0 ? '' : textOf(check);
  return { ...entry, state, reason, maskedReason: reason };
}
