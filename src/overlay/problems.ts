import type { NetworkProblem } from '../agent/exec/index.js';
import { reportedRemedy } from '../api/index.js';
import { argv, instantOf, remedy, type Clock, type Instant, type Logger, type Remedy } from '../base/index.js';
import { GOSSIP_PORT } from '../gossip/index.js';
import type { LocalEndpoint } from './facts.js';
import { placeKey, type Place } from './machine.js';
import type { NodeSpec, RemovedNode } from './node-spec.js';
import type { OverlayPlan } from './plan.js';
import { disconnectedId } from './service.js';

/** A failure counts as a problem when it has lasted this long. Most are fixed by the next attempt. */
const LASTING_MS = 5_000;

const RETRIED = 'correct this on the node; it retries automatically';

export type Failure = Omit<NetworkProblem, 'sinceMs'>;

/** Turns failures that last into problems, and logs when each begins and ends. */
export class Problems {
  current: readonly NetworkProblem[] = [];
  #since: ReadonlyMap<string, Instant> = new Map();

  constructor(
    private readonly clock: Clock,
    private readonly log: Logger,
  ) {}

  /** Whether a failure has yet to last long enough. Only a later {@link update} makes it a problem. */
  get hasNewFailure(): boolean {
    return this.#since.size > this.current.length;
  }

  update(failures: readonly Failure[]): void {
    const now = instantOf(this.clock);
    const before = this.current;
    const timed = failures.map((failure) => ({ failure, since: this.#since.get(failure.id) ?? now }));
    for (const { failure, since } of timed) {
      if (since === now) this.log.debug({ error: failure.reason }, 'a step for a network failed, will retry');
    }
    this.#since = new Map(timed.map(({ failure, since }) => [failure.id, since]));
    this.current = timed
      .filter(({ since }) => now.monotonicMs - since.monotonicMs >= LASTING_MS)
      .map(({ failure, since }) => ({ ...failure, sinceMs: since.nowMs }));
    for (const { id, reason: error, remedy: advice } of this.current) {
      if (before.some((known) => known.id === id)) continue;
      this.log.warn({ error, remedy: advice }, 'a network problem has begun');
    }
    for (const { id, reason } of before) {
      if (!this.#since.has(id)) this.log.info({ reason }, 'a network problem has ended');
    }
  }
}

export function placeFailure(spec: NodeSpec, place: Place, error: string, known?: Remedy): Failure {
  const common = { id: placeKey(place), ...(known === undefined ? { remedy: RETRIED } : reportedRemedy(known)) };
  if (place.kind === 'container') {
    const own = Object.entries(spec.tasks).filter(([, task]) => task.container?.sandbox === place.container.sandbox);
    const name = own[0]?.[1].name ?? 'a container';
    const reason = `cannot set the rules that close the unpublished ports of ${name} and serve its names: ${error}`;
    return { ...common, networkId: '', taskIds: own.map(([id]) => id), reason };
  }
  if (place.kind === 'fence') {
    const taskIds = Object.keys(spec.tasks).filter((id) => spec.tasks[id]?.privatePorts !== undefined);
    return { ...common, networkId: '', taskIds, reason: `cannot close private ports to other machines: ${error}` };
  }
  if (place.kind === 'relays') {
    const advice = remedy(
      'free the port on the node; it retries automatically',
      'see there what holds the port:',
      argv`ss -6lntup`,
    );
    const reason = `cannot open published ports for IPv6: ${error}`;
    return { id: common.id, networkId: '', taskIds: [], reason, ...reportedRemedy(advice) };
  }
  const isMeant = ({ key, isIngress, isEncrypted }: OverlayPlan): boolean =>
    place.kind === 'network' ? key === place.key : { host: isIngress, encryption: isEncrypted }[place.kind];
  const plans = Object.values(spec.networks).flatMap(({ plan }) => (isMeant(plan) ? [plan] : []));
  const names = plans.map(({ name }) => name).join(', ');
  const reasons = {
    network: `cannot set up network ${names}: ${error}`,
    host: `cannot open published ports: ${error}`,
    encryption: `network ${names}: it is encrypted, and ${error}`,
  };
  return {
    ...common,
    networkId: plans.length === 1 ? (plans[0]?.id ?? '') : '',
    taskIds: Object.entries(spec.tasks)
      .filter(([, { attachments }]) => attachments.some(({ networkId }) => plans.some(({ id }) => id === networkId)))
      .map(([id]) => id),
    reason: plans.length === 0 ? `cannot remove what an unused network has left: ${error}` : reasons[place.kind],
  };
}

export function gossipFailure({ tasks }: NodeSpec, error: string): Failure {
  return {
    id: 'gossip',
    networkId: '',
    taskIds: Object.keys(tasks).filter((id) => tasks[id]?.attachments.length !== 0),
    reason: `cannot exchange network endpoints with other nodes: ${error}`,
    ...reportedRemedy(
      remedy(
        `free port ${GOSSIP_PORT} (TCP and UDP) on the node; it retries automatically`,
        'see there what holds the port:',
        argv`ss -lntup sport ${`:${GOSSIP_PORT}`}`,
      ),
    ),
  };
}

/** One failure for each task. */
export function disconnectedFailures(
  { networks }: NodeSpec,
  disconnected: readonly LocalEndpoint[],
): readonly Failure[] {
  const failures = new Map<string, Failure>();
  for (const { networkId, owner } of disconnected) {
    if (owner === undefined) continue;
    const { taskId, task } = owner;
    const advice =
      task.serviceId === ''
        ? remedy('restart the container, on its node:', argv`docker restart CONTAINER`)
        : remedy('wait: the task fails, and its restart policy applies');
    failures.set(taskId, {
      id: disconnectedId(taskId),
      networkId,
      taskIds: [taskId],
      reason: `the device of ${task.name} in network ${networks[networkId]?.plan.name} was removed`,
      ...reportedRemedy(advice),
    });
  }
  return [...failures.values()];
}

export function removedNodeFailure({ id, name, host }: RemovedNode): Failure {
  const advice = remedy('shut that machine down, or run there:', argv`docker swarm leave --force`);
  return {
    id: `removed ${id}`,
    networkId: '',
    taskIds: [],
    reason: `the removed node ${name} still takes part in the gossip from ${host}. Nodes with swarmd ignore it`,
    removedNodeName: name,
    ...reportedRemedy(advice),
  };
}

export function processFailure({ tasks }: NodeSpec, error: string): Failure {
  const reason = `cannot use the network process: ${error}`;
  return { id: 'process', networkId: '', taskIds: Object.keys(tasks), reason, remedy: RETRIED };
}
