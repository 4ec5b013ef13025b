import type { PackedTask, PackedTasks, TaskRow } from './rows.js';

export function packTasks(tasks: Iterable<TaskRow>, beforeMs: number): PackedTasks {
  const services = new Places();
  const nodes = new Places();
  const packed = Array.from(tasks, (task): PackedTask => {
    const { id, service, slot, node, state, desired, atMs, madeMs, version, ...rest } = task;
    const places = [services.of(service), slot, nodes.of(node)] as const;
    const values = [id, ...places, state, desired, beforeMs - atMs, beforeMs - madeMs, version] as const;
    return Object.keys(rest).length === 0 ? values : [...values, rest];
  });
  return { services: services.all, nodes: nodes.all, beforeMs, rows: packed };
}

/** The rows of some of the tasks, because those of all at once would hold up the page. */
export function unpackTasks(
  { services, nodes, beforeMs, rows }: PackedTasks,
  from = 0,
  to = rows.length,
): readonly TaskRow[] {
  return rows.slice(from, to).map(([id, service, slot, node, state, desired, at, made, version, rest]) => ({
    id,
    service: services[service] ?? '',
    slot,
    node: nodes[node] ?? '',
    state,
    desired,
    atMs: beforeMs - at,
    madeMs: beforeMs - made,
    version,
    ...rest,
  }));
}

/** Numbers texts in the order in which they come. */
class Places {
  readonly #known = new Map<string, number>();

  get all(): readonly string[] {
    return [...this.#known.keys()];
  }

  of(text: string): number {
    const known = this.#known.get(text);
    if (known !== undefined) return known;
    this.#known.set(text, this.#known.size);
    return this.#known.size - 1;
  }
}
