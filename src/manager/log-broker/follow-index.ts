import { SetMap } from '../../base/index.js';
import type { ObjectEvent } from '../../store/index.js';
import type { LogSubscription } from './subscription.js';

type TaskEvent = ObjectEvent & { readonly table: 'task' };

/** Subscriptions that follow logs, indexed by what they select. */
export class FollowIndex {
  readonly #byService = new SetMap<string, LogSubscription>();
  readonly #byTask = new SetMap<string, LogSubscription>();

  add(subscription: LogSubscription): void {
    for (const id of subscription.selector.serviceIds) this.#byService.add(id, subscription);
    for (const id of subscription.selector.taskIds) this.#byTask.add(id, subscription);
  }

  delete(subscription: LogSubscription): void {
    for (const id of subscription.selector.serviceIds) this.#byService.delete(id, subscription);
    for (const id of subscription.selector.taskIds) this.#byTask.delete(id, subscription);
  }

  /**
   * Whether an event can concern a follower. Must be cheap: the store filters events with it. Ignores updates that
   * leave the task on its node.
   */
  concerns(event: ObjectEvent): boolean {
    if (event.table !== 'task') return false;
    if (event.kind === 'update' && event.object.nodeId === event.oldObject.nodeId) return false;
    return this.#byService.has(event.object.serviceId) || this.#byTask.has(event.object.id);
  }

  ofService(serviceId: string): Iterable<LogSubscription> {
    return this.#byService.get(serviceId);
  }

  /** The followers that select the event's task. */
  find(event: TaskEvent): ReadonlySet<LogSubscription> {
    return new Set([...this.#byService.get(event.object.serviceId), ...this.#byTask.get(event.object.id)]);
  }
}
