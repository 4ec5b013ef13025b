import type { PathProbe, ReportProbesRequest } from '../../../api/index.js';
import {
  hostOf,
  isLarge,
  isUsableHost,
  pathKey,
  planTrials,
  SMALL_BYTES,
  wayKey,
  type End,
  type Fault,
  type Trial,
} from './path-plan.js';

/** A trial has failed when its packets are lost in this many rounds in a row. */
const ROUNDS = 3;
/** Sizes that one round of a measurement tries. They fit the buffer of the receiver's socket. */
const SIZES_AT_ONCE = 12;
const REASON_LETTERS_MAX = 200;

const NO_TUNNEL = 'some tunnels, for lack of an overlay network on both nodes';
const NOT_READY = 'some tunnels, whose ends have not found each other over port 7946 yet';

type Step = 'describe' | 'expect' | 'send' | 'collect' | 'ways';
type Probe = Omit<PathProbe, '$typeName' | '$unknown'>;
type Named = Pick<End, 'id' | 'name'>;

/** Resolves to undefined if the node does not answer in time. */
export type AskNode = (nodeId: string, step: Step, probes: Probe[]) => Promise<ReportProbesRequest | undefined>;

interface SurveyResult {
  readonly done: readonly Trial[];
  readonly missed: readonly Trial[];
}

/** Datagrams to a node, on paths that are open. */
export interface Loss extends Named {
  readonly sent: number;
  readonly lost: number;
}

export interface Surveyed {
  readonly losses: readonly Loss[];
  readonly faults: readonly Fault[];
  /** The number of paths that were checked in full. */
  readonly checked: number;
  /** Reasons by node id. */
  readonly unchecked: ReadonlyMap<string, string>;
}

/**
 * One check of the paths between nodes. A packet counts as lost only if its receiver was ready, its sender has sent it,
 * and the receiver then reports that it has not arrived. So a slow or restarting node causes no fault.
 */
export class PathSurvey {
  /** Why nodes have dropped out, by id. */
  readonly #absent = new Map<string, string>();
  readonly #ids = new Map<Trial, string>();
  /** By node id. */
  readonly #losses = new Map<string, Pick<Loss, 'sent' | 'lost'>>();

  /** @param id is random, and begins the id of each probe. */
  constructor(
    private readonly id: string,
    private readonly ask: AskNode,
  ) {}

  /** Probes the paths between the nodes. An earlier fault is kept if this check learns nothing about it. */
  async run(nodes: readonly Named[], earlier: readonly Fault[]): Promise<Surveyed> {
    const ends = (await Promise.all(nodes.map((node) => this.#describe(node)))).flat();
    const trials = planTrials(ends, earlier);
    const passed: Trial[] = [];
    let lost = trials;
    for (let round = 0; round < ROUNDS; round++) {
      const { done, missed } = await this.#round(lost);
      passed.push(...done);
      lost = missed;
    }
    const open = new Set(passed.map(wayKey));
    const closed = lost.filter((trial) => !isLarge(trial) && !open.has(wayKey(trial)));
    const narrow = await this.#measure(lost.filter((trial) => isLarge(trial) && open.has(wayKey(trial))));
    const decided = new Set([...passed, ...lost]);
    const undecided = [...trials.filter((trial) => !decided.has(trial)), ...narrow.undecided];
    const unknown = new Set(undecided.map(wayKey));
    const ids = new Set(nodes.map(({ id }) => id));
    const tried = new Set(trials.map(wayKey));
    const kept = earlier
      .filter(({ from, to }) => ids.has(from.id) && ids.has(to.id))
      .filter((fault) => (tried.has(wayKey(fault)) ? unknown.has(wayKey(fault)) : this.#lacksEnd(fault)));
    const faults = new Map([...kept, ...closed, ...narrow.faults].map((fault) => [wayKey(fault), fault]));
    const losses = nodes.map(({ id, name }) => ({ id, name, sent: 0, lost: 0, ...this.#losses.get(id) }));
    return { faults: [...faults.values()], losses, ...this.#coverage(trials, undecided) };
  }

  async #describe(node: Named): Promise<readonly End[]> {
    const end = (await this.#ask(node.id, 'describe', []))?.end;
    if (end === undefined) return [];
    if (isUsableHost(end.gossipHost) && isUsableHost(end.dataHost)) return [{ ...end, ...node }];
    this.#absent.set(node.id, 'no address that other nodes could reach: see --advertise-addr');
    return [];
  }

  /** Finds the size that passes, on one path to each node. */
  async #measure(lost: readonly Trial[]): Promise<{ faults: readonly Fault[]; undecided: readonly Trial[] }> {
    const chosen = [...new Map(lost.map((trial) => [trial.to, trial])).values()];
    let ranges = chosen.map((trial) => ({ trial, passes: SMALL_BYTES, fails: trial.bytes }));
    while (ranges.some(({ passes, fails }) => fails - passes > 1)) {
      const sized = ranges.map(({ trial, passes, fails }) =>
        // If the full size passes after all, the loss had another cause.
        [...sizesBetween(passes, fails), trial.bytes].map((bytes) => ({ ...trial, bytes })),
      );
      const outcome = await this.#round(sized.flat());
      const done = new Set(outcome.done);
      const missed = new Set(outcome.missed);
      ranges = ranges.flatMap((range, at) => {
        const tried = sized[at] ?? [];
        if (!tried.every((trial) => done.has(trial) || missed.has(trial))) return [];
        const passes = tried.findLast((trial) => done.has(trial))?.bytes ?? range.passes;
        const next = tried.find(({ bytes }) => bytes > passes);
        return next === undefined ? [] : [{ ...range, passes, fails: Math.min(range.fails, next.bytes) }];
      });
    }
    // If nothing has passed, the path was closed meanwhile.
    const measured = ranges.filter(({ passes }) => passes > SMALL_BYTES);
    const isConfirmed = ({ to }: Trial): boolean => measured.some(({ trial }) => trial.to === to);
    const others = lost.filter((trial) => isConfirmed(trial) && !chosen.includes(trial));
    return {
      faults: [...measured.map(({ trial, passes }) => ({ ...trial, passes })), ...others],
      undecided: lost.filter((trial) => !isConfirmed(trial)),
    };
  }

  async #round(trials: readonly Trial[]): Promise<SurveyResult> {
    const expected = await this.#step('expect', trials);
    const sent = await this.#step('send', expected.done);
    return this.#step('collect', sent.done);
  }

  async #step(step: Step, trials: readonly Trial[]): Promise<SurveyResult> {
    const [near, far] = step === 'send' ? (['from', 'to'] as const) : (['to', 'from'] as const);
    const possible = trials.filter((trial) => !this.#lacksEnd(trial));
    const outcomes = await Promise.all(
      Array.from(
        Map.groupBy(possible, (trial) => trial[near].id),
        async ([nodeId, own]) => {
          const probes = own.map((trial) => this.#probeOf(trial, trial[far]));
          const answer = await this.#ask(nodeId, step, probes);
          if (answer?.copiesSent && !this.#losses.has(nodeId)) {
            this.#losses.set(nodeId, { sent: answer.copiesSent, lost: answer.copiesLost });
          }
          const among = (ids: readonly string[] = []) => own.filter((trial) => ids.includes(this.#idOf(trial)));
          return { done: among(answer?.done), missed: among(answer?.missed) };
        },
      ),
    );
    return { done: outcomes.flatMap(({ done }) => done), missed: outcomes.flatMap(({ missed }) => missed) };
  }

  async #ask(nodeId: string, step: Step, probes: Probe[]): ReturnType<AskNode> {
    const answer = await this.ask(nodeId, step, probes);
    if (answer?.obstacle === '') return answer;
    this.#absent.set(nodeId, answer?.obstacle.slice(0, REASON_LETTERS_MAX) ?? 'no answer in time');
    return undefined;
  }

  #probeOf(trial: Trial, other: End): Probe {
    const { networkId, bytes } = trial;
    const address = other.tunnels.find((tunnel) => tunnel.networkId === networkId)?.address ?? '';
    const way = networkId === '' ? trial.way : 'tunnel';
    return { id: this.#idOf(trial), way, host: hostOf(other, trial), networkId, address, bytes };
  }

  /** The id of a trial's probe. It is the same in each round, so that a late packet counts in the next. */
  #idOf(trial: Trial): string {
    const id = this.#ids.get(trial) ?? `${this.id}${this.#ids.size.toString(36)}`;
    this.#ids.set(trial, id);
    return id;
  }

  #lacksEnd({ from, to }: Trial): boolean {
    return this.#absent.has(from.id) || this.#absent.has(to.id);
  }

  #coverage(trials: readonly Trial[], undecided: readonly Trial[]): Pick<Surveyed, 'checked' | 'unchecked'> {
    const tunnelled = new Set(trials.filter(({ networkId }) => networkId !== '').map(pathKey));
    const bare = trials.filter((trial) => !tunnelled.has(pathKey(trial)));
    const unready = undecided.filter((trial) => !this.#lacksEnd(trial));
    for (const trial of undecided) tunnelled.delete(pathKey(trial));
    const because = (reason: string, gaps: readonly Trial[]) => gaps.map(({ to }) => [to.id, reason] as const);
    const unchecked = new Map([...because(NO_TUNNEL, bare), ...because(NOT_READY, unready), ...this.#absent]);
    return { checked: tunnelled.size, unchecked };
  }
}

/** In even steps, without both ends. */
function sizesBetween(low: number, high: number): readonly number[] {
  const step = Math.max(1, Math.ceil((high - low) / (SIZES_AT_ONCE + 1)));
  return Array.from({ length: SIZES_AT_ONCE }, (_, at) => low + (at + 1) * step).filter((size) => size < high);
}
