import { create } from '@bufbuild/protobuf';
import { beforeEach, describe, expect, test } from 'vitest';

import {
  NodeStatus_State,
  NodeTLSInfoSchema,
  RootCASchema,
  RootRotationSchema,
  type Node,
  type RootCA,
} from '../../../api/index.js';
import { createRootCa, rootIssuer } from '../../../ca/index.js';
import { pemText } from '../../../ca/pem.js';
import { SIM_CRYPTO } from '../../../sim/crypto.js';
import { SeededRandom } from '../../../sim/index.js';
import { TestWorld, workerNode } from '../world.test-helper.js';

let world: TestWorld;
let next: Uint8Array;

beforeEach(async () => {
  world = new TestWorld();
  await world.putCluster();
  const { root } = await createRootCa({ crypto: SIM_CRYPTO, random: new SeededRandom(1) }, world.clock.nowMs());
  next = root.bundle;
  await changeRoot((rootCa) => ({ ...rootCa, caCert: new TextEncoder().encode('ROOT PEM\n') }));
  await world.put('node', workerNode('node1', 'alpha'));
  await world.put('node', {
    ...workerNode('node2', 'beta'),
    status: { ...workerNode('', '').status!, state: NodeStatus_State.DOWN },
  });
});

const rotating = (rootCa: RootCA): RootCA => ({
  ...rootCa,
  rootRotation: create(RootRotationSchema, { caCert: next }),
});

async function changeRoot(change: (rootCa: RootCA) => RootCA): Promise<void> {
  await world.store.update((tx) => {
    const [cluster] = tx.find('cluster', { kind: 'all' });
    if (cluster?.rootCa === undefined) throw new Error('no cluster');
    tx.update('cluster', { ...cluster, rootCa: change(cluster.rootCa) });
  });
}

/** Makes the node report a certificate from the new root. */
async function hasRotated(node: Node): Promise<void> {
  const { subject, publicKey } = rootIssuer(next);
  const tlsInfo = create(NodeTLSInfoSchema, { certIssuerSubject: subject, certIssuerPublicKey: publicKey });
  await world.put('node', { ...node, description: { ...node.description!, tlsInfo } });
}

describe('the root CA', () => {
  test('is shown', async () => {
    expect(await world.run('cluster ca')).toEqual({ code: 0, out: 'ROOT PEM\n', err: '' });
    expect(JSON.parse((await world.run('cluster ca --json')).out)).toEqual({
      root: 'ROOT PEM\n',
      rotating: false,
      waitsFor: [],
    });
  });

  test('is shown with the nodes that a rotation waits for', async () => {
    await changeRoot(rotating);
    await hasRotated(workerNode('node3', 'gamma'));
    const { err } = await world.run('cluster ca');
    expect(err).toBe(
      'Root rotation: waiting for 2 nodes: alpha, beta (down). Nodes that are down hold it up until they return or are removed.\n',
    );
    expect(JSON.parse((await world.run('cluster ca --json')).out)).toMatchObject({
      rotating: true,
      waitsFor: ['node1', 'node2'],
    });
  });

  test('is replaced by a new one, and the command waits until the rotation ends', async () => {
    world.desiredRootCa = rotating;
    const running = world.runInTime('cluster ca --rotate --cert-expiry 48h');
    await world.clock.advance(2_000);
    await changeRoot((rootCa) =>
      create(RootCASchema, { joinTokens: rootCa.joinTokens!, caCert: new TextEncoder().encode('NEW PEM\n') }),
    );
    expect(await running).toMatchObject({
      code: 0,
      out: 'NEW PEM\n',
      err: expect.stringContaining('waiting for 2 nodes'),
    });
    expect(world.desiredRoots).toMatchObject([{ forceRotate: 1n, nodeCertExpiry: { seconds: 172_800n } }]);
  });

  test('is replaced by a given one, with its key or an external CA', async () => {
    const [certificate, key] = [pemText('CERTIFICATE', new Uint8Array(9)), pemText('PRIVATE KEY', new Uint8Array(9))];
    world.terminal.files.set('/cert', `\uFEFF${certificate}`).set('/key', key);
    await world.run('cluster ca --rotate --ca-cert /cert --ca-key /key -d');
    await world.run([
      'cluster',
      'ca',
      '--rotate',
      '--ca-cert',
      '/cert',
      '--external-ca',
      'protocol=cfssl,url=https://a',
      '-d',
    ]);
    const bytes = (text: string) => new TextEncoder().encode(text);
    expect(world.desiredRoots).toMatchObject([
      { forceRotate: 0n, signingCaCert: bytes(certificate), signingCaKey: bytes(key), externalCas: [] },
      { signingCaCert: bytes(certificate), externalCas: [{ url: 'https://a', caCert: bytes(certificate) }] },
    ]);
  });

  test.each([
    ['--ca-key /key --rotate', '--ca-key needs --ca-cert'],
    ['--ca-cert /cert --rotate', '--ca-cert needs --ca-key, --external-ca or both'],
    ['--external-ca protocol=cfssl,url=https://a --rotate', '--external-ca needs --ca-cert'],
    ['--ca-cert /cert', 'need --rotate'],
    ['--rotate --cert-expiry soon', '--cert-expiry'],
    ['--rotate --ca-cert /none --ca-key /none', 'cannot read /none'],
  ])('is refused with %s', async (flags, message) => {
    const { code, err } = await world.run(`cluster ca ${flags}`);
    expect(code).toBe(2);
    expect(err).toContain(message);
    expect(world.desiredRoots).toEqual([]);
  });
});
