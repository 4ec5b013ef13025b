import { expect, it } from 'vitest';

import type { HostInterface } from '../../engine-api/index.js';
import { hostAddress } from './host.js';

const device = (name: string, addresses: readonly string[], more: Partial<HostInterface> = {}): HostInterface => ({
  name,
  up: true,
  loopback: false,
  physical: true,
  managed: false,
  addresses,
  ...more,
});
const LOOPBACK = device('lo', ['127.0.0.1', '::1'], { loopback: true, physical: false });
const BRIDGE = device('docker0', ['172.17.0.1'], { managed: true, physical: false });
const FIRST = device('eth0', ['192.0.2.5', 'fe80::5']);
const SECOND = device('eth1', ['198.51.100.5']);

it.each([
  ['the only one of a device', [LOOPBACK, BRIDGE, FIRST], '192.0.2.5'],
  ['that of version 6, if there is no other', [device('eth0', ['fe80::5', '2001:db8::5'])], '2001:db8::5'],
  ['that of a device, not of a tunnel', [device('tun0', ['10.8.0.2'], { physical: false }), FIRST], '192.0.2.5'],
  ['loopback on a machine without a network', [LOOPBACK, BRIDGE], '127.0.0.1'],
] as const)('the address for other machines is %s', (_case, interfaces, address) => {
  for (const isNewCluster of [true, false]) expect(hostAddress(isNewCluster, interfaces)).toBe(address);
});

it('with several addresses, a new cluster requires a choice, and an existing one uses the first', () => {
  const two = [LOOPBACK, FIRST, SECOND];
  expect(() => hostAddress(true, two)).toThrow(
    'could not choose an IP address to advertise since this system has multiple addresses on different interfaces ' +
      '(192.0.2.5 on eth0 and 198.51.100.5 on eth1) - specify one with --advertise-remote-api',
  );
  expect(hostAddress(false, two)).toBe('192.0.2.5');
});
