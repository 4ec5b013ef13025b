import { unpackTasks } from './packed-tasks.js';
import {
  KINDS,
  type Changes,
  type Connection,
  type Health,
  type HistoryEvent,
  type Kind,
  type Rows,
  type TaskRow,
} from './rows.js';
import { summarize, type ServiceSummary } from './summary.js';

const NO_TASKS: ReadonlyMap<string, TaskRow> = new Map();

/** The oldest are dropped first. */
const EVENTS_MAX = 500;

/**
 * What happened, oldest first. A task that fails again and again has one entry, so that it does not hide the rest, and
 * so has a deployment with all its changes.
 */
export function extended(history: readonly HistoryEvent[], more: readonly HistoryEvent[]): readonly HistoryEvent[] {
  const entries = new Map(history.map((event) => [entryKey(event), event]));
  for (const event of more) {
    const key = entryKey(event);
    const before = event.deployment === undefined ? entries.get(key) : undefined;
    // Entries of a map keep their place, unless they are deleted first.
    entries.delete(key);
    const times = (event.times ?? 1) + (before?.times ?? (before === undefined ? 0 : 1));
    entries.set(key, times === 1 ? event : { ...event, times });
  }
  const all = [...entries.values()];
  const deployed = new Set(all.flatMap(({ deployment }) => deployment?.changes ?? []));
  return withDeploymentsInPlace(all.filter(({ change = '' }) => !deployed.has(change))).slice(-EVENTS_MAX);
}

/** Old deployments arrive late. The other entries keep their order, because some have the time of a node's clock. */
function withDeploymentsInPlace(events: readonly HistoryEvent[]): readonly HistoryEvent[] {
  const due = events.filter(({ deployment }) => deployment !== undefined).sort((a, b) => a.atMs - b.atMs);
  const merged: HistoryEvent[] = [];
  for (const event of events.filter(({ deployment }) => deployment === undefined)) {
    const later = due.findIndex(({ atMs }) => atMs > event.atMs);
    merged.push(...due.splice(0, later < 0 ? due.length : later), event);
  }
  return [...merged, ...due];
}

export function entryKey({ text, change = '', deployment }: HistoryEvent): string {
  return deployment?.id ?? `${text} ${change}`;
}

/** The current state of the swarm, kept up to date by changes. The server and the page each have one. */
export class Swarm {
  readonly #rows: { readonly [K in Kind]: Map<string, Rows[K]> } = {
    node: new Map(),
    service: new Map(),
    task: new Map(),
    network: new Map(),
  };
  readonly #ofService = new Map<string, Map<string, TaskRow>>();
  readonly #ofNode = new Map<string, Map<string, TaskRow>>();
  readonly #summaries = new Map<string, ServiceSummary>();
  health: Health = { program: 'unknown', findings: [] };
  connection: Connection = { state: 'reading', sinceMs: 0 };
  /** What happened, oldest first. */
  history: readonly HistoryEvent[] = [];

  get nodes(): ReadonlyMap<string, Rows['node']> {
    return this.#rows.node;
  }

  get services(): ReadonlyMap<string, Rows['service']> {
    return this.#rows.service;
  }

  get tasks(): ReadonlyMap<string, TaskRow> {
    return this.#rows.task;
  }

  get networks(): ReadonlyMap<string, Rows['network']> {
    return this.#rows.network;
  }

  tasksOfService(id: string): ReadonlyMap<string, TaskRow> {
    return this.#ofService.get(id) ?? NO_TASKS;
  }

  tasksOfNode(id: string): ReadonlyMap<string, TaskRow> {
    return this.#ofNode.get(id) ?? NO_TASKS;
  }

  /** Counts and slots of a service, cached until the next change. */
  summary(service: Rows['service']): ServiceSummary {
    const known = this.#summaries.get(service.id);
    if (known !== undefined) return known;
    const summary = summarize(service, this.tasksOfService(service.id).values());
    this.#summaries.set(service.id, summary);
    return summary;
  }

  apply({ isWhole = false, tasks = [], put = {}, gone = {}, health, connection, history = [] }: Changes): void {
    if (isWhole) this.#clear();
    for (const task of tasks.flatMap((packed) => unpackTasks(packed))) this.put('task', task);
    for (const kind of KINDS) {
      for (const id of gone[kind] ?? []) this.remove(kind, id);
      for (const row of put[kind] ?? []) this.put(kind, row);
    }
    this.health = health ?? this.health;
    this.connection = connection ?? this.connection;
    if (history.length > 0) this.history = extended(this.history, history);
  }

  put<K extends Kind>(kind: K, row: Rows[K]): void {
    if (kind === 'task') {
      this.#unlink(row.id);
      this.#link(row as TaskRow);
    }
    if (kind === 'service') this.#summaries.delete(row.id);
    this.#rows[kind].set(row.id, row);
  }

  remove(kind: Kind, id: string): void {
    if (kind === 'task') this.#unlink(id);
    if (kind === 'service') this.#summaries.delete(id);
    this.#rows[kind].delete(id);
  }

  /** The whole state, as a change from nothing. */
  whole(seq: number, atMs: number): Changes {
    const { node, service, task, network } = this.#rows;
    const put = {
      node: [...node.values()],
      service: [...service.values()],
      task: [...task.values()],
      network: [...network.values()],
    };
    const { health, connection, history } = this;
    return { seq, atMs, isWhole: true, put, health, connection, history };
  }

  #clear(): void {
    for (const kind of KINDS) this.#rows[kind].clear();
    this.history = [];
    for (const index of [this.#ofService, this.#ofNode, this.#summaries]) index.clear();
  }

  #link(task: TaskRow): void {
    this.#summaries.delete(task.service);
    entry(this.#ofService, task.service).set(task.id, task);
    if (task.node !== '') entry(this.#ofNode, task.node).set(task.id, task);
  }

  #unlink(id: string): void {
    const before = this.#rows.task.get(id);
    if (before === undefined) return;
    this.#summaries.delete(before.service);
    without(this.#ofService, before.service, id);
    without(this.#ofNode, before.node, id);
  }
}

function entry(index: Map<string, Map<string, TaskRow>>, key: string): Map<string, TaskRow> {
  const known = index.get(key);
  if (known !== undefined) return known;
  const made = new Map<string, TaskRow>();
  index.set(key, made);
  return made;
}

function without(index: Map<string, Map<string, TaskRow>>, key: string, id: string): void {
  const tasks = index.get(key);
  if (tasks?.delete(id) === true && tasks.size === 0) index.delete(key);
}
