import { expect, it } from 'vitest';

import { isPublicHost } from './public-hosts.js';

it.each(['11.0.0.1', '100.128.0.1', '172.32.0.1', '::ffff:11.0.0.1', '2a01::1', '2001:db9::1'])(
  '%s is public',
  (host) => expect(isPublicHost(host)).toBe(true),
);

it.each([
  ['private', '10.255.0.1 172.31.0.1 192.168.1.1 fd7a:115c:a1e0::1 ::ffff:10.0.0.1'],
  ["the machine's own", '127.0.0.1 ::1 0.0.0.0 ::'],
  ['shared', '100.64.0.1 100.127.255.254'],
  ['link-local', '169.254.1.1 fe80::1 fe80::1%eth0'],
  ['for documentation', '192.0.2.1 198.51.100.1 203.0.113.1 2001:db8::1'],
])('an address that is %s is not public', (_, hosts) => {
  expect(hosts.split(' ').filter(isPublicHost)).toEqual([]);
});
