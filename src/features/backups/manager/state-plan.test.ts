import type { MessageInitShape } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import {
  AcmeAccountSchema,
  create,
  HostRecordSchema,
  ProxySettingsSchema,
  ProxyStateSchema,
  ServiceSchema,
  SiteCertificateSchema,
} from '../../../api/index.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { PREVIEW_LABEL } from '../../../specs/labels.js';
import { MemoryStore, type WriteTransaction } from '../../../store/index.js';
import { ACCOUNTS, HOST_RECORDS, OWN_CERTIFICATES } from '../../proxy/model/certificates.js';
import { putSettings, putState } from '../../proxy/model/index.js';
import { builtImages, stateFingerprint } from './state-plan.js';

type Change = (tx: WriteTransaction) => void;

const random = new SeededRandom(1);
const ordered = { certificate: { id: 'first', chainPem: 'first' } };

const host =
  (record: MessageInitShape<typeof HostRecordSchema>): Change =>
  (tx) =>
    HOST_RECORDS.put(tx, random, create(HostRecordSchema, record));
const account =
  (thumbprint: string, ordersRefilledMs: number): Change =>
  (tx) =>
    ACCOUNTS.put(tx, random, create(AcmeAccountSchema, { thumbprint, ordersRefilledMs }));

it.each<[string, boolean, Change]>([
  ['a query about the renewal', false, host({ name: 'shop', ordered: { ...ordered, askAtMs: 1 } })],
  ['other addresses of a name', false, host({ name: 'shop', ordered, elsewhere: { addresses: ['192.0.2.1'] } })],
  ['a failed order', false, host({ name: 'blog', failure: { error: 'refused' } })],
  ['a used allowance', false, account('key', 1)],
  ['a proxy that lags', false, (tx) => putState(tx, random, create(ProxyStateSchema, { behind: { n1: {} } }))],
  ['a renewed certificate', true, host({ name: 'shop', ordered: { certificate: { id: 'next', chainPem: 'next' } } })],
  ['a new account', true, account('other', 0)],
  [
    "the user's certificate",
    true,
    (tx) => OWN_CERTIFICATES.put(tx, random, create(SiteCertificateSchema, { id: 'a' })),
  ],
  ['new settings of the proxy', true, (tx) => putSettings(tx, random, create(ProxySettingsSchema))],
])('after %s, a backup is due: %s', async (_what, isDue, change) => {
  const store = new MemoryStore({}, { clock: new SimClock() });
  for (const first of [host({ name: 'shop', ordered }), account('key', 0)]) await store.update(first);
  const before = store.view(stateFingerprint);
  await store.update(change);
  expect(store.view(stateFingerprint) !== before).toBe(isDue);
});

it("leaves a preview's images out of the swarm's backup", () => {
  const running = (image: string, labels = {}) =>
    create(ServiceSchema, { spec: { task: { runtime: { case: 'container', value: { image, labels } } } } });
  const production = running('swarmkit.invalid/shop-app:8195cf7a90c6');
  const preview = running('swarmkit.invalid/shop-pr-1-web:8195cf7a90c6-shop-pr-1', { [PREVIEW_LABEL]: 'shop-pr-1' });

  expect(builtImages([production, preview])).toEqual(['swarmkit.invalid/shop-app:8195cf7a90c6']);
});
