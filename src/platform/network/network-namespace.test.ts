import { expect, it, onTestFinished, vi } from 'vitest';

import { SILENT_LOGGER } from '../../base/index.js';
import { DeviceEvents } from './device-events.js';
import { NetworkNamespace } from './network-namespace.js';

it("closes its sockets for the kernel's reports, which would keep the namespace alive", () => {
  const close = vi.spyOn(DeviceEvents.prototype, 'close');
  onTestFinished(() => close.mockRestore());
  new NetworkNamespace('blue', vi.fn(), vi.fn(), undefined, SILENT_LOGGER).close();
  // One listens in the namespace, and one at the machine's end of the uplink.
  expect(new Set(close.mock.contexts).size).toBe(2);
});
