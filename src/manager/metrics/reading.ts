/** One value of a metric. */
export interface Reading {
  /** Prometheus name, including the unit; for a histogram, without the suffix. */
  readonly name: string;
  readonly help: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
  /** Default: gauge. All readings of one name have the same type. */
  readonly type?: 'gauge' | 'counter' | 'histogram';
  /** For the readings of a histogram: `_bucket`, `_sum`, `_count`. */
  readonly suffix?: string;
}

/** How long the event loop was blocked since the last reading. */
export interface LoopDelaySource {
  read(): { readonly p50Ms: number; readonly p99Ms: number; readonly maxMs: number };
}

/** Readings of the event loop's delay. The name is our own, as SwarmKit has none that fits. */
export function loopDelayReadings(source: LoopDelaySource): readonly Reading[] {
  const { p50Ms, p99Ms, maxMs } = source.read();
  const reading = (quantile: string, ms: number): Reading => ({
    name: 'swarm_manager_event_loop_delay_seconds',
    help: 'How long the event loop was blocked since the last scrape',
    labels: { quantile },
    value: ms / 1_000,
  });
  return [reading('0.5', p50Ms), reading('0.99', p99Ms), reading('1', maxMs)];
}

/** A gauge, by default without labels. */
export function gauge(name: string, help: string, value: number, labels: Reading['labels'] = {}): Reading {
  return { name, help, labels, value };
}
