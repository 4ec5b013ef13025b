// A deployment ends the watch of the version that it replaces. If the swarm goes back to that version, the watch goes on.
import {
  DeployedService_Change,
  DeployedService_State,
  Deployment_Origin,
  Deployment_State,
  Release_Step,
  Release_Symptom,
  type Deployment,
  type Service,
} from '../../../../api/index.js';
import type { Random } from '../../../../base/index.js';
import type { WriteTransaction } from '../../../../store/index.js';
import {
  deploymentsOf,
  firstOfWatch,
  hasReleaseFailed,
  isWatched,
  putDeployment,
  releasedServices,
  releasingDeployment,
  servicesOfStack,
  type ReleasedService,
} from '../../../stacks/model/index.js';
import { deployedService } from '../../manager/history/stack-deployments.js';
import { changesAJob } from './begin.js';
import { isOfRelease } from './tasks.js';

const { WATCH, WITHDRAWN } = Release_Step;

/**
 * Gives the stack's unfinished watches to its automatic rollback, once that has succeeded and the failed version has
 * left. Returns whether it has done so.
 */
export function resumeWatches(tx: WriteTransaction, stack: string, nowMs: number, random: Random): boolean {
  const history = deploymentsOf(tx, stack);
  const [rollback, undone] = [history.at(-1), releasingDeployment(history)];
  if (rollback?.origin !== Deployment_Origin.AUTOMATIC_ROLLBACK || rollback.state !== Deployment_State.SUCCEEDED)
    return false;
  // The version before the watched one has never run on the schema of a later migration.
  if (rollback.stackStatus === undefined || undone === undefined || undone === rollback || changesAJob(undone))
    return false;
  if (releasedServices(undone).some(({ release }) => release.step === WITHDRAWN)) return false;
  const before = releasingDeployment(history.filter(({ number }) => number < undone.number));
  const unfinished = [undone, before]
    .flatMap(releasedServices)
    .filter((entry) => !hasReleaseFailed(entry) && entry.release.watchedUntilMs > nowMs);
  const watches = servicesOfStack(tx, stack).flatMap((service) => watchOf(service, unfinished) ?? []);
  if (watches.every(({ release }) => isWatched(release))) return false;
  putDeployment(tx, random, withWatches(rollback, watches, history));
  return true;
}

/** The entry that a rollback needs to watch the service's version. */
function watchOf(service: Service, unfinished: readonly ReleasedService[]): ReleasedService | undefined {
  const last = unfinished.find(
    ({ serviceId, release }) => serviceId === service.id && isOfRelease(release, service.spec?.task),
  );
  const entry = { ...deployedService(service, DeployedService_Change.UNCHANGED), state: DeployedService_State.DONE };
  return last && { ...entry, release: last.release, oldDigest: last.oldDigest };
}

/** Each service counts again as changed by the deployment that began its watch, so that a failure undoes that one. */
function withWatches(
  rollback: Deployment,
  watches: readonly ReleasedService[],
  history: readonly Deployment[],
): Deployment {
  const entries = new Map(rollback.services.map((entry) => [entry.name, entry]));
  const tracked = new Map(rollback.stackStatus?.services.map((one) => [one.name, one]));
  for (const watch of watches) {
    const { name, release, oldDigest } = watch;
    const resumed = isWatched(release) ? release : { ...release, step: WATCH, unjudged: Release_Symptom.NO_SYMPTOM };
    entries.set(name, { ...(entries.get(name) ?? watch), release: resumed, oldDigest });
    const { number: changedIn, origin: changedBy } = firstOfWatch(history, rollback, release);
    const known = tracked.get(name);
    if (known !== undefined) tracked.set(name, { ...known, changedIn, changedBy });
  }
  const stackStatus = rollback.stackStatus && { ...rollback.stackStatus, services: [...tracked.values()] };
  return { ...rollback, services: [...entries.values()], stackStatus };
}
