import { unpackTasks } from './packed-tasks.js';
import { KINDS, type Changes, type Connection, type Health, type Kind, type Rows, type TaskRow } from './rows.js';
import { summarize, type ServiceSummary } from './summary.js';

const NO_TASKS: ReadonlyMap<string, TaskRow> = new Map();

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

  apply({ isWhole = false, tasks = [], put = {}, gone = {}, health, connection }: Changes): void {
    if (isWhole) this.#clear();
    for (const task of tasks.flatMap((packed) => unpackTasks(packed))) this.put('task', task);
    for (const kind of KINDS) {
      for (const id of gone[kind] ?? []) this.remove(kind, id);
      for (const row of put[kind] ?? []) this.put(kind, row);
    }
    this.health = health ?? this.health;
    this.connection = connection ?? this.connection;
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
    const { health, connection } = this;
    return { seq, atMs, isWhole: true, put, health, connection };
  }

  #clear(): void {
    for (const kind of KINDS) this.#rows[kind].clear();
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
