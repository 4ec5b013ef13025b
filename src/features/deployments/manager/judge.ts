import {
  DeployedService_State,
  Deployment_State,
  msFromTimestamp,
  timestampFromMs,
  type DeployedService,
  type Deployment,
  type Task,
} from '../../../api/index.js';
import { SECOND_MS, type Pace } from '../../../base/index.js';
import { pregrouped } from '../../../specs/replicas.js';
import { declaredTasks } from '../../../specs/service-progress.js';
import { by, type ReadTransaction, type Store } from '../../../store/index.js';
import { lacksNode, stackSettings } from '../../stacks/model/index.js';
import { judgeReleases } from './judge-releases.js';
import { judgeService, type SwarmSnapshot } from './judge-service.js';
import { getsNewCode } from './new-code.js';

const { WORKING, WAITING, STALLED, DONE, FAILED, HELD_BACK, OVERTAKEN } = DeployedService_State;

/** How long a deployment continues after a failure, so that its record tells what became of the other services. */
const FAILURE_GRACE_MS = 5 * SECOND_MS;

/** Judging a service with this many replicas takes tens of milliseconds. */
const LARGE_REPLICAS_MIN = 2_000;

/** Tasks by the id of their service: as the store has listed them, and grouped. */
export type TasksRead = ReadonlyMap<string, Readonly<Record<'listed' | 'grouped', readonly Task[]>>>;

/**
 * Judges each service of a running deployment, and returns the record with the new states. The deployment has succeeded
 * once all its services are done at the same moment.
 */
export function judgeDeployment(deployment: Deployment, snapshot: SwarmSnapshot): Deployment {
  const { nowMs } = snapshot;
  const current = deployment.services.flatMap(({ serviceId }) => snapshot.serviceOf(serviceId) ?? []);
  const context = {
    startedMs: msFromTimestamp(deployment.startedAt),
    goesBack: stackSettings(current)?.goesBack === true,
    hasNewCode: () => deployment.services.some((entry) => getsNewCode(entry, snapshot.serviceOf(entry.serviceId))),
  };
  const judged = judgeReleases(deployment.services.map((entry) => judgeService(entry, snapshot, context)));
  // A service that waits for a node that is down counts as done only once all others are done, because they may depend
  // on it. Until then it is stalled.
  const areAllDone = judged.every(({ state }) => state === DONE);
  const services = judged.map((one) => (lacksNode(one) && !areAllDone ? { ...one, state: STALLED } : one));
  const inState = (...states: readonly DeployedService_State[]): readonly DeployedService[] =>
    services.filter(({ state }) => states.includes(state));
  const ended = (state: Deployment_State, causes: readonly DeployedService[]): Deployment => ({
    ...deployment,
    services,
    state,
    reason: causes.map(({ name, reason }) => `${name}: ${reason}`).join('; '),
    endedAt: timestampFromMs(nowMs),
  });
  if (inState(OVERTAKEN).length > 0) return ended(Deployment_State.OVERTAKEN, inState(OVERTAKEN));
  if (inState(DONE).length === services.length) return ended(Deployment_State.SUCCEEDED, []);
  if (inState(FAILED, HELD_BACK).length === 0) return { ...deployment, services, failedAt: undefined };
  const failedAt = deployment.failedAt ?? timestampFromMs(nowMs);
  // Fail at once if a service has FAILED and no other is still in progress. Otherwise wait for the grace period. That
  // includes the case of only HELD_BACK services, because their state may be left over from an earlier deployment.
  const causes = inState(FAILED);
  const isFailureFinal = causes.length > 0 && inState(WORKING, WAITING).length === 0;
  if (!isFailureFinal && Math.abs(nowMs - msFromTimestamp(failedAt)) < FAILURE_GRACE_MS)
    return { ...deployment, services, failedAt };
  return ended(Deployment_State.FAILED, causes.length > 0 ? causes : inState(HELD_BACK));
}

/** Reads and groups the tasks of the deployment's large services, and yields meanwhile. */
export async function readAhead(store: Pick<Store, 'view'>, deployment: Deployment, pace: Pace): Promise<TasksRead> {
  const read = new Map<string, Record<'listed' | 'grouped', readonly Task[]>>();
  for (const { serviceId } of deployment.services) {
    const service = store.view((tx) => tx.get('service', serviceId));
    if (service === undefined || declaredTasks(service) < LARGE_REPLICAS_MIN) continue;
    const listed = store.view((tx) => tx.find('task', by.service(serviceId)));
    read.set(serviceId, { listed, grouped: await pregrouped(service, listed, pace) });
  }
  return read;
}

/**
 * Judges a deployment by what the store holds, or held when {@link readAhead} read it. If a task has changed since, the
 * deployment does not succeed yet.
 */
export function judgeIn(tx: ReadTransaction, deployment: Deployment, nowMs: number, read?: TasksRead): Deployment {
  const judged = judgeDeployment(deployment, {
    serviceOf: (id) => tx.get('service', id),
    services: () => tx.find('service', by.all()),
    tasksOf: (id) => read?.get(id)?.grouped ?? tx.find('task', by.service(id)),
    nodes: new Map(tx.find('node', by.all()).map((node) => [node.id, node])),
    nowMs,
  });
  const isUnproven = judged.state === Deployment_State.SUCCEEDED && read !== undefined && !isCurrent(tx, read);
  return isUnproven ? deployment : judged;
}

function isCurrent(tx: ReadTransaction, read: TasksRead): boolean {
  return [...read].every(([serviceId, { listed }]) => {
    const tasks = tx.find('task', by.service(serviceId));
    return tasks.length === listed.length && tasks.every((task, at) => task === listed[at]);
  });
}
