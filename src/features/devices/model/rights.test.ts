import { expect, it } from 'vitest';

import { parseDevices, parseGpus, parsePrivileged } from './rights.js';

const BY_PATH = '/dev/serial/by-path/pci-0000:00:14.0-usb-0:2:1.0-port0';

it.each([
  ['/dev/a', ['/dev/a /dev/a rwm']],
  [' /dev/a : /dev/b : RW ,\r\n/dev//dri/:r,', ['/dev/a /dev/b rw', '/dev/dri /dev/dri r']],
  [`${BY_PATH}:/dev/zigbee`, [`${BY_PATH} /dev/zigbee rwm`]],
  ['', []],
])('reads the devices %j', (value, expected) => {
  expect(parseDevices(value).map((device) => Object.values(device).join(' '))).toEqual(expected);
});

it.each([
  '/etc/passwd',
  '/dev',
  '/dev/../etc',
  'dev/a',
  '/dev/a /dev/b',
  '/dev/a:x',
  '/dev/a:',
  '/dev/a:/dev/b:/dev/c',
  '/dev/a,/dev/b:/dev/a',
])('refuses the devices %j', (value) => {
  expect(() => parseDevices(value)).toThrow(/^label com.swarmkit.devices=.*; for example/);
});

it('reads GPUs and privileged in their usual spellings', () => {
  expect([' 2', 'ALL', '0'].map(parseGpus)).toEqual([2, 'all', 0]);
  expect(['True ', 'yes', 'false'].map(parsePrivileged)).toEqual([true, true, false]);
  expect(() => parseGpus('0.5')).toThrow('must be all, or a whole number');
});
