import {
  create,
  createClient,
  MachineUsageSchema,
  msFromDuration,
  ReportUsageRequestSchema,
  TaskUsageSchema,
  Usage,
  type ReportUsageRequest,
  type RpcChannel,
  type UsageDemand,
} from '../api/index.js';
import { errorText, WakeUp, type Clock, type Logger } from '../base/index.js';
import { callWithin, RPC_TIMEOUT_MS } from './deadline.js';
import type { Executor, TaskSample, UsageSample } from './exec/index.js';

/** Time between the first two measurements, in milliseconds. CPU usage is the difference between two measurements. */
const FIRST_MS = 1_000;

const NANO_CPUS_PER_CPU = 1e9;

export interface UsageReportDeps {
  readonly executor: Pick<Executor, 'usage'>;
  readonly clock: Clock;
  readonly log: Logger;
}

interface Measurement {
  readonly sample: UsageSample;
  readonly atMs: number;
}

/** Measures this node and its tasks while the leader requests it. */
export class UsageReports {
  readonly #deps: UsageReportDeps;
  readonly #changed = new WakeUp();
  /** 0 while nobody requests reports. */
  #periodMs = 0;

  constructor(deps: UsageReportDeps) {
    this.#deps = deps;
  }

  demand({ period }: UsageDemand): void {
    this.#periodMs = msFromDuration(period) ?? 0;
    this.#changed.notify();
  }

  async run(channel: RpcChannel, signal: AbortSignal): Promise<never> {
    const { executor, clock, log } = this.#deps;
    const client = createClient(Usage, channel);
    let last: Measurement | undefined;
    for (;;) {
      const periodMs = this.#periodMs;
      if (periodMs === 0) {
        last = undefined;
        await this.#changed.wait(signal);
        continue;
      }
      let next: Measurement | undefined;
      try {
        const sample = await executor.usage?.(signal);
        next = sample && { sample, atMs: clock.monotonicMs() };
        if (last !== undefined && next !== undefined) {
          const report = usageBetween(last, next);
          await callWithin(clock, RPC_TIMEOUT_MS, signal, (options) => client.reportUsage(report, options));
        }
      } catch (error) {
        signal.throwIfAborted();
        log.debug({ error: errorText(error) }, 'cannot report what this node uses; trying again');
      }
      const waitMs = last === undefined ? Math.min(FIRST_MS, periodMs) : periodMs;
      last = next;
      await this.#changed.waitUntil(clock, clock.monotonicMs() + waitMs, signal);
    }
  }
}

/** The usage between two measurements. Omits tasks that started in between, because their rate is not known yet. */
export function usageBetween(last: Measurement, next: Measurement): ReportUsageRequest {
  const elapsedMs = Math.max(1, next.atMs - last.atMs);
  const nanoCpus = (before: TaskSample, now: TaskSample): bigint =>
    BigInt(Math.round((Math.max(0, now.cpuMs - before.cpuMs) / elapsedMs) * NANO_CPUS_PER_CPU));
  const [before, machine] = [last.sample.machine, next.sample.machine];
  const tasks = [...next.sample.tasks].flatMap(([taskId, now]) => {
    const earlier = last.sample.tasks.get(taskId);
    if (earlier === undefined) return [];
    return [
      create(TaskUsageSchema, { taskId, nanoCpus: nanoCpus(earlier, now), memoryBytes: BigInt(now.memoryBytes) }),
    ];
  });
  if (before === undefined || machine === undefined) return create(ReportUsageRequestSchema, { tasks });
  const nanoCpusTotal = BigInt(machine.processors * NANO_CPUS_PER_CPU);
  const busy = nanoCpus(before, machine);
  return create(ReportUsageRequestSchema, {
    tasks,
    machine: create(MachineUsageSchema, {
      // The kernel counts in clock ticks, so the result for a busy machine may exceed its capacity.
      nanoCpus: busy < nanoCpusTotal ? busy : nanoCpusTotal,
      nanoCpusTotal,
      memoryBytes: BigInt(machine.memoryBytes),
      memoryBytesTotal: BigInt(machine.memoryBytesTotal),
      diskBytes: BigInt(machine.diskBytes),
      diskBytesTotal: BigInt(machine.diskBytesTotal),
    }),
  });
}
