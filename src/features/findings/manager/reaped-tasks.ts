import { TaskState, type Service, type Task } from '../../../api/index.js';
import { hasEndedItself, replicaKey } from '../../../specs/replicas.js';
import type { ObjectEvent } from '../../../store/index.js';

/** The most tasks that are remembered for one service: enough to tell that some of its replicas crash. */
const KEPT_MAX = 30;

/** Remembers tasks that ended by themselves. With a low task history limit, the store drops them at once. */
export class ReapedTasks {
  readonly #ofService = new Map<string, readonly Task[]>();

  concerns(event: ObjectEvent): boolean {
    if (event.kind !== 'remove') return false;
    if (event.table !== 'task') return this.#ofService.has(event.object.id);
    return hasEndedItself(event.object);
  }

  /** @param exists whether a service is still there. */
  observe(event: ObjectEvent, exists: (serviceId: string) => boolean): void {
    if (!this.concerns(event)) return;
    if (event.table !== 'task') this.#ofService.delete(event.object.id);
    else if (exists(event.object.serviceId)) {
      const { serviceId } = event.object;
      this.#ofService.set(serviceId, [...(this.#ofService.get(serviceId) ?? []), event.object].slice(-KEPT_MAX));
    }
  }

  /** The stored tasks of a service, and the remembered ones of their slots. */
  addedTo(service: Service, stored: readonly Task[]): readonly Task[] {
    const reaped = this.#ofService.get(service.id);
    if (reaped === undefined) return stored;
    const keyOf = (task: Task): string => replicaKey(service, task);
    const slots = new Set(reaped.map(({ slot }) => Number(slot)));
    const mates = stored.filter(({ slot, desiredState }) => slots.has(Number(slot)) && desiredState < TaskState.REMOVE);
    const keys = new Set(mates.map(keyOf));
    return [...stored, ...reaped.filter((task) => keys.has(keyOf(task)))];
  }
}
