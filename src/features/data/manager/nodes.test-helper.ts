import type { MessageInitShape } from '@bufbuild/protobuf';
import { onTestFinished, vi } from 'vitest';

import {
  CopyCause,
  CopyRole,
  create,
  DataRecordSchema,
  Mount_Type,
  NAMESPACE_LABEL,
  NodeSchema,
  NodeStatus_State,
  NodeVolumeSchema,
  ServiceSchema,
  ServiceSpecSchema,
  VolumeReportSchema,
  type ServiceSpec,
} from '../../../api/index.js';
import { SILENT_LOGGER } from '../../../base/index.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { MemoryStore } from '../../../store/index.js';
import { leftCopy } from '../model/copies.test-helper.js';
import { departure, putDataRecord } from '../model/index.js';
import type { DataDeps } from './deps.js';
import { RemoteVolume } from './remote-volume.js';

export type RecordFields = MessageInitShape<typeof DataRecordSchema>;
type VolumeFields = MessageInitShape<typeof NodeVolumeSchema>;

/** The store of a leader with the nodes w1 and w2, which answer its questions about volumes from a list. */
export class FakeNodes {
  readonly clock = new SimClock();
  readonly random = new SeededRandom(1);
  readonly store = new MemoryStore({}, { clock: this.clock });
  readonly deps = {
    store: this.store,
    clock: this.clock,
    random: this.random,
    log: SILENT_LOGGER,
    lastBackups: () => () => undefined,
  } as unknown as DataDeps;
  /** The requests so far, such as `remove pg on w1`. */
  readonly requests: string[] = [];
  /** By request: what happens before the node answers. */
  readonly before: Record<string, () => unknown> = {};
  /** What every report says. */
  report: MessageInitShape<typeof VolumeReportSchema> = { exists: true, isPlain: true, isChanged: false };
  readonly #volumes = new Map<string, { readonly nodeId: string; readonly fields: VolumeFields }>();

  static async start(): Promise<FakeNodes> {
    const nodes = new FakeNodes();
    const ask = vi.spyOn(RemoteVolume.prototype, 'ask').mockImplementation(function (this: RemoteVolume, action) {
      return nodes.#answer(this, action.case);
    });
    onTestFinished(() => ask.mockRestore());
    for (const id of ['w1', 'w2']) await nodes.setState(id, NodeStatus_State.READY);
    return nodes;
  }

  /** Such as `pg on w1`. */
  get volumes(): string[] {
    return [...this.#volumes.keys()];
  }

  put(nodeId: string, name: string, fields: VolumeFields = {}): void {
    this.#volumes.set(`${name} on ${nodeId}`, { nodeId, fields: { ...fields, name } });
  }

  setState(id: string, state: NodeStatus_State): Promise<void> {
    return this.store.update((tx) => {
      const node = create(NodeSchema, { id, status: { state } });
      const current = tx.get('node', id);
      if (current === undefined) tx.create('node', node);
      else tx.update('node', { ...current, status: node.status });
    });
  }

  /** Unless the fields say otherwise, pg has moved from w1 to w2. */
  record(fields: RecordFields = {}): Promise<void> {
    const record = create(DataRecordSchema, {
      volume: 'pg',
      nodeId: 'w2',
      copies: [
        leftCopy('pg', 'w1', { departure: departure(CopyCause.MOVE, 1) }),
        { id: 'moved', parentId: 'pg on w1', isComplete: true, role: CopyRole.CURRENT, nodeId: 'w2', name: 'pg' },
      ],
      ...(fields as object),
    });
    return this.store.update((tx) => putDataRecord(tx, this.random, record));
  }

  /** @param previousSource the volume that it would mount after a rollback. */
  addService(stack: string, source: string, previousSource = source): Promise<void> {
    const service = { id: stack, spec: specOf(stack, source), previousSpec: specOf(stack, previousSource) };
    return this.store.update((tx) => tx.create('service', create(ServiceSchema, service)));
  }

  async #answer({ volume, nodeId }: RemoteVolume, action: string | undefined) {
    const request = `${action} ${volume} on ${nodeId}`;
    await this.before[request]?.();
    this.requests.push(request);
    if (action === 'remove') this.#volumes.delete(`${volume} on ${nodeId}`);
    const own = [...this.#volumes.values()].filter((one) => one.nodeId === nodeId);
    const volumes = own.map(({ fields }) => create(NodeVolumeSchema, fields));
    return { ...create(VolumeReportSchema, this.report), volumes };
  }
}

function specOf(stack: string, source: string): ServiceSpec {
  const labels = { [NAMESPACE_LABEL]: stack };
  const mounts = [{ type: Mount_Type.VOLUME, source, target: '/data', volumeOptions: { labels } }];
  return create(ServiceSpecSchema, {
    annotations: { name: `${stack}_db`, labels },
    task: { runtime: { case: 'container', value: { mounts } } },
  });
}
