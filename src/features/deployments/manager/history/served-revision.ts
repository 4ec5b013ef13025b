// A crash fails a whole revision. Yet a bad release of a site must be undone, also while a worker keeps crashing.
import {
  isJob,
  isRunnable,
  Release_Step,
  TaskState,
  taskState,
  type Deployment,
  type Service,
} from '../../../../api/index.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import { hasHostLabel } from '../../../proxy/model/labels.js';
import { siteStates, urlFailureOf } from '../../../proxy/model/site-states.js';
import { failedUrls } from '../../../proxy/model/url-checks.js';
import {
  deploymentsOf,
  isSuspect,
  releaseOfVersion,
  releasingDeployment,
  servicesIn,
  servicesOfStack,
  taskDigest,
  type StackRevision,
} from '../../../stacks/model/index.js';
import { latestOf } from './deployment-records.js';
import { isCrashing } from './stack-deployments.js';
import { rollbackChanges } from './stack-rollback.js';

/**
 * Whether a failed revision is still the way back of the deployment that has just replaced it. It is if the deployment
 * changes a site that works, and only services crash that it leaves alone. Going back then makes nothing worse.
 */
export function hasServedDespiteCrashes(tx: ReadTransaction, replaced: StackRevision, written: Deployment): boolean {
  if (replaced.state !== 'failed') return false;
  const latest = latestOf(tx, written.stack);
  const { changed, created } = rollbackChanges(replaced, servicesOfStack(tx, written.stack));
  const restored = [...changed.map(({ earlier }) => earlier), ...created];
  if (!restored.some(({ spec }) => hasHostLabel(spec))) return false;
  const services = servicesIn(replaced).filter((service) => !isJob(service));
  const crashing = services.filter((service) => isCrashing(latest, service));
  const matters = (service: Service): boolean =>
    hasHostLabel(service.spec) || restored.some(({ id }) => id === service.id);
  if (crashing.length === 0 || crashing.some(matters)) return false;
  const others = services.filter((service) => !crashing.includes(service));
  return others.every((service) => stillRuns(tx, service)) && doSitesWork(tx, others, written);
}

/** Whether all tasks that are meant to run do so, and in this version of the service. */
function stillRuns(tx: ReadTransaction, { id, spec }: Service): boolean {
  return tx
    .find('task', by.service(id))
    .filter(isRunnable)
    .every((task) => taskState(task) === TaskState.RUNNING && taskDigest(task.spec) === taskDigest(spec?.task));
}

function doSitesWork(tx: ReadTransaction, services: readonly Service[], { stack, number }: Deployment): boolean {
  const history = deploymentsOf(tx, stack).filter((one) => one.number < number);
  const releases = services.flatMap((service) => releaseOfVersion(releasingDeployment(history), service) ?? []);
  return (
    !releases.some((release) => release.step === Release_Step.WITHDRAWN || isSuspect(release)) &&
    !siteStates(tx).lastingErrors.some(({ serviceId }) => services.some(({ id }) => id === serviceId)) &&
    failedUrls(history.at(-1)?.urls ?? []).length === 0 &&
    urlFailureOf(tx, services) === undefined
  );
}
