import { assert, expect, it } from 'vitest';

import { create, NodeRole, NodeSchema, OrderedCertificateSchema } from '../../../api/index.js';
import { DAY_MS, MINUTE_MS } from '../../../base/index.js';
import { SeededRandom } from '../../../sim/index.js';
import { DNS_RECORDS } from '../model/certificates.js';
import { CertificateWorld, SHOP, withShop } from './certificate-world.test-helper.js';
import { providerVariables } from './dns-settings.js';

const WILDCARD = '*.example.org';

function order(world: CertificateWorld, args = WILDCARD, file: string | Uint8Array = 'TOKEN=hunter2') {
  world.terminal.files.set('env', file);
  return world.run(`certificate order --dns desec --env-file env ${args}`);
}

function issue({ store, clock, ca }: CertificateWorld, directory = ca.directory): Promise<void> {
  const certificate = { id: 'a', names: [WILDCARD], issuer: 'lego', notAfterMs: clock.nowMs() + 90 * DAY_MS };
  const ordered = create(OrderedCertificateSchema, { directory, certificate, renewAtMs: certificate.notAfterMs });
  return store.update((tx) => {
    const record = DNS_RECORDS.get(tx, WILDCARD);
    assert(record);
    DNS_RECORDS.put(tx, new SeededRandom(1), { ...record, ordered });
  });
}

it.each(['utf8', 'utf16le'] as const)('reads variables as people save them, in %s', async (encoding) => {
  const world = await withShop();
  const lines = ['\ufeffexport A=a#b # note', '', ' # note', "B = 'b $x' ", String.raw`C="c\"\$" # note`, 'D= # none'];
  await order(world, WILDCARD, Buffer.from(lines.join('\r\n'), encoding));
  const read = providerVariables(world.store.view(DNS_RECORDS.all)[0]?.dns?.variables ?? '');
  expect(Object.fromEntries(read)).toEqual({ A: 'a#b', B: 'b $x', C: 'c"$', D: '' });
});

it.each([
  ['*.*.example.org', undefined, 'is not a host name'],
  [`${SHOP} --dns Cloudflare`, undefined, 'in lower case'],
  [`${SHOP} --dns manual`, undefined, 'choose one with an API'],
  [`${SHOP} --dns dynadot`, undefined, 'has no provider dynadot, and the swarm cannot run lego 5'],
  [`${SHOP} --dns dynadot --image goacme/lego:v5`, undefined, 'cannot run lego 5'],
  [`${SHOP} --resolver https://dns.test`, undefined, 'HOST:PORT'],
  [SHOP, '# nothing', "write the provider's variables"],
  [SHOP, 'A=1\nhunter2', 'line 2 is not NAME=value'],
  [SHOP, 'A="hunter2', 'the quotes in line 1'],
])('refuses %s with the file %j', async (args, file, reason) => {
  const { code, err } = await order(new CertificateWorld(), args, file);
  expect([code, err]).toEqual([1, expect.stringContaining(reason)]);
  expect(err).not.toContain('hunter2');
});

it("takes any provider with an image of the user's own", async () => {
  expect((await order(await withShop(), `${SHOP} --dns inhouse --image example.org/lego`)).code).toBe(0);
});

it('needs a proxy with a CA, and warns of stock managers', async () => {
  const world = new CertificateWorld();
  expect((await order(world)).err).toContain('the swarm has no proxy');
  await world.enable({ acmeDirectory: '' });
  expect((await order(world)).err).toContain('no CA');
  await world.enable();
  await world.put(
    'node',
    create(NodeSchema, { id: 'old', role: NodeRole.MANAGER, description: { hostname: 'old', engine: {} } }),
  );
  expect(await order(world)).toMatchObject({ code: 0, err: expect.stringContaining('run swarmd on old') });
});

it.each([WILDCARD, SHOP])('neither orders nor checks a name that waits for %s', async (name) => {
  const world = await withShop(async (each) => {
    each.dns.clear();
    await each.enable();
    await order(each, name);
  });
  expect([await world.pass(10 * MINUTE_MS), world.ca.orders]).toEqual([[], []]);
  expect(await world.pass(11 * MINUTE_MS)).toEqual(['warning certificate-missing']);
});

it("serves a name's own certificate until a trusted wildcard is there, and a removed wildcard until its successor is", async () => {
  const world = await withShop();
  await order(world);
  expect((await world.run(`certificate rm ${SHOP}`)).err).toContain('a route needs');
  await issue(world, 'https://staging.test');
  expect(world.issuers()).toEqual(['ca.test']);
  await issue(world);
  expect(world.issuers()).toEqual(['lego']);
  expect((await order(world, WILDCARD, 'TOKEN=new')).err).toContain('to try them now');
  expect((await world.run(`certificate rm ${SHOP}`)).code).toBe(0);
  expect((await world.run(`certificate rm ${WILDCARD}`)).err).toContain(`it is served for ${SHOP} until`);
  expect(world.issuers()).toEqual(['lego']);
  await world.pass(MINUTE_MS);
  expect(world.issuers()).toEqual(['ca.test']);
});
