import { generateKeyPairSync } from 'node:crypto';

import { describe, expect, it } from 'vitest';
import { DAY_MS, MINUTE_MS } from '../../../base/index.js';

import { signCertificate } from '../../../sim/acme-ca.test-helper.js';
import { HTTPS_LABEL } from '../model/index.js';
import { hostProblem } from './certificate-findings.js';
import { CertificateWorld, SHOP, withShop } from './certificate-world.test-helper.js';
import { routedHostsOf } from './served-certificates.js';

async function bought({ clock }: CertificateWorld, names = [SHOP], [fromDays, untilDays] = [0, 200]) {
  const life = { fromMs: clock.nowMs() + fromDays * DAY_MS, untilMs: clock.nowMs() + untilDays * DAY_MS };
  const root = await signCertificate('Root', life);
  const middle = await signCertificate('Middle', { ...life, issuer: root });
  const { pem, keyPem } = await signCertificate('Leaf', { ...life, names, issuer: middle });
  return { leaf: pem, middle: middle.pem, root: root.pem, chain: pem + middle.pem, key: keyPem };
}

type Bought = Awaited<ReturnType<typeof bought>>;
type Files = readonly [cert: string | Uint8Array, key?: string | Uint8Array];

function add(world: CertificateWorld, ...[cert, key]: Files) {
  world.terminal.files.set('cert', cert);
  if (key !== undefined) world.terminal.files.set('key', key);
  return world.run(`certificate add --cert cert ${key === undefined ? '' : '--key key'}`);
}

async function buy(world: CertificateWorld, ...args: [names?: string[], days?: [number, number]]): Promise<string> {
  const { chain, key } = await bought(world, ...args);
  return (await add(world, chain, key)).out.trim();
}

const windows = (text: string): string => `\ufeff${text.replaceAll('\n', '\r\n')}`;

describe('certificate add', () => {
  it.each<[string, (files: Bought) => Files]>([
    ['two files', ({ chain, key }) => [chain, key]],
    ['a chain in another order', ({ leaf, middle, key }) => [middle + leaf, key]],
    ['one file with notes', ({ chain, key }) => [`Bag Attributes\n${key}subject=shop\n${chain}`]],
    ['files joined without a line end', ({ leaf, middle, key }) => [leaf.trim() + middle.trim() + key]],
    ['a byte-order mark and CRLF', ({ chain, key }) => [windows(chain), windows(key)]],
    ['UTF-16', ({ chain, key }) => [Buffer.from(windows(chain), 'utf16le'), Buffer.from(windows(key), 'utf16le')]],
  ])('takes %s, and the name is not ordered', async (_, save) => {
    let files: Bought | undefined;
    const world = await withShop(async (each) => {
      files = await bought(each);
      expect(await add(each, ...save(files))).toEqual({ code: 0, out: expect.stringMatching(/^\w{12}\n$/), err: '' });
    });
    expect(world.served().certificates).toMatchObject([{ names: [SHOP], chainPem: files?.chain, keyPem: files?.key }]);
    expect(world.ca.orders).toEqual([]);
  });

  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const PEM = { type: 'pkcs8', format: 'pem' } as const;
  it.each<[string, (files: Bought) => Files, [number, number]?]>([
    ['the key does not match the certificate', ({ chain }) => [chain, privateKey.export(PEM)]],
    [
      '--key is encrypted: remove its passphrase',
      ({ chain }) => [chain, privateKey.export({ ...PEM, cipher: 'aes-128-cbc', passphrase: 'word' })],
    ],
    ['--cert (no --key was given) contains no private key', ({ chain }) => [chain]],
    ['--cert contains no certificate', ({ chain, key }) => [key, chain]],
    ['--cert is not in PEM', ({ leaf, key }) => [Buffer.from(leaf.replace(/-.*-/g, ''), 'base64'), key]],
    ['--key key: the file is empty', ({ chain }) => [chain, '']],
    [`the certificate for ${SHOP} expired at`, ({ chain, key }) => [chain, key], [-9, -1]],
    ['is not valid before', ({ chain, key }) => [chain, key], [1, 9]],
  ])('refuses with "%s", and the old one stays', async (text, save, days) => {
    const world = await withShop(buy);
    const before = world.served();
    const { code, err } = await add(world, ...save(await bought(world, [SHOP], days)));
    expect([code, err, world.served()]).toEqual([1, expect.stringContaining(text), before]);
  });

  it('refuses a certificate without host names, and warns of a missing intermediate', async () => {
    const world = new CertificateWorld();
    const nameless = await bought(world, []);
    const { leaf, key } = await bought(world);
    expect((await add(world, nameless.chain, nameless.key)).err).toContain('has no host name');
    expect(await add(world, leaf, key)).toMatchObject({ code: 0, err: expect.stringContaining('its issuer, Middle') });
  });

  it('serves a wildcard for one label, and replaces only a certificate whose names it all has', async () => {
    const world = await withShop((each) => buy(each, ['*.example.org', 'example.org']));
    await world.route(`${SHOP} a.${SHOP}`);
    await world.pass(3 * MINUTE_MS);
    expect(world.ca.orders.map(({ name }) => name)).toEqual([`a.${SHOP}`]);
    const longer = await buy(world, ['*.example.org'], [0, 300]);
    expect(world.served().certificates).toMatchObject([{ id: longer }]);
    expect((await world.run('certificate rm *.example.org')).err).toContain('several certificates have the name');
    const both = await buy(world, ['example.org', '*.example.org']);
    expect((await world.run('certificate ls -q')).out).toBe(`a.${SHOP}\n${both}\n`);
  });
});

describe('an own certificate', () => {
  it('has one finding from 30 days before its end, until it is replaced', async () => {
    const world = await withShop((each) => buy(each, ['*.example.org'], [-100, 31]));
    world.internet.dns = undefined;
    await world.route(`${SHOP} www.example.org *.example.org`);
    expect(await world.pass(0)).toEqual([]);
    world.clock.jump(2 * DAY_MS);
    expect(await world.pass(0)).toEqual(['warning certificate-expires']);
    world.clock.jump(25 * DAY_MS);
    expect(await world.pass(0)).toEqual(['critical certificate-expires']);
    await buy(world, ['*.example.org']);
    expect(await world.pass(0)).toEqual([]);
  });

  it('gets a successor from the CA, which takes over in its last day, with no finding', async () => {
    const world = await withShop((each) => buy(each, [SHOP], [-100, 31]));
    const after = async (days: number) => [await world.pass(days * DAY_MS), world.ca.issued.length, ...world.issuers()];
    expect(await after(0.9)).toEqual([[], 0, 'Middle']);
    expect(await after(0.2)).toEqual([[], 1, 'Middle']);
    expect(await after(28.8)).toEqual([[], 1, 'Middle']);
    expect(await after(0.2)).toEqual([[], 1, 'ca.test']);
    expect(await after(32)).toEqual([[], 2, 'ca.test']);
  });

  it('is reported with the reason while the CA issues no successor', async () => {
    const world = await withShop((each) => buy(each, [SHOP], [0, 3]));
    world.ca.dns = new Map();
    expect(await world.pass(2.1 * DAY_MS)).toEqual(['warning certificate-expires']);
    expect(world.findings()[0]?.why).toContain('the CA has issued no replacement: no address');
    expect(await world.pass(DAY_MS)).toEqual(['critical certificate-expires']);
    const nowMs = world.clock.nowMs();
    expect(
      world.store.view((tx) => routedHostsOf(tx, nowMs).map((host) => hostProblem(tx, host, nowMs))).join(),
    ).toContain('its certificate expired');
    world.ca.dns = undefined;
    expect([await world.pass(DAY_MS), world.issuers()]).toEqual([[], ['ca.test']]);
  });

  it.each(['expires', 'is removed'])('gives way to a valid ordered one when it %s, also without a CA', async (end) => {
    const world = await withShop();
    const id = await buy(world, [SHOP], [0, 1]);
    expect(world.issuers()).toEqual(['Middle']);
    world.ca.stop();
    await (end === 'expires' ? world.pass(DAY_MS) : world.run(`certificate rm ${id}`));
    expect([world.issuers(), world.findings()]).toEqual([['ca.test'], []]);
  });

  it('leaves its names to the CA when it is removed', async () => {
    const world = await withShop(buy);
    expect((await world.run('certificate renew shop.example.org')).err).toContain('the swarm orders no certificate');
    expect((await world.run('certificate rm Shop.example.org.')).err).toContain('until the CA has issued');
    expect(world.issuers()).toEqual(['Middle']);
    await world.pass(10_000);
    expect(world.issuers()).toEqual(['ca.test']);
  });

  it('is asked for if the proxy has no CA, but not for plain HTTP', async () => {
    const world = new CertificateWorld();
    await world.enable({ acmeDirectory: '' });
    await world.route(SHOP);
    expect(await world.pass(MINUTE_MS)).toEqual(['warning certificate-missing']);
    await world.route(SHOP, 'web', { [HTTPS_LABEL]: 'false' });
    expect(await world.pass(MINUTE_MS)).toEqual([]);
  });
});

it('lists certificates without keys, and removes an ordered one only when no route needs it', async () => {
  const world = await withShop((each) => buy(each, ['lan.test']));
  expect((await world.run('certificate ls')).out).toMatch(
    /lan\.test +own \w{12}, unused +Middle +in 6 months\s+shop\.example\.org +ordered +ca\.test +in 2 months +in 8 weeks/,
  );
  expect((await world.run('certificate ls --json')).out).not.toContain('BEGIN');
  expect((await world.run('secret ls -q')).out).toBe('');
  expect((await world.run(`certificate rm ${SHOP}`)).err).toContain(`swarmctl certificate renew ${SHOP}`);
  await world.route('');
  expect((await world.run(`certificate rm ${SHOP}`)).code).toBe(0);
  expect((await world.run(`certificate rm ${SHOP}`)).err).toContain('there is no certificate');
});
