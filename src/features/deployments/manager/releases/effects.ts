// What a stored release means for the orchestrator and for the proxy. Both read it from the store, so a new leader
// holds and splits as the last one did.
import {
  Release_Step,
  stackOf,
  type DeployedService,
  type Release,
  type Service,
  type Task,
} from '../../../../api/index.js';
import type { UpdateHold } from '../../../../manager/orchestrator/index.js';
import { isLive } from '../../../../specs/replicas.js';
import { asksToStartFirst } from '../../../../specs/update-order.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import type { Releases } from '../../../proxy/manager/index.js';
import {
  deploymentIn,
  deploymentsOf,
  releasedServices,
  releasesAbout,
  releasingDeployment,
  UPDATE_RELEASES,
  type ReleasedService,
} from '../../../stacks/model/index.js';
import { isSplit, shareOfNew } from './shares.js';
import { isJoining, needsSecondTask } from './steps.js';
import { isOfRelease, replicaCount, servingTasks } from './tasks.js';

const { START, TRIAL, ROLLOUT, DOUBT, WITHDRAWN, OVER } = Release_Step;

/** How often the proxies report their counters in a trial, while two versions are compared, and at other times. */
const COUNT_PERIOD_MS = { trial: 500, compared: 1_000, other: 5_000 };

const FULL_HOLD: UpdateHold = { takesTurns: false, restartsOld: true, keepsOldNextTo: () => true };

/** How far the service's update may go. Undefined if no release holds it. */
export function updateHoldOf(tx: ReadTransaction, service: Service): UpdateHold | undefined {
  const entries = activeEntries(tx, service);
  const release = releaseAmong(entries, service);
  if (release === undefined || !isOfRelease(release, service.spec?.task)) return undefined;
  if (entries.some((one) => isSplit(one.release) && one.release.workerIds.includes(service.id))) return FULL_HOLD;
  if (!isSplit(release)) return undefined;
  // If the old task of a doubt ends, that is evidence, so it does not start again.
  if (release.step === DOUBT) return { ...FULL_HOLD, restartsOld: false };
  const joins = ({ id, spec }: Task): boolean => isJoining(release, { id, isNew: isOfRelease(release, spec) });
  const hasJoiningTask = servingTasks(tx, service).some(joins);
  if (release.step === START)
    return { ...FULL_HOLD, takesTurns: !hasJoiningTask && release.admittedTaskIds.length === 0 };
  if (release.step !== ROLLOUT || release.isHeld) {
    const live = tx.find('task', by.service(service.id)).filter(isLive);
    const newTasks = live.filter(({ spec }) => isOfRelease(release, spec)).length;
    const leavesOldTask = asksToStartFirst(service) || live.length - newTasks > 1;
    return { ...FULL_HOLD, takesTurns: leavesOldTask && needsSecondTask(release, newTasks) };
  }
  // A turn that stops first takes a task away at once, so the last new one must get requests by then.
  return { takesTurns: asksToStartFirst(service) || !hasJoiningTask, restartsOld: false, keepsOldNextTo: joins };
}

export const RELEASES: Releases = {
  concerns: (resource) =>
    UPDATE_RELEASES.recordIn(resource) !== undefined ||
    releasedServices(deploymentIn(resource)).some(({ release }) => release.isRouted),
  needsOf(tx, service) {
    const release = releaseAmong(activeEntries(tx, service), service);
    if (release === undefined) return undefined;
    if (!isSplit(release)) return { countPeriodMs: COUNT_PERIOD_MS.other };
    const isNew = ({ spec }: Task): boolean => isOfRelease(release, spec);
    const replicas = replicaCount(tx, service);
    return {
      countPeriodMs: countPeriodMs(release),
      split: {
        isNew,
        isJoining: (task) => isJoining(release, { id: task.id, isNew: isNew(task) }),
        shareOfNew: (newTasks, oldTasks) => shareOfNew(release, { newTasks, oldTasks, replicas }),
      },
    };
  },
};

export function isActive({ release }: DeployedService): boolean {
  return release !== undefined && release.step !== OVER;
}

function countPeriodMs({ step }: Release): number {
  if (step === WITHDRAWN) return 0;
  if (step === START) return COUNT_PERIOD_MS.other;
  return step === TRIAL ? COUNT_PERIOD_MS.trial : COUNT_PERIOD_MS.compared;
}

/** The releases of the service's stack that concern it, after that of its own update. */
function activeEntries(tx: ReadTransaction, { id, spec }: Service): readonly ReleasedService[] {
  const stack = stackOf(spec);
  const deployed = stack === undefined ? undefined : releasingDeployment(deploymentsOf(tx, stack));
  const own = UPDATE_RELEASES.get(tx, id);
  return releasedServices({ services: [...(own ? [own] : []), ...releasesAbout(deployed, id)] }).filter(isActive);
}

function releaseAmong(entries: readonly ReleasedService[], { id }: Service): Release | undefined {
  return entries.find(({ serviceId }) => serviceId === id)?.release;
}
