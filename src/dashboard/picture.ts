import { containerIdOf, type Network, type Node, type Service, type Task } from '../api/index.js';
import {
  Code,
  errorText,
  isSwarmError,
  Pace,
  runTogether,
  sleep,
  SwarmError,
  type Clock,
  type Component,
  type Logger,
} from '../base/index.js';
import { isErrorOfKind, type CallOptions } from '../rpc/index.js';
import { changesAt } from './changes.js';
import type { Feed } from './feed.js';
import { CALL_TIMEOUT_MS, type Manager, type ObjectChange } from './manager.js';
import type { Kind, Rows } from './model/rows.js';
import { rowOf, type Described } from './rows-of.js';

const FIRST_RETRY_MS = 500;
const LAST_RETRY_MS = 2_000;

/** About 20 ms of work. */
const CHANGES_PER_MESSAGE_MAX = 2_000;

interface Objects {
  readonly node: Iterable<Node>;
  readonly service: Iterable<Service>;
  readonly task: Iterable<Task>;
  readonly network: Iterable<Network>;
}

export interface PictureDeps {
  readonly feed: Feed;
  /** Undefined while there is no manager on this machine. */
  readonly manager: () => Manager | undefined;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Keeps the feed in sync with the swarm while somebody is watching, with one stream for all browsers. */
export class PictureReader implements Component {
  readonly #deps: PictureDeps;
  /** Version of each known object, because lists and events overlap. */
  readonly #versions = new Map<string, bigint>();
  /** Changes since the last message to the browsers. The value is undefined for a removed object. */
  readonly #changed = new Map<string, { readonly kind: Kind; readonly value: Described | undefined }>();

  constructor(deps: PictureDeps) {
    this.#deps = deps;
    deps.feed.collect = () => this.#collect();
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, feed, log } = this.#deps;
    let delayMs = FIRST_RETRY_MS;
    while (!signal.aborted) {
      try {
        await feed.someone(signal);
        const startMs = clock.monotonicMs();
        await runTogether(signal, [(inner) => this.#read(inner), (inner) => feed.nobody(inner)]).finally(() => {
          if (clock.monotonicMs() - startMs > LAST_RETRY_MS) delayMs = FIRST_RETRY_MS;
        });
        this.#forget();
      } catch (error) {
        if (signal.aborted) return;
        log.debug({ error: errorText(error) }, 'the dashboard lost its manager');
        this.#lost(problemOf(error));
        await sleep(clock, delayMs, signal).catch(() => undefined);
        delayMs = Math.min(2 * delayMs, LAST_RETRY_MS);
      }
    }
  }

  /** Clears the state, because outdated data would mislead the next viewer. */
  #forget(): void {
    const { clock, feed } = this.#deps;
    this.#changed.clear();
    this.#versions.clear();
    feed.clear();
    feed.tell({ connection: { state: 'reading', sinceMs: clock.nowMs() } });
  }

  #lost(problem: string): void {
    const { clock, feed } = this.#deps;
    const { state, sinceMs } = feed.swarm.connection;
    feed.tell({ connection: { state: 'lost', sinceMs: state === 'lost' ? sinceMs : clock.nowMs(), problem } });
  }

  async #read(signal: AbortSignal): Promise<void> {
    const { clock, feed } = this.#deps;
    const manager = this.#deps.manager();
    if (manager === undefined) throw new SwarmError(Code.UNAVAILABLE, 'this node is not a manager at the moment');
    const isPresent = (): boolean => this.#deps.manager() === manager;
    const changes = changesAt(manager, { clock, isPresent }, signal);
    try {
      await changes.next();
      await this.#replace(await objectsOf(manager, { signal, timeoutMs: CALL_TIMEOUT_MS }), signal);
      feed.tell({ connection: { state: 'live', sinceMs: clock.nowMs() } });
      for await (const some of changes) for (const change of some) this.#apply(change);
    } finally {
      await changes.return();
    }
  }

  async #replace(objects: Objects, signal: AbortSignal): Promise<void> {
    const { clock, feed } = this.#deps;
    // After a restore from a backup, objects have older versions.
    this.#versions.clear();
    this.#changed.clear();
    const pace = new Pace(clock, signal);
    for (const kind of ['node', 'service', 'network', 'task'] as const) {
      for (const object of objects[kind]) {
        this.#put(kind, object);
        if (pace.isDue()) await pace.rest();
      }
      for (const id of feed.swarm[`${kind}s`].keys()) if (!this.#versions.has(id)) this.#remove(kind, id);
    }
  }

  /** A starting task changes many times in a second, so only its last state becomes a row. */
  #apply({ kind, value, isRemoved }: ObjectChange): void {
    this.#changed.set(value.id, { kind, value: isRemoved ? undefined : value });
    this.#deps.feed.announce();
  }

  /** Returns whether changes are left for the next message. */
  #collect(): boolean {
    let left = CHANGES_PER_MESSAGE_MAX;
    for (const [id, { kind, value }] of this.#changed) {
      if (left-- === 0) break;
      if (value === undefined) this.#remove(kind, id);
      else this.#put(kind, value);
      this.#changed.delete(id);
    }
    return this.#changed.size > 0;
  }

  #put(kind: Kind, object: ObjectChange['value']): void {
    const version = object.meta?.version?.index ?? 0n;
    if (version < (this.#versions.get(object.id) ?? 0n)) return;
    this.#versions.set(object.id, version);
    const { feed } = this.#deps;
    const container = object.$typeName === 'docker.swarmkit.v1.Task' ? containerIdOf(object) : '';
    if (container !== '') feed.containers.set(object.id, container);
    const before = feed.swarm[`${kind}s`].get(object.id);
    const row = rowOf(object, before);
    if (row === undefined || (before !== undefined && isSame(row, before))) return;
    feed.put(kind, row);
  }

  #remove(kind: Kind, id: string): void {
    const { feed } = this.#deps;
    this.#versions.delete(id);
    feed.containers.delete(id);
    feed.remove(kind, id);
  }
}

/** Not every change of an object changes its row: agents report more than the pages show. */
function isSame(row: Rows[Kind], before: Rows[Kind]): boolean {
  return hasFieldsOf(row, before) && hasFieldsOf(before, row);
}

function hasFieldsOf(row: object, other: object): boolean {
  const known = other as Readonly<Record<string, unknown>>;
  for (const [name, value] of Object.entries(row)) {
    const isEqual =
      typeof value === 'object' ? JSON.stringify(value) === JSON.stringify(known[name]) : value === known[name];
    if (!isEqual) return false;
  }
  return true;
}

async function objectsOf({ control, store }: Manager, call: CallOptions): Promise<Objects> {
  if (store !== undefined) {
    return {
      node: store.all('node'),
      service: store.all('service'),
      task: store.all('task'),
      network: store.all('network'),
    };
  }
  const [{ nodes }, { services }, { tasks }, { networks }] = await Promise.all([
    control.listNodes({}, call),
    control.listServices({}, call),
    control.listTasks({}, call),
    control.listNetworks({}, call),
  ]);
  return { node: nodes, service: services, task: tasks, network: networks };
}

/** Why there is no data, as users see it. */
function problemOf(error: unknown): string {
  if (isSwarmError(error, Code.DEADLINE_EXCEEDED) || isErrorOfKind(error, 'no-leader', 'redirected')) {
    return 'there is no leader, so the swarm cannot be read; this page resumes when one is elected';
  }
  return `the manager does not answer: ${errorText(error)}`;
}
