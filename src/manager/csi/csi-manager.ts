import {
  CSI_RETRIES,
  csiDriverName,
  csiSecrets,
  unlessInternal,
  VolumePublishStatus_State as State,
  type Node,
  type Volume,
  type VolumePublishStatus,
} from '../../api/index.js';
import {
  Code,
  errorText,
  isSwarmError,
  refusal,
  RetryByKey,
  runTogether,
  SwarmError,
  type Clock,
  type Component,
  type Logger,
} from '../../base/index.js';
import type { CsiPlugin, CsiPlugins } from '../../rpc/index.js';
import { by, type ObjectEvent, type ReadTransaction, type Store, type StoreEvent } from '../../store/index.js';
import { ControllerPlugin, type VolumeRequest } from './controller-plugin.js';
import { isOnNoNode, publishWork, sameWork, settle, usersOf } from './publishing.js';

/** Results of quick calls for one volume are collected for this long, so that many nodes need few writes. */
const COLLECT_MS = 1_000;

export interface CsiManagerDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Logger;
  readonly plugins: CsiPlugins;
}

/** Computes a node's publish status after a plugin call; undefined removes the status. */
type StatusUpdate = (status: VolumePublishStatus) => VolumePublishStatus | undefined;

/**
 * Makes CSI plugins create and delete volumes, and publish them to the nodes whose tasks need them. All pending work is
 * derived from the store, so that a new leader can continue it.
 */
export class CsiManager implements Component {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #plugins: CsiPlugins;
  readonly #controllers = new WeakMap<CsiPlugin, ControllerPlugin>();
  /**
   * Node ids assigned by the plugins, by plugin and node. Needed to unpublish volumes from nodes that no longer exist.
   */
  readonly #nodeIds = new Map<string, string>();

  constructor(deps: CsiManagerDeps) {
    this.#store = deps.store;
    this.#clock = deps.clock;
    this.#log = deps.log.child({ module: 'csi' });
    this.#plugins = deps.plugins;
  }

  async run(signal: AbortSignal): Promise<void> {
    const queue = new RetryByKey(CSI_RETRIES, {
      clock: this.#clock,
      log: undefined,
      laneOf: (volumeId) => this.#volume(volumeId)?.spec?.driver?.name ?? '',
      work: (volumeId, inner) => this.#handle(volumeId, inner),
      onFailure: (volumeId, attempts, error) =>
        this.#log.warn(
          { 'volume.id': volumeId, attempts, error: errorText(error) },
          'a volume operation failed, will retry',
        ),
    });
    await runTogether(signal, [(inner) => this.#watch(queue, inner), (inner) => queue.run(inner)]);
  }

  async #watch(queue: RetryByKey, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const [loaded, subscription] = this.#store.viewAndWatch(load, {
        tables: ['volume', 'task', 'node'],
        commits: false,
        filter: isOfInterest,
      });
      using events = subscription;
      for (const node of loaded.nodes) this.#noteNode(node);
      for (const volume of loaded.volumes) queue.push(volume.id);
      try {
        for (;;) for (const event of await events.next(signal)) this.#observe(event, queue);
      } catch (error) {
        if (signal.aborted || !isSwarmError(error, Code.RESOURCE_EXHAUSTED)) throw error;
        this.#log.warn({ error: error.message }, 'store events were missed: looking at all volumes');
      }
    }
  }

  #observe(event: StoreEvent, queue: RetryByKey): void {
    if (event.kind === 'commit') return;
    switch (event.table) {
      case 'volume':
        // Ignore our own failure messages, which would otherwise trigger a retry too early.
        if (event.kind === 'update' && sameWork(event.object, event.oldObject)) return;
        if (event.kind !== 'remove') queue.push(event.object.id);
        return;
      case 'task':
        for (const { id } of event.object.volumes) queue.push(id);
        return;
      case 'node':
        return this.#observeNode(event.object, event.kind === 'remove', queue);
      default:
    }
  }

  #observeNode(node: Node, isGone: boolean, queue: RetryByKey): void {
    const volumes = this.#volumesOf(node.id);
    if (isGone && volumes.length === 0) {
      for (const name of this.#plugins.names) this.#nodeIds.delete(keyOf(name, node.id));
    } else this.#noteNode(node);
    for (const volume of volumes) queue.push(volume.id);
  }

  #volume(volumeId: string): Volume | undefined {
    return this.#store.view((tx) => tx.get('volume', volumeId));
  }

  #hasNode(nodeId: string): boolean {
    return this.#store.view((tx) => tx.get('node', nodeId)) !== undefined;
  }

  #volumesOf(nodeId: string): readonly Volume[] {
    const volumes = this.#store.view((tx) => tx.find('volume', by.all()));
    return volumes.filter(({ publishStatus }) => publishStatus.some((status) => status.nodeId === nodeId));
  }

  #noteNode({ id, description }: Node): void {
    for (const { pluginName, nodeId } of description?.csiInfo ?? []) this.#nodeIds.set(keyOf(pluginName, id), nodeId);
  }

  async #handle(volumeId: string, signal: AbortSignal): Promise<void> {
    await this.#settle(volumeId);
    const volume = this.#volume(volumeId);
    if (volume === undefined) return;
    if ((volume.volumeInfo?.volumeId ?? '') === '') return this.#create(volume, signal);
    if (volume.pendingDelete && volume.publishStatus.length === 0) return this.#delete(volume, signal);
    return this.#publish(volume, signal);
  }

  async #settle(volumeId: string): Promise<void> {
    if (this.#store.view((tx) => settled(tx, volumeId)) === undefined) return;
    await this.#store.update((tx) => {
      const volume = settled(tx, volumeId);
      if (volume !== undefined) tx.update('volume', volume);
    });
  }

  async #create(volume: Volume, signal: AbortSignal): Promise<void> {
    const info = await this.#controller(volume).createVolume(this.#request(volume), signal);
    await this.#store.update((tx) => {
      const present = tx.get('volume', volume.id);
      if (present !== undefined) tx.update('volume', { ...present, volumeInfo: info });
    });
    this.#log.info({ 'volume.id': volume.id, driver: volume.spec?.driver?.name }, 'volume created');
  }

  async #delete(volume: Volume, signal: AbortSignal): Promise<void> {
    await this.#controller(volume).deleteVolume(this.#request(volume), signal);
    await this.#store.update((tx) => {
      if (tx.get('volume', volume.id) !== undefined) tx.remove('volume', volume.id);
    });
    this.#log.info({ 'volume.id': volume.id, driver: volume.spec?.driver?.name }, 'volume deleted');
  }

  /** Makes one call for a volume at a time. Source: the CSI specification, "Concurrency". */
  async #publish(volume: Volume, signal: AbortSignal): Promise<void> {
    const { publish, unpublish, waiting } = publishWork(volume);
    const outcomes = new Map<string, StatusUpdate>();
    for (const nodeId of waiting) outcomes.set(nodeId, noted('waits until another node has released the volume'));
    const calls = [
      ...publish.map((nodeId) => ({ nodeId, what: 'publishing', call: () => this.#publishTo(volume, nodeId, signal) })),
      ...unpublish.map((nodeId) => ({
        nodeId,
        what: 'unpublishing',
        call: () => this.#unpublishFrom(volume, nodeId, signal),
      })),
    ];
    const failures: unknown[] = [];
    let storedMs = this.#clock.monotonicMs();
    for (const { nodeId, what, call } of calls) {
      try {
        outcomes.set(nodeId, await call());
      } catch (error) {
        failures.push(error);
        outcomes.set(nodeId, noted(`error ${what} volume: ${errorText(error)}`));
      }
      signal.throwIfAborted();
      if (this.#clock.monotonicMs() - storedMs < COLLECT_MS) continue;
      await this.#apply(volume.id, outcomes);
      outcomes.clear();
      storedMs = this.#clock.monotonicMs();
    }
    signal.throwIfAborted();
    await this.#apply(volume.id, outcomes);
    if (failures.length > 0) throw failures[0];
  }

  async #publishTo(volume: Volume, nodeId: string, signal: AbortSignal): Promise<StatusUpdate> {
    const csiNodeId = (): string => this.#nodeIdFor(volume, nodeId);
    const publishContext = await this.#controller(volume).publishVolume(this.#request(volume), csiNodeId, signal);
    return whileIn(State.PENDING_PUBLISH, (status) => ({
      ...status,
      state: State.PUBLISHED,
      publishContext,
      message: '',
    }));
  }

  async #unpublishFrom(volume: Volume, nodeId: string, signal: AbortSignal): Promise<StatusUpdate> {
    const controller = this.#controller(volume);
    const request = this.#request(volume);
    try {
      await controller.unpublishVolume(request, () => this.#nodeIdForRelease(volume, nodeId), signal);
    } catch (error) {
      // If the node is gone too, a volume that the plugin does not know is certainly detached.
      if (!isSwarmError(error, Code.NOT_FOUND) || this.#hasNode(nodeId)) throw error;
    }
    return whileIn(State.PENDING_UNPUBLISH, () => undefined);
  }

  async #apply(volumeId: string, outcomes: ReadonlyMap<string, StatusUpdate>): Promise<void> {
    if (outcomes.size === 0) return;
    await this.#store.update((tx) => {
      const volume = tx.get('volume', volumeId);
      if (volume === undefined) return;
      const publishStatus = volume.publishStatus.flatMap((status) => {
        const outcome = outcomes.get(status.nodeId);
        return outcome === undefined ? [status] : (outcome(status) ?? []);
      });
      const isSame =
        publishStatus.length === volume.publishStatus.length &&
        publishStatus.every((status, index) => status === volume.publishStatus[index]);
      if (!isSame) tx.update('volume', { ...volume, publishStatus });
    });
  }

  #request(volume: Volume): VolumeRequest {
    const secrets = this.#store.view((tx) =>
      csiSecrets(volume.spec?.secrets ?? [], (id) => unlessInternal(tx.get('secret', id))),
    );
    return { volume, secrets };
  }

  #controller(volume: Volume): ControllerPlugin {
    const name = volume.spec?.driver?.name ?? '';
    const plugin = this.#plugins.find(name);
    if (plugin === undefined) {
      throw new SwarmError(
        Code.NOT_FOUND,
        `driver "${name}" not found: this manager has no such csi plugin (swarmd --csi-plugin ${name}=unix:///…)`,
      );
    }
    const controller = this.#controllers.get(plugin) ?? new ControllerPlugin(plugin, { clock: this.#clock });
    this.#controllers.set(plugin, controller);
    return controller;
  }

  /** The plugin's own id for a node. */
  #nodeIdFor({ spec }: Volume, nodeId: string): string {
    const plugin = spec?.driver?.name ?? '';
    const node = this.#store.view((tx) => tx.get('node', nodeId));
    const found = node?.description?.csiInfo.find(
      ({ pluginName }) => csiDriverName(pluginName) === csiDriverName(plugin),
    )?.nodeId;
    const id = found ?? this.#nodeIds.get(keyOf(plugin, nodeId));
    if (id !== undefined && id !== '') return id;
    throw refusal(`csi plugin ${plugin} has not reported its id for node ${nodeId}`);
  }

  /**
   * Like {@link #nodeIdFor}, but returns an empty id, which means all nodes, if the id is unknown and no other node has
   * the volume or is getting it.
   */
  #nodeIdForRelease(volume: Volume, nodeId: string): string {
    try {
      return this.#nodeIdFor(volume, nodeId);
    } catch (error) {
      if (isOnNoNode(volume)) return '';
      throw error;
    }
  }
}

function load(tx: ReadTransaction): { readonly nodes: readonly Node[]; readonly volumes: readonly Volume[] } {
  return { nodes: tx.find('node', by.all()), volumes: tx.find('volume', by.all()) };
}

/** The volume with updated publish statuses; undefined if nothing changes. */
function settled(tx: ReadTransaction, volumeId: string): Volume | undefined {
  const volume = tx.get('volume', volumeId);
  if (volume === undefined) return undefined;
  const publishStatus = settle(volume, {
    users: usersOf(tx.find('task', by.volumeAttachment(volumeId))),
    nodeExists: (nodeId) => tx.get('node', nodeId) !== undefined,
  });
  return publishStatus === volume.publishStatus ? undefined : { ...volume, publishStatus };
}

/** Must be cheap: the publisher calls it for every change of a task in the cluster. */
function isOfInterest(event: ObjectEvent): boolean {
  switch (event.table) {
    case 'volume':
      return true;
    case 'task':
      if (event.object.volumes.length === 0) return false;
      return event.kind !== 'update' || event.object.status?.state !== event.oldObject.status?.state;
    case 'node':
      return event.kind !== 'update' || event.object.description !== event.oldObject.description;
    default:
      return false;
  }
}

/** Applies an outcome only if the status still has the state that it had when the plugin was called. */
function whileIn(state: State, outcome: StatusUpdate): StatusUpdate {
  return (status) => (status.state === state ? outcome(status) : status);
}

function noted(message: string): StatusUpdate {
  return (status) => (status.message === message ? status : { ...status, message });
}

function keyOf(plugin: string, nodeId: string): string {
  return `${csiDriverName(plugin)}/${nodeId}`;
}
