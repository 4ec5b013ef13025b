import { expect, it } from 'vitest';

import { busyMs, measureMachine } from './machine-usage.js';

it('CPU time excludes idle time and waiting for disks', () => {
  expect(busyMs('cpu  100 10 50 9000 700 1 2 0 0 0\ncpu0 50 5 25 4500 350 1 1 0 0 0\n')).toBe(1_630);
});

it('measures this machine', async () => {
  const sample = await measureMachine('/');
  expect(sample.cpuMs).toBeGreaterThan(0);
  expect(sample.memoryBytes).toBeGreaterThan(0);
  expect(sample.memoryBytes).toBeLessThan(sample.memoryBytesTotal);
  expect(sample.diskBytes).toBeLessThanOrEqual(sample.diskBytesTotal);
});
