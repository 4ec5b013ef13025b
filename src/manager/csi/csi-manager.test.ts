import { create } from '@bufbuild/protobuf';
import { afterEach, describe, expect, it } from 'vitest';

import {
  csi,
  CSI_CALL_TIMEOUT_MS,
  SecretSchema,
  TaskState,
  VolumeAccessMode_Scope as Scope,
  VolumeAccessMode_Sharing as Sharing,
} from '../../api/index.js';
import type { SimCsiOptions } from '../../sim/index.js';
import { World } from './world.test-helper.js';

const worlds: World[] = [];
afterEach(async () => {
  for (const world of worlds.splice(0)) {
    await world.stop();
    expect(world.storage.violations).toEqual([]);
  }
});

async function started(options: SimCsiOptions = {}): Promise<World> {
  const world = new World(options);
  worlds.push(world);
  await world.start();
  await world.node('n1');
  await world.node('n2');
  return world;
}

const shared = (sharing: Sharing) => ({
  accessMode: { scope: Scope.MULTI_NODE, sharing, accessType: { case: 'mount', value: {} } } as const,
});

describe('creating a volume', () => {
  it('sends the whole spec to the plugin and stores the response', async () => {
    const world = await started();
    const data = new TextEncoder().encode('hidden');
    await world.store.update((tx) => tx.create('secret', create(SecretSchema, { id: 's1', spec: { data } })));
    await world.volume('v1', {
      driver: { name: 'sim-csi', options: { tier: 'fast' } },
      secrets: [{ key: 'password', secret: 's1' }],
      accessMode: {
        scope: Scope.MULTI_NODE,
        sharing: Sharing.ONE_WRITER,
        accessType: { case: 'mount', value: { fsType: 'ext4', mountFlags: ['noatime'] } },
      },
      capacityRange: { requiredBytes: 10n, limitBytes: 20n },
      AccessibilityRequirements: { requisite: [{ segments: { zone: 'a' } }], preferred: [{ segments: { zone: 'b' } }] },
    });
    expect(world.storage.requests[0]).toMatchObject({
      name: 'v1',
      parameters: { tier: 'fast' },
      secrets: { password: 'hidden' },
      capacityRange: { requiredBytes: 10n, limitBytes: 20n },
      accessibilityRequirements: { requisite: [{ segments: { zone: 'a' } }], preferred: [{ segments: { zone: 'b' } }] },
      volumeCapabilities: [
        {
          accessMode: { mode: csi.VolumeCapability_AccessMode_Mode.MULTI_NODE_SINGLE_WRITER },
          accessType: { case: 'mount', value: { fsType: 'ext4', mountFlags: ['noatime'] } },
        },
      ],
    });
    expect(world.get('v1')?.volumeInfo).toMatchObject({
      volumeId: 'storage-v1',
      capacityBytes: 10n,
      volumeContext: { made: 'here' },
    });
  });

  it.each([
    [Scope.SINGLE_NODE, Sharing.NONE, 'SINGLE_NODE_WRITER'],
    [Scope.SINGLE_NODE, Sharing.READ_ONLY, 'SINGLE_NODE_READER_ONLY'],
    [Scope.SINGLE_NODE, Sharing.ONE_WRITER, 'SINGLE_NODE_WRITER'],
    [Scope.SINGLE_NODE, Sharing.ALL, 'SINGLE_NODE_WRITER'],
    [Scope.MULTI_NODE, Sharing.READ_ONLY, 'MULTI_NODE_READER_ONLY'],
    [Scope.MULTI_NODE, Sharing.ONE_WRITER, 'MULTI_NODE_SINGLE_WRITER'],
    [Scope.MULTI_NODE, Sharing.ALL, 'MULTI_NODE_MULTI_WRITER'],
  ] as const)('maps scope %i and sharing %i to %s', async (scope, sharing, mode) => {
    const world = await started();
    await world.volume('v1', { accessMode: { scope, sharing, accessType: { case: 'block', value: {} } } });
    const [capability] = (world.storage.requests[0] as csi.CreateVolumeRequest).volumeCapabilities;
    expect(csi.VolumeCapability_AccessMode_Mode[capability?.accessMode?.mode ?? 0]).toBe(mode);
    expect(capability?.accessType.case).toBe('block');
  });

  it('leaves out empty fields and those that the plugin does not support', async () => {
    const world = await started({ capabilities: { topology: false, readonly: false } });
    await world.volume('v1', { capacityRange: {}, AccessibilityRequirements: {}, ...shared(Sharing.READ_ONLY) });
    await world.volume('v2', { AccessibilityRequirements: { requisite: [{ segments: { zone: 'a' } }] } });
    await world.task('t1', 'n1', 'v1');
    expect(world.storage.violations).toEqual([]);
    expect(world.statuses('v1')).toEqual(['n1 PUBLISHED']);
    expect(world.get('v2')?.volumeInfo?.volumeId).toBe('storage-v2');
  });

  it('uses the name as id when the plugin has no controller', async () => {
    const world = await started({ capabilities: { controller: false } });
    await world.volume('v1');
    expect(world.get('v1')?.volumeInfo?.volumeId).toBe('v1');
    expect(world.storage.calls).toEqual([]);
  });

  it('retries until the plugin succeeds, however it fails', async () => {
    const world = await started();
    for (const conduct of ['refuse', 'fail', 'fail-after', 'hang', 'hang-after'] as const) {
      world.storage.conduct = () => conduct;
      await world.volume(conduct);
      await world.clock.advance(16_000);
      expect(world.get(conduct)?.volumeInfo).toBeUndefined();
    }
    world.storage.conduct = () => 'ok';
    await world.clock.advance(600_000);
    for (const name of ['refuse', 'fail', 'fail-after', 'hang', 'hang-after']) {
      expect(world.get(name)?.volumeInfo?.volumeId).toBe(`storage-${name}`);
    }
    expect(world.storage.volumes.size).toBe(5);
    expect(world.warnings).toContain('no answer within 15000 ms');
  });

  it('says which plugin is missing', async () => {
    const world = await started();
    await world.volume('v1', { driver: { name: 'other' } });
    expect(world.warnings[0]).toContain('driver "other" not found: this manager has no such csi plugin');
  });

  it('sends no requests to a plugin that is not ready', async () => {
    const world = await started();
    world.storage.conduct = (operation) => (operation === 'probe' ? 'fail' : 'ok');
    await world.volume('v1');
    expect(world.storage.calls).toEqual([]);
  });
});

describe('the CSI manager', () => {
  it('publishes a volume for a task, and unpublishes it after the node has', async () => {
    const world = await started();
    await world.volume('v1');
    await world.task('t1', 'n1', 'v1');
    expect(world.statuses('v1')).toEqual(['n1 PUBLISHED']);
    expect(world.get('v1')?.publishStatus[0]?.publishContext).toEqual({ device: 'storage-v1@csi-n1' });
    await world.endTask('t1');
    expect(world.statuses('v1')).toEqual(['n1 PENDING_NODE_UNPUBLISH']);
    await world.nodeUnpublished('v1', 'n1');
    expect(world.statuses('v1')).toEqual([]);
    expect(world.storage.calls).toEqual([
      'create manager v1',
      'controller-publish csi-n1 storage-v1',
      'controller-unpublish csi-n1 storage-v1',
    ]);
  });

  it('publishes a single-node volume on one node at a time, and says what the second waits for', async () => {
    const world = await started();
    await world.volume('v1');
    await world.task('t1', 'n1', 'v1');
    await world.endTask('t1');
    await world.task('t2', 'n2', 'v1');
    expect(world.statuses('v1')).toEqual(['n1 PENDING_NODE_UNPUBLISH', 'n2 PENDING_PUBLISH']);
    expect(world.get('v1')?.publishStatus[1]?.message).toBe('waits until another node has released the volume');
    await world.nodeUnpublished('v1', 'n1');
    expect(world.statuses('v1')).toEqual(['n2 PUBLISHED']);
    expect(world.get('v1')?.publishStatus[0]?.message).toBe('');
  });

  it('publishes a multi-node volume on several nodes at once', async () => {
    const world = await started();
    await world.volume('v1', shared(Sharing.ALL));
    await world.task('t1', 'n1', 'v1');
    await world.task('t2', 'n2', 'v1');
    expect(world.statuses('v1')).toEqual(['n1 PUBLISHED', 'n2 PUBLISHED']);
  });

  it('makes one call for a volume at a time, and stores results before the last call ends', async () => {
    const world = await started();
    await world.node('n3');
    await world.volume('v1', shared(Sharing.ALL));
    await world.task('t3', 'n3', 'v1');
    await world.endTask('t3');
    await world.stop();
    await world.nodeUnpublished('v1', 'n3');
    await world.task('t1', 'n1', 'v1');
    await world.task('t2', 'n2', 'v1');
    const { calls } = world.storage;
    calls.length = 0;
    world.storage.conduct = () => (calls.length > 0 ? 'hang' : 'ok');
    await world.start();
    expect(calls).toHaveLength(1);
    await world.clock.advance(CSI_CALL_TIMEOUT_MS);
    expect(calls).toHaveLength(2);
    expect(world.get('v1')?.publishStatus[1]?.message).toContain('error publishing volume');
    world.storage.conduct = () => 'ok';
    await world.clock.advance(CSI_CALL_TIMEOUT_MS + 1_000);
    expect(world.statuses('v1')).toEqual(['n1 PUBLISHED', 'n2 PUBLISHED']);
  });

  it('keeps a volume published while any task on the node uses it', async () => {
    const world = await started();
    await world.volume('v1', shared(Sharing.ALL));
    await world.task('t1', 'n1', 'v1');
    await world.task('t2', 'n1', 'v1');
    await world.endTask('t1');
    expect(world.statuses('v1')).toEqual(['n1 PUBLISHED']);
    await world.endTask('t2', TaskState.COMPLETE);
    expect(world.statuses('v1')).toEqual(['n1 PENDING_NODE_UNPUBLISH']);
  });

  it('publishes again for a task that came while the node was unpublishing', async () => {
    const world = await started();
    await world.volume('v1');
    await world.task('t1', 'n1', 'v1');
    await world.endTask('t1');
    await world.task('t2', 'n1', 'v1');
    expect(world.statuses('v1')).toEqual(['n1 PENDING_NODE_UNPUBLISH']);
    await world.nodeUnpublished('v1', 'n1');
    expect(world.statuses('v1')).toEqual(['n1 PUBLISHED']);
  });

  it('unpublishes after a failed attempt to publish that no task needs any more', async () => {
    const world = await started();
    await world.volume('v1');
    world.storage.conduct = (operation) => (operation === 'controller-publish' ? 'fail-after' : 'ok');
    await world.task('t1', 'n1', 'v1');
    expect(world.statuses('v1')).toEqual(['n1 PENDING_PUBLISH']);
    expect(world.get('v1')?.publishStatus[0]?.message).toContain('error publishing volume: simulated');
    await world.endTask('t1');
    expect(world.statuses('v1')).toEqual([]);
    expect(world.storage.named('v1')?.attached.size).toBe(0);
  });

  it('unpublishes from a removed node by the id that the plugin gave it', async () => {
    const world = await started();
    await world.volume('v1');
    await world.task('t1', 'n1', 'v1');
    await world.store.update((tx) => tx.remove('node', 'n1'));
    await world.endTask('t1', TaskState.ORPHANED);
    expect(world.statuses('v1')).toEqual([]);
    expect(world.storage.calls.at(-1)).toBe('controller-unpublish csi-n1 storage-v1');
  });

  it('retries to unpublish when the plugin answers NotFound, unless the node was removed', async () => {
    const world = await started();
    await world.volume('v1');
    await world.task('t1', 'n1', 'v1');
    world.storage.conduct = (operation) => (operation === 'controller-unpublish' ? 'not-found' : 'ok');
    await world.endTask('t1');
    await world.nodeUnpublished('v1', 'n1');
    expect(world.statuses('v1')).toEqual(['n1 PENDING_UNPUBLISH']);
    world.storage.conduct = () => 'ok';
    await world.clock.advance(10_000);
    expect(world.statuses('v1')).toEqual([]);
    expect(world.storage.named('v1')?.attached.size).toBe(0);
    await world.task('t2', 'n1', 'v1');
    world.storage.conduct = (operation) => (operation === 'controller-unpublish' ? 'not-found' : 'ok');
    await world.store.update((tx) => tx.remove('node', 'n1'));
    await world.endTask('t2', TaskState.ORPHANED);
    await world.clock.advance(10_000);
    expect(world.statuses('v1')).toEqual([]);
  });

  it('unpublishes from all nodes when a new leader does not know the id of a removed node', async () => {
    const world = await started();
    await world.volume('v1');
    await world.task('t1', 'n1', 'v1');
    await world.stop();
    await world.store.update((tx) => tx.remove('node', 'n1'));
    await world.endTask('t1', TaskState.ORPHANED);
    await world.start();
    expect(world.statuses('v1')).toEqual([]);
    expect(world.storage.named('v1')?.attached.size).toBe(0);
  });

  it('unpublishes from two removed nodes whose ids a new leader does not know', async () => {
    const world = await started();
    await world.volume('v1', shared(Sharing.ALL));
    await world.task('t1', 'n1', 'v1');
    await world.task('t2', 'n2', 'v1');
    await world.stop();
    for (const id of ['n1', 'n2']) await world.store.update((tx) => tx.remove('node', id));
    for (const id of ['t1', 't2']) await world.endTask(id, TaskState.ORPHANED);
    await world.start();
    expect(world.statuses('v1')).toEqual([]);
    expect(world.storage.named('v1')?.attached.size).toBe(0);
  });

  it('never unpublishes from all nodes while it publishes to one', async () => {
    const world = await started();
    await world.volume('v1', shared(Sharing.ALL));
    await world.task('t1', 'n1', 'v1');
    await world.stop();
    await world.store.update((tx) => tx.remove('node', 'n1'));
    await world.endTask('t1', TaskState.ORPHANED);
    await world.task('t2', 'n2', 'v1');
    await world.start();
    expect(world.statuses('v1')).toEqual(['n1 PENDING_UNPUBLISH', 'n2 PUBLISHED']);
    expect([...(world.storage.named('v1')?.attached ?? [])]).toContain('csi-n2');
    await world.endTask('t2');
    await world.nodeUnpublished('v1', 'n2');
    await world.clock.advance(10_000);
    expect(world.statuses('v1')).toEqual([]);
    expect(world.storage.named('v1')?.attached.size).toBe(0);
  });

  it('waits until the plugin on the node has reported its node id', async () => {
    const world = await started();
    await world.volume('v1');
    await world.node('n3', '');
    await world.task('t1', 'n3', 'v1');
    expect(world.get('v1')?.publishStatus[0]?.message).toContain('has not reported its id for node n3');
    await world.store.update((tx) => {
      const node = tx.get('node', 'n3');
      const description = node?.description;
      if (node === undefined || description === undefined) return;
      const csiInfo = description.csiInfo.map((info) => ({ ...info, nodeId: 'late' }));
      tx.update('node', { ...node, description: { ...description, csiInfo } });
    });
    await world.clock.settle();
    expect(world.statuses('v1')).toEqual(['n3 PUBLISHED']);
  });

  it('marks a volume as published when the plugin cannot publish', async () => {
    const world = await started({ capabilities: { publish: false } });
    await world.volume('v1');
    await world.task('t1', 'n1', 'v1');
    expect(world.statuses('v1')).toEqual(['n1 PUBLISHED']);
    expect(world.storage.calls).toEqual(['create manager v1']);
  });

  it('publishes block volumes as blocks and read-only volumes as read-only', async () => {
    const world = await started();
    const accessMode = {
      scope: Scope.MULTI_NODE,
      sharing: Sharing.READ_ONLY,
      accessType: { case: 'block', value: {} },
    };
    await world.volume('v1', { accessMode } as Parameters<World['volume']>[1]);
    await world.task('t1', 'n1', 'v1');
    expect(world.storage.requests.at(-1)).toMatchObject({
      readonly: true,
      volumeContext: { made: 'here' },
      volumeCapability: { accessType: { case: 'block' } },
    });
  });

  it('does not retry earlier because of its own status updates', async () => {
    const world = await started();
    await world.volume('v1');
    world.storage.conduct = () => 'fail';
    await world.task('t1', 'n1', 'v1');
    await world.clock.advance(10_000);
    const attempts = world.storage.calls.filter((call) => call.startsWith('controller-publish')).length;
    // Two attempts at once, because the status was written, then after 100, 200, 400 … ms.
    expect(attempts).toBe(8);
  });
});

describe('a volume that is to be deleted', () => {
  it('goes when the plugin has deleted it', async () => {
    const world = await started();
    await world.volume('v1');
    world.storage.conduct = () => 'fail';
    await world.change('v1', (volume) => ({ ...volume, pendingDelete: true }));
    expect(world.get('v1')?.pendingDelete).toBe(true);
    world.storage.conduct = () => 'ok';
    await world.clock.advance(1000);
    expect(world.get('v1')).toBeUndefined();
    expect(world.storage.volumes.size).toBe(0);
  });

  it('stays while a node has it', async () => {
    const world = await started();
    await world.volume('v1');
    await world.task('t1', 'n1', 'v1');
    await world.change('v1', (volume) => ({ ...volume, pendingDelete: true }));
    expect(world.storage.volumes.size).toBe(1);
    await world.endTask('t1');
    await world.nodeUnpublished('v1', 'n1');
    expect(world.get('v1')).toBeUndefined();
  });

  it('is created first when its creation was in progress', async () => {
    const world = await started();
    world.storage.conduct = () => 'hang-after';
    await world.volume('v1');
    await world.change('v1', (volume) => ({ ...volume, pendingDelete: true }));
    world.storage.conduct = () => 'ok';
    await world.clock.advance(20_000);
    expect(world.get('v1')).toBeUndefined();
    expect(world.storage.volumes.size).toBe(0);
  });
});

describe('a new leader', () => {
  it('resumes the work of the former leader from the store', async () => {
    const world = await started();
    await world.volume('v1');
    world.storage.conduct = () => 'hang-after';
    await world.task('t1', 'n1', 'v1');
    await world.volume('v2');
    await world.stop();
    world.storage.conduct = () => 'ok';
    await world.start();
    expect(world.statuses('v1')).toEqual(['n1 PUBLISHED']);
    expect(world.get('v2')?.volumeInfo?.volumeId).toBe('storage-v2');
    expect([...world.storage.volumes.keys()]).toEqual(['storage-v1', 'storage-v2']);
  });
});
