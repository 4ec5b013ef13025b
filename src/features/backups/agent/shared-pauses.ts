import type { CopiedChanges, WatchedVolume } from '../../../agent/exec/index.js';
import { taskState, TaskState, type Task } from '../../../api/index.js';
import { errorText, orAborted, sleep, type Clock } from '../../../base/index.js';
import { pipeIn } from '../model/pipe.js';
import { copyAtOneInstant } from './one-instant.js';

const POLL_MS = 250;

/** The first upload of a large volume must not hold up the backups of the others for days. */
const WAIT_MS_MAX = 30 * 60_000;

/** The run of a backup job that has read its files. */
export interface ReadyRun {
  readonly taskId: string;
  readonly volume: string;
  readonly partners: readonly string[];
  readonly limitMs: number;
  readonly watched: WatchedVolume;
}

export interface SharedInstant {
  /** Both are empty after an error. Each run then continues alone. */
  readonly id: string;
  readonly volumes: readonly string[];
  /** Absent if no volume has changed. */
  readonly copied?: CopiedChanges;
  readonly error?: string;
}

/** One run's part in a shared pause. Once it is disposed, the others continue without it. */
export interface Meeting extends Disposable {
  /** Waits until every run knows whether its files have changed. If any have, it copies those of all in one pause. */
  capture(hasChanged: boolean, signal: AbortSignal): Promise<SharedInstant>;
}

interface Member extends ReadyRun {
  readonly state: PromiseWithResolvers<'changed' | 'unchanged' | 'gone'>;
  group?: { readonly members: readonly Member[]; instant?: Promise<SharedInstant> };
}

/** Lets the backups of a service's volumes that run on this node at the same time capture one instant. */
export class SharedPauses {
  readonly #waiting = new Map<string, Member>();
  /** The tasks for which nobody has to wait any more. */
  #past = new Set<string>();

  constructor(
    private readonly clock: Clock,
    private readonly tasks: () => readonly { readonly task: Task }[],
  ) {}

  /** Waits until the runs for the partners are ready too. Undefined if there are none. */
  async meet(run: ReadyRun, signal: AbortSignal): Promise<Meeting | undefined> {
    const member: Member = { ...run, state: Promise.withResolvers() };
    const group = await this.#groupOf(member, signal).catch((error: unknown) => {
      member.state.resolve('gone');
      this.leave(run.taskId);
      throw error;
    });
    if (group.members.length === 1) return undefined;
    return {
      capture: (hasChanged, inner) => {
        member.state.resolve(hasChanged ? 'changed' : 'unchanged');
        group.instant ??= this.#capture(member, group.members, inner).catch((error: unknown) => ({
          id: '',
          volumes: [],
          error: errorText(error),
        }));
        return orAborted(group.instant, inner);
      },
      [Symbol.dispose]: () => member.state.resolve('gone'),
    };
  }

  leave(taskId: string): void {
    this.#waiting.delete(taskId);
    this.#past = new Set(this.tasks().flatMap(({ task: { id } }) => (id === taskId || this.#past.has(id) ? id : [])));
  }

  async #groupOf(member: Member, signal: AbortSignal): Promise<NonNullable<Member['group']>> {
    const endMs = this.clock.monotonicMs() + WAIT_MS_MAX;
    this.#waiting.set(member.taskId, member);
    while (member.group === undefined) {
      const others = this.#expectedBy(member).map(({ id }) => this.#waiting.get(id));
      if (others.includes(undefined) && this.clock.monotonicMs() < endMs) {
        await sleep(this.clock, POLL_MS, signal);
        continue;
      }
      const group = { members: [member, ...others.filter((one) => one !== undefined)] };
      for (const one of group.members) {
        one.group = group;
        this.leave(one.taskId);
      }
    }
    return member.group;
  }

  #expectedBy({ volume, partners }: ReadyRun): readonly Task[] {
    return this.tasks().flatMap(({ task }) => {
      const isOver = taskState(task) > TaskState.RUNNING || task.desiredState > TaskState.COMPLETE;
      const pause = isOver || this.#past.has(task.id) ? undefined : pipeIn(task.spec)?.pause;
      return pause?.partners.includes(volume) && partners.includes(pause.volume) ? task : [];
    });
  }

  async #capture(first: Member, members: readonly Member[], signal: AbortSignal): Promise<SharedInstant> {
    const states = await orAborted(Promise.all(members.map(({ state }) => state.promise)), signal);
    const present = members.filter((_, at) => states[at] !== 'gone');
    const instant = { id: first.taskId, volumes: present.map(({ volume }) => volume) };
    if (!states.includes('changed')) return instant;
    const others = present.flatMap((one) => (one === first ? [] : one.watched));
    const all = {
      copy: async (inner: AbortSignal) =>
        (await Promise.all(present.map(({ watched }) => watched.copy(inner)))).reduce((a, b) =>
          a.durationMs > b.durationMs ? a : b,
        ),
      copyPaused: (neededMs: number, inner: AbortSignal) => first.watched.copyPaused(neededMs, inner, others),
    };
    const limitMs = Math.min(...present.map((one) => one.limitMs));
    return { ...instant, copied: await copyAtOneInstant(all, limitMs, this.clock, signal) };
  }
}
