import { constants } from 'node:os';

import {
  jsonMessages,
  type ContainerInspect,
  type DockerClient,
  type EngineEvent,
} from '../../../platform/docker-client/index.js';

/** A value for `since` with which the engine begins with all the events that it still has: its last 256. */
export const ALL_EVENTS = 1;

/** The engine reports an end shortly after the time that it stores for it. */
const REPORT_SECONDS = 2;

/** These ask a program to reload or to print its progress, unless the container has a stop signal of its own. */
const { SIGHUP, SIGUSR1, SIGUSR2, SIGWINCH } = constants.signals;
const HARMLESS_SIGNALS = [SIGHUP, SIGUSR1, SIGUSR2, SIGWINCH].map(String);

/** What the events say about a container since its last start. */
interface Run {
  readonly signals: Set<string>;
  hasEnded: boolean;
}

/**
 * Tells containers that have exited by themselves from those that `docker stop`, `docker kill` or a stop of the engine
 * has ended. Only the engine's events show the difference.
 */
export class ContainerEnds {
  readonly #runs = new Map<string, Run>();

  observe({ Action, Actor }: EngineEvent): void {
    if (Action === 'start' || Action === 'destroy') this.#runs.delete(Actor.ID);
    if (Action !== 'kill' && Action !== 'die') return;
    const run = this.#runs.get(Actor.ID) ?? { signals: new Set(), hasEnded: false };
    this.#runs.set(Actor.ID, run);
    if (Action === 'kill') run.signals.add(Actor.Attributes['signal'] ?? '');
    else run.hasEnded = true;
  }

  /** Call it at a gap in the events. */
  clear(): void {
    this.#runs.clear();
  }

  /** False also if the engine no longer knows how the container ended, as after its own restart. */
  async isByItself(client: DockerClient, container: ContainerInspect, signal: AbortSignal): Promise<boolean> {
    if (this.#runs.get(container.Id)?.hasEnded !== true) await this.#readLastEvents(client, container, signal);
    const run = this.#runs.get(container.Id);
    const isHarmless = (sent: string): boolean => !container.Config.StopSignal && HARMLESS_SIGNALS.includes(sent);
    return run !== undefined && run.hasEnded && [...run.signals].every(isHarmless);
  }

  /** The stream of all events may lag behind a container's end. */
  async #readLastEvents(client: DockerClient, { Id, State }: ContainerInspect, signal: AbortSignal): Promise<void> {
    const query = {
      since: ALL_EVENTS,
      until: Math.max(ALL_EVENTS, Math.ceil(Date.parse(State.FinishedAt ?? '') / 1000)) + REPORT_SECONDS,
      filters: JSON.stringify({ container: [Id], event: ['kill', 'die'] }),
    };
    const chunks = client.stream({ method: 'GET', path: '/events', query }, signal);
    for await (const event of jsonMessages<EngineEvent>(chunks)) {
      this.observe(event);
      if (event.Action === 'die') return;
    }
  }
}
