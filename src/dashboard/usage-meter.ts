import { msFromTimestamp, type LogMessage } from '../api/index.js';
import { runTogether, sleep, WakeUp, type Clock, type Component } from '../base/index.js';
import type { DiskUse } from '../features/usage/manager/index.js';
import type { Feed } from './feed.js';
import type { Manager } from './manager.js';
import {
  containerReading,
  meterContainer,
  meterService,
  parseMeterLine,
  readingOf,
  type ContainerMeter,
  type MeterLine,
} from './model/meter.js';
import { isLive } from './model/task-kind.js';
import type { Reading } from './model/usage.js';

/** How long the output of the measuring service is still read after somebody last asked. */
const WANTED_MS = 60_000;
const RETRY_MS = 2_000;

/** Lines of the service for a machine and for each of its containers. */
const MACHINE_LINES = 1;
const CONTAINER_LINES = 3;
const TAIL_MAX = 400;

/** Containers without lines for this long have ended, even if the clocks of nodes differ. */
const ENDED_MS = 10 * 60_000;

/**
 * Disks fill slowly, and each check reads the logs of all nodes for a minute. So it comes later, and less often, the
 * more nodes there are: at 1,000 nodes after ten minutes, and then every hour.
 */
const FIRST_MS = 3_000;
const FIRST_MS_PER_NODE = 600;
const DISKS_PERIOD_MS = 10 * 60_000;
const DISKS_PERIOD_MS_PER_NODE = 3_000;

/** Nodes that were asked need this long until all have reported. */
const REPORTS_MS = 8_000;

export interface UsageDeps {
  readonly feed: Feed;
  readonly manager: () => Manager | undefined;
  readonly clock: Clock;
}

/** Follows the log of the service that measures stock nodes, while somebody looks. */
export class UsageMeter implements Component {
  readonly #deps: UsageDeps;
  readonly #asked = new WakeUp();
  #wantedMs = Number.NEGATIVE_INFINITY;
  /** The newest measurements, by node. */
  readonly #metered = new Map<string, { readonly line: MeterLine; readonly reading: Reading }>();
  /** The same of containers, by their ids. */
  readonly #containers = new Map<string, ContainerMeter>();
  #disks: ReadonlyMap<string, DiskUse> = new Map();

  constructor(deps: UsageDeps) {
    this.#deps = deps;
  }

  async run(signal: AbortSignal): Promise<void> {
    await runTogether(signal, [(inner) => this.#readMeter(inner), (inner) => this.#checkDisks(inner)]);
  }

  /** Has the log read for the next minute. */
  want(): void {
    this.#wantedMs = this.#deps.clock.monotonicMs();
    this.#asked.notify();
  }

  disks(): ReadonlyMap<string, DiskUse> {
    return this.#disks;
  }

  nodes(): Readonly<Record<string, Reading>> {
    return Object.fromEntries([...this.#metered].map(([id, { reading }]) => [id, reading]));
  }

  tasks(): Readonly<Record<string, Reading>> {
    const endedMs = this.#deps.clock.nowMs() - ENDED_MS;
    for (const [id, { cpu }] of this.#containers) if ((cpu?.atMs ?? 0) < endedMs) this.#containers.delete(id);
    if (this.#containers.size === 0) return {};
    const found = [...this.#deps.feed.containers].flatMap(([task, container]) => {
      const meter = this.#containers.get(container);
      const reading = meter && containerReading(meter);
      return reading === undefined ? [] : [[task, reading] as const];
    });
    return Object.fromEntries(found);
  }

  async #readMeter(signal: AbortSignal): Promise<void> {
    const { clock, manager } = this.#deps;
    for (;;) {
      const service = meterService(this.#deps.feed.swarm);
      const logs = manager()?.logs;
      const isLive = clock.monotonicMs() - this.#wantedMs < WANTED_MS;
      if (!isLive) {
        this.#metered.clear();
        this.#containers.clear();
        await this.#asked.wait(signal);
      } else if (service === undefined || logs === undefined) await sleep(clock, RETRY_MS, signal);
      else {
        const selector = { serviceIds: [service] };
        const options = { follow: true, tail: -BigInt(this.#linesOfTwoRounds() + 1) };
        const follow = async (inner: AbortSignal): Promise<void> => {
          for await (const { messages } of logs.subscribeLogs({ selector, options }, { signal: inner })) {
            for (const message of messages) this.#take(message);
          }
        };
        await runTogether(signal, [follow, (inner) => this.#untilUnwanted(inner)]).catch(() => undefined);
        await sleep(clock, RETRY_MS, signal);
      }
    }
  }

  /** For each machine. Processor time is the difference between two rounds. */
  #linesOfTwoRounds(): number {
    const { swarm } = this.#deps.feed;
    const tasks = [...swarm.nodes.keys()].map((id) => [...swarm.tasksOfNode(id).values()].filter(isLive).length);
    return Math.min(TAIL_MAX, 2 * (MACHINE_LINES + CONTAINER_LINES * Math.max(0, ...tasks)));
  }

  async #untilUnwanted(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    while (clock.monotonicMs() - this.#wantedMs < WANTED_MS) await sleep(clock, WANTED_MS / 2, signal);
  }

  #take({ context, data, timestamp }: LogMessage): void {
    const text = new TextDecoder().decode(data).trimEnd();
    const atMs = msFromTimestamp(timestamp);
    const container = meterContainer(text, atMs, (id) => this.#containers.get(id));
    if (container !== undefined) this.#containers.set(...container);
    const line = parseMeterLine(text);
    const node = this.#deps.feed.swarm.nodes.get(context?.nodeId ?? '');
    if (line === undefined || node === undefined) return;
    const before = this.#metered.get(node.id)?.line;
    this.#metered.set(node.id, { line, reading: readingOf(before, line, node.cpus, atMs) });
  }

  async #checkDisks(signal: AbortSignal): Promise<void> {
    const { clock, feed } = this.#deps;
    for (;;) {
      await feed.someone(signal);
      await sleep(clock, FIRST_MS, signal);
      await sleep(clock, FIRST_MS_PER_NODE * feed.swarm.nodes.size, signal);
      await feed.someone(signal);
      this.want();
      await sleep(clock, REPORTS_MS, signal);
      this.#disks = new Map(
        [...this.#metered].map(([id, { line }]) => [id, { usedBytes: line.disk, totalBytes: line.diskTotal }]),
      );
      await sleep(clock, DISKS_PERIOD_MS + DISKS_PERIOD_MS_PER_NODE * feed.swarm.nodes.size, signal);
    }
  }
}
