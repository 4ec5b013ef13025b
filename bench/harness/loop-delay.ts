/**
 * Loaded with `--import` into the swarmd under measurement. Reports over the IPC channel how long the event loop was
 * blocked since the last request. Not part of the product.
 */
import { PerformanceObserver } from 'node:perf_hooks';

import { EventLoopDelay } from '../../src/platform/monitoring/metrics.js';

/** Interval for checking the thread's processor time. A longer round of the event loop is fully visible. */
const POLL_MS = 1;
const MICROSECONDS_PER_MS = 1_000;

const delay = new EventLoopDelay(10);
let lastCpuMs = cpuMs();
let heldCpuMs = 0;
let collectionMs = 0;

new PerformanceObserver((list) => {
  for (const { duration } of list.getEntries()) collectionMs = Math.max(collectionMs, duration);
}).observe({ entryTypes: ['gc'] });

setInterval(() => {
  const now = cpuMs();
  heldCpuMs = Math.max(heldCpuMs, now - lastCpuMs);
  lastCpuMs = now;
}, POLL_MS).unref();

process.on('message', () => {
  process.send?.({ ...delay.read(), heldCpuMs, collectionMs });
  heldCpuMs = 0;
  collectionMs = 0;
});
process.channel?.unref();

/** Unlike wall-clock time, processor time excludes other programs. */
function cpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / MICROSECONDS_PER_MS;
}
