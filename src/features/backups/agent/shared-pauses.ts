import type { CopiedChanges, WatchedVolume } from '../../../agent/exec/index.js';
import { taskState, TaskState, type Task } from '../../../api/index.js';
import { errorText, orAborted, sleep, type Clock } from '../../../base/index.js';
import { pipeIn } from '../model/pipe.js';
import { copyAtOneInstant } from './one-instant.js';

const POLL_MS = 250;

/** How long a run waits for its partners. The first upload of a large volume must not hold up the others for days. */
const WAIT_MS_MAX = 30 * 60_000;

/** A backup run that has read its files, and is ready for a pause. */
export interface ReadyRun {
  readonly taskId: string;
  readonly volume: string;
  readonly partners: readonly string[];
  readonly limitMs: number;
  readonly watched: WatchedVolume;
}

/** The result of a shared pause. */
export interface SharedInstant {
  /** The id of the instant. It is empty after an error, and each run then continues alone. */
  readonly id: string;
  /** The volumes that share the instant. The list is empty after an error. */
  readonly volumes: readonly string[];
  /** What was copied in the pause. Absent if no volume has changed. */
  readonly copied?: CopiedChanges;
  readonly error?: string;
}

/** One run's part in a shared pause. Once it is disposed, the other runs continue without this run. */
export interface PauseParticipation extends Disposable {
  /**
   * Waits until every run has said whether its files have changed. If any have, the changed files of all runs are
   * copied in one pause.
   */
  capture(hasChanged: boolean, signal: AbortSignal): Promise<SharedInstant>;
}

interface Participant extends ReadyRun {
  readonly state: PromiseWithResolvers<'changed' | 'unchanged' | 'gone'>;
  group?: { readonly participants: readonly Participant[]; instant?: Promise<SharedInstant> };
}

/** Lets backups of partner volumes that run on this node at the same time share one pause, and so one instant. */
export class SharedPauses {
  readonly #waiting = new Map<string, Participant>();
  /** The ids of the tasks for which no run has to wait any more. */
  #past = new Set<string>();

  constructor(
    private readonly clock: Clock,
    private readonly tasks: () => readonly { readonly task: Task }[],
  ) {}

  /** Waits until the runs for the partner volumes are ready too. Returns undefined if this run stays alone. */
  async meet(run: ReadyRun, signal: AbortSignal): Promise<PauseParticipation | undefined> {
    const participant: Participant = { ...run, state: Promise.withResolvers() };
    const group = await this.#groupOf(participant, signal).catch((error: unknown) => {
      participant.state.resolve('gone');
      this.leave(run.taskId);
      throw error;
    });
    if (group.participants.length === 1) return undefined;
    return {
      capture: (hasChanged, inner) => {
        participant.state.resolve(hasChanged ? 'changed' : 'unchanged');
        group.instant ??= this.#capture(participant, group.participants, inner).catch((error: unknown) => ({
          id: '',
          volumes: [],
          error: errorText(error),
        }));
        return orAborted(group.instant, inner);
      },
      [Symbol.dispose]: () => participant.state.resolve('gone'),
    };
  }

  /** From now on, no other run waits for this one. */
  leave(taskId: string): void {
    this.#waiting.delete(taskId);
    // Tasks that the node no longer has are forgotten.
    const ids = this.tasks().map(({ task }) => task.id);
    this.#past = new Set(ids.filter((id) => id === taskId || this.#past.has(id)));
  }

  async #groupOf(participant: Participant, signal: AbortSignal): Promise<NonNullable<Participant['group']>> {
    const endMs = this.clock.monotonicMs() + WAIT_MS_MAX;
    this.#waiting.set(participant.taskId, participant);
    while (participant.group === undefined) {
      const others = this.#expectedBy(participant).map(({ id }) => this.#waiting.get(id));
      if (others.includes(undefined) && this.clock.monotonicMs() < endMs) {
        await sleep(this.clock, POLL_MS, signal);
        continue;
      }
      const group = { participants: [participant, ...others.filter((other) => other !== undefined)] };
      for (const other of group.participants) {
        other.group = group;
        this.leave(other.taskId);
      }
    }
    return participant.group;
  }

  /** The runs on this node for the volume's partners that have yet to take part in a pause. */
  #expectedBy({ volume, partners }: ReadyRun): readonly Task[] {
    return this.tasks().flatMap(({ task }) => {
      const isOver = taskState(task) > TaskState.RUNNING || task.desiredState > TaskState.COMPLETE;
      const pause = isOver || this.#past.has(task.id) ? undefined : pipeIn(task.spec)?.pause;
      return pause?.partners.includes(volume) && partners.includes(pause.volume) ? task : [];
    });
  }

  async #capture(
    first: Participant,
    participants: readonly Participant[],
    signal: AbortSignal,
  ): Promise<SharedInstant> {
    const states = await orAborted(Promise.all(participants.map(({ state }) => state.promise)), signal);
    const remaining = participants.filter((_, at) => states[at] !== 'gone');
    const instant = { id: first.taskId, volumes: remaining.map(({ volume }) => volume) };
    if (!states.includes('changed')) return instant;
    const others = remaining.flatMap((other) => (other === first ? [] : other.watched));
    const allVolumes = {
      copy: async (inner: AbortSignal) => {
        const copies = await Promise.all(remaining.map(({ watched }) => watched.copy(inner)));
        return copies.reduce((slowest, copy) => (slowest.durationMs > copy.durationMs ? slowest : copy));
      },
      copyPaused: (neededMs: number, inner: AbortSignal) => first.watched.copyPaused(neededMs, inner, others),
    };
    const limitMs = Math.min(...remaining.map((other) => other.limitMs));
    return { ...instant, copied: await copyAtOneInstant(allVolumes, limitMs, this.clock, signal) };
  }
}
