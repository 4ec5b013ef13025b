// Which share of the requests the new version gets while two versions serve.
import { Release_Step, type Release } from '../../../../api/index.js';

const { START, TRIAL, DOUBT, WITHDRAWN } = Release_Step;

/** The fractional part of the golden ratio. */
const GOLDEN = 0.618;

/** The share of the trial, and the least share during a doubt: 38 %. */
const TRIAL_SHARE = 1 / (2 + GOLDEN);

/** The most requests a second that the new version gets in its trial, and while it is held. */
const RATE_MAX = { trial: 10, held: 2 };

/** No task gets more than this many times its usual load, as long as the other version can take the rest. */
const LOAD_FACTOR_MAX = 1.6;

/** The numbers of tasks that may get requests, and the service's number of replicas. */
export interface Capacity {
  readonly newTasks: number;
  readonly oldTasks: number;
  readonly replicas: number;
}

/** Whether the proxy splits the service's requests by version, and counts them for each task. */
export function isSplit({ step, isCompared }: Release): boolean {
  return step === DOUBT || step === WITHDRAWN || (isCompared && step <= Release_Step.ROLLOUT);
}

export function shareOfNew(release: Release, capacity: Capacity): number {
  const { newTasks, oldTasks, replicas } = capacity;
  if (oldTasks === 0 || newTasks === 0) return Number(oldTasks === 0);
  const least = 1 - (LOAD_FACTOR_MAX * oldTasks) / replicas;
  const most = (LOAD_FACTOR_MAX * newTasks) / replicas;
  const wanted = Math.min(most, wantedShare(release, capacity));
  if (wanted === 0 && least <= 0) return 0;
  const share = unevenBelow(wanted);
  return share >= least ? share : 1 - unevenBelow(1 - least);
}

function wantedShare({ step, isHeld, isSticky, requestsPerSecond }: Release, { newTasks, oldTasks }: Capacity): number {
  if (step === WITHDRAWN) return 0;
  // Sticky sessions come in lumps, so a lower rate would leave two tasks too few of them for a verdict.
  if (isHeld && !isSticky) return Math.min(TRIAL_SHARE, RATE_MAX.held / requestsPerSecond);
  if (step === START || step === TRIAL || isHeld) return Math.min(TRIAL_SHARE, RATE_MAX.trial / requestsPerSecond);
  return step === DOUBT ? TRIAL_SHARE : newTasks / (newTasks + oldTasks);
}

/**
 * The largest share up to this one at which the proxy's turns follow no short pattern. With even turns, a client that
 * alternates a good and a broken URL would send all its errors to one version. So the version with fewer requests gets
 * one in every n + 0.618, for a whole number n.
 */
function unevenBelow(share: number): number {
  const rounding = 1e-9;
  if (share < GOLDEN) return 1 / (Math.max(2, Math.ceil(1 / share - GOLDEN - rounding)) + GOLDEN);
  return 1 - 1 / (Math.max(2, Math.floor(1 / (1 - share) - GOLDEN + rounding)) + GOLDEN);
}
