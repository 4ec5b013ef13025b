import { describe, expect, it } from 'vitest';

import { TaskState } from '../../../api/index.js';
import { Code, DAY_MS, HOUR_MS, MINUTE_MS, SwarmError } from '../../../base/index.js';
import { problem, SimAcmeCa } from '../../../sim/acme-ca.test-helper.js';
import { HOST_RECORDS } from '../model/certificates.js';
import { certificateFindings } from './certificate-findings.js';
import { CertificateWorld, NODES, SHOP, STRANGER, withShop } from './certificate-world.test-helper.js';

/** The days on which the CA has issued, counted from the first. */
function daysOfIssue({ ca: { issued } }: CertificateWorld): readonly number[] {
  return issued.map(({ atMs }) => Math.round((atMs - (issued[0]?.atMs ?? 0)) / DAY_MS));
}

describe('an order', () => {
  it('waits until a proxy runs', async () => {
    const world = new CertificateWorld();
    await world.enable({}, TaskState.STARTING);
    await world.route(SHOP);
    expect(await world.pass(HOUR_MS)).toEqual([]);
    expect(world.ca.orders).toEqual([]);
    await world.enable();
    await world.pass(10_000);
    expect(world.served().certificates).toMatchObject([{ names: [SHOP], issuer: 'ca.test' }]);
  });

  it('costs a swarm without a proxy no timer', async () => {
    const world = new CertificateWorld();
    await world.route(SHOP);
    await world.pass(1_000);
    expect(world.clock.pendingTimers).toBe(0);
  });

  it('gives one certificate, after whichever request the leader is lost', async () => {
    const steps: string[] = [];
    await withShop(({ ca }) => (ca.after = (step) => void steps.push(step)));
    expect(steps).toEqual(expect.arrayContaining(['new-account', 'new-order', 'challenge', 'finalize', 'certificate']));
    for (const [lost, step] of steps.entries()) {
      let count = 0;
      const world = await withShop((each) => (each.ca.after = () => void (count++ === lost && each.changeLeader())));
      const { issued, accounts, orders } = world.ca;
      expect([world.issuers(), issued.length, accounts.size], step).toEqual([['ca.test'], 1, 1]);
      expect(orders.length, step).toBeLessThanOrEqual(step === 'new-order' ? 2 : 1);
    }
  });

  it.each(['challenge', 'finalize', 'certificate'])(
    'continues after the CA has failed at the step %s',
    async (failing) => {
      const world = await withShop(
        ({ ca }) => (ca.before = (step) => (step === failing ? problem(503, 'serverInternal') : undefined)),
      );
      world.ca.before = () => undefined;
      await world.pass(MINUTE_MS);
      expect([world.issuers(), world.ca.orders.length]).toEqual([['ca.test'], 1]);
    },
  );

  it.each(['order', 'authorization', 'challenge', 'finalize', 'certificate'])(
    'outlasts a passing 404 for its %s',
    async (failing) => {
      let count = 0;
      const world = await withShop(
        ({ ca }) => (ca.before = (step) => (step === failing && count++ < 2 ? problem(404, 'malformed') : undefined)),
      );
      expect([count > 2, world.issuers(), world.ca.orders.length]).toEqual([true, ['ca.test'], 1]);
    },
  );

  it('keeps an issued certificate that cannot be downloaded for an hour', async () => {
    const world = await withShop(
      ({ ca }) => (ca.before = (step) => (step === 'certificate' ? problem(404, 'malformed') : undefined)),
    );
    await world.pass(HOUR_MS);
    world.ca.before = () => undefined;
    await world.pass(HOUR_MS);
    expect([world.issuers(), world.ca.issued.length]).toEqual([['ca.test'], 1]);
  });

  it('keeps polling if the CA is already validating', async () => {
    const world = await withShop(
      ({ ca }) => (ca.before = (step) => (step === 'challenge' ? problem(409, 'conflict') : undefined)),
    );
    for (const order of world.ca.orders) order.status = 'ready';
    await world.pass(10_000);
    expect([world.issuers(), world.ca.orders.length]).toEqual([['ca.test'], 1]);
  });

  it('waits until the proxies answer its challenge, but not forever', async () => {
    const world = await withShop((each) => (each.answersChallenges = false));
    expect(world.ca.orders).toMatchObject([{ status: 'pending' }]);
    await world.pass(10_000);
    expect(world.issuers()).toEqual(['ca.test']);
  });

  it('is not repeated for a name that returns, until its certificate has expired', async () => {
    const world = await withShop();
    await world.route('');
    await world.pass(DAY_MS);
    expect(world.issuers()).toEqual([]);
    await world.route(SHOP);
    await world.pass(MINUTE_MS);
    expect([world.issuers(), world.ca.orders.length]).toEqual([['ca.test'], 1]);
    await world.route('');
    await world.pass(90 * DAY_MS);
    expect([world.store.view(HOST_RECORDS.all), world.ca.orders.length]).toEqual([[], 1]);
  });
});

describe('a renewal', () => {
  it.each([
    [90, [0, 60, 120]],
    [45, [0, 30, 60]],
    [6, [0, 4, 8]],
  ])('comes after two thirds of %i days', async (days, expected) => {
    const world = await withShop(({ ca }) => (ca.lifeMs = days * DAY_MS));
    for (let part = 0; part < 6; part++) {
      expect(await world.pass((days / 4) * DAY_MS)).toEqual([]);
      expect(world.served().certificates[0]?.notAfterMs).toBeGreaterThan(world.clock.nowMs());
      world.changeLeader();
    }
    expect(daysOfIssue(world)).toEqual(expected);
  });

  it('comes when the CA asks for it, and names the certificate that it replaces', async () => {
    const world = await withShop(({ ca }) => (ca.windows = new Map()));
    const { ca, clock } = world;
    const id = ca.issued[0]?.renewalId ?? '';
    ca.windows?.set(id, [clock.nowMs() + 2 * DAY_MS, clock.nowMs() + 2.2 * DAY_MS]);
    await world.pass(4 * DAY_MS);
    expect([daysOfIssue(world), ca.orders[1]?.replaces]).toEqual([[0, 2], id]);
  });

  it('succeeds if the CA knows of another replacement, or has forgotten the account', async () => {
    const world = await withShop(({ ca }) => (ca.windows = new Map()));
    world.ca.orders.push({ name: SHOP, thumbprint: '', replaces: world.ca.issued[0]?.renewalId, status: 'valid' });
    world.ca.accounts.clear();
    await world.run(`certificate renew ${SHOP}`);
    await world.pass(MINUTE_MS);
    expect(world.ca.issued).toHaveLength(2);
  });

  it('that fails is a warning after a day, and critical in the last tenth', async () => {
    const world = await withShop(({ ca }) => (ca.lifeMs = 12 * DAY_MS));
    world.ca.dns = new Map();
    expect(await world.pass(8.9 * DAY_MS)).toEqual([]);
    expect(await world.pass(0.2 * DAY_MS)).toEqual(['warning certificate-expires']);
    expect(await world.pass(1.8 * DAY_MS)).toEqual(['critical certificate-expires']);
    world.ca.dns = undefined;
    expect(await world.pass(DAY_MS)).toEqual([]);
  });
});

it('reports a renewal that no leader tries', async () => {
  const world = await withShop();
  const findings = (days: number) =>
    world.store.view((tx) => certificateFindings(tx, world.clock.nowMs() + days * DAY_MS));
  expect([60, 62, 82].map(findings)).toMatchObject([
    [],
    [{ code: 'certificate-expires', severity: 'warning' }],
    [{ severity: 'critical' }],
  ]);
});

it('gives up an order that the CA cannot finish for a day', async () => {
  const world = await withShop(
    ({ ca }) =>
      (ca.before = (step) =>
        step === 'finalize' && ca.orders.length === 1 ? problem(500, 'serverInternal') : undefined),
  );
  expect([await world.pass(1.2 * DAY_MS), world.issuers()]).toEqual([[], ['ca.test']]);
});

describe('another CA', () => {
  it('replaces the certificates at once, and the old ones serve until then', async () => {
    const world = await withShop();
    const other = new SimAcmeCa('other.test', world.internet, world.clock);
    other.stop();
    await world.enable({ acmeDirectory: other.directory });
    expect([await world.pass(2 * MINUTE_MS), world.issuers()]).toEqual([['warning certificate-missing'], ['ca.test']]);
    other.start();
    expect([await world.pass(2 * MINUTE_MS), world.issuers()]).toEqual([[], ['other.test']]);
  });

  it('replaces no trusted certificate if it is for staging', async () => {
    const world = await withShop();
    const staging = new SimAcmeCa('acme-staging.test', world.internet, world.clock);
    await world.enable({ acmeDirectory: staging.directory });
    world.dns.set('www.example.org', NODES);
    await world.route(`${SHOP} www.example.org`);
    await world.pass(HOUR_MS);
    expect(world.issuers()).toEqual(['ca.test', 'acme-staging.test']);
    await world.enable();
    await world.pass(MINUTE_MS);
    expect([world.issuers(), world.ca.issued.length]).toEqual([['ca.test', 'ca.test'], 2]);
  });

  it('or another address ends the back-off', async () => {
    const world = await withShop(
      ({ ca }) => (ca.before = (step) => (step === 'new-account' ? problem(400, 'invalidContact') : undefined)),
    );
    await world.pass(DAY_MS);
    expect(world.findings()).toMatchObject([{ why: expect.stringContaining('that is invalidContact') }]);
    world.ca.before = () => undefined;
    await world.enable({ email: 'ops@example.org' });
    expect([await world.pass(10_000), world.issuers()]).toEqual([[], ['ca.test']]);
  });
});

describe("the CA's limits", () => {
  it('hold for weeks of refusals, whatever leaders come', async () => {
    const world = await withShop(({ ca }) => (ca.dns = new Map()));
    for (let minute = 0; minute < 120; minute++) {
      world.changeLeader();
      await world.pass(MINUTE_MS);
    }
    expect(await world.pass(14 * DAY_MS)).toEqual(['warning certificate-missing']);
    expect(world.findings()[0]?.why).toBe(`the CA says: no address: the challenge for ${SHOP} has failed`);
    expect(world.ca.exceeded).toEqual([]);
    expect(world.ca.orders.length).toBeLessThan(35);
  });

  it('hold while DNS flaps and the user keeps asking', async () => {
    const world = await withShop(({ ca }) => (ca.dns = new Map()));
    for (let minute = 0; minute < 180; minute++) {
      world.dns.set(SHOP, minute % 2 === 0 ? [STRANGER] : NODES);
      if (minute % 5 === 0) await world.run(`certificate renew ${SHOP}`);
      await world.pass(MINUTE_MS);
    }
    expect(world.ca.exceeded).toEqual([]);
    expect(world.ca.orders.length).toBeGreaterThan(10);
  });

  it('hold for more names than an account may order at once', async () => {
    const world = await withShop(({ ca }) => (ca.dns = new Map()));
    const names = Array.from({ length: 90 }, (_, at) => `s${at}.example.org`);
    for (const name of names) world.dns.set(name, NODES);
    await world.route(names.join());
    await world.pass(20 * MINUTE_MS);
    expect(world.ca.exceeded).toEqual([]);
    expect(world.ca.orders.length).toBeGreaterThan(250);
    expect(world.findings()).toMatchObject([{ code: 'certificate-missing', what: expect.stringMatching(/8\d more$/) }]);
  });

  it('include Retry-After, which neither a new leader nor a command shortens', async () => {
    const limited = problem(429, 'rateLimited', { 'retry-after': `${3 * 3600}` });
    const world = await withShop(({ ca }) => (ca.before = (step) => (step === 'new-order' ? limited : undefined)));
    world.ca.before = () => undefined;
    world.changeLeader();
    await world.run(`certificate renew ${SHOP}`);
    expect([await world.pass(2.9 * HOUR_MS), world.ca.orders]).toEqual([['warning certificate-missing'], []]);
    expect([await world.pass(0.2 * HOUR_MS), world.issuers()]).toEqual([[], ['ca.test']]);
  });

  it('stop no order for long after a clock was a year ahead', async () => {
    const world = await withShop(({ ca, clock }) => {
      ca.dns = new Map();
      clock.jump(365 * DAY_MS);
    });
    world.clock.jump(-365 * DAY_MS);
    const other = new SimAcmeCa('ca.test', world.internet, world.clock);
    await world.pass(10 * MINUTE_MS);
    expect(other.issued).toHaveLength(1);
  });
});

describe('a name that leads elsewhere', () => {
  it.each([
    ['a stranger', [STRANGER], `at ${STRANGER}, port 80`],
    ['a dead address', ['198.51.100.10'], 'at 198.51.100.10, port 80'],
    ['a wrong AAAA record', ['192.0.2.1', '2001:db8::9'], 'at 2001:db8::9, port 80'],
    ['no record', [], 'finds no A or AAAA record'],
  ])('to %s has one finding, and its certificate a minute after the correction', async (_, addresses, why) => {
    const world = await withShop(({ dns }) => dns.set(SHOP, addresses));
    expect([await world.pass(MINUTE_MS), world.ca.orders]).toEqual([['warning host-elsewhere'], []]);
    expect(await world.pass(3 * HOUR_MS)).toEqual(['warning host-elsewhere']);
    expect(world.findings()[0]?.why).toContain(why);
    expect(JSON.stringify(world.findings())).not.toMatch(/MARKER|404|refused/);
    expect(world.ca.orders).toHaveLength(3);
    world.dns.set(SHOP, NODES);
    for (let second = 0; second < 70; second++)
      expect(await world.pass(1_000)).not.toContain('warning certificate-missing');
    expect([world.findings(), world.issuers()]).toEqual([[], ['ca.test']]);
  });

  it('shares its finding with names that have the same cause', async () => {
    const world = await withShop();
    for (const name of [SHOP, 'www.example.org']) world.dns.set(name, [...NODES, STRANGER]);
    await world.route(`${SHOP} www.example.org`);
    await world.pass(10 * MINUTE_MS);
    expect(world.findings()).toMatchObject([
      { what: `DNS for ${SHOP}, www.example.org does not always point to this swarm` },
    ]);
  });

  it('only for the leader, as behind NAT, gets its certificate and loses the finding', async () => {
    const world = await withShop(({ ca, dns }) => {
      ca.dns = new Map(dns);
      dns.set(SHOP, [STRANGER]);
    });
    expect([await world.pass(2 * MINUTE_MS), world.issuers()]).toEqual([[], ['ca.test']]);
    world.dns.set(SHOP, ['198.51.100.10']);
    expect(await world.pass(HOUR_MS)).toEqual([]);
  });

  it('is not reported for a front that redirects to HTTPS, or an address without a route', async () => {
    const world = await withShop(({ internet, dns }) => {
      const moved = { status: 301, headers: { location: `https://${STRANGER}/` }, body: '' };
      internet.servers.set('203.0.113.1', (request, signal) =>
        request.url.startsWith('http:') ? moved : internet.request({ ...request, address: '192.0.2.1' }, signal),
      );
      internet.servers.set('2001:db8::2', () => Promise.reject(new SwarmError(Code.FAILED_PRECONDITION, 'no route')));
      dns.set(SHOP, ['2001:db8::2', '203.0.113.1']);
    });
    expect([world.issuers(), await world.pass(HOUR_MS)]).toEqual([['ca.test'], []]);
  });

  it('is never asked at the leader itself or at a link-local address', async () => {
    const asked: string[] = [];
    await withShop(({ internet, dns }) => {
      const addresses = ['127.0.0.1', '::1', '::ffff:127.0.0.1', '0.0.0.0', '169.254.0.9', 'fe80::1'];
      for (const address of addresses)
        internet.servers.set(address, () => Promise.reject(new Error(`${asked.push(address)}`)));
      dns.set(SHOP, [...addresses, ...NODES]);
    });
    expect(asked).toEqual([]);
  });
});

it('has one finding for a stopped CA, which ends by itself', async () => {
  const world = await withShop(({ ca }) => ca.stop());
  world.dns.set('www.example.org', NODES);
  await world.route(`${SHOP} www.example.org`);
  await world.pass(DAY_MS);
  const why = 'the CA at https://ca.test/directory cannot be used: connection refused';
  expect(world.findings()).toMatchObject([{ what: `there is no certificate for ${SHOP}, www.example.org`, why }]);
  world.ca.start();
  expect([await world.pass(16 * MINUTE_MS), world.issuers()]).toEqual([[], ['ca.test', 'ca.test']]);
});

it('probes 500 wrong names in turns, and has one finding for each cause', async () => {
  const world = new CertificateWorld();
  await world.enable({ acmeDirectory: '' });
  const names = Array.from({ length: 500 }, (_, at) => `s${at}.example.org`);
  for (const name of names) world.dns.set(name, [STRANGER]);
  for (let at = 0; at < 5; at++) await world.route(names.slice(100 * at, 100 * at + 100).join(), `web${at}`);
  await world.pass(1_000);
  let probes = 0;
  world.internet.servers.set(STRANGER, () => ({ status: 404, headers: {}, body: `${probes++}` }));
  expect(await world.pass(MINUTE_MS)).toEqual(['warning host-elsewhere', 'warning certificate-missing']);
  expect(probes).toBeLessThan(130);
  for (const name of names) world.dns.set(name, NODES);
  expect(await world.pass(5 * MINUTE_MS)).toEqual(['warning certificate-missing']);
});
