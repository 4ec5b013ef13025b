import { describe, expect, it } from 'vitest';

import { IssuanceStatus_State } from '../api/index.js';
import { Code } from '../base/index.js';
import { certificateInAnswer } from './cfssl.js';
import { issueLocally } from './cluster-root.js';
import { ExternalCa } from './external-ca.js';
import { createCsr } from './node-csr.js';
import { localSigner } from './signing.js';
import { bytes, externalCas, FakeLog, MANAGER, newRoot, testCa, testWorld, WORKER } from './world.test-helper.js';
import { generateKey } from './keys.js';

const { signal } = new AbortController();

async function worldOfServices() {
  const world = testWorld();
  const [present, other] = [await newRoot(world), await newRoot(world)];
  const services = externalCas(world);
  const identity = await issueLocally(present.root, MANAGER, { ...world.deps, nowMs: world.clock.nowMs() });
  const deps = { ...services.external(present.root, identity), crypto: world.crypto, log: new FakeLog() };
  const csr = bytes(await createCsr(world.crypto, await generateKey(world.crypto)));
  const sign = (urls: readonly string[]): Promise<string> =>
    new ExternalCa({ urls, rootsPem: present.root.bundlePem, root: present.root }, deps).sign(
      { csr, subject: WORKER, validityMs: 3_600_000, nowMs: world.clock.nowMs() },
      signal,
    );
  return { ...world, present, other, services, sign, csr };
}

const answering = (status: number, body: unknown) => ({
  answer: () => ({ status, body: typeof body === 'string' ? body : JSON.stringify(body) }),
});

describe('an external CA', () => {
  it('receives a request for a node certificate in the CFSSL format', async () => {
    const { services, sign, present, csr, clock } = await worldOfServices();
    const pem = await sign([services.add(present)]);
    await expect(present.root.verify(pem, clock.nowMs())).resolves.toBeDefined();
    expect(services.requests).toEqual([
      {
        hosts: ['swarm-worker', 'w1'],
        certificate_request: new TextDecoder().decode(csr),
        subject: { CN: 'w1', names: [{ O: 'c1', OU: 'swarm-worker' }], SerialNumber: '' },
        profile: '',
        crl_override: '',
        label: '',
      },
    ]);
  });

  it('is followed by the next one when it fails, and the last error is reported', async () => {
    const { services, sign, present, other } = await worldOfServices();
    const [down, foreign, good] = [
      services.add(present, answering(503, 'busy')),
      services.add(other),
      services.add(present),
    ];
    await sign([down, foreign, good]);
    expect(services.requests).toHaveLength(2);
    await expect(sign([foreign, down])).rejects.toMatchObject({
      code: Code.UNAVAILABLE,
      message: 'unexpected status code in CSR response: 503 - busy',
    });
    await expect(sign([])).rejects.toMatchObject({ code: Code.FAILED_PRECONDITION, message: 'no external CA URLs' });
  });

  it('is not trusted when its certificate is for another node, key or root', async () => {
    const { services, sign, present, other, clock, crypto, deps } = await worldOfServices();
    const nowMs = clock.nowMs();
    const someKey = bytes(await createCsr(crypto, await generateKey(crypto)));
    const options = { validityMs: 3_600_000, nowMs };
    const otherKey = await localSigner(present.root, deps).sign({ csr: someKey, subject: WORKER, ...options });
    const foreign = (await issueLocally(other.root, WORKER, { ...deps, nowMs })).pair.certificatePem;
    for (const certificate of [otherKey, foreign, present.root.bundlePem, 'nonsense', '']) {
      const url = services.add(present, answering(200, { success: true, result: { certificate } }));
      await expect(sign([url])).rejects.toMatchObject({ code: Code.UNAVAILABLE });
    }
  });
});

describe('an answer of a signing service', () => {
  const parse = (status: number, body: unknown): string =>
    certificateInAnswer(status, bytes(typeof body === 'string' ? body : JSON.stringify(body)));

  it('holds the certificate', () => {
    expect(parse(200, { success: true, result: { certificate: 'pem' }, errors: [], messages: [] })).toBe('pem');
  });

  it.each([
    ['is another status', 404, 'not here', 'unexpected status code in CSR response: 404 - not here'],
    ['is no JSON', 200, '<html>', /^unable to parse JSON response: /],
  ])('that %s is a temporary failure', (_, status, body, message) => {
    expect(() => parse(status, body)).toThrow(
      expect.objectContaining({
        code: Code.UNAVAILABLE,
        message: typeof message === 'string' ? message : expect.stringMatching(message),
      }),
    );
  });

  it.each([
    [400, 5200, Code.INVALID_ARGUMENT],
    [400, 1300, Code.INVALID_ARGUMENT],
    [400, 400, Code.INVALID_ARGUMENT],
    [403, 0, Code.INVALID_ARGUMENT],
    [400, 2001, Code.UNAVAILABLE],
    [400, 6000, Code.UNAVAILABLE],
    [429, 0, Code.UNAVAILABLE],
    [500, 0, Code.UNAVAILABLE],
  ])('with status %i and error %i is a temporary or a final failure', (status, code, expected) => {
    const body = { success: false, result: null, errors: [{ code, message: 'no' }], messages: [] };
    expect(() => parse(status, body)).toThrow(expect.objectContaining({ code: expected }));
  });

  it.each<readonly [string, unknown, string]>([
    [
      'refuses with reasons',
      {
        success: false,
        errors: [
          { code: 9, message: 'policy' },
          { code: 1, message: 'x' },
        ],
      },
      'response errors: [{9 policy} {1 x}]',
    ],
    ['refuses without a reason', { success: false }, 'certificate signing request failed'],
    ['has no result', { success: true, result: null }, 'certificate signing request failed'],
    ['is null', 'null', 'certificate signing request failed'],
    [
      'has a result of another type',
      { success: true, result: 5 },
      'invalid result certificate field type: it must be a string',
    ],
    ['has reasons of other types', { success: false, errors: [null, 5] }, 'response errors: [{0 } {0 }]'],
  ])('that %s is a final failure', (_, body, message) => {
    expect(() => parse(200, body)).toThrow(expect.objectContaining({ code: Code.INVALID_ARGUMENT, message }));
  });
});

describe('a cluster with an external CA', () => {
  it('uses it, retries while it is down, and signs with its own key once none is configured', async () => {
    const world = await testCa({ external: true });
    await world.start();
    const down = { value: true };
    const url = world.services.add(
      { root: world.root, keyPem: world.rootKey },
      { answer: () => (down.value ? { status: 503, body: '' } : undefined) },
    );
    await world.updateCluster((cluster) => ({ ...cluster, spec: world.specWith([{ url }]) }));
    const { nodeCa } = world.as(undefined);
    const { nodeId } = await nodeCa.issueNodeCertificate(
      { csr: await world.csr(), token: world.tokens.worker },
      { signal },
    );
    await world.clock.settle();
    expect(world.node(nodeId)?.certificate?.status?.state).toBe(IssuanceStatus_State.PENDING);
    down.value = false;
    world.clock.jump(-3_600_000);
    await world.clock.advance(10_000);
    expect(world.node(nodeId)?.certificate?.status?.state).toBe(IssuanceStatus_State.ISSUED);
    const asked = world.services.requests.length;
    await world.updateCluster((cluster) => ({ ...cluster, spec: world.specWith([]) }));
    await nodeCa.issueNodeCertificate({ csr: await world.csr(), token: world.tokens.worker }, { signal });
    await world.clock.settle();
    expect(world.services.requests).toHaveLength(asked);
    await world.stop();
  });

  it('makes a request FAILED when the service refuses it', async () => {
    const world = await testCa({ external: true });
    await world.start();
    const url = world.services.add(
      { root: world.root, keyPem: world.rootKey },
      answering(200, { success: false, errors: [{ code: 1, message: 'no' }] }),
    );
    await world.updateCluster((cluster) => ({ ...cluster, spec: world.specWith([{ url }]) }));
    const { nodeCa } = world.as(undefined);
    const { nodeId } = await nodeCa.issueNodeCertificate(
      { csr: await world.csr(), token: world.tokens.worker },
      { signal },
    );
    const { status } = await nodeCa.nodeCertificateStatus({ nodeId }, { signal });
    expect(status).toMatchObject({ state: IssuanceStatus_State.FAILED, err: 'response errors: [{1 no}]' });
    await world.stop();
  });

  it('fails only the refused node, and signs for all others at once', async () => {
    const world = await testCa({ external: true });
    await world.start();
    const refused = { node: '' };
    const policy = { success: false, result: null, errors: [{ code: 5200, message: 'unknown policy' }], messages: [] };
    const url = world.services.add(
      { root: world.root, keyPem: world.rootKey },
      {
        answer: ({ hosts }) => {
          const [, nodeId = ''] = hosts as readonly string[];
          refused.node ||= nodeId;
          return refused.node === nodeId ? { status: 400, body: JSON.stringify(policy) } : undefined;
        },
      },
    );
    await world.updateCluster((cluster) => ({ ...cluster, spec: world.specWith([{ url }]) }));
    const { nodeCa } = world.as(undefined);
    const states = new Map<string, IssuanceStatus_State | undefined>();
    for (let i = 0; i < 50; i++) {
      const request = { csr: await world.csr(), token: world.tokens.worker };
      states.set((await nodeCa.issueNodeCertificate(request, { signal })).nodeId, undefined);
    }
    await world.clock.settle();
    for (const nodeId of states.keys()) states.set(nodeId, world.node(nodeId)?.certificate?.status?.state);
    const issued = [...states.values()].filter((state) => state === IssuanceStatus_State.ISSUED);
    expect([issued.length, states.get(refused.node)]).toEqual([49, IssuanceStatus_State.FAILED]);
    expect(world.node(refused.node)?.certificate?.status?.err).toBe('response errors: [{5200 unknown policy}]');
    await world.stop();
  });

  it('sends few requests while the external CA is down', async () => {
    const world = await testCa({ external: true });
    await world.start();
    const url = world.services.add({ root: world.root, keyPem: world.rootKey }, answering(503, ''));
    await world.updateCluster((cluster) => ({ ...cluster, spec: world.specWith([{ url }]) }));
    const { nodeCa } = world.as(undefined);
    for (let i = 0; i < 40; i++) {
      await nodeCa.issueNodeCertificate({ csr: await world.csr(), token: world.tokens.worker }, { signal });
    }
    await world.clock.settle();
    const asked = world.services.requests.length;
    await world.clock.advance(10_000);
    expect(world.services.requests.length - asked).toBeLessThanOrEqual(8);
    await world.stop();
  });
});
