import { CSI_RETRIES, csiSecrets, type NodeCSIInfo, type Secret, type VolumeAssignment } from '../../api/index.js';
import {
  Code,
  RetryByKey,
  SetMap,
  SwarmError,
  errorText,
  orAborted,
  within,
  type Clock,
  type Logger,
} from '../../base/index.js';
import type { CsiPlugin, CsiPlugins } from '../../rpc/index.js';
import { NodePlugin } from './node-plugin.js';

/** Timeout for a plugin's facts about this node, in milliseconds. The agent's description waits for them. */
const INFO_TIMEOUT_MS = 3_000;
/** Failed descriptions in a row before a plugin counts as gone. A mere restart is shorter. */
const SILENCES_MAX = 3;
/** Longest time that a task waits for a volume, in milliseconds. Source: Docker Engine. */
const READY_TIMEOUT_MS = 300_000;

export interface NodeVolumesDeps {
  readonly plugins: CsiPlugins;
  readonly clock: Clock;
  readonly log: Logger;
  readonly secret: (secretId: string) => Secret | undefined;
  /** Whether a task of this node uses the volume, given the tasks that received its path since the start. */
  readonly isInUse: (volumeId: string, toldTasks: ReadonlySet<string>) => boolean;
  /** Called when the volume is no longer published on this node. */
  readonly onUnpublished: (volumeId: string) => void;
}

interface Entry {
  readonly assignment: VolumeAssignment;
  /** What the managers want. `unpublished` is reported to them when done, `forgotten` is not. */
  readonly wanted: 'published' | 'unpublished' | 'forgotten';
  /** The managers have deleted the volume. */
  readonly isDeleted?: boolean;
  /** The published path; undefined until the volume is published. */
  path: string | undefined;
  /** Whether a task has received the path. */
  isTold?: boolean;
}

interface Silence {
  readonly info: NodeCSIInfo;
  count: number;
}

/**
 * Publishes the cluster volumes that managers assign to this node. Unpublishes them on request, once no task uses them.
 * The state is in memory only: after a restart the managers assign all volumes again, and plugins accept repeated
 * calls.
 */
export class NodeVolumes {
  readonly #deps: NodeVolumesDeps;
  readonly #plugins = new WeakMap<CsiPlugin, NodePlugin>();
  readonly #entries = new Map<string, Entry>();
  /** Tasks that received the path of a volume, by volume. */
  readonly #told = new SetMap<string, string>();
  readonly #waiters = new SetMap<string, () => void>();
  readonly #answers = new Map<string, Silence>();
  readonly #queue: RetryByKey;

  constructor(deps: NodeVolumesDeps) {
    this.#deps = deps;
    this.#queue = new RetryByKey(CSI_RETRIES, {
      clock: deps.clock,
      log: undefined,
      laneOf: (volumeId) => this.#entries.get(volumeId)?.assignment.driver?.name ?? '',
      work: (volumeId, signal) => this.#handle(volumeId, signal),
      onFailure: (volumeId, attempts, error) =>
        deps.log.warn(
          { 'volume.id': volumeId, attempts, error: errorText(error) },
          'a volume operation failed on this node, will retry',
        ),
    });
  }

  /** Publishes and unpublishes until the signal aborts. Published volumes stay published. */
  run(signal: AbortSignal): Promise<void> {
    return this.#queue.run(signal);
  }

  /** Whether a volume is published on this node, or may be. */
  get hasVolumes(): boolean {
    return this.#entries.size > 0;
  }

  /** Resolves when all volumes are unpublished. */
  async untilUnpublished(signal: AbortSignal): Promise<void> {
    for (const id of this.#entries.keys()) while (this.#entries.has(id)) await this.#changed(id, signal);
  }

  /** Publishes the volume. */
  put(assignment: VolumeAssignment): void {
    const known = this.#entries.get(assignment.id);
    this.#set({ path: undefined, ...known, assignment, wanted: 'published', isDeleted: false });
  }

  /** Unpublishes the volume and reports that. */
  remove(assignment: VolumeAssignment): void {
    const known = this.#entries.get(assignment.id);
    // For a deleted volume, managers send only the id.
    const isDeleted = assignment.volumeId === '';
    const full = isDeleted && known !== undefined ? known.assignment : assignment;
    this.#set({ assignment: full, wanted: 'unpublished', isDeleted, path: known?.path });
  }

  /** Unpublishes the volumes that are missing from a complete set. */
  retain(volumeIds: ReadonlySet<string>): void {
    for (const [id, { assignment, wanted, path }] of this.#entries) {
      if (!volumeIds.has(id) && wanted === 'published') this.#set({ assignment, wanted: 'forgotten', path });
    }
  }

  /** Call when a task of this node has stopped using the volume. */
  released(volumeId: string, taskId: string): void {
    this.#told.delete(volumeId, taskId);
    if (this.#entries.has(volumeId)) this.#queue.push(volumeId);
  }

  /**
   * Waits until the volume is published, and returns its path. From then on the task counts as a user of the volume.
   * Throws DeadlineExceeded after five minutes.
   */
  async path(volumeId: string, taskId: string, signal: AbortSignal): Promise<string> {
    this.#renew(volumeId, taskId);
    try {
      const whenThere = (limited: AbortSignal): Promise<string> => this.#whenThere(volumeId, taskId, limited);
      return await within(this.#deps.clock, READY_TIMEOUT_MS, signal, whenThere);
    } catch (error) {
      signal.throwIfAborted();
      throw new SwarmError(Code.DEADLINE_EXCEEDED, `volume ${volumeId} did not become available on this node in time`, {
        cause: error,
      });
    }
  }

  /** The facts of each plugin about this node. A plugin that fails briefly keeps its last ones. */
  async describe(signal: AbortSignal): Promise<NodeCSIInfo[]> {
    const { plugins } = this.#deps;
    await plugins.refresh?.(signal);
    const infos = await Promise.all(plugins.names.map((name) => this.#infoOf(name, signal)));
    return infos.filter((info) => info !== undefined);
  }

  async #infoOf(name: string, signal: AbortSignal): Promise<NodeCSIInfo | undefined> {
    try {
      const info = await this.#plugin(name).info(INFO_TIMEOUT_MS, signal);
      this.#answers.set(name, { info, count: 0 });
      return info;
    } catch (error) {
      signal.throwIfAborted();
      this.#deps.log.warn(
        { plugin: name, error: errorText(error) },
        'a CSI plugin does not answer NodeGetInfo, will retry',
      );
      const before = this.#answers.get(name);
      if (before === undefined || ++before.count >= SILENCES_MAX) {
        this.#answers.delete(name);
        return undefined;
      }
      return before.info;
    }
  }

  #set(entry: Entry): void {
    this.#entries.set(entry.assignment.id, entry);
    this.#queue.push(entry.assignment.id);
  }

  /**
   * Publishes the volume again for each later task. A restart of the plugin or its engine may have removed the mount,
   * and the task would write into the empty directory. If the mount still exists, the plugin does nothing.
   */
  #renew(volumeId: string, taskId: string): void {
    const entry = this.#entries.get(volumeId);
    if (entry?.isTold !== true || this.#told.get(volumeId).has(taskId)) return;
    this.#set({ ...entry, path: undefined, isTold: false });
  }

  async #whenThere(volumeId: string, taskId: string, signal: AbortSignal): Promise<string> {
    for (;;) {
      const entry = this.#entries.get(volumeId);
      if (entry?.wanted === 'published' && entry.path !== undefined) {
        this.#told.add(volumeId, taskId);
        entry.isTold = true;
        return entry.path;
      }
      await this.#changed(volumeId, signal);
    }
  }

  async #changed(volumeId: string, signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#waiters.add(volumeId, resolve);
    try {
      await orAborted(promise, signal);
    } finally {
      this.#waiters.delete(volumeId, resolve);
    }
  }

  async #handle(volumeId: string, signal: AbortSignal): Promise<void> {
    const entry = this.#entries.get(volumeId);
    if (entry === undefined) return;
    if (entry.wanted === 'published') return this.#publish(entry, signal);
    // The end of the last task queues the volume again.
    if (this.#deps.isInUse(volumeId, this.#told.get(volumeId))) return;
    await this.#unpublish(entry, signal);
  }

  async #publish(entry: Entry, signal: AbortSignal): Promise<void> {
    const { assignment } = entry;
    const secrets = csiSecrets(assignment.secrets, this.#deps.secret);
    const path = await this.#plugin(assignment.driver?.name ?? '').publish(assignment, secrets, signal);
    const current = this.#entries.get(assignment.id);
    if (current === undefined) return;
    current.path = path;
    for (const resolve of this.#waiters.get(assignment.id)) resolve();
  }

  async #unpublish(entry: Entry, signal: AbortSignal): Promise<void> {
    const { id } = entry.assignment;
    entry.path = undefined;
    // Without a driver the plugin was never called: the managers deleted the volume before this agent knew it.
    if (entry.assignment.driver !== undefined) {
      const isGone = entry.wanted === 'forgotten' || entry.isDeleted === true;
      await this.#plugin(entry.assignment.driver.name).unpublish(entry.assignment, isGone, signal);
    }
    const current = this.#entries.get(id);
    if (current?.wanted === 'published') {
      // The volume is wanted again. The queued attempt publishes it and sets the new path.
      current.path = undefined;
      return;
    }
    this.#entries.delete(id);
    for (const resolve of this.#waiters.get(id)) resolve();
    if (current?.wanted === 'unpublished') this.#deps.onUnpublished(id);
  }

  #plugin(name: string): NodePlugin {
    const found = this.#deps.plugins.find(name);
    if (found === undefined) {
      throw new SwarmError(Code.NOT_FOUND, `driver "${name}" not found: this node has no such csi plugin`);
    }
    const plugin = this.#plugins.get(found) ?? new NodePlugin(found, this.#deps);
    this.#plugins.set(found, plugin);
    return plugin;
  }
}
