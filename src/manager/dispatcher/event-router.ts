import type { Task, Volume } from '../../api/index.js';
import { SetMap } from '../../base/index.js';
import type { ObjectEvent } from '../../store/index.js';
import type { AssignmentSet } from './assignment-set.js';
import type { SessionStream } from './node-session.js';

/** An open assignments or tasks stream, with the data to send on it. */
export interface Listener {
  readonly set: AssignmentSet;
  readonly stream: SessionStream;
}

/**
 * Passes store events to the streams of the nodes that they concern. An index by node keeps the cost of an event
 * independent of the number of nodes.
 */
export class EventRouter {
  readonly #listeners = new SetMap<string, Listener>();

  /** Routes events to a stream until disposed. */
  add(listener: Listener): Disposable {
    const { nodeId } = listener.set;
    this.#listeners.add(nodeId, listener);
    return { [Symbol.dispose]: () => this.#listeners.delete(nodeId, listener) };
  }

  /** Whether an event of a task or volume concerns an open stream. Must be cheap: the store filters events with it. */
  concerns(event: ObjectEvent): boolean {
    switch (event.table) {
      case 'task':
        return (
          this.#listeners.has(event.object.nodeId) ||
          (event.kind === 'update' && this.#listeners.has(event.oldObject.nodeId))
        );
      case 'volume':
        return true;
      default:
        return false;
    }
  }

  /** Marks the changed task, and wakes the streams that may have something to send. */
  task(event: ObjectEvent & { readonly table: 'task' }): void {
    if (event.kind === 'remove') {
      this.#touch(event.object.nodeId, (set) => set.touchTask(event.object.id));
      return;
    }
    this.#observe(event.object.nodeId, event.object);
    if (event.kind === 'update' && event.oldObject.nodeId !== event.object.nodeId) {
      this.#touch(event.oldObject.nodeId, (set) => set.touchTask(event.object.id));
    }
  }

  /** Marks a volume on every node that it is or was published to. */
  volume(event: ObjectEvent & { readonly table: 'volume' }): void {
    const nodeIds = new Set(publishedTo(event.object));
    if (event.kind === 'update') for (const nodeId of publishedTo(event.oldObject)) nodeIds.add(nodeId);
    for (const nodeId of nodeIds) this.#touch(nodeId, (set) => set.touchVolume(event.object.id));
  }

  /** Makes every stream compare everything, because events were missed. */
  touchAll(): void {
    for (const nodeId of this.#listeners.keys()) this.#touch(nodeId, (set) => set.touchAll());
  }

  #observe(nodeId: string, task: Task): void {
    for (const { set, stream } of this.#listeners.get(nodeId)) {
      if (set.observeTask(task)) stream.wakeUp.notify();
    }
  }

  #touch(nodeId: string, mark: (set: AssignmentSet) => void): void {
    for (const { set, stream } of this.#listeners.get(nodeId)) {
      mark(set);
      stream.wakeUp.notify();
    }
  }
}

function publishedTo(volume: Volume): string[] {
  return volume.publishStatus.map(({ nodeId }) => nodeId);
}
