import { callWithin, RPC_TIMEOUT_MS } from '../../../agent/deadline.js';
import type { Executor, TaskSample, UsageSample } from '../../../agent/exec/index.js';
import type { RequestTaker } from '../../../agent/request-taker.js';
import {
  create,
  MachineUsageSchema,
  msFromDuration,
  ReportUsageRequestSchema,
  TaskUsageSchema,
  Usage,
  type MachineUsage,
  type ReportUsageRequest,
  type UsageDemand,
} from '../../../api/index.js';
import { errorText, reportBug, WakeUp, within, type Clock, type FeatureLog, type Random } from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';

/**
 * The time between the first two measurements after the leader has set a schedule. It is short because a report needs
 * two measurements: CPU usage is the difference between them.
 */
const FIRST_MS = 1_000;

/**
 * The shortest pause between two measurements, unless the period is shorter still. It keeps a slow engine from being
 * measured without a break. It is also the timeout for measuring the build cache.
 */
const REST_MS = 5_000;

/**
 * The engine's build cache is measured only while more than this share of the disk is used, and at most once a period.
 */
const CACHE_ABOVE_SHARE = 0.85;
const CACHE_PERIOD_MS = 60_000;

const NANO_CPUS_PER_CPU = 1e9;

export interface UsageReportDeps {
  readonly executor: Pick<Executor, 'usage' | 'storage'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: FeatureLog;
}

interface Measurement {
  readonly sample: UsageSample;
  readonly atMs: number;
}

/**
 * Runs on every node. Measures the CPU, memory and disk usage of the machine and of its tasks, and reports it to the
 * leader as often as the leader asks.
 */
export class UsageReports implements RequestTaker {
  readonly abilities = ['reportsUsage'] as const;
  readonly takes = { usageDemand: this.take.bind(this) };
  readonly #deps: UsageReportDeps;
  readonly #changed = new WakeUp();
  /**
   * The reporting schedule, or undefined while the leader wants no reports. `dueMs` is the time of the next
   * measurement, on the monotonic clock. `hasBegun` is false until the schedule's first measurement.
   */
  #schedule: { readonly periodMs: number; dueMs: number; hasBegun: boolean } | undefined;
  #last: Measurement | undefined;
  #cache = { bytes: 0, atMs: -Infinity };

  constructor(deps: UsageReportDeps) {
    this.#deps = deps;
  }

  /** Takes a new schedule from the leader. The first measurement is at a random moment within `spread`. */
  take({ period, spread }: UsageDemand): void {
    const { clock, random } = this.#deps;
    const periodMs = msFromDuration(period) ?? 0;
    const dueMs = clock.monotonicMs() + random.float() * (msFromDuration(spread) ?? 0);
    this.#schedule = periodMs > 0 ? { periodMs, dueMs, hasBegun: false } : undefined;
    this.#changed.notify();
  }

  async run(channel: RpcChannel, signal: AbortSignal): Promise<never> {
    const { clock, log } = this.#deps;
    for (;;) {
      const schedule = this.#schedule;
      if (schedule === undefined) this.#last = undefined;
      if (schedule === undefined || clock.monotonicMs() < schedule.dueMs) {
        await this.#changed.waitUntil(clock, schedule?.dueMs, signal);
        continue;
      }
      const { periodMs, hasBegun } = schedule;
      const startMs = clock.monotonicMs();
      try {
        await this.#report(channel, !hasBegun, signal);
      } catch (error) {
        signal.throwIfAborted();
        reportBug(log, error);
        log.debug({ error: errorText(error) }, 'cannot report what this node uses; trying again');
      }
      const waitMs = hasBegun ? Math.max(REST_MS, startMs + periodMs - clock.monotonicMs()) : FIRST_MS;
      schedule.dueMs = clock.monotonicMs() + Math.min(waitMs, periodMs);
      schedule.hasBegun = true;
    }
  }

  /**
   * Measures, and reports the usage since the previous measurement, if there is one.
   * @param isPast whether the previous measurement is from before the current schedule. The report then averages over a
   * long time, so the leader does not show it as the current usage.
   */
  async #report(channel: RpcChannel, isPast: boolean, signal: AbortSignal): Promise<void> {
    const { executor, clock } = this.#deps;
    const sample = await executor.usage?.(signal);
    const last = this.#last;
    const next = sample && { sample, atMs: clock.monotonicMs() };
    this.#last = next;
    if (last === undefined || next === undefined) return;
    const report = { ...usageBetween(last, next), isPast };
    if (report.machine !== undefined) report.machine.buildCacheBytes = await this.#cacheBytes(report.machine, signal);
    const client = createClient(Usage, channel);
    await callWithin(clock, RPC_TIMEOUT_MS, signal, (options) => client.reportUsage(report, options));
  }

  async #cacheBytes({ diskBytes, diskBytesTotal }: MachineUsage, signal: AbortSignal): Promise<bigint> {
    const { executor, clock } = this.#deps;
    if (Number(diskBytes) <= CACHE_ABOVE_SHARE * Number(diskBytesTotal)) return 0n;
    if (clock.monotonicMs() - this.#cache.atMs >= CACHE_PERIOD_MS) {
      const measure = async (limited: AbortSignal) => (await executor.storage?.buildCacheBytes?.(limited)) ?? 0;
      const bytes = await within(clock, REST_MS, signal, measure).catch((error: unknown) => {
        if (!signal.aborted) this.#deps.log.warn({ error: errorText(error) }, 'cannot measure the build cache');
        return this.#cache.bytes;
      });
      this.#cache = { bytes, atMs: clock.monotonicMs() };
    }
    return BigInt(this.#cache.bytes);
  }
}

/**
 * Builds the report for the time between two measurements. For a task that started in between, all its CPU time counts.
 */
function usageBetween(last: Measurement, next: Measurement): ReportUsageRequest {
  const elapsedMs = Math.max(1, next.atMs - last.atMs);
  const nanoCpus = (before: TaskSample | undefined, now: TaskSample): bigint =>
    BigInt(Math.round((Math.max(0, now.cpuMs - (before?.cpuMs ?? 0)) / elapsedMs) * NANO_CPUS_PER_CPU));
  const before = last.sample.machine;
  const machine = next.sample.machine;
  const tasks = [...next.sample.tasks].map(([taskId, now]) =>
    create(TaskUsageSchema, {
      taskId,
      nanoCpus: nanoCpus(last.sample.tasks.get(taskId), now),
      memoryBytes: BigInt(now.memoryBytes),
    }),
  );
  if (before === undefined || machine === undefined) return create(ReportUsageRequestSchema, { tasks });
  const nanoCpusTotal = BigInt(machine.processors * NANO_CPUS_PER_CPU);
  const busy = nanoCpus(before, machine);
  return create(ReportUsageRequestSchema, {
    tasks,
    machine: create(MachineUsageSchema, {
      // Cap the value at the machine's capacity. The kernel counts CPU time in ticks, so a busy machine may seem to
      // exceed it.
      nanoCpus: busy < nanoCpusTotal ? busy : nanoCpusTotal,
      nanoCpusTotal,
      memoryBytes: BigInt(machine.memoryBytes),
      memoryBytesTotal: BigInt(machine.memoryBytesTotal),
      diskBytes: BigInt(machine.diskBytes),
      diskBytesTotal: BigInt(machine.diskBytesTotal),
      ...machine.boot,
    }),
  });
}
