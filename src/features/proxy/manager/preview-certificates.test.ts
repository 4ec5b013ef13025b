import { expect, it } from 'vitest';
import { DAY_MS, MINUTE_MS } from '../../../base/index.js';

import { ACCOUNTS, HOST_RECORDS } from '../model/certificates.js';
import { hostProblem } from './certificate-findings.js';
import { NODES, SHOP, STRANGER, withShop, type CertificateWorld } from './certificate-world.test-helper.js';
import { routedHostsOf } from './served-certificates.js';

const PR = 'pr.preview.example.org';

async function preview(world: CertificateWorld, names: readonly string[], addresses = NODES): Promise<void> {
  for (const name of names) world.dns.set(name, addresses);
  await world.route(names.join(), 'preview', {}, true);
  await world.pass(MINUTE_MS);
}

/** Returns the names that still have a record. */
async function remove(world: CertificateWorld, service: string): Promise<readonly string[]> {
  await world.store.update((tx) => tx.remove('service', service));
  await world.pass(10_000);
  return world.store
    .view(HOST_RECORDS.all)
    .map(({ name }) => name)
    .sort();
}

const counted = ({ store }: CertificateWorld) =>
  Object.keys(store.view((tx) => ACCOUNTS.get(tx, ''))?.previewOrders ?? {});

it('gives previews 25 certificates in seven days, also after they and their leader are gone', async () => {
  const world = await withShop();
  await preview(
    world,
    Array.from({ length: 27 }, (_, at) => `n${at}-${PR}`),
  );
  expect(world.ca.issued).toHaveLength(1 + 25);
  expect(await remove(world, 'preview')).toEqual([SHOP]);
  world.changeLeader();
  world.clock.jump(7 * DAY_MS - 10 * MINUTE_MS);
  await preview(world, [PR]);
  const command = "swarmctl certificate order '*.preview.example.org'";
  const nowMs = world.clock.nowMs();
  expect(world.findings()).toMatchObject([{ subject: PR, why: expect.stringContaining('their 25 certificates') }]);
  expect(JSON.stringify(world.findings())).toContain(command);
  const problems = world.store.view((tx) => routedHostsOf(tx, nowMs).map((host) => hostProblem(tx, host, nowMs)));
  expect(problems).toEqual([expect.stringContaining(command), '']);

  world.dns.set('blog.example.org', NODES);
  await world.route('blog.example.org', 'blog');
  await world.pass(10_000);
  expect(await world.pass(15 * MINUTE_MS)).toEqual([]);
  expect(world.ca.issued.slice(26).map(({ name }) => name)).toEqual(['blog.example.org', PR]);
  expect(counted(world).length).toBeLessThanOrEqual(25);
});

it('neither counts a refused order nor keeps its wait', async () => {
  const world = await withShop();
  await preview(world, [PR], [STRANGER]);
  await world.pass(3 * MINUTE_MS);
  expect([world.ca.orders.length, counted(world)]).toEqual([2, []]);
  expect(await remove(world, 'preview')).toEqual([SHOP]);
});

it('deletes the record of a preview that is removed during its order', async () => {
  const world = await withShop();
  world.answersChallenges = false;
  world.dns.set(PR, NODES);
  await world.route(PR, 'preview', {}, true);
  await world.pass(10_000);
  expect(counted(world)).toHaveLength(1);
  expect(await remove(world, 'preview')).toEqual([SHOP]);
});

it('keeps a certificate that production has ordered, or has taken over', async () => {
  const world = await withShop();
  await remove(world, 'web');
  await preview(world, [SHOP, PR]);
  await world.route(PR, 'preview');
  await world.pass(1_000);
  expect(await remove(world, 'preview')).toEqual([PR, SHOP]);
});
