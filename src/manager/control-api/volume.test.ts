import { create } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import {
  SecretSchema,
  VolumeAccessMode_Scope as Scope,
  VolumeAccessMode_Sharing as Sharing,
  VolumeAccessModeSchema,
  VolumePublishStatus_State,
  VolumeSpec_VolumeAvailability as Availability,
  VolumeSpecSchema,
  type Volume,
} from '../../api/index.js';
import { Code } from '../../base/index.js';
import { CALL, failure, fixture, type Fixture, type Init } from './fixture.test-helper.js';

type SpecInit = Init<typeof VolumeSpecSchema>;

function spec(fields: SpecInit = {}) {
  return create(VolumeSpecSchema, {
    annotations: { name: 'data', labels: { a: '1' } },
    group: 'fast',
    driver: { name: 'csi', options: { tier: '1' } },
    accessMode: { scope: Scope.SINGLE_NODE, sharing: Sharing.NONE, accessType: { case: 'mount', value: {} } },
    capacityRange: { requiredBytes: 10n },
    AccessibilityRequirements: { requisite: [{ segments: { zone: 'a' } }] },
    ...fields,
  });
}

async function created(f: Fixture, fields: SpecInit = {}): Promise<Volume> {
  const { volume } = await f.control.createVolume({ spec: spec(fields) }, CALL);
  if (volume === undefined) throw new Error('no volume');
  return volume;
}

describe('creating a volume', () => {
  it('stores the spec, from which the CSI manager creates the volume', async () => {
    const f = fixture();
    const volume = await created(f);
    expect(f.get('volume', volume.id)?.spec).toEqual(spec());
    expect(volume.volumeInfo).toBeUndefined();
  });

  it.each([
    ['spec must not be nil', undefined],
    ['driver must be specified', { driver: undefined }],
    ['meta: name must be provided', { annotations: { name: '' } }],
    ['AccessMode must not be nil', { accessMode: undefined }],
    [
      'Volume AccessMode must specify either Mount or Block access type',
      { accessMode: create(VolumeAccessModeSchema, { scope: Scope.MULTI_NODE }) },
    ],
    [
      'access_mode.scope: 7 is unknown; allowed are 0 (SINGLE_NODE), 1 (MULTI_NODE)',
      { accessMode: { ...spec().accessMode, scope: 7 } },
    ],
    [
      'access_mode.sharing: 9 is unknown; allowed are 0 (NONE), 1 (READ_ONLY), 2 (ONE_WRITER), 3 (ALL)',
      { accessMode: { ...spec().accessMode, sharing: 9 } },
    ],
    ['availability: 5 is unknown; allowed are 0 (ACTIVE), 1 (PAUSE), 2 (DRAIN)', { availability: 5 }],
    ['capacity_range.required_bytes must not be negative', { capacityRange: { requiredBytes: -1n } }],
    ['capacity_range.limit_bytes must not be negative', { capacityRange: { limitBytes: -1n } }],
    [
      'capacity_range.limit_bytes must be at least required_bytes, or 0 for no limit',
      { capacityRange: { requiredBytes: 2n, limitBytes: 1n } },
    ],
    [
      'secrets not found: s1, s2',
      {
        secrets: [
          { key: 'a', secret: 's1' },
          { key: 'b', secret: 's2' },
        ],
      },
    ],
    ['secret not found: s1', { secrets: [{ key: 'a', secret: 's1' }] }],
  ])('refuses: %s', async (message, fields) => {
    const f = fixture();
    const request = fields === undefined ? {} : { spec: { ...spec(), ...fields } as never };
    expect(await failure(f.control.createVolume(request, CALL))).toEqual({ code: Code.INVALID_ARGUMENT, message });
    expect(f.store.view((tx) => tx.count('volume'))).toBe(0);
  });

  it('takes secrets that are there', async () => {
    const f = fixture();
    await f.put('secret', create(SecretSchema, { id: 's1', spec: { annotations: { name: 's' } } }));
    const volume = await created(f, { secrets: [{ key: 'password', secret: 's1' }] });
    expect(volume.spec?.secrets[0]?.secret).toBe('s1');
  });

  it('refuses a name that is taken, in whatever case', async () => {
    const f = fixture();
    await created(f);
    expect(await failure(created(f, { annotations: { name: 'DATA' } }))).toEqual({
      code: Code.UNKNOWN,
      message: 'name conflicts with an existing object',
    });
  });
});

describe('updating a volume', () => {
  const update = (f: Fixture, { id, meta }: Volume, fields: SpecInit) =>
    f.control.updateVolume(
      { volumeId: id, spec: spec(fields), ...(meta?.version === undefined ? {} : { volumeVersion: meta.version }) },
      CALL,
    );

  it('changes labels and availability', async () => {
    const f = fixture();
    const volume = await created(f);
    const fields = { annotations: { name: 'data', labels: { b: '2' } }, availability: Availability.DRAIN };
    const { volume: changed } = await update(f, volume, fields);
    expect(changed?.spec).toEqual(spec(fields));
    expect(f.get('volume', volume.id)?.spec).toEqual(spec(fields));
  });

  it.each([
    ['Name', { annotations: { name: 'other' } }],
    ['Group', { group: 'slow' }],
    ['AccessibilityRequirements', { AccessibilityRequirements: { requisite: [{ segments: { zone: 'b' } }] } }],
    ['AccessibilityRequirements', { AccessibilityRequirements: undefined }],
    ['Driver', { driver: { name: 'csi', options: { tier: '2' } } }],
    ['AccessMode', { accessMode: { ...spec().accessMode, sharing: Sharing.ALL } }],
    ['Secrets', { secrets: [{ key: 'a', secret: 'b' }] }],
    ['CapacityRange', { capacityRange: { requiredBytes: 11n } }],
  ])('refuses to change %s', async (field, fields) => {
    const f = fixture();
    const volume = await created(f);
    const message = `${field} cannot be updated`;
    expect(await failure(update(f, volume, fields as never))).toEqual({ code: Code.INVALID_ARGUMENT, message });
    expect(f.get('volume', volume.id)).toEqual(volume);
  });

  it('refuses an incomplete request, a stale version, and an unknown id or availability', async () => {
    const f = fixture();
    const volume = await created(f);
    const { id: volumeId } = volume;
    const volumeVersion = { index: 1n };
    const { control } = f;
    const newer = { ...spec(), availability: 9 } as never;
    expect((await failure(control.updateVolume({ volumeId, volumeVersion, spec: newer }, CALL)))?.message).toContain(
      'availability: 9 is unknown',
    );
    const incomplete = [
      [{ spec: spec(), volumeVersion }, 'VolumeID must not be empty'],
      [{ volumeId, volumeVersion }, 'Spec must not be empty'],
      [{ volumeId, spec: spec() }, 'VolumeVersion must not be empty'],
    ] as const;
    for (const [request, message] of incomplete) {
      expect(await failure(control.updateVolume(request, CALL))).toEqual({ code: Code.INVALID_ARGUMENT, message });
    }
    const stale = control.updateVolume({ volumeId, spec: spec(), volumeVersion: { index: 9n } }, CALL);
    expect((await failure(stale))?.code).toBe(Code.UNKNOWN);
    const gone = control.updateVolume({ volumeId: 'gone', spec: spec(), volumeVersion }, CALL);
    expect(await failure(gone)).toEqual({ code: Code.NOT_FOUND, message: 'volume gone not found' });
  });
});

describe('removing a volume', () => {
  it('marks it for the CSI manager to delete', async () => {
    const f = fixture();
    const { id } = await created(f);
    await f.control.removeVolume({ volumeId: id }, CALL);
    await f.control.removeVolume({ volumeId: id }, CALL);
    expect(f.get('volume', id)?.pendingDelete).toBe(true);
  });

  it('refuses one that is in use, unless forced, and one that is not there', async () => {
    const f = fixture();
    const volume = await created(f);
    const { id } = volume;
    const publishStatus = [
      {
        $typeName: 'docker.swarmkit.v1.VolumePublishStatus' as const,
        nodeId: 'n',
        state: VolumePublishStatus_State.PUBLISHED,
        publishContext: {},
        message: '',
      },
    ];
    await f.store.update((tx) => tx.update('volume', { ...volume, publishStatus }));
    const message = 'volume is still in use';
    expect(await failure(f.control.removeVolume({ volumeId: id }, CALL))).toEqual({
      code: Code.FAILED_PRECONDITION,
      message,
    });
    expect(f.get('volume', id)?.pendingDelete).toBe(false);
    await f.control.removeVolume({ volumeId: id, force: true }, CALL);
    expect(f.get('volume', id)).toBeUndefined();
    expect((await failure(f.control.removeVolume({ volumeId: id }, CALL)))?.code).toBe(Code.NOT_FOUND);
  });
});
