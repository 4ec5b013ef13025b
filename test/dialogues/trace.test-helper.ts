import {
  isTerminal,
  NodeSpec_Availability,
  NodeStatus_State,
  TaskState,
  taskState,
  UpdateStatus_UpdateState,
  type Node,
  type Service,
  type Task,
} from '../../src/api/index.js';
import type { Clock } from '../../src/base/index.js';
import type { StoreWatcher } from '../../src/sim/observer.js';
import { withWaitShown } from '../../src/specs/waits.js';
import type { StoreEvent } from '../../src/store/index.js';

/** The last printed state of an object, and its current state. */
interface Shown {
  said: string;
  now: string;
}

/**
 * Prints state changes of tasks, services and nodes, one per line, sorted by time and then by name. Omits states that
 * change again within the same instant.
 */
export class DialogueTrace implements StoreWatcher {
  /** Tasks by name: `web.1`, and `web.1#2` for the second task in that slot. */
  readonly tasks = new Map<string, Task>();
  readonly #clock: Clock;
  /** Names of tasks and services by id. */
  readonly #names = new Map<string, string>();
  readonly #shown = new Map<string, Shown>();
  readonly #counts = new Map<string, number>();
  #atMs = 0;
  #lines: string[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  event(event: StoreEvent): void {
    if (this.#clock.monotonicMs() !== this.#atMs) this.#tell();
    if (event.kind === 'commit') return;
    const isGone = event.kind === 'remove';
    if (event.table === 'task') {
      const name = this.#nameOf(event.object);
      if (isGone) this.tasks.delete(name);
      else this.tasks.set(name, event.object);
      this.#note(name, isGone ? 'forgotten' : taskText(event.object));
    }
    if (event.table === 'node') this.#note(event.object.id, isGone ? 'removed' : nodeText(event.object));
    if (event.table === 'service') {
      const name = event.object.spec?.annotations?.name ?? '';
      this.#names.set(event.object.id, name);
      this.#note(name, isGone ? 'removed' : serviceText(event.object));
    }
  }

  /** Adds the output of a command, with names instead of ids. Omits lines that only repeat the name of an object. */
  say(text: string): void {
    this.#tell();
    const lines = this.#named(text)
      .split('\n')
      .filter((line) => line.trim() !== '' && !this.#shown.has(line));
    this.#lines.push(...lines.map((line) => line.trimEnd()));
  }

  /** Everything since the last call. */
  take(): readonly string[] {
    this.#tell();
    return this.#lines.splice(0);
  }

  /** Replaces ids by names. In tables, it pads the names to the width of the ids. */
  #named(text: string): string {
    let named = text;
    for (const [id, name] of this.#names) {
      named = named.replaceAll(`${id}  `, `${name.padEnd(id.length)}  `).replaceAll(id, name);
    }
    return named;
  }

  #nameOf(task: Task): string {
    const known = this.#names.get(task.id);
    if (known !== undefined) return known;
    const isOfNode = task.slot === 0n && task.nodeId !== '';
    const place = `${task.serviceAnnotations?.name ?? ''}.${isOfNode ? task.nodeId : task.slot}`;
    const count = (this.#counts.get(place) ?? 0) + 1;
    this.#counts.set(place, count);
    const name = count === 1 ? place : `${place}#${count}`;
    this.#names.set(task.id, name);
    return name;
  }

  #note(name: string, now: string): void {
    const shown = this.#shown.get(name);
    if (shown === undefined) this.#shown.set(name, { said: '', now });
    else shown.now = now;
  }

  /** Prints the changes up to now. */
  #tell(): void {
    const changed = [...this.#shown].filter(([, { said, now }]) => said !== now);
    const time = `${(Math.floor(this.#atMs / 100) / 10).toFixed(1)}s`.padStart(6);
    for (const [name, shown] of changed.sort(([a], [b]) => a.localeCompare(b, 'en', { numeric: true }))) {
      if (shown.now !== '') this.#lines.push(`${time}  ${name.padEnd(8)}  ${this.#named(shown.now)}`);
      shown.said = shown.now;
    }
    this.#atMs = this.#clock.monotonicMs();
  }
}

/** State and node of a task. All states between assignment and running count as `starting`. */
export function taskText(task: Task): string {
  const where = task.nodeId === '' ? '' : ` on ${task.nodeId}`;
  const err = withWaitShown(task).status?.err ?? '';
  return `${phase(task)}${where}${err === '' ? '' : `: ${err}`}`;
}

function phase(task: Task): string {
  const state = taskState(task);
  if (isTerminal(state)) return TaskState[state]?.toLowerCase() ?? '';
  if (task.desiredState > TaskState.COMPLETE) return 'stopping';
  if (state <= TaskState.PENDING) return 'pending';
  if (state === TaskState.RUNNING) return 'running';
  return task.desiredState === TaskState.READY ? 'held back' : 'starting';
}

function nodeText({ status, spec }: Node): string {
  const availability = NodeSpec_Availability[spec?.availability ?? 0]?.toLowerCase();
  return `${NodeStatus_State[status?.state ?? 0]?.toLowerCase()}, ${availability}`;
}

function serviceText({ updateStatus }: Service): string {
  if (updateStatus === undefined) return '';
  // SwarmKit uses the same message for a paused update and a paused rollback.
  const isRollback = updateStatus.state === UpdateStatus_UpdateState.ROLLBACK_PAUSED;
  return `${isRollback ? 'rollback paused: ' : ''}${updateStatus.message}`;
}
