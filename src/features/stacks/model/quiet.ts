import {
  Deployment_State,
  NAMESPACE_LABEL,
  stackOf,
  type Annotations,
  type DeployedService,
  type Service,
} from '../../../api/index.js';
import type { ObjectEvent, ReadTransaction } from '../../../store/index.js';
import { isSingleRequest } from './deployment.js';
import { deploymentsOf } from './deployments.js';

/**
 * `docker stack deploy` changes services one by one in random order, and does not say when it is done. So it counts as
 * done when nothing has changed for a while. The more harm a wrong guess does, the longer that is.
 */
export const QUIET_MS = {
  /** The pause before a service that waits for others may start. */
  startOrder: 5_000,
  /** The pause before the changes count as one deployment, which gets a revision or is rolled back. */
  deployment: 15_000,
  /** The pause before changed secrets and configs go to the services that the deployment has left out. */
  newData: 30_000,
} as const;

/**
 * Tells when a deployment is complete, so that nothing happens automatically in the middle of one. One that was
 * submitted in one request has a record that says so. For single changes it waits for a pause, which a new leader
 * counts from its start.
 */
export class Quiet {
  readonly #changedMs = new Map<string, number>();
  #forgetAtMs = 0;

  constructor(
    private readonly startMs: number,
    private readonly settleMs: number,
  ) {}

  observe(event: ObjectEvent, monotonicMs: number): void {
    if (event.table !== 'service' && event.table !== 'secret' && event.table !== 'config') return;
    if (event.kind === 'update' && event.object.spec === event.oldObject.spec) return;
    for (const key of keysOf(event.object.id, event.object.spec?.annotations)) this.#changedMs.set(key, monotonicMs);
    if (monotonicMs >= this.#forgetAtMs) this.#forgetSettled(monotonicMs);
  }

  /** Runs only now and then, because iterating over a `Map` also costs time for recently deleted entries. */
  #forgetSettled(monotonicMs: number): void {
    for (const [key, changedMs] of this.#changedMs) {
      if (changedMs + this.settleMs <= monotonicMs) this.#changedMs.delete(key);
    }
    this.#forgetAtMs = monotonicMs + this.settleMs;
  }

  /** When the object will have been left unchanged for long enough. */
  untilMs(id: string, annotations: Annotations | undefined): number {
    const times = keysOf(id, annotations).map((key) => this.#changedMs.get(key) ?? this.startMs);
    return Math.max(...times) + this.settleMs;
  }

  untilStackMs(stack: string): number {
    return (this.#changedMs.get(stackKey(stack)) ?? this.startMs) + this.settleMs;
  }

  /**
   * When the deployment that brought the service's spec is complete: 0 if it came in one request, and infinity while it
   * is being written.
   */
  untilDeployedMs(tx: ReadTransaction, { id, spec, specVersion }: Service): number {
    const stack = stackOf(spec);
    const newest = stack === undefined ? undefined : deploymentsOf(tx, stack).at(-1);
    if (newest?.state === Deployment_State.WRITING) return Infinity;
    const isOwn = (member: DeployedService): boolean =>
      member.serviceId === id && member.specVersion === (specVersion?.index ?? 0n);
    return newest !== undefined && isSingleRequest(newest) && newest.services.some(isOwn)
      ? 0
      : this.untilMs(id, spec?.annotations);
  }
}

function stackKey(stack: string): string {
  return `stack ${stack}`;
}

function keysOf(id: string, annotations: Annotations | undefined): readonly string[] {
  const namespace = annotations?.labels[NAMESPACE_LABEL];
  return namespace === undefined ? [id] : [id, stackKey(namespace)];
}
