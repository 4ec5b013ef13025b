import { msFromTimestamp, timestampFromMs, type LogMessage } from '../api/index.js';
import { errorText, MINUTE_MS, NEVER } from '../base/index.js';
import { CALL_TIMEOUT_MS } from './manager.js';
import {
  containerReading,
  meterContainer,
  parseMeterLine,
  readingOf,
  type ContainerMeter,
  type MeterLine,
} from './model/meter.js';
import type { NodeRow } from './model/rows.js';
import { MINUTES, total, type UsedAt } from './model/usage-hour.js';
import type { Reading } from './model/usage.js';
import type { UsageDeps } from './usage-meter.js';

/** Lines that are read of one task: an hour of about 90 containers. */
const LINES_MAX = 100_000;

/** What the service printed at one time. */
interface Round {
  readonly line: MeterLine;
  readonly machine: Reading;
  readonly containers: Map<string, ContainerMeter>;
}

interface MeterLog {
  readonly rounds: readonly Round[];
  /** Why it could not be read to its end. */
  readonly error?: string;
}

/** Reads the last hour from the log of the service that measures stock nodes, at most once a minute for each node. */
export class MeterLogs {
  readonly #deps: UsageDeps;
  readonly #kept = new Map<string, { readonly atMs: number; readonly log: Promise<MeterLog> }>();

  constructor(deps: UsageDeps) {
    this.#deps = deps;
  }

  /** @param taskIds the tasks of that service on the node */
  of(node: NodeRow, taskIds: string[]): Promise<MeterLog> {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const [id, { atMs }] of this.#kept) if (nowMs - atMs >= MINUTE_MS) this.#kept.delete(id);
    const kept = this.#kept.get(node.id) ?? { atMs: nowMs, log: this.#read(node, taskIds) };
    this.#kept.set(node.id, kept);
    return kept.log;
  }

  async #read({ cpus }: NodeRow, taskIds: string[]): Promise<MeterLog> {
    const { clock, manager } = this.#deps;
    const ofTask = new Map(taskIds.map((id): [string, Round[]] => [id, []]));
    const since = timestampFromMs(clock.nowMs() - (MINUTES + 1) * MINUTE_MS);
    const request = { selector: { taskIds }, options: { since, tail: -BigInt(LINES_MAX + 1) } };
    const call = { signal: NEVER, timeoutMs: CALL_TIMEOUT_MS };
    try {
      for await (const { messages } of manager()?.logs.subscribeLogs(request, call) ?? []) {
        for (const message of messages) take(ofTask.get(message.context?.taskId ?? '') ?? [], message, cpus);
      }
      return { rounds: [...ofTask.values()].flat() };
    } catch (error) {
      return { rounds: [...ofTask.values()].flat(), error: errorText(error) };
    }
  }
}

/** What these containers used together in each round; without them, what the machine used. */
export function usedIn(rounds: readonly Round[], containerIds: ReadonlySet<string> | undefined): readonly UsedAt[] {
  return rounds.flatMap(({ machine, containers }) => {
    if (machine.cpus === undefined) return [];
    const readings =
      containerIds === undefined
        ? [machine]
        : [...containers].flatMap(([id, meter]) => (containerIds.has(id) ? (containerReading(meter) ?? []) : []));
    const used = total(readings.map(({ cpus = 0, memory = 0 }) => ({ cpus, memory, tasks: containerIds ? 1 : 0 })));
    return used === null ? [] : [{ ...used, atMs: machine.atMs }];
  });
}

function take(rounds: Round[], { data, timestamp }: LogMessage, cpus: number): void {
  const text = Buffer.from(data).toString().trimEnd();
  const atMs = msFromTimestamp(timestamp);
  const before = rounds.at(-2);
  const last = rounds.at(-1);
  const line = parseMeterLine(text);
  if (line !== undefined)
    rounds.push({ line, machine: readingOf(last?.line, line, cpus, atMs), containers: new Map() });
  const container = meterContainer(text, atMs, (id) => last?.containers.get(id) ?? before?.containers.get(id));
  if (container !== undefined) last?.containers.set(...container);
}
