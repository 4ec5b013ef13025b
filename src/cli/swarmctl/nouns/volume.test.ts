import { create } from '@bufbuild/protobuf';
import { beforeEach, describe, expect, test } from 'vitest';

import {
  SecretSchema,
  VolumePublishStatus_State,
  VolumeSchema,
  VolumeSpec_VolumeAvailability as Availability,
  type Volume,
} from '../../../api/index.js';
import { by } from '../../../store/index.js';
import { TestWorld, workerNode } from '../world.test-helper.js';

let world: TestWorld;

beforeEach(async () => {
  world = new TestWorld();
  await world.putCluster();
  await world.put('node', workerNode('node1', 'alpha'));
});

function stored(): Volume {
  const [volume] = world.store.view((tx) => tx.find('volume', by.all()));
  if (volume === undefined) throw new Error('no volume');
  return volume;
}

describe('volumes', () => {
  test('are created with every field of the spec', async () => {
    await world.put('secret', create(SecretSchema, { id: 's1', spec: { annotations: { name: 'pw' } } }));
    const { code, err } = await world.run(
      'volume create data -d csi -o tier=fast --label a=b --group g --fs-type ext4 --mount-flag noatime --scope multi ' +
        '--sharing onewriter --availability pause --required-bytes 1g --limit-bytes 2g --secret password=pw ' +
        '--topology-required zone=a,rack=1 --topology-preferred zone=b',
    );
    expect({ code, err }).toEqual({ code: 0, err: '' });
    expect(stored().spec).toMatchObject({
      annotations: { name: 'data', labels: { a: 'b' } },
      group: 'g',
      driver: { name: 'csi', options: { tier: 'fast' } },
      accessMode: {
        scope: 1,
        sharing: 2,
        accessType: { case: 'mount', value: { fsType: 'ext4', mountFlags: ['noatime'] } },
      },
      availability: Availability.PAUSE,
      capacityRange: { requiredBytes: 1n << 30n, limitBytes: 2n << 30n },
      secrets: [{ key: 'password', secret: 's1' }],
      AccessibilityRequirements: {
        requisite: [{ segments: { zone: 'a', rack: '1' } }],
        preferred: [{ segments: { zone: 'b' } }],
      },
    });
    const page = (await world.run('volume inspect data')).out;
    expect(page).toMatch(/State +: creating/);
    expect(page).toMatch(/Required +: zone=a, rack=1/);
    expect(page).toMatch(/Capacity asked for +: at least 1 GiB, at most 2 GiB/);
  });

  test.each([
    ['volume create data', '--driver must be given'],
    ['volume create data -d csi --type tape', '--type'],
    ['volume create data -d csi --type block --fs-type ext4', 'only valid with --type mount'],
    ['volume create data -d csi --scope all', '--scope'],
    ['volume create data -d csi --sharing some', '--sharing'],
    ['volume create data -d csi --availability off', '--availability'],
    ['volume create data -d csi --required-bytes much', '--required-bytes'],
    ['volume create data -d csi --topology-required zone', '--topology-required'],
    ['volume create data -d csi --secret pw', '--secret'],
    ['volume create data -d csi --secret key=nope', 'secret nope not found'],
    ['volume update data', 'nothing to change'],
    ['volume rm nope', 'volume nope not found'],
  ])('refuse %s', async (line, text) => {
    const { code, err } = await world.run(line);
    expect(code).not.toBe(0);
    expect(err).toContain(text);
    expect(world.store.view((tx) => tx.count('volume'))).toBe(0);
  });

  test('are drained, paused, activated, labelled and removed', async () => {
    await world.run('volume create data -d csi --type block');
    for (const [command, availability] of [
      ['drain', Availability.DRAIN],
      ['pause', Availability.PAUSE],
      ['activate', Availability.ACTIVE],
      ['update --availability drain', Availability.DRAIN],
    ] as const) {
      expect(await world.run(`volume ${command} data`)).toEqual({ code: 0, out: 'data\n', err: '' });
      expect(stored().spec?.availability).toBe(availability);
    }
    await world.run('volume update data --add-label x=y');
    expect(stored().spec?.annotations?.labels).toEqual({ x: 'y' });
    expect((await world.run('volume drain data')).err).toBe('volume data: nothing to change\n');
    expect(await world.run('volume rm data')).toEqual({ code: 0, out: 'data\n', err: '' });
    expect(stored().pendingDelete).toBe(true);
    expect((await world.run('volume rm -f data')).code).toBe(0);
    expect(world.store.view((tx) => tx.count('volume'))).toBe(0);
  });

  test('are listed with the nodes that have them', async () => {
    await world.put(
      'volume',
      create(VolumeSchema, {
        id: 'v1',
        spec: { annotations: { name: 'data' }, group: 'g', driver: { name: 'csi' } },
        volumeInfo: { volumeId: 'x', capacityBytes: 1024n },
        publishStatus: [{ nodeId: 'node1', state: VolumePublishStatus_State.PENDING_PUBLISH, message: 'not yet' }],
      }),
    );
    expect((await world.run('volume ls')).out).toMatch(/v1 +data +g +csi +active +in use +alpha/);
    expect((await world.run('volume ls -q')).out).toBe('v1\n');
    expect((await world.run('volume inspect data')).out).toMatch(/alpha +: pending publish \(not yet\)/);
    expect((await world.run('volume rm data')).err).toContain('volume is still in use');
  });
});
