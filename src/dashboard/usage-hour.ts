import { msFromDuration } from '../api/index.js';
import { Code, invalid, isSwarmError, MINUTE_MS, orAborted, SwarmError } from '../base/index.js';
import { CALL_TIMEOUT_MS } from './manager.js';
import { METER_NAME, meterService } from './model/meter.js';
import type { NodeRow } from './model/rows.js';
import { duration, inOrder, names } from './model/text.js';
import { addMinutes, byMinute, MINUTES, type UsageHour, type UsedAt } from './model/usage-hour.js';
import type { UsageQuery } from './model/usage.js';
import { MeterLogs, usedIn } from './usage-meter-hour.js';
import type { UsageDeps } from './usage-meter.js';

/** Nodes whose logs are read for one service. An hour of a node has up to a few megabytes. */
const METERED_NODES_MAX = 10;

/** A history of this age fills the chart. */
const WHOLE_MS = (MINUTES - 2) * MINUTE_MS;

/** What the leader, or the log of one node, knows. */
interface Part {
  readonly measured: readonly UsedAt[];
  readonly notes: readonly string[];
}

interface LeaderPart extends Part {
  readonly endMs: number;
  readonly silentNodeIds: readonly string[];
}

/** Puts the last hour together from the leader's history and from the logs of the service for stock nodes. */
export class HourReader {
  readonly #deps: UsageDeps;
  readonly #logs: MeterLogs;

  constructor(deps: UsageDeps) {
    this.#deps = deps;
    this.#logs = new MeterLogs(deps);
  }

  async read(query: UsageQuery, signal: AbortSignal): Promise<UsageHour> {
    if ((query.node === undefined) === (query.service === undefined)) {
      throw invalid('give exactly one of node=ID and service=ID');
    }
    const { nodes } = this.#deps.feed.swarm;
    const leader = await this.#askLeader(query, signal);
    const silent = inOrder(
      leader.silentNodeIds.flatMap((id) => nodes.get(id) ?? []),
      ({ name }) => name,
    );
    const ready = silent.filter(({ state }) => state === 'ready');
    const meter = meterService(this.#deps.feed.swarm);
    const metered = ready.filter((node) => this.#tasksOn(node, meter).length > 0);
    const reading = metered.slice(0, METERED_NODES_MAX).map((node) => this.#readLog(node, meter, query));
    const parts = [leader, ...(await orAborted(Promise.all(reading), signal))];
    const node = nodes.get(query.node ?? '');
    // The leader and the log measure the same machine, but different tasks.
    const terms = parts.map(({ measured }) => measured);
    return {
      endMs: leader.endMs,
      minutes: addMinutes((node === undefined ? terms : [terms.flat()]).map((term) => byMinute(term, leader.endMs))),
      notes: [
        ...parts.flatMap(({ notes }) => notes),
        ...note(
          silent.filter(({ state }) => state !== 'ready'),
          (who) => `Not connected, so not measured now: ${who}.`,
        ),
        ...note(
          ready.filter((each) => !metered.includes(each)),
          (who) => `No history of ${who}. The service ${METER_NAME} measures stock nodes: see the page Nodes.`,
        ),
        ...note(
          metered.slice(METERED_NODES_MAX),
          (who) => `Without the tasks on ${who}: ${METER_NAME} is read on at most ${METERED_NODES_MAX} nodes.`,
        ),
      ],
    };
  }

  async #askLeader({ node = '', service = '' }: UsageQuery, signal: AbortSignal): Promise<LeaderPart> {
    const { clock, manager, feed } = this.#deps;
    const usage = manager()?.usage;
    if (usage === undefined) throw new SwarmError(Code.UNAVAILABLE, 'there is no connection to a manager');
    try {
      const call = { signal, timeoutMs: CALL_TIMEOUT_MS };
      const { minutes, silentNodeIds } = await usage.readUsageHistory({ nodeId: node, serviceId: service }, call);
      const nowMs = clock.nowMs();
      // The middle of a minute stays in its place though timers are a little late.
      const measured = minutes.flatMap(({ age, averages }) => {
        const atMs = nowMs - (msFromDuration(age) ?? 0) - MINUTE_MS / 2;
        return averages.map(({ cpus, memoryBytes, tasks }) => ({ atMs, cpus, memory: memoryBytes, tasks }));
      });
      return {
        endMs: nowMs - ((msFromDuration(minutes.at(-1)?.age) ?? 0) % MINUTE_MS),
        measured,
        silentNodeIds,
        notes: [],
      };
    } catch (error) {
      if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
      const nodeIds = [...feed.swarm.tasksOfService(service).values()].map((task) => task.node);
      const notes = ['The leader keeps no history: it is a stock engine.'];
      return { endMs: clock.nowMs(), measured: [], silentNodeIds: node === '' ? [...new Set(nodeIds)] : [node], notes };
    }
  }

  async #readLog(node: NodeRow, meter: string | undefined, { service }: UsageQuery): Promise<Part> {
    const { rounds, error } = await this.#logs.of(node, this.#tasksOn(node, meter));
    const containers = this.#tasksOn(node, service).flatMap((id) => this.#deps.feed.containers.get(id) ?? []);
    const measured = usedIn(rounds, service === undefined ? undefined : new Set(containers));
    const log = `The log of ${METER_NAME} on ${node.name}`;
    if (error !== undefined) return { measured, notes: [`${log} could not be read in full: ${error}`] };
    const nowMs = this.#deps.clock.nowMs();
    const knownMs = rounds.reduce((most, { machine }) => Math.max(most, nowMs - machine.atMs), 0);
    return { measured, notes: knownMs < WHOLE_MS ? [`${log} goes back ${duration(knownMs)}.`] : [] };
  }

  #tasksOn({ id }: NodeRow, service: string | undefined): string[] {
    return [...this.#deps.feed.swarm.tasksOfNode(id).values()].flatMap((task) =>
      task.service === service ? task.id : [],
    );
  }
}

function note(nodes: readonly NodeRow[], sentence: (who: string) => string): readonly string[] {
  return nodes.length === 0 ? [] : [sentence(names(nodes.map(({ name }) => name)))];
}
