import fc from 'fast-check';
import { beforeAll, describe, expect, it } from 'vitest';

import { SwarmError } from '../base/index.js';
import { certificateInAnswer } from './cfssl.js';
import { isSignedBy, parseCertificates, peerIdentityOf } from './certificate.js';
import { issueLocally } from './cluster-root.js';
import { parseCsr } from './csr.js';
import { readElements, readSequence } from './der.js';
import { decryptKey, encryptKey } from './encrypted-key.js';
import { parseJoinToken } from './join-token.js';
import { generateKey, keyPem, kindOfPublicKey, parsePrivateKey } from './keys.js';
import { createCsr } from './node-csr.js';
import { normalizePem, parseOnePem, parsePem, pemText } from './pem.js';
import { parseUnlockKey } from './unlock-key.js';
import { bytes, MANAGER, newRoot, testWorld } from './world.test-helper.js';

const RUNS = { numRuns: 400 };

const world = testWorld();
const samples: Record<'leaf' | 'csr' | 'key' | 'encrypted' | 'spki', Uint8Array> = {
  leaf: new Uint8Array(),
  csr: new Uint8Array(),
  key: new Uint8Array(),
  encrypted: new Uint8Array(),
  spki: new Uint8Array(),
};

beforeAll(async () => {
  const nowMs = world.clock.nowMs();
  const { root } = await newRoot(world);
  const { pair } = await issueLocally(root, MANAGER, { ...world.deps, nowMs });
  const key = await generateKey(world.crypto);
  samples.leaf = parseOnePem(pair.certificatePem, 'x').der;
  samples.csr = parseOnePem(await createCsr(world.crypto, key), 'x').der;
  samples.key = parseOnePem(keyPem(key), 'x').der;
  samples.spki = key.spki;
  samples.encrypted = await encryptKey(world.deps, key.pkcs8, bytes('password'));
});

/** A decoder must return a value or throw a SwarmError, in time. Any other error would end the process. */
async function behaves(decode: () => unknown): Promise<void> {
  try {
    await decode();
  } catch (error) {
    expect(error).toBeInstanceOf(SwarmError);
  }
}

/** A valid input with some bytes changed, removed, duplicated or inserted. */
const mutated = (sample: () => Uint8Array): fc.Arbitrary<Uint8Array> =>
  fc
    .array(
      fc.record({ at: fc.nat(2000), value: fc.nat(255), kind: fc.constantFrom('set', 'cut', 'insert', 'double') }),
      { minLength: 1, maxLength: 6 },
    )
    .map((changes) => {
      let data = [...sample()];
      for (const { at, value, kind } of changes) {
        const index = at % (data.length + 1);
        if (kind === 'set' && index < data.length) data[index] = value;
        else if (kind === 'cut') data = data.slice(0, index);
        else if (kind === 'insert') data.splice(index, 0, value);
        else data = [...data.slice(0, index), ...data.slice(Math.max(0, index - 40))].slice(0, 4000);
      }
      return Uint8Array.from(data);
    });

const anyBytes = fc.uint8Array({ maxLength: 400 });
const inputs = (sample: () => Uint8Array): fc.Arbitrary<Uint8Array> =>
  fc.oneof({ weight: 3, arbitrary: mutated(sample) }, { weight: 1, arbitrary: anyBytes });
const check = (
  sample: () => Uint8Array,
  decode: (data: Uint8Array) => unknown,
  runs: fc.Parameters<[Uint8Array]> = RUNS,
): Promise<void> =>
  fc.assert(
    fc.asyncProperty(inputs(sample), (data) => behaves(() => decode(data))),
    runs,
  );

describe('decoders with any bytes', () => {
  it('DER is read or refused', () =>
    check(
      () => samples.leaf,
      (data) => {
        readElements(data);
        readSequence(data);
      },
    ));

  it('deeply nested DER is read or refused', () =>
    behaves(() => readSequence(Uint8Array.from({ length: 60_000 }, (_, at) => (at % 2 === 0 ? 0x30 : 0x80)))));

  it('public keys are recognised or refused', () => check(() => samples.spki, kindOfPublicKey));

  it('certificates are read or refused', () =>
    check(
      () => samples.leaf,
      (data) => {
        const [certificate] = parseCertificates(pemText('CERTIFICATE', data), 'x');
        peerIdentityOf(certificate);
        isSignedBy(certificate, certificate);
      },
    ));

  it('certificate requests are read or refused', () =>
    check(
      () => samples.csr,
      (data) => parseCsr(world.crypto, bytes(pemText('CERTIFICATE REQUEST', data))),
    ));

  it.each(['PRIVATE KEY', 'EC PRIVATE KEY', 'RSA PRIVATE KEY'])('a %s is read or refused', (type) =>
    check(
      () => samples.key,
      (data) => parsePrivateKey(world.crypto, bytes(pemText(type, data)), 'x'),
    ),
  );

  it('encrypted keys are decrypted or refused, even if they ask for costly work', () =>
    check(
      () => samples.encrypted,
      (data) => decryptKey(world.crypto, data, bytes('password')),
      { numRuns: 150 },
    ));

  it('PEM is read or refused', () =>
    check(
      () => bytes(`text\n${pemText('CERTIFICATE', samples.leaf)}${pemText('PRIVATE KEY', samples.key)}`),
      (data) => {
        parsePem(data, 'x');
        normalizePem(data, 'x');
      },
    ));

  it.each([
    ['many beginnings without an end', '-----BEGIN A-----\n'.repeat(40_000)],
    ['one endless block', `-----BEGIN A-----\n${'A'.repeat(900_000)}`],
    ['blocks within blocks', `${'-----BEGIN A-----\n'.repeat(20_000)}${'-----END A-----\n'.repeat(20_000)}`],
    ['a header that never ends', `-----BEGIN A-----\n${'x: y\n'.repeat(150_000)}-----END A-----\n`],
  ])('PEM with %s is handled quickly', (_, text) => behaves(() => parsePem(text, 'x')));

  it('answers of signing services are read or refused', () =>
    check(
      () => bytes('{"success":true,"result":{"certificate":"x"},"errors":[{"code":1,"message":"y"}]}'),
      (data) => certificateInAnswer(200, data),
    ));
});

describe('any text from a user', () => {
  const token = 'SWMTKN-1-3pu6hszjas19xyp7ghgosyx9k8atbfcr8p2is99znpy26u2lkl-7p73s1dx5in4tatdymyhg9hu2';
  const texts = (sample: string): fc.Arbitrary<string> =>
    fc.oneof(
      fc.string({ maxLength: 120 }),
      mutated(() => bytes(sample)).map((data) => new TextDecoder().decode(data)),
    );

  it('is read as a join token or refused', () =>
    fc.assert(
      fc.asyncProperty(texts(token), (text) => behaves(() => parseJoinToken(text))),
      RUNS,
    ));

  it('is read as an unlock key or refused', () =>
    fc.assert(
      fc.asyncProperty(texts('SWMKEY-1-7c37Cc8654o6p38HnroywCi19pllOnGtbdZEgtKxZu8'), (text) =>
        behaves(() => parseUnlockKey(text)),
      ),
      RUNS,
    ));
});
