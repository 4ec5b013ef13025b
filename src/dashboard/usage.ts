import { promisify } from 'node:util';
import { gzip } from 'node:zlib';

import { msFromDuration, type NodeUsage } from '../api/index.js';
import { Code, errorText, isSwarmError, NEVER, orAborted, type Component } from '../base/index.js';
import type { DiskUse } from '../features/usage/manager/index.js';
import { CALL_TIMEOUT_MS } from './manager.js';
import { METER_COMMAND, meterService } from './model/meter.js';
import type { UsageHour } from './model/usage-hour.js';
import type { Reading, Usage, UsageQuery } from './model/usage.js';
import { HourReader } from './usage-hour.js';
import { UsageMeter, type UsageDeps } from './usage-meter.js';

const NANO = 1e9;

const compress = promisify(gzip);

/** Browsers that ask within this time get the same answer. Agents report every five seconds. */
const SHARED_MS = 3_000;

interface Answer {
  readonly usage: Usage;
  /** What all nodes use, as compressed JSON, once somebody has asked for it. */
  packed?: Promise<Uint8Array>;
  /** The nodes that report by themselves. */
  readonly reporting: ReadonlySet<string>;
}

/** Reads what nodes and tasks use, once for all browsers. */
export class UsageReader implements Component {
  readonly #deps: UsageDeps;
  readonly #meter: UsageMeter;
  readonly #hours: HourReader;
  #shared: { readonly atMs: number; readonly answer: Promise<Answer> } | undefined;

  constructor(deps: UsageDeps) {
    this.#deps = deps;
    this.#meter = new UsageMeter(deps);
    this.#hours = new HourReader(deps);
  }

  run(signal: AbortSignal): Promise<void> {
    return this.#meter.run(signal);
  }

  /** The disks that the service for stock nodes measures, by node. That service runs on nodes of ours too. */
  meteredDisks(): ReadonlyMap<string, DiskUse> {
    return this.#meter.disks();
  }

  /** The last hour of a node or service. */
  history(query: UsageQuery, signal: AbortSignal): Promise<UsageHour> {
    return this.#hours.read(query, signal);
  }

  /** What all nodes use, as compressed JSON. */
  async readNodes(signal: AbortSignal): Promise<Uint8Array> {
    const answer = await orAborted(this.#current(), signal);
    const { usage, reporting } = answer;
    answer.packed ??= compress(JSON.stringify({ ...usage, tasks: {}, ...this.#remedy(reporting) }), { level: 1 });
    return answer.packed;
  }

  /** What one node and its tasks use, or the tasks of a service. */
  async read({ node, service }: UsageQuery, signal: AbortSignal): Promise<Usage> {
    const { usage } = await orAborted(this.#current(), signal);
    const { swarm } = this.#deps.feed;
    const wanted = node === undefined ? swarm.tasksOfService(service ?? '') : swarm.tasksOfNode(node);
    return {
      ...usage,
      nodes: pick(usage.nodes, node === undefined ? [] : [node]),
      tasks: pick(usage.tasks, wanted.keys()),
    };
  }

  #current(): Promise<Answer> {
    const nowMs = this.#deps.clock.monotonicMs();
    this.#meter.want();
    if (this.#shared === undefined || nowMs - this.#shared.atMs >= SHARED_MS) {
      this.#shared = { atMs: nowMs, answer: this.#ask() };
    }
    return this.#shared.answer;
  }

  async #ask(): Promise<Answer> {
    const { clock, manager } = this.#deps;
    const metered = this.#meter.nodes();
    const meteredTasks = this.#meter.tasks();
    try {
      const { nodes } = (await manager()?.usage.readUsage({}, { signal: NEVER, timeoutMs: CALL_TIMEOUT_MS })) ?? {
        nodes: [],
      };
      const nowMs = clock.nowMs();
      const usage = {
        nodes: { ...metered, ...Object.fromEntries(nodes.flatMap((node) => machineReading(node, nowMs))) },
        tasks: { ...meteredTasks, ...Object.fromEntries(nodes.flatMap((node) => taskReadings(node, nowMs))) },
      };
      return { usage, reporting: new Set(nodes.map(({ nodeId }) => nodeId)) };
    } catch (error) {
      const isStock = isSwarmError(error, Code.UNIMPLEMENTED);
      const missing = isStock ? 'stock engines do not measure it' : errorText(error);
      const usage = { nodes: metered, tasks: meteredTasks };
      return { usage: Object.keys(metered).length > 0 ? usage : { ...usage, missing }, reporting: new Set() };
    }
  }

  /** The command that has the other nodes measured. */
  #remedy(reporting: ReadonlySet<string>): { readonly command?: string } {
    const { nodes } = this.#deps.feed.swarm;
    const isSilent = [...nodes.values()].some(({ id, state }) => state === 'ready' && !reporting.has(id));
    return isSilent && meterService(this.#deps.feed.swarm) === undefined ? { command: METER_COMMAND } : {};
  }
}

function pick<T>(all: Readonly<Record<string, T>>, ids: Iterable<string>): Readonly<Record<string, T>> {
  return Object.fromEntries([...ids].flatMap((id) => (all[id] === undefined ? [] : [[id, all[id]]])));
}

function machineReading({ nodeId, machine, age }: NodeUsage, nowMs: number): readonly [string, Reading][] {
  if (machine === undefined || age === undefined) return [];
  const reading = {
    atMs: nowMs - msFromDuration(age),
    cpus: Number(machine.nanoCpus) / NANO,
    memory: Number(machine.memoryBytes),
    disk: Number(machine.diskBytes),
    diskTotal: Number(machine.diskBytesTotal),
  };
  return [[nodeId, reading]];
}

function taskReadings({ tasks, age }: NodeUsage, nowMs: number): readonly [string, Reading][] {
  if (age === undefined) return [];
  const atMs = nowMs - msFromDuration(age);
  return tasks.map(({ taskId, nanoCpus, memoryBytes }) => [
    taskId,
    { atMs, cpus: Number(nanoCpus) / NANO, memory: Number(memoryBytes) },
  ]);
}
