import assert from 'node:assert';

import { containerOfSpec, type Task } from '../../../src/api/index.js';
import { baseName, isAsideName, isStandbyName } from '../../../src/features/data/model/index.js';
import { DATA_PATH, IMAGE, isStaging } from '../careless/project.js';
import type { ServiceWorld } from '../harness/service-world.js';
import type { Copy } from '../judge/copies.js';
import type { Judge } from '../judge/judge.js';

export const NODES = ['w1', 'w2', 'w3'] as const;

/**
 * Writes the rows of the tasks, with each volume's name as a dataset of the judge. It adds the rules that are not about
 * losses: one server for a database, none of production's volumes for a second copy, and no half-copied volume.
 */
export class DataRules {
  readonly seen = { starts: 0, moves: 0, handovers: 0 };
  /** The volumes that production's server has had, in order. */
  readonly written: string[] = [];
  /** By volume: where its last task has run, and the series of its rows. */
  readonly #latest = new Map<string, { readonly node: string; readonly series: string }>();
  /** Those that have started, by id. */
  readonly #tasks = new Map<string, Task>();
  /** By volume: each content that a task has left in it. */
  readonly #states = new Map<string, Set<string>>();
  /** No node may have these any more. */
  readonly #deleted = new Set<string>();

  constructor(
    private readonly world: ServiceWorld,
    private readonly judge: Judge,
  ) {}

  nodeOf(volume: string): string | undefined {
    return this.#latest.get(volume)?.node;
  }

  /** The ids of the database servers that run. */
  servers(): readonly string[] {
    return NODES.flatMap((node) => this.world.host(node).executor.running()).filter((id) =>
      isServer(this.#tasks.get(id)),
    );
  }

  /** A server that has outlasted a later one is the last to write again. */
  noteSoleServer(): void {
    const [only, ...others] = this.servers().map((id) => this.#tasks.get(id));
    if (only !== undefined && others.length === 0) this.#noteWriter(only);
  }

  /** Call it when a node gets the task, and its result just before the task writes. */
  judgeOf(task: Task): () => void {
    const removed = this.world.store.view((tx) =>
      [...this.#tasks.values()].filter(({ serviceId }) => !tx.get('service', serviceId)),
    );
    const isPredecessor = (other: Task): boolean =>
      programOf(other) === programOf(task) &&
      other.slot === task.slot &&
      (other.serviceId === task.serviceId || removed.includes(other));
    const sharesDatabase = (other: Task): boolean =>
      isServer(other) && databaseOf(task) !== '' && databaseOf(other) === databaseOf(task);
    return () => this.#starts(task, isServer(task) ? sharesDatabase : isPredecessor);
  }

  /** The volumes on which tasks run. */
  served(): readonly (Copy & { readonly files: string[] })[] {
    return NODES.flatMap((node) => {
      const { users, volumes } = this.world.host(node).executor.localVolumes;
      const names = [...users].flatMap(([id, user]) => (this.#tasks.has(id) && user.isRunning() ? user.volumes : []));
      return [...new Set(names)].map((name) => ({ name, node, files: volumes.get(name)?.files ?? [] }));
    });
  }

  /** Each running task overwrites a file of its volumes with a new row, also while it shuts down. */
  writeRows(): void {
    for (const { name, node, files } of this.served()) {
      const latest = this.#latest.get(name);
      if (latest?.node !== node) continue;
      this.judge.write(latest.series, files, name);
      this.#noteState(name, files);
    }
  }

  /** The user removes the volume at the engine. */
  removes(node: string, name: string): void {
    this.judge.destroys({ name, node, files: this.#filesOf(node, name) });
    this.#latest.set(name, { node, series: `${name}#${this.judge.seen.rows}` });
  }

  deleted(volume: string): void {
    this.#deleted.add(volume);
  }

  /** With all nodes up and no move in progress, each volume is whole. */
  atRest(): void {
    for (const node of NODES) {
      const { volumes } = this.world.host(node).executor.localVolumes;
      const setAside = [...volumes].flatMap(([name, { files }]) => (isAsideName(name) ? [files] : []));
      for (const [volume, { files }] of volumes) {
        // A standby copy is set aside in the background, one file after the other.
        const beginnings = isStandbyName(volume) ? [[], ...setAside] : [[]];
        const source = isStandbyName(volume) ? baseName({ name: volume }) : volume;
        // A task that was prepared and never started leaves an empty volume.
        const isWhole =
          files.length === 0 ||
          beginnings.some((first) => this.#states.get(source)?.has([...first, ...files].join(' ')));
        assert(isWhole || isAsideName(volume), `${volume} on ${node} is damaged: ${files.join(' ')}`);
        assert(!this.#deleted.has(source), `${volume} on ${node} is left over`);
      }
    }
  }

  #starts(task: Task, isRival: (other: Task) => boolean): void {
    const { users } = this.world.host(task.nodeId).executor.localVolumes;
    const name = task.serviceAnnotations?.name ?? '';
    const volumes = users.get(task.id)?.volumes ?? [];
    this.#tasks.set(task.id, task);
    for (const volume of volumes) {
      const files = this.#filesOf(task.nodeId, volume);
      const latest = this.#latest.get(volume);
      const what = `task ${task.id} of ${name} starts with ${volume} on ${task.nodeId}`;
      assert(!isStaging(name) || volume.includes('staging'), `${what}, which is production's`);
      for (const [id, user] of users) {
        const other = this.#tasks.get(id);
        if (other === undefined || other === task || !user.volumes.includes(volume) || !isRival(other)) continue;
        assert(!user.isRunning(), `${what}, while ${id} still has the files open`);
      }
      this.seen.starts++;
      if (latest !== undefined && latest.node !== task.nodeId) this.seen.moves++;
      const last = files.map((id) => this.#tasks.get(id)).findLast(isServer);
      if (isServer(task) && last !== undefined && last.serviceId !== task.serviceId) this.seen.handovers++;
      // One row stands for all before it, as long as each task continues where the last one has stopped.
      const series =
        latest !== undefined && this.judge.isCurrent(volume, files) ? latest.series : `${volume}#${task.id}`;
      this.judge.serves(volume, { name: volume, node: task.nodeId, files });
      this.judge.write(series, files, volume);
      this.#latest.set(volume, { node: task.nodeId, series });
      this.#deleted.delete(volume);
      // The engine adds a file with the task's name.
      this.#noteState(volume, [...files, task.id]);
    }
    this.#noteWriter(task);
  }

  #noteWriter(task: Task): void {
    const [volume, name = ''] = [databaseOf(task), task.serviceAnnotations?.name];
    if (isServer(task) && name.startsWith('shop') && this.written.at(-1) !== volume) this.written.push(volume);
  }

  #noteState(volume: string, files: readonly string[]): void {
    this.#states.set(volume, (this.#states.get(volume) ?? new Set<string>()).add(files.join(' ')));
  }

  #filesOf(node: string, volume: string): string[] {
    return this.world.host(node).executor.localVolumes.volumes.get(volume)?.files ?? [];
  }
}

function programOf(task: Task | undefined): string | undefined {
  return containerOfSpec(task?.spec)?.image;
}

/** The volume in which a server keeps its files. Empty if it has none. */
function databaseOf(task: Task): string {
  return containerOfSpec(task.spec)?.mounts.find(({ target }) => target === DATA_PATH)?.source ?? '';
}

/** With another command or a read-only volume, the image serves nothing. */
function isServer(task: Task | undefined): boolean {
  const container = containerOfSpec(task?.spec);
  return (
    container?.image === IMAGE && container.args.length === 0 && !container.mounts.some(({ readonly }) => readonly)
  );
}
