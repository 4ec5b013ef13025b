import { expect, it, onTestFinished } from 'vitest';

import { create, Deployment_State, DeploymentSchema, NAMESPACE_LABEL, ServiceSchema } from '../../../api/index.js';
import { canceled, SILENT_LOGGER } from '../../../base/index.js';
import { LocalChannel } from '../../../rpc/index.js';
import { SimClock } from '../../../sim/clock.js';
import { SeededRandom } from '../../../sim/random.js';
import { MemoryStore } from '../../../store/index.js';
import { putDeployment } from '../../stacks/model/index.js';
import { previewNamed } from '../model/records.js';
import { renewPreview } from '../model/renewal.js';
import { PreviewExpiry } from './expiry.js';
import type { RemovalDeps } from './removal.js';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

/** A preview `pr` with a service. No removal gets beyond its mark, because the leader has no services to call. */
async function begin(lifetimeMs: number) {
  const clock = new SimClock();
  const random = new SeededRandom(1);
  const store = new MemoryStore({}, { clock });
  const deps = { store, clock, random, log: SILENT_LOGGER, connect: () => new LocalChannel([], () => undefined) };
  let term = new AbortController();
  const electLeader = (): void => {
    term.abort(canceled('the term'));
    term = new AbortController();
    void new PreviewExpiry(deps as unknown as RemovalDeps).run(term.signal);
  };
  onTestFinished(() => term.abort(canceled('the test')));
  const renew = () => store.update((tx) => renewPreview(tx, 'pr', lifetimeMs, { random, nowMs: clock.nowMs() }));
  const setDeployment = (state: Deployment_State) =>
    store.update((tx) => putDeployment(tx, random, create(DeploymentSchema, { stack: 'pr', number: 1, state })));
  const hasEndedAfter = async (ms: number): Promise<boolean | undefined> => {
    await clock.advance(ms);
    return store.view((tx) => previewNamed(tx, 'pr')?.isRemoving);
  };
  await renew();
  const annotations = { name: 'pr_web', labels: { [NAMESPACE_LABEL]: 'pr' } };
  await store.update((tx) => tx.create('service', create(ServiceSchema, { id: 'web', spec: { annotations } })));
  electLeader();
  await clock.advance(1_000);
  return { clock, store, electLeader, renew, setDeployment, hasEndedAfter };
}

it.each(['its time is up', 'it has no service'])(
  'does not end while a deployment is written, although %s',
  async (why) => {
    const { store, setDeployment, hasEndedAfter } = await begin(why === 'its time is up' ? MINUTE_MS : DAY_MS);
    await setDeployment(Deployment_State.WRITING);
    if (why === 'it has no service') await store.update((tx) => tx.remove('service', 'web'));
    expect(await hasEndedAfter(5 * MINUTE_MS)).toBe(false);
    await setDeployment(Deployment_State.SUCCEEDED);
    expect(await hasEndedAfter(2 * MINUTE_MS)).toBe(true);
  },
);

it.each([false, true])('lasts its time although the clock is days ahead (under a new leader: %s)', async (isNew) => {
  const { clock, electLeader, hasEndedAfter } = await begin(3 * HOUR_MS);
  clock.jump(4 * DAY_MS);
  if (isNew) electLeader();
  expect(await hasEndedAfter(2.5 * HOUR_MS)).toBe(false);
  expect(await hasEndedAfter(0.5 * HOUR_MS)).toBe(true);
});

it('lasts its time although the clock was days behind at its renewal', async () => {
  const { clock, renew, hasEndedAfter } = await begin(3 * HOUR_MS);
  await hasEndedAfter(2 * HOUR_MS);
  clock.jump(-4 * DAY_MS);
  await renew();
  await hasEndedAfter(MINUTE_MS);
  clock.jump(4 * DAY_MS);
  expect(await hasEndedAfter(2.5 * HOUR_MS)).toBe(false);
  expect(await hasEndedAfter(0.5 * HOUR_MS)).toBe(true);
});

it('ends on time across a change of leader', async () => {
  const { electLeader, hasEndedAfter } = await begin(HOUR_MS);
  await hasEndedAfter(34 * MINUTE_MS);
  electLeader();
  expect(await hasEndedAfter(26 * MINUTE_MS - 2_000)).toBe(false);
  expect(await hasEndedAfter(2_000)).toBe(true);
});

it('lasts until the end that it shows, although the clock was set back', async () => {
  const { clock, hasEndedAfter } = await begin(HOUR_MS);
  clock.jump(-HOUR_MS);
  expect(await hasEndedAfter(1.5 * HOUR_MS)).toBe(false);
  expect(await hasEndedAfter(0.5 * HOUR_MS)).toBe(true);
});

it('does not end by a count that was stored before its renewal', async () => {
  const { clock, renew, electLeader, hasEndedAfter } = await begin(HOUR_MS);
  await hasEndedAfter(55 * MINUTE_MS);
  await renew();
  await hasEndedAfter(MINUTE_MS);
  clock.jump(DAY_MS);
  electLeader();
  expect(await hasEndedAfter(30 * MINUTE_MS)).toBe(false);
});
