import {
  DeployedService_Change,
  DeployedService_State,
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

/** The most URLs in a record. URLs that work are the first to be left out. */
const RECORDED_MAX = 100;

/** Returns what the services' URLs have answered since the first call with this id. */
export type CheckUrls = (
  tx: ReadTransaction,
  id: string,
  services: readonly Service[],
  changedMs: number,
) => readonly UrlCheck[];

/** A deployment whose services are done continues until its URLs have answered, and fails if one no longer works. */
export function judgeUrls(tx: ReadTransaction, judged: Deployment, check: CheckUrls | undefined): Deployment {
  if (judged.state !== Deployment_State.SUCCEEDED || check === undefined) return judged;
  const { stack, number, order, services: entries } = judged;
  // Single changes and automatic rollbacks list only the services that they change.
  const services = servicesOfStack(tx, stack).filter(({ id }) => {
    const entry = entries.find(({ serviceId }) => serviceId === id);
    return entry === undefined ? order === undefined : !lacksNode(entry) || entry.running > 0;
  });
  // A further change or a crash starts the wait again.
  const versions = entries.map((one) => `${one.serviceId} ${one.digest} ${one.endedTaskIds.length}`);
  const all = check(
    tx,
    [stack, number, ...versions].join(),
    services,
    isRetry(tx, judged) ? 0 : msFromTimestamp(judged.startedAt),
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

/** Whether the deployment only repeats a failed one. Its URLs must still answer, although it has changed nothing. */
function isRetry(tx: ReadTransaction, { stack, services }: Deployment): boolean {
  const isUnchanged = services.every(({ change }) => change === DeployedService_Change.UNCHANGED);
  return isUnchanged && revisionsOf(tx, stack).at(-1)?.state === 'failed';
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
