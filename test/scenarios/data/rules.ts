import assert from 'node:assert';

import type { Task } from '../../../src/api/index.js';
import type { ServiceWorld } from '../service-world.js';

export const NODES = ['w1', 'w2', 'w3'] as const;

/**
 * Judges by the files on the nodes and by what the user asked for, and reads no record of the product. Each task adds a
 * file when it starts, so a volume with other files than the last task left is the wrong one.
 */
export class DataRules {
  readonly seen = { starts: 0, moves: 0, handovers: 0, waits: 0 };
  /** By volume: what its last task left, and where. */
  readonly #latest = new Map<string, { readonly node: string; readonly files: string }>();
  /** By task: the name of its service. */
  readonly #names = new Map<string, string>();
  /** Services that the user has left running beside their successors. */
  readonly #leftRunning = new Set<string>();
  /** By node and volume: the contents that it may have at rest. Undefined stands for no volume. */
  readonly #allowed = new Map<string, Set<string | undefined>>();
  /** By node and volume: the user has asked for a move there. */
  readonly #invited = new Set<string>();

  constructor(private readonly world: ServiceWorld) {}

  nodeOf(volume: string): string | undefined {
    return this.#latest.get(volume)?.node;
  }

  /** Call it just before the task writes. */
  starts(task: Task): void {
    const { users } = this.world.host(task.nodeId).executor.localVolumes;
    const name = task.serviceAnnotations?.name ?? '';
    this.#names.set(task.id, name);
    for (const volume of users.get(task.id)?.volumes ?? []) {
      const [latest, files = ''] = [this.#latest.get(volume), this.#filesOf(task.nodeId, volume)];
      const what = `task ${task.id} of ${name} starts with ${volume} on ${task.nodeId}`;
      const isMoved = latest !== undefined && latest.node !== task.nodeId;
      assert(!isMoved || this.#invited.has(`${task.nodeId} ${volume}`), `${what}, but its data are on ${latest?.node}`);
      assert(files === (latest?.files ?? ''), `${what}, which lacks data`);
      for (const [id, user] of users) {
        const other = this.#names.get(id) ?? '';
        if (id === task.id || !user.volumes.includes(volume) || programOf(other) !== programOf(name)) continue;
        assert(!user.isRunning() || this.#leftRunning.has(other), `${what}, while ${id} still has the files open`);
      }
      this.seen.starts++;
      if (isMoved) this.seen.moves++;
      const earlier = files.split(' ').map((id) => this.#names.get(id) ?? '');
      if (!earlier.includes(name) && earlier.map(programOf).includes(programOf(name))) this.seen.handovers++;
      this.#wrote(task.nodeId, volume, `${files} ${task.id}`.trim());
    }
  }

  leavesRunning(service: string): void {
    this.#leftRunning.add(service);
  }

  /** The user has removed the volume, and perhaps made another. Tasks still need the files that it had. */
  removed(node: string, volume: string): void {
    this.#allowed.set(`${node} ${volume}`, new Set([this.#filesOf(node, volume)]));
  }

  asksForMove(volumes: readonly string[], node: string, replaces: readonly string[]): void {
    for (const volume of volumes) {
      const allowed = this.#allowedOn(node, volume);
      if (!allowed.has(undefined) && !replaces.includes(volume)) continue;
      this.#invited.add(`${node} ${volume}`);
      allowed.add(this.#latest.get(volume)?.files);
    }
  }

  /** From now on the files of this node count, as they are. */
  assigned(volumes: readonly string[], node: string): void {
    for (const volume of volumes) {
      this.#checkWhole(node, volume);
      this.#wrote(node, volume, this.#filesOf(node, volume) ?? '');
    }
  }

  /** With all nodes up and no move under way, each volume is whole, and none was replaced unasked. */
  atRest(): void {
    for (const node of NODES) {
      const { volumes } = this.world.host(node).executor.localVolumes;
      for (const volume of new Set([...volumes.keys(), ...this.#latest.keys()])) {
        this.#checkWhole(node, volume);
        this.#allowed.set(`${node} ${volume}`, new Set([this.#filesOf(node, volume)]));
      }
    }
    this.#invited.clear();
  }

  #checkWhole(node: string, volume: string): void {
    const files = this.#filesOf(node, volume);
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

/** Names of services are `STACK_PROGRAM-NUMBER`. */
function programOf(service: string): string {
  return service.split(/[_-]/)[1] ?? '';
}
