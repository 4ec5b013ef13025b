import {
  CRON_LABEL,
  hasRolledItselfBack,
  imageOfSpec,
  isJob,
  isPaused,
  isUpdating,
  updateWait,
  upstreamOf,
  waitFor,
  type DirtyCheck,
  type Obstacle,
  type Service,
  type Task,
  type Upstream,
  type Wait,
} from '../../../api/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { jobSlotState } from '../job-progress.js';
import { isPerNode, jobIteration, replicas } from '../mode.js';
import { groupTasks } from '../slot.js';
import { isInvalidNode, isRunnable, isUp, slotKey } from '../task.js';
import { isSameImage } from './left-images.js';

export interface Waiter {
  readonly tx: ReadTransaction;
  readonly check: DirtyCheck;
  readonly service: Service;
  /** A run with one of these images belongs to an earlier deployment. */
  readonly leftImages: readonly string[];
}

/** What the service has to wait for: the root of a failure, else the nearest that is not ready. */
export function nextWait(waiter: Waiter): Wait | undefined {
  const upstreams = upstreamOf(waiter.service, (name) => waiter.tx.find('service', by.name(name))[0]);
  const waits = upstreams.flatMap((upstream) => {
    const obstacle = obstacleIn(upstream, waiter);
    return obstacle === undefined ? [] : [waitFor(upstream, obstacle)];
  });
  return (
    waits.findLast(({ state }) => state === 'failed') ?? waits.findLast(({ state }) => state === 'blocked') ?? waits[0]
  );
}

function obstacleIn({ service }: Upstream, waiter: Waiter): Obstacle | undefined {
  if (service === undefined || service.pendingDelete) return 'missing';
  if (service.id === waiter.service.id) return 'cycle';
  if (service.spec?.annotations?.labels[CRON_LABEL] !== undefined) return 'cron';
  const tasks = waiter.tx.find('task', by.service(service.id));
  return isJob(service) ? jobObstacle(service, tasks, waiter) : serviceObstacle(service, tasks, waiter);
}

function jobObstacle(job: Service, tasks: readonly Task[], waiter: Waiter): Obstacle | undefined {
  if (waiter.leftImages.some((image) => isSameImage(image, imageOfSpec(job.spec?.task)))) return 'outdated';
  const ofRun = tasks.filter((task) => task.jobIteration?.index === jobIteration(job));
  const states = [...groupTasks(ofRun, (task) => slotKey(job, task))].flatMap(([key, slot]) => {
    const state = jobSlotState(slot, isPerNode(job));
    return state === 'interrupted' && !isWantedOn(key, job, waiter) ? [] : [state];
  });
  if (states.includes('givenUp')) return 'failed';
  const mode = job.spec?.mode;
  const wanted = mode?.case === 'replicatedJob' ? Number(mode.value.totalCompletions) : Math.max(1, states.length);
  return states.filter((state) => state === 'complete').length >= wanted ? undefined : 'busy';
}

function serviceObstacle(service: Service, tasks: readonly Task[], { tx, check }: Waiter): Obstacle | undefined {
  // What it waits for is judged directly, and may be mended already.
  if (updateWait(service) !== undefined) return 'busy';
  if (isPaused(service) || hasRolledItselfBack(service)) return 'updateFailed';
  if (isUpdating(service)) return 'busy';
  const isReady = (task: Task): boolean => {
    const node = tx.get('node', task.nodeId);
    return isUp(task) && !isInvalidNode(node) && !check.isDirty(service, task, node);
  };
  const slots = [...groupTasks(tasks.filter(isRunnable), (task) => slotKey(service, task)).values()];
  const wanted = isPerNode(service) ? Math.max(1, slots.length) : replicas(service);
  return slots.filter((slot) => slot.some(isReady)).length >= wanted ? undefined : 'busy';
}

function isWantedOn(nodeId: string, job: Service, { tx, check }: Waiter): boolean {
  const node = tx.get('node', nodeId);
  return !isInvalidNode(node) && check.fits(job, node);
}
