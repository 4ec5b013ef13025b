import { jsonMessages, type DockerClient, type EngineEvent } from '../../../platform/docker-client/index.js';

/** A value for `since` with which the engine begins with all the events that it still has: its last 256. */
export const ALL_EVENTS = 1;

/** The engine reports an end shortly after the time that it stores for it. */
const REPORT_SECONDS = 2;

/**
 * The containers that the engine has sent no signal since their start: no `docker stop`, `docker kill` or stop of the
 * engine. Only its events tell that, so a container whose events were missed is not among them.
 */
export class Unsignalled {
  readonly #ids = new Set<string>();

  observe({ Action, Actor }: EngineEvent): void {
    if (Action === 'start') this.#ids.add(Actor.ID);
    else if (Action === 'kill' || Action === 'destroy') this.#ids.delete(Actor.ID);
  }

  /** Call it at a gap in the events. */
  clear(): void {
    this.#ids.clear();
  }

  /** Asks the engine for the container's last events too, because the stream may lag behind its end. */
  async has(client: DockerClient, id: string, finishedAt: string, signal: AbortSignal): Promise<boolean> {
    let isUnsignalled = this.#ids.has(id);
    const query = {
      since: ALL_EVENTS,
      until: Math.max(ALL_EVENTS, Math.ceil(Date.parse(finishedAt) / 1000)) + REPORT_SECONDS,
      filters: JSON.stringify({ container: [id], event: ['start', 'kill', 'die'] }),
    };
    const chunks = client.stream({ method: 'GET', path: '/events', query }, signal);
    for await (const { Action } of jsonMessages<EngineEvent>(chunks)) {
      if (Action === 'die') return isUnsignalled;
      if (Action === 'kill') return false;
      isUnsignalled = true;
    }
    return this.#ids.has(id);
  }
}
