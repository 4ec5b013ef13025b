import { X509Certificate } from 'node:crypto';

import { expect, test } from 'vitest';

import { SILENT_LOGGER } from '../../base/index.js';
import { WEB_CRYPTO } from '../../platform/crypto/crypto.js';
import { SeededRandom, SimClock, SimDisk } from '../../sim/index.js';
import { tlsFor } from './dashboard.js';

test('the dashboard uses TLS except on loopback, and keeps its certificate until it expires', async () => {
  const clock = new SimClock();
  const deps = { clock, disk: new SimDisk(), random: new SeededRandom(1), crypto: WEB_CRYPTO, log: SILENT_LOGGER };
  const flags = { stateDir: '/state', dashboardOrigin: [] };
  expect(await tlsFor(flags, '127.0.0.1', deps)).toBeUndefined();
  const first = await tlsFor(flags, '', deps);
  expect(new X509Certificate(first?.cert ?? '').ca).toBe(false);
  expect(await tlsFor(flags, '10.0.0.5', deps)).toEqual(first);
  clock.jump(3 * 365 * 24 * 3_600_000);
  expect((await tlsFor(flags, '', deps))?.cert).not.toBe(first?.cert);
  const missing = { ...flags, dashboardCert: '/none.pem', dashboardKey: '/none.key' };
  await expect(tlsFor(missing, '', deps)).rejects.toThrow(/^--dashboard-cert: /);
});
