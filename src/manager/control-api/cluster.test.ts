import { create } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import {
  durationFromMs,
  JoinTokensSchema,
  timestampFromMs,
  type Cluster,
  type ClusterSpecSchema,
  type KeyRotation,
} from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import type { ControlContext } from './deps.js';
import {
  CALL,
  NOW_MS,
  bytes,
  cluster,
  failure,
  fixture,
  testSecurity,
  type Fixture,
  type Init,
} from './fixture.test-helper.js';

type SpecInit = Init<typeof ClusterSpecSchema>;

const named = { annotations: { name: 'default' } };
const locked = { ...named, encryptionConfig: { autoLockManagers: true } };

async function withCluster(
  fields: Parameters<typeof cluster>[0] = {},
  desiredRootCa?: ControlContext['security']['desiredRootCa'],
): Promise<Fixture> {
  const f = fixture(desiredRootCa === undefined ? {} : { security: { ...testSecurity(), desiredRootCa } });
  await f.put('cluster', cluster(fields));
  return f;
}

function update(f: Fixture, spec: SpecInit, rotation?: Partial<Omit<KeyRotation, '$typeName'>>) {
  const clusterVersion = f.get('cluster', 'c1')!.meta!.version!;
  return f.control.updateCluster(
    { clusterId: 'c1', clusterVersion, spec, ...(rotation === undefined ? {} : { rotation }) },
    CALL,
  );
}

const stored = (f: Fixture): Cluster => f.get('cluster', 'c1')!;

describe('cluster settings', () => {
  it.each<readonly [string, SpecInit, string]>([
    [
      'certificates valid for less than an hour',
      { ...named, caConfig: { nodeCertExpiry: durationFromMs(3_599_999) } },
      'minimum certificate expiry time is: 1h0m0s',
    ],
    [
      'an acceptance secret that is not hashed with bcrypt',
      { ...named, acceptancePolicy: { policies: [{ secret: { alg: 'md5' } }] } },
      'hashing algorithm is not supported: md5',
    ],
    [
      'a negative heartbeat period',
      { ...named, dispatcher: { heartbeatPeriod: durationFromMs(-1) } },
      'heartbeat time period cannot be a negative duration',
    ],
    [
      'a protocol that no external CA speaks',
      { ...named, caConfig: { externalCas: [{ protocol: 1 as never }] } },
      'ca_config.external_cas[0].protocol: 1 is unknown; allowed are 0 (CFSSL)',
    ],
    ['another name', { annotations: { name: 'other' } }, 'modification of cluster name is not allowed'],
    ['no name', {}, 'modification of cluster name is not allowed'],
  ])('with %s are refused, and nothing changes', async (_, spec, message) => {
    const f = await withCluster();
    const before = f.store.save();
    expect(await failure(update(f, spec, { workerJoinToken: true }))).toEqual({
      code: Code.INVALID_ARGUMENT,
      message,
    });
    expect(f.store.save()).toEqual(before);
  });

  it('are replaced as a whole', async () => {
    const f = await withCluster();
    const spec = {
      ...named,
      caConfig: { nodeCertExpiry: durationFromMs(3_600_000) },
      acceptancePolicy: { policies: [{ secret: { alg: 'BCrypt' } }] },
      dispatcher: { heartbeatPeriod: durationFromMs(0) },
      orchestration: { taskHistoryRetentionLimit: 9n },
    };
    const { cluster: reply } = await update(f, spec);
    expect(stored(f).spec).toMatchObject(spec);
    expect(reply?.spec).toMatchObject(spec);
    expect(reply?.meta).toEqual(stored(f).meta);
    await update(f, named);
    expect(stored(f).spec?.orchestration).toBeUndefined();
  });

  it('need id, version and spec, and a version that is the current one', async () => {
    const f = await withCluster();
    const clusterVersion = stored(f).meta!.version!;
    const invalid = {
      code: Code.INVALID_ARGUMENT,
      message: 'invalid argument: cluster_id, cluster_version must be given',
    };
    const { updateCluster } = f.control;
    expect(await failure(updateCluster({ clusterVersion, spec: named }, CALL))).toEqual(invalid);
    expect(await failure(updateCluster({ clusterId: 'c1', spec: named }, CALL))).toEqual(invalid);
    expect(await failure(updateCluster({ clusterId: 'c1', clusterVersion }, CALL))).toEqual({
      ...invalid,
      message: 'invalid argument: spec must be given',
    });
    expect(await failure(updateCluster({ clusterId: 'c2', clusterVersion, spec: named }, CALL))).toEqual({
      code: Code.NOT_FOUND,
      message: 'cluster c2 not found',
    });
    await update(f, named);
    const stale = updateCluster(
      { clusterId: 'c1', clusterVersion, spec: named, rotation: { workerJoinToken: true } },
      CALL,
    );
    expect(await failure(stale)).toEqual({ code: Code.UNKNOWN, message: 'update out of sequence' });
    expect(stored(f).rootCa?.joinTokens?.worker).toBe('w');
  });

  it('drop refused certificates that expired long ago', async () => {
    const f = await withCluster({
      blacklistedCertificates: { old: { expiry: timestampFromMs(NOW_MS - 8 * 86_400_000) }, kept: {} },
    });
    await update(f, named);
    expect(Object.keys(stored(f).blacklistedCertificates)).toEqual(['kept']);
  });
});

describe('the root CA', () => {
  it('is changed in one transaction with new join tokens', async () => {
    const seen: unknown[] = [];
    const f = await withCluster({}, async (config, rootCa) => {
      seen.push([config?.forceRotate, rootCa.joinTokens?.worker]);
      return { ...rootCa, lastForcedRotation: 4n };
    });
    await update(f, { ...named, caConfig: { forceRotate: 4n } }, { workerJoinToken: true });
    expect(seen).toEqual([[4n, 'w']]);
    expect(stored(f).rootCa).toMatchObject({
      lastForcedRotation: 4n,
      joinTokens: { worker: 'token-c1-1', manager: 'm' },
    });
  });

  it('that is refused changes nothing', async () => {
    const f = await withCluster({}, async () => {
      throw new SwarmError(Code.INVALID_ARGUMENT, 'CA certificate expires too soon');
    });
    const before = f.store.save();
    expect(await failure(update(f, named, { workerJoinToken: true }))).toEqual({
      code: Code.INVALID_ARGUMENT,
      message: 'CA certificate expires too soon',
    });
    expect(f.store.save()).toEqual(before);
  });

  it('that changes during every attempt makes the update fail with Aborted', async () => {
    let changes = 1;
    const f: Fixture = await withCluster({}, async (_config, rootCa) => {
      if (changes-- <= 0) return rootCa;
      await f.store.update((tx) => {
        const present = tx.get('cluster', 'c1')!;
        const rootCa = {
          ...present.rootCa!,
          joinTokens: create(JoinTokensSchema, { worker: `w${changes}`, manager: 'm' }),
        };
        tx.update('cluster', { ...present, rootCa });
      });
      return rootCa;
    });
    expect(await failure(update(f, named))).toEqual({ code: Code.UNKNOWN, message: 'update out of sequence' });
    expect(stored(f).rootCa?.joinTokens?.worker).toBe('w0');
    changes = 100;
    expect(await failure(update(f, named))).toMatchObject({ code: Code.ABORTED });
  });
});

describe('join tokens', () => {
  it.each<readonly [string, { workerJoinToken?: boolean; managerJoinToken?: boolean }, readonly [string, string]]>([
    ['none', {}, ['w', 'm']],
    ['the worker token', { workerJoinToken: true }, ['token-c1-1', 'm']],
    ['the manager token', { managerJoinToken: true }, ['w', 'token-c1-1']],
    ['both', { workerJoinToken: true, managerJoinToken: true }, ['token-c1-1', 'token-c1-2']],
  ])('are replaced on request: %s', async (_, rotation, [worker, manager]) => {
    const f = await withCluster();
    const { cluster: reply } = await update(f, named, rotation);
    expect(reply?.rootCa?.joinTokens).toMatchObject({ worker, manager });
    expect(stored(f).rootCa?.joinTokens).toMatchObject({ worker, manager });
    expect(stored(f).rootCa?.caKey).toEqual(bytes('root key'));
  });
});

describe('unlock keys', () => {
  const keys = (f: Fixture) =>
    stored(f).unlockKeys.map(({ subsystem, key }) => `${subsystem} ${new TextDecoder().decode(key)}`);

  it('exist only with autolock, and change only on request', async () => {
    const f = await withCluster({ unlockKeys: [{ subsystem: 'other', key: bytes('x') }] });
    await update(f, named, { managerUnlockKey: true });
    expect(keys(f)).toEqual(['other x']);
    await update(f, locked, { managerUnlockKey: true });
    expect(keys(f)).toEqual(['other x', 'swarm-manager unlock-1']);
    await update(f, locked);
    expect(keys(f)).toEqual(['other x', 'swarm-manager unlock-1']);
    await update(f, locked, { managerUnlockKey: true });
    expect(keys(f)).toEqual(['other x', 'swarm-manager unlock-2']);
    await update(f, named);
    expect(keys(f)).toEqual(['other x']);
  });
});

describe('what is shown of the cluster', () => {
  const secret = bytes('SECRET');

  async function full(): Promise<Fixture> {
    return withCluster({
      spec: {
        ...named,
        caConfig: { signingCaCert: secret, signingCaKey: secret, nodeCertExpiry: durationFromMs(7_200_000) },
      },
      rootCa: {
        caKey: secret,
        caCert: bytes('certificate'),
        joinTokens: { worker: 'w', manager: 'm' },
        rootRotation: { caKey: secret, caCert: bytes('next') },
      },
      networkBootstrapKeys: [{ key: secret }],
      encryptionKeyLamportClock: 7n,
      unlockKeys: [{ key: secret }],
      fips: true,
      blacklistedCertificates: { gone: {} },
    });
  }

  it('holds no key, in any reply', async () => {
    const f = await full();
    const replies = [
      (await f.control.getCluster({ clusterId: 'c1' }, CALL)).cluster!,
      (await f.control.listClusters({}, CALL)).clusters[0]!,
    ];
    for (const reply of replies) {
      expect(reply.spec?.caConfig?.signingCaCert).toHaveLength(0);
      expect(reply.spec?.caConfig?.signingCaKey).toHaveLength(0);
      expect(reply.spec?.caConfig?.nodeCertExpiry?.seconds).toBe(7200n);
      expect(reply.rootCa?.caKey).toHaveLength(0);
      expect(reply.rootCa?.rootRotation?.caKey).toHaveLength(0);
      expect(reply.rootCa?.rootRotation?.caCert).toEqual(bytes('next'));
      expect(reply.rootCa?.joinTokens).toMatchObject({ worker: 'w', manager: 'm' });
      expect(reply.networkBootstrapKeys).toEqual([]);
      expect(reply.unlockKeys).toEqual([]);
      expect(reply.encryptionKeyLamportClock).toBe(0n);
      expect(reply.fips).toBe(false);
      expect(Object.keys(reply.blacklistedCertificates)).toEqual(['gone']);
    }
    expect(stored(f).rootCa?.caKey).toEqual(secret);
  });

  it('holds no key after an update that brought one', async () => {
    const f = await withCluster();
    const { cluster: reply } = await update(f, locked, { managerUnlockKey: true });
    expect(reply?.unlockKeys).toEqual([]);
    expect(reply?.rootCa?.caKey).toHaveLength(0);
  });

  it('has default addresses where none are set', async () => {
    const shown = async (fields: Parameters<typeof cluster>[0]) => {
      const { control } = await withCluster(fields);
      const { cluster: reply } = await control.getCluster({ clusterId: 'c1' }, CALL);
      return [reply?.defaultAddressPool, reply?.subnetSize, reply?.VXLANUDPPort];
    };
    expect(await shown({})).toEqual([['10.0.0.0/8'], 24, 4789]);
    expect(await shown({ defaultAddressPool: ['10.1.0.0/16'], subnetSize: 26, VXLANUDPPort: 7777 })).toEqual([
      ['10.1.0.0/16'],
      26,
      7777,
    ]);
  });

  it('has no root rotation when none is in progress, because clients wait for its end', async () => {
    const f = await withCluster({ spec: { annotations: { name: 'default' } } });
    const { cluster: shown } = await f.control.getCluster({ clusterId: 'c1' }, CALL);
    expect(shown?.rootCa?.rootRotation).toBeUndefined();
    expect(shown?.spec?.caConfig).toBeUndefined();
  });

  it('needs an id that exists', async () => {
    const { control } = fixture();
    expect(await failure(control.getCluster({}, CALL))).toEqual({
      code: Code.INVALID_ARGUMENT,
      message: 'invalid argument: cluster_id must be given',
    });
    expect(await failure(control.getCluster({ clusterId: 'x' }, CALL))).toEqual({
      code: Code.NOT_FOUND,
      message: 'cluster x not found',
    });
  });
});
