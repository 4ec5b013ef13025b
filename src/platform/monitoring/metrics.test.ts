import { describe, expect, it } from 'vitest';
import { collectProcessMetrics, EventLoopDelay } from './metrics.js';

describe('collectProcessMetrics', () => {
  it('reports CPU, memory and open files under the usual Prometheus names', async () => {
    const render = await collectProcessMetrics();
    const text = await render();
    for (const name of ['process_cpu_seconds_total', 'process_resident_memory_bytes', 'process_open_fds']) {
      expect(text).toMatch(new RegExp(`^# TYPE ${name} (counter|gauge)$`, 'm'));
      expect(text).toMatch(new RegExp(`^${name} [0-9.e+]+$`, 'm'));
    }
  });
});

describe('EventLoopDelay', () => {
  it('returns finite numbers on each read', () => {
    const delay = new EventLoopDelay(10);
    using _ = delay.start();
    for (const value of [...Object.values(delay.read()), ...Object.values(delay.read())]) {
      expect(value).toBeGreaterThanOrEqual(0);
      expect(Number.isFinite(value)).toBe(true);
    }
  });
});
