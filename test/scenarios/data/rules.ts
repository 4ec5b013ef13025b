import assert from 'node:assert';

import { containerOfSpec, type Task } from '../../../src/api/index.js';
import { isAsideName } from '../../../src/features/data/model/index.js';
import { DATA_PATH, IMAGE, isStaging } from '../careless/project.js';
import type { ServiceWorld } from '../harness/service-world.js';

export const NODES = ['w1', 'w2', 'w3'] as const;

/**
 * Judges by the files on the nodes and by what the user asked for, and reads no record of the product. Each task adds a
 * file when it starts, so a volume with other files than the last task left is the wrong one.
 */
export class DataRules {
  readonly seen = { starts: 0, moves: 0, handovers: 0, rows: 0 };
  /** The volumes that production's server has had, in order. */
  readonly written: string[] = [];
  /** By volume: what its last task left, and where. */
  readonly #latest = new Map<string, { readonly node: string; readonly files: string }>();
  /** Those that have started, by id. */
  readonly #tasks = new Map<string, Task>();
  /** Volumes whose next task may start on any files. */
  readonly #forgotten = new Set<string>();
  /** By node and volume: the contents that it may have at rest. Undefined stands for no volume. */
  readonly #allowed = new Map<string, Set<string | undefined>>();
  /** By node and volume: the user has asked for a move there. */
  readonly #invited = new Set<string>();

  constructor(private readonly world: ServiceWorld) {}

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

  /** Each running task overwrites a file of its volumes with a new row, also while it shuts down. */
  writeRows(): void {
    for (const [volume, { node, files: latest }] of this.#latest) {
      const { users, volumes } = this.world.host(node).executor.localVolumes;
      const files = volumes.get(volume)?.files;
      const hasWriter = [...users].some(([id, user]) => files?.includes(id) && user.isRunning());
      if (!hasWriter || files?.join(' ') !== latest) continue;
      const at = files.findIndex((file) => file.startsWith('row='));
      files[at < 0 ? files.length : at] = `row=${++this.seen.rows}`;
      this.#wrote(node, volume, files.join(' '));
    }
  }

  /** The user has told the swarm to forget where the volume is. */
  forgotten(volume: string): void {
    this.#forgotten.add(volume);
  }

  /** The user has removed the volume, and perhaps made another. Tasks still need the files that it had. */
  removed(node: string, volume: string): void {
    this.#allowed.set(`${node} ${volume}`, new Set([this.#filesOf(node, volume)]));
  }

  /** No node may have the volume any more. */
  deleted(volume: string): void {
    for (const node of NODES) this.#allowed.set(`${node} ${volume}`, new Set([undefined]));
  }

  asksForMove(volumes: readonly string[], node: string, replaces: readonly string[]): void {
    for (const volume of volumes) {
      const allowed = this.#allowedOn(node, volume);
      if (!allowed.has(undefined) && !replaces.includes(volume)) continue;
      this.#invited.add(`${node} ${volume}`);
      allowed.add(this.#latest.get(volume)?.files);
    }
  }

  asksForDrain(node: string): void {
    const volumes = [...this.world.host(node).executor.localVolumes.volumes.keys()];
    for (const other of NODES) if (other !== node) this.asksForMove(volumes, other, []);
  }

  /** From now on the files of this node count, as they are. */
  assigned(volume: string, node: string): void {
    this.#checkWhole(node, volume);
    this.#wrote(node, volume, this.#filesOf(node, volume) ?? '');
  }

  /** With all nodes up and no move in progress, each volume is whole, and none was replaced unasked. */
  atRest(): void {
    for (const node of NODES) {
      const { volumes } = this.world.host(node).executor.localVolumes;
      for (const volume of new Set([...volumes.keys(), ...this.#latest.keys()])) {
        // A move keeps the files that it replaces, unless their node can tell that they have not changed.
        if (isAsideName(volume)) continue;
        this.#checkWhole(node, volume);
        this.#allowed.set(`${node} ${volume}`, new Set([this.#filesOf(node, volume)]));
      }
    }
    this.#invited.clear();
  }

  #starts(task: Task, isRival: (other: Task) => boolean): void {
    const { users } = this.world.host(task.nodeId).executor.localVolumes;
    const name = task.serviceAnnotations?.name ?? '';
    const volumes = users.get(task.id)?.volumes ?? [];
    this.#tasks.set(task.id, task);
    for (const volume of volumes) {
      const files = this.#filesOf(task.nodeId, volume) ?? '';
      if (this.#forgotten.delete(volume)) this.#wrote(task.nodeId, volume, files);
      const latest = this.#latest.get(volume);
      const what = `task ${task.id} of ${name} starts with ${volume} on ${task.nodeId}`;
      assert(!isStaging(name) || volume.includes('staging'), `${what}, which is production's`);
      const isMoved = latest !== undefined && latest.node !== task.nodeId;
      assert(!isMoved || this.#invited.has(`${task.nodeId} ${volume}`), `${what}, but its data are on ${latest?.node}`);
      assert(files === (latest?.files ?? ''), `${what}, which lacks data`);
      for (const [id, user] of users) {
        const other = this.#tasks.get(id);
        if (other === undefined || other === task || !user.volumes.includes(volume) || !isRival(other)) continue;
        assert(!user.isRunning(), `${what}, while ${id} still has the files open`);
      }
      this.seen.starts++;
      if (isMoved) this.seen.moves++;
      const last = files
        .split(' ')
        .map((id) => this.#tasks.get(id))
        .findLast(isServer);
      if (isServer(task) && last !== undefined && last.serviceId !== task.serviceId) this.seen.handovers++;
      this.#wrote(task.nodeId, volume, `${files} ${task.id}`.trim());
    }
    this.#noteWriter(task);
  }

  #noteWriter(task: Task): void {
    const [volume, name = ''] = [databaseOf(task), task.serviceAnnotations?.name];
    if (isServer(task) && name.startsWith('shop') && this.written.at(-1) !== volume) this.written.push(volume);
  }

  #checkWhole(node: string, volume: string): void {
    const files = this.#filesOf(node, volume);
    // A task that was prepared and never started leaves an empty volume.
    if (files === '' && !this.#latest.has(volume)) return;
    assert(this.#allowedOn(node, volume).has(files), `${volume} on ${node} is damaged, lost or left over: ${files}`);
  }

  #wrote(node: string, volume: string, files: string): void {
    this.#latest.set(volume, { node, files });
    this.#allowed.set(`${node} ${volume}`, new Set([files]));
    for (const other of NODES) if (this.#invited.has(`${other} ${volume}`)) this.#allowedOn(other, volume).add(files);
  }

  #allowedOn(node: string, volume: string): Set<string | undefined> {
    const allowed = this.#allowed.get(`${node} ${volume}`) ?? new Set([undefined]);
    this.#allowed.set(`${node} ${volume}`, allowed);
    return allowed;
  }

  #filesOf(node: string, volume: string): string | undefined {
    return this.world.host(node).executor.localVolumes.volumes.get(volume)?.files.join(' ');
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
