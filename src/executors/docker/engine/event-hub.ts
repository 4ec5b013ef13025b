import { attachmentsOf } from '../../../api/index.js';
import { canceled, errorText, SetMap, sleep } from '../../../base/index.js';
import type { Clock, Logger, WakeUp } from '../../../base/index.js';
import { jsonMessages, type DockerClient, type EngineEvent } from '../../../platform/docker-client/index.js';
import { ALL_EVENTS, type ContainerEnds } from './signals.js';

/** Wait before a lost event stream is opened again, in milliseconds. */
const RECONNECT_MS = 500;

/** The events for one hub, and how to find the listeners for each. */
export interface EventKind {
  readonly filters: object;
  /** The keys whose listeners an event wakes. */
  readonly keysOf: (event: EngineEvent) => readonly string[];
}

export const SERVICE_NAME_LABEL = 'com.docker.swarm.service.name';

/** The key for the events of all containers of a service. It cannot collide with a container's name. */
export function serviceKey(serviceName: string): string {
  return `service:${serviceName}`;
}

/** Events of task containers, by container name and by {@link serviceKey}. */
export const TASK_EVENTS: EventKind = {
  filters: {
    type: ['container'],
    label: ['com.docker.swarm.task'],
    event: ['start', 'kill', 'die', 'destroy', 'health_status', 'unpause'],
  },
  keysOf: ({ Actor }) => [Actor.Attributes['name'] ?? '', serviceKey(Actor.Attributes[SERVICE_NAME_LABEL] ?? '')],
};

/** Events of plugins, by plugin id. */
export const PLUGIN_EVENTS: EventKind = {
  filters: { type: ['plugin'], event: ['enable', 'disable', 'remove'] },
  keysOf: ({ Actor }) => [Actor.ID],
};

/** Events of networks, by name. */
export const NETWORK_EVENTS: EventKind = {
  filters: { type: ['network'], event: ['create', 'destroy'] },
  keysOf: ({ Actor }) => [Actor.Attributes['name'] ?? ''],
};

/** Events of containers that may have attachments, by container id and by attachment id. */
export const ATTACHMENT_EVENTS: EventKind = {
  filters: { type: ['container', 'network'], event: ['start', 'die', 'destroy', 'rename', 'connect', 'disconnect'] },
  keysOf: ({ Actor }) => [Actor.Attributes['container'] ?? Actor.ID, ...attachmentsOf(Actor.Attributes)],
};

/** The key of {@link CHANGE_EVENTS} for a signal to a container, which changes nothing yet. */
export const KILL_KEY = 'kill';

/** Events that change what the engine says about itself or about its running containers, by their type. */
export const CHANGE_EVENTS: EventKind = {
  filters: { type: ['daemon', 'container'], event: ['reload', 'start', 'kill', 'die', 'rename', 'pause', 'unpause'] },
  keysOf: ({ Type, Action }) => [Action === 'kill' ? KILL_KEY : Type],
};

type Listener = Pick<WakeUp, 'notify'>;

/**
 * One stream of engine events for all tasks of this node. An event only tells listeners to check the current state.
 * After a gap in the stream all of them check.
 */
export class EventHub {
  /** Called when the stream has opened, and when it has ended or cannot be opened. */
  onConnectionChanged: ((isOpen: boolean) => void) | undefined;
  readonly #listeners = new SetMap<string, Listener>();
  #running: AbortController | undefined;

  constructor(
    readonly client: DockerClient,
    readonly clock: Clock,
    readonly log: Logger,
    readonly kind: EventKind,
    private readonly ends?: ContainerEnds,
  ) {}

  /** Notifies `wakeUp` of every event with this key, until disposed. */
  listen(key: string, wakeUp: Listener): Disposable {
    this.#listeners.add(key, wakeUp);
    if (this.#running === undefined) {
      this.#running = new AbortController();
      void this.#run(this.#running.signal);
    }
    return { [Symbol.dispose]: () => this.#listeners.delete(key, wakeUp) };
  }

  close(): void {
    this.#running?.abort(canceled('the event stream'));
    this.#running = undefined;
  }

  async #run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const query = { filters: JSON.stringify(this.kind.filters), ...(this.ends && { since: ALL_EVENTS }) };
        const chunks = await this.client.open({ method: 'GET', path: '/events', query }, signal);
        this.onConnectionChanged?.(true);
        // Events from before the stream was open are missed, so all listeners must check.
        this.#notifyAll();
        for await (const event of jsonMessages<EngineEvent>(chunks)) {
          this.ends?.observe(event);
          for (const key of this.kind.keysOf(event)) this.#notify(key);
        }
      } catch (error) {
        if (!signal.aborted) this.log.debug({ error: errorText(error) }, 'the event stream of the engine ended');
      }
      if (!signal.aborted) this.onConnectionChanged?.(false);
      this.ends?.clear();
      await sleep(this.clock, RECONNECT_MS, signal).catch(() => undefined);
    }
  }

  #notifyAll(): void {
    for (const key of this.#listeners.keys()) this.#notify(key);
  }

  #notify(key: string): void {
    for (const wakeUp of this.#listeners.get(key)) wakeUp.notify();
  }
}
