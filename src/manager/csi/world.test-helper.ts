import { create, type MessageInitShape } from '@bufbuild/protobuf';

import {
  Mount_Type,
  NodeSchema,
  TaskSchema,
  TaskState,
  VolumeAccessMode_Scope as Scope,
  VolumeAccessMode_Sharing as Sharing,
  VolumePublishStatus_State as State,
  VolumeSchema,
  type Volume,
  type VolumeSpec,
  type VolumeSpecSchema,
} from '../../api/index.js';
import { SILENT_LOGGER } from '../../base/index.js';
import { SimClock, SimCsiStorage, type SimCsiOptions } from '../../sim/index.js';
import { MemoryStore } from '../../store/index.js';
import { FakeLog } from '../../store/log.test-helper.js';
import { CsiManager } from './index.js';

/** A store, a storage system, and successive CSI managers on virtual time. */
export class World {
  readonly clock = new SimClock();
  readonly storage: SimCsiStorage;
  readonly store: MemoryStore;
  readonly warnings: string[] = [];
  #running: { readonly stop: () => void; readonly ended: Promise<void> } | undefined;

  constructor(options: SimCsiOptions = {}) {
    this.store = new MemoryStore({}, { clock: this.clock, proposer: new FakeLog({ automatic: true }) });
    this.storage = new SimCsiStorage(options, { clock: this.clock });
  }

  /** Starts a manager, as a new leader does. */
  async start(): Promise<void> {
    const controller = new AbortController();
    const warn = (fields: { readonly error?: unknown }): void => void this.warnings.push(String(fields.error));
    const log = { ...SILENT_LOGGER, warn, child: () => ({ ...SILENT_LOGGER, warn }) };
    const manager = new CsiManager({ store: this.store, clock: this.clock, log, plugins: this.storage.at('manager') });
    const ended = manager.run(controller.signal).catch(() => undefined);
    this.#running = { stop: () => controller.abort(new Error('stop')), ended };
    await this.clock.settle();
  }

  async stop(): Promise<void> {
    this.#running?.stop();
    await this.#running?.ended;
    this.#running = undefined;
  }

  async node(id: string, csiNodeId = `csi-${id}`): Promise<void> {
    const description = { csiInfo: [{ pluginName: this.storage.name, nodeId: csiNodeId }] };
    await this.store.update((tx) => tx.create('node', create(NodeSchema, { id, description })));
    await this.clock.settle();
  }

  async volume(id: string, spec: Exclude<MessageInitShape<typeof VolumeSpecSchema>, VolumeSpec> = {}): Promise<void> {
    await this.store.update((tx) =>
      tx.create(
        'volume',
        create(VolumeSchema, {
          id,
          spec: {
            annotations: { name: id },
            driver: { name: this.storage.name },
            accessMode: { scope: Scope.SINGLE_NODE, sharing: Sharing.NONE, accessType: { case: 'mount', value: {} } },
            ...spec,
          },
        }),
      ),
    );
    await this.clock.settle();
  }

  /** Creates a task that is assigned to a node and has the volume. */
  async task(id: string, nodeId: string, volumeId: string): Promise<void> {
    const mounts = [{ type: Mount_Type.CLUSTER, source: volumeId, target: '/v' }];
    await this.store.update((tx) =>
      tx.create(
        'task',
        create(TaskSchema, {
          id,
          nodeId,
          status: { state: TaskState.ASSIGNED },
          desiredState: TaskState.RUNNING,
          spec: { runtime: { case: 'container', value: { mounts } } },
          volumes: [{ id: volumeId, source: volumeId, target: '/v' }],
        }),
      ),
    );
    await this.clock.settle();
  }

  async endTask(id: string, state = TaskState.FAILED): Promise<void> {
    await this.store.update((tx) => {
      const task = tx.get('task', id);
      if (task?.status !== undefined) tx.update('task', { ...task, status: { ...task.status, state } });
    });
    await this.clock.settle();
  }

  /** Reports that the node has unpublished the volume, as its agent would. */
  async nodeUnpublished(volumeId: string, nodeId: string): Promise<void> {
    await this.change(volumeId, (volume) => ({
      ...volume,
      publishStatus: volume.publishStatus.map((status) =>
        status.nodeId === nodeId ? { ...status, state: State.PENDING_UNPUBLISH } : status,
      ),
    }));
  }

  async change(volumeId: string, change: (volume: Volume) => Volume): Promise<void> {
    await this.store.update((tx) => {
      const volume = tx.get('volume', volumeId);
      if (volume !== undefined) tx.update('volume', change(volume));
    });
    await this.clock.settle();
  }

  get(volumeId: string): Volume | undefined {
    return this.store.view((tx) => tx.get('volume', volumeId));
  }

  /** The statuses as `node STATE`. */
  statuses(volumeId: string): readonly string[] {
    return (this.get(volumeId)?.publishStatus ?? []).map(({ nodeId, state }) => `${nodeId} ${State[state]}`);
  }
}
