import { expect, it } from 'vitest';

import { Operator } from '../api/index.js';
import { NEVER } from '../base/index.js';
import { bindService, createClient, LocalChannel, type BoundService } from '../rpc/index.js';
import { refuseTooOldManager } from './manager-release.js';

const check = (...services: BoundService[]): Promise<void> =>
  refuseTooOldManager({ operator: createClient(Operator, new LocalChannel(services, () => undefined)), signal: NEVER });

const managerOf = (version: string): BoundService =>
  bindService(Operator, { examine: () => Promise.resolve({ self: { version } }) });

it.each(['0.14.0+2a90b9e', '0.9.0'])('refuses a manager of %s, and says what to do', async (version) => {
  await expect(check(managerOf(version))).rejects.toThrow(/this manager runs a swarmd older .* managers first/);
});

it.each(['0.15.0+d496b76', '0.100.0', '1.0.0', ''])('accepts a manager of "%s"', async (version) => {
  await expect(check(managerOf(version))).resolves.toBeUndefined();
});

it('accepts stock Docker', async () => {
  await expect(check()).resolves.toBeUndefined();
});
