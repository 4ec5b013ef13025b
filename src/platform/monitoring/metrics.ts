import { monitorEventLoopDelay } from 'node:perf_hooks';
import type { LoopDelaySource } from '../../manager/metrics/index.js';

const NANOSECONDS_PER_MS = 1e6;

/** Collects the standard metrics `process_…` and `nodejs_…`. The result renders them in Prometheus's text format. */
export async function collectProcessMetrics(): Promise<() => Promise<string>> {
  const { collectDefaultMetrics, Registry } = await import('prom-client');
  const register = new Registry();
  collectDefaultMetrics({ register });
  return () => register.metrics();
}

/**
 * Measures how long this process's event loop is blocked. Once started, it samples every `resolutionMs`, which wakes an
 * idle process, and may underestimate delays by that much.
 */
export class EventLoopDelay implements LoopDelaySource {
  readonly #resolutionMs: number;
  readonly #histogram: ReturnType<typeof monitorEventLoopDelay>;

  constructor(resolutionMs: number) {
    this.#resolutionMs = resolutionMs;
    this.#histogram = monitorEventLoopDelay({ resolution: resolutionMs });
  }

  /** Samples until the result is disposed. */
  start(): Disposable {
    this.#histogram.reset();
    this.#histogram.enable();
    return { [Symbol.dispose]: () => void this.#histogram.disable() };
  }

  read(): { readonly p50Ms: number; readonly p99Ms: number; readonly maxMs: number } {
    const beyond = (nanoseconds: number): number => Math.max(0, nanoseconds / NANOSECONDS_PER_MS - this.#resolutionMs);
    const { max } = this.#histogram;
    const delays = {
      p50Ms: beyond(this.#histogram.percentile(50)),
      p99Ms: beyond(this.#histogram.percentile(99)),
      maxMs: beyond(max),
    };
    this.#histogram.reset();
    return delays;
  }
}
