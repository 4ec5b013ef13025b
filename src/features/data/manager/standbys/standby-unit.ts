import {
  nodeName,
  StandbyOrder_Step,
  timestampFromMs,
  type DataRecord,
  type Node,
  type StandbyReport,
  type StandbyRound,
} from '../../../../api/index.js';
import {
  backOffMs,
  errorText,
  HOUR_MS,
  humanSize,
  isSwarmError,
  MINUTE_MS,
  newId,
  refusal,
  reportBug,
} from '../../../../base/index.js';
import type { ReadTransaction } from '../../../../store/index.js';
import {
  AGE_MS_MAX,
  dataRecord,
  DISK_SHARES,
  isAtRest,
  isNodeLost,
  isSourceIntact,
  isWithinLimits,
  mayKeepStandby,
  nextRound,
  NOTHING_SPENT,
  PAUSE_MS_MAX,
  ROUND_GAP_MS_MIN,
  spendingAfter,
  STANDBY_LABEL,
  standbyName,
  standbyOf,
  standbyTraffic,
  usableStandby,
  VOLUME_MAX,
  withCopy,
  withoutStandby,
  withRound,
  withStandbyOn,
  type Spending,
} from '../../model/index.js';
import { checkHome } from '../checks.js';
import type { DataDeps } from '../deps.js';
import { RemoteVolume } from '../remote-volume.js';
import { ImagesAhead } from './images-ahead.js';
import { changeRecords } from './records.js';
import { orderedVolume, RemoteStandby, type Order } from './remote-standby.js';
import { StandbyPlace } from './standby-place.js';
import type { Unit, UnitVolume } from './units.js';

const { CONFIRM, CHECK, SEND, RECEIVE } = StandbyOrder_Step;

const BACK_OFF = { factorMs: MINUTE_MS / 2, maxMs: 30 * MINUTE_MS };

/** So many failures in a row are a warning, even while the copy is young. */
const FAILURES_MAX = 3;

/** The interval at which volumes are measured, and standbys are checked for changes by other programs. */
const SURVEY_MS = HOUR_MS;

/** When a volume that needs too long a pause gets its first copy again. Its node may only have been overloaded. */
const SLOW_BACK_OFF = { factorMs: 10 * MINUTE_MS, maxMs: 24 * HOUR_MS };

const ASK_ANYWAY = `to keep one anyway, give the volume the label ${STANDBY_LABEL}: "on"`;

/** What a unit needs to know of the others. */
export interface Neighbours {
  /** The number of units on the node whose files change. */
  busyUnitsOn(homeId: string): number;
  /** Whether no other unit whose source answers has a larger standby on the node. */
  isLargestOn(nodeId: string, unit: StandbyUnit): boolean;
  /** Waits until so many more bytes may travel. */
  pace(bytes: number, signal: AbortSignal): Promise<void>;
}

/** The rounds of one unit. It keeps in memory what a new leader can find out again, or do without. */
export class StandbyUnit {
  /** On the monotonic clock. A new volume is left alone while its program starts. */
  dueMs: number;
  /** Whether the last round has found changes. */
  isBusy = false;
  /** The node of the standby, and the rounds that it has last reported, by volume. */
  target: { readonly nodeId: string; readonly rounds: ReadonlyMap<string, StandbyRound> } | undefined;
  readonly #sinceMs: number;
  readonly #place: StandbyPlace;
  readonly #images: ImagesAhead;
  readonly #sizes = new Map<string, number>();
  /** The volumes that get no standby for a while, although they should have one. */
  readonly #excluded = new Map<string, { readonly why: string; readonly untilMs: number }>();
  readonly #told = new Map<string, string>();
  #spending = NOTHING_SPENT;
  #budget: keyof Spending | undefined;
  #failure = { count: 0, text: '' };
  #slowExclusions = 0;
  #surveyedMs = -Infinity;

  constructor(
    public unit: Unit,
    private readonly neighbours: Neighbours,
    private readonly deps: DataDeps,
  ) {
    this.dueMs = deps.clock.monotonicMs() + ROUND_GAP_MS_MIN;
    this.#sinceMs = deps.clock.nowMs();
    this.#place = new StandbyPlace(unit.homeId, deps);
    this.#images = new ImagesAhead(unit.homeId, deps);
  }

  /** Takes the unit as the store has it now. A new label or volume need not wait for an earlier decision to expire. */
  follow(unit: Unit): this {
    const wishesOf = ({ volumes }: Unit): string => volumes.map(({ name, wish }) => `${name} ${wish}`).join();
    if (wishesOf(unit) !== wishesOf(this.unit)) {
      this.#excluded.clear();
      this.#sizes.clear();
      this.dueMs = Math.min(this.dueMs, this.deps.clock.monotonicMs() + ROUND_GAP_MS_MIN);
    }
    this.unit = unit;
    return this;
  }

  get sizeBytes(): number {
    return this.unit.volumes.reduce((sum, { name }) => sum + (this.#sizes.get(name) ?? 0), 0);
  }

  /** Why the volume has no standby, or no newer one. Empty if all is well. */
  noteOn(volume: string): string {
    const budget = this.#budget && `rounds wait for the budget for ${this.#budget}`;
    return this.#excluded.get(volume)?.why || this.#failure.text || budget || '';
  }

  /** By volume, the problems that the records do not have yet. An empty text ends one. */
  newProblems(): readonly (readonly [volume: string, text: string])[] {
    return this.unit.volumes.flatMap((volume) => {
      const text = this.#problemOf(volume);
      if (text === undefined || text === this.#told.get(volume.name)) return [];
      return [[volume.name, text] as const];
    });
  }

  noteTold(volume: string, text: string): void {
    this.#told.set(volume, text);
  }

  /** Undefined if this leader cannot tell yet. */
  #problemOf({ name, wish }: UnitVolume): string | undefined {
    const round = this.target?.rounds.get(name);
    const ageMs = this.deps.clock.nowMs() - (round?.atMs ?? this.#sinceMs);
    const isLate = ageMs > AGE_MS_MAX + (typeof wish === 'number' ? wish : 0);
    if (isLate || this.#excluded.has(name) || this.#failure.count >= FAILURES_MAX)
      return this.noteOn(name) || 'no round has ended for an hour';
    return round && this.#failure.count === 0 ? this.#images.lack : undefined;
  }

  /** Does what is due, and sets the time of the next call. */
  async attend(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.deps;
    const startMs = clock.monotonicMs();
    // This holds after an abort, as by a command that needs a volume.
    this.dueMs = startMs + ROUND_GAP_MS_MIN;
    try {
      await this.#attend(signal);
      this.#failure = { count: 0, text: '' };
    } catch (error) {
      if (signal.aborted || !isSwarmError(error)) throw error;
      reportBug(log, error);
      this.#failure = { count: this.#failure.count + 1, text: errorText(error) };
      log.debug({ stack: this.unit.stack, error: errorText(error) }, 'cannot update a standby copy, will retry');
    }
    const intervalsMs = this.unit.volumes.flatMap(({ wish }) => (typeof wish === 'number' ? wish : []));
    const next =
      intervalsMs.length > 0 ? { dueMs: startMs + Math.min(...intervalsMs) } : nextRound(this.#spending, startMs);
    const retryMs = this.#failure.count === 0 ? 0 : clock.monotonicMs() + backOffMs(this.#failure.count, BACK_OFF);
    this.dueMs = Math.max(next.dueMs, retryMs);
    this.#budget = next.budget;
  }

  /** Stores the time of the standby, so that every manager can tell it in the alert about the lost node. */
  async noteLastRound(signal: AbortSignal): Promise<void> {
    const records = this.#records().filter((record) => usableStandby(record) !== undefined);
    for (const [nodeId, own] of Map.groupBy(records, (record) => standbyOf(record)?.nodeId ?? '')) {
      const { held } = await new RemoteStandby(nodeId, this.deps, signal).look(own.map(({ volume }) => volume));
      await changeRecords(this.deps, own, (record) => {
        const round = held.find(({ volume }) => volume === record.volume)?.round;
        return round
          ? withCopy(record, standbyOf(record), { at: timestampFromMs(round.atMs) })
          : withoutStandby(record);
      });
    }
  }

  async #attend(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.deps;
    const records = this.#records();
    // A round without one of the volumes would leave them at different instants.
    const isReady = (tx: ReadTransaction, record: DataRecord): boolean =>
      isAtRest(record) && isSourceIntact(tx, record) && record.nodeId === this.unit.homeId;
    signal.throwIfAborted();
    const waiting = store.view((tx) => records.find((record) => !isReady(tx, record)));
    if (waiting !== undefined) throw refusal(`volume ${waiting.volume} is not ready: see swarmctl data ls`);
    const isSurvey = clock.monotonicMs() - this.#surveyedMs >= SURVEY_MS;
    const { volumes } = this.unit;
    for (const volume of volumes) if (isSurvey || !this.#sizes.has(volume.name)) await this.#measure(volume, signal);
    for (const [name, { untilMs }] of this.#excluded) if (untilMs <= clock.monotonicMs()) this.#excluded.delete(name);
    const wanted = volumes.filter(({ name }) => !this.#excluded.has(name));
    const neededBytes = wanted.reduce((sum, { name }) => sum + (this.#sizes.get(name) ?? 0), 0);
    const node = wanted.length === 0 ? undefined : await this.#place.choose(wanted, neededBytes, signal);
    const kept = node === undefined ? [] : wanted.filter(({ services }) => mayKeepStandby(node, services));
    for (const { name } of wanted.filter((volume) => !kept.includes(volume)))
      this.#exclude(name, "its services may not run on the node that has the stack's other standby copies", 0);
    await changeRecords(this.deps, records, (record) => {
      if (node === undefined || !kept.some(({ name }) => name === record.volume)) return withoutStandby(record);
      return standbyOf(record)?.nodeId === node.id
        ? record
        : withStandbyOn({ ...record, keepsStandby: true }, node.id, standbyName(record.volume));
    });
    if (node !== undefined) await this.#round(node.id, kept, isSurvey, signal);
    if (isSurvey) this.#surveyedMs = clock.monotonicMs();
    if (node !== undefined) await this.#images.send(node.id, kept, isSurvey, signal);
  }

  #records(): readonly DataRecord[] {
    return this.deps.store.view((tx) => this.unit.volumes.flatMap(({ name }) => dataRecord(tx, name) ?? []));
  }

  #exclude(volume: string, why: string, forMs: number): void {
    this.#excluded.set(volume, { why, untilMs: this.deps.clock.monotonicMs() + forMs });
  }

  async #measure({ name, wish }: UnitVolume, signal: AbortSignal): Promise<void> {
    const source = new RemoteVolume(name, this.unit.homeId, this.deps, signal);
    const { exists, usedBytes, inodes = 0n, unreadable } = await source.ask({ case: 'measure', value: true });
    if (!exists) return this.#noteTrouble(name, signal);
    const why = unreadable || `swarmd on ${source.nodeName} has no direct access to its files`;
    if (usedBytes === undefined) {
      // A standby that exists already is too valuable to be given up for that.
      if (this.#records().some((record) => record.volume === name && usableStandby(record))) throw refusal(why);
      return this.#exclude(name, why, ROUND_GAP_MS_MIN / 2);
    }
    this.#sizes.set(name, Number(usedBytes));
    if (wish !== 'default' || isWithinLimits({ usedBytes, inodes })) return;
    const limit = usedBytes > VOLUME_MAX.bytes ? humanSize(BigInt(VOLUME_MAX.bytes)) : `${VOLUME_MAX.files} files`;
    this.#exclude(name, `it has more than ${limit}; ${ASK_ANYWAY}`, SURVEY_MS);
  }

  /** Has the record say that the volume is missing or recreated, so that its standby counts as needed. */
  async #noteTrouble(name: string, signal: AbortSignal): Promise<never> {
    for (const record of this.#records()) if (record.volume === name) await checkHome(record, this.deps, signal);
    throw refusal(`volume ${name} is missing`);
  }

  async #round(nodeId: string, volumes: readonly UnitVolume[], verifies: boolean, signal: AbortSignal): Promise<void> {
    const { store, clock, random } = this.deps;
    const node = store.view((tx) => tx.get('node', nodeId));
    if (node === undefined || store.view((tx) => isNodeLost(tx, nodeId)))
      throw refusal(`${node ? nodeName(node) : 'its node'} is down`);
    const [from, to] = [
      new RemoteStandby(this.unit.homeId, this.deps, signal),
      new RemoteStandby(nodeId, this.deps, signal),
    ];
    const names = volumes.map(({ name }) => name);
    // Once tasks have got other files, the last round may be all that is left of the earlier ones.
    const mayOverwrite = (name: string): boolean =>
      this.target?.rounds.has(name) === true && store.view((tx) => usableStandby(dataRecord(tx, name))) !== undefined;
    const isKnown = this.target?.nodeId === nodeId && names.every(mayOverwrite);
    if (verifies || !isKnown || this.#failure.count > 0)
      await this.#takeStock(to, node, names, await to.look(names, verifies));
    const startMs = clock.monotonicMs();
    const order = this.#orderFor(volumes, { id: newId(random), atMs: clock.nowMs() });
    const isFirst = names.some((name) => !this.target?.rounds.has(name));
    const checked = await from.ask(CHECK, order).catch(async (error: unknown) => {
      for (const record of signal.aborted ? [] : this.#records()) await checkHome(record, this.deps, signal);
      throw error;
    });
    const cost = { pausedMs: 0, usedMs: checked.usedMs, bytes: 0 };
    this.isBusy = !checked.isUnchanged;
    try {
      if (this.isBusy) await this.#send([from, to], order, checked.unknownVolumes, cost, signal);
    } finally {
      const shares = {
        startMs,
        busyUnits: this.neighbours.busyUnitsOn(this.unit.homeId),
        trafficBytes: store.view(standbyTraffic),
      };
      const isFree = isFirst && this.#failure.count === 0;
      this.#spending = spendingAfter(this.#spending, isFree ? { ...cost, usedMs: 0, bytes: 0 } : cost, shares);
    }
    await this.#takeStock(to, node, names, await (this.isBusy ? to.look(names) : to.ask(CONFIRM, order)));
  }

  #orderFor(volumes: readonly UnitVolume[], next: Pick<StandbyRound, 'id' | 'atMs'>): Order {
    const records = this.#records().filter(({ volume }) => volumes.some(({ name }) => name === volume));
    return {
      stack: this.unit.stack,
      pauseMsMax: PAUSE_MS_MAX[volumes.some(({ wish }) => wish !== 'default') ? 'onRequest' : 'byDefault'],
      volumes: this.deps.store.view((tx) =>
        records.map((record) => orderedVolume(tx, record, this.target?.rounds.get(record.volume), next)),
      ),
    };
  }

  async #send(
    [from, to]: readonly [RemoteStandby, RemoteStandby],
    order: Order,
    unknownVolumes: readonly string[],
    cost: Record<'pausedMs' | 'usedMs' | 'bytes', number>,
    signal: AbortSignal,
  ): Promise<void> {
    const pace = (bytes: number): Promise<void> => {
      cost.bytes += bytes;
      return this.neighbours.pace(bytes, signal);
    };
    await to.describeTo(from, order, unknownVolumes, pace);
    const { pausedMs, usedMs, failure, slowVolume } = await from.streamTo(to, [SEND, RECEIVE], order, pace);
    cost.pausedMs = pausedMs;
    cost.usedMs += usedMs;
    if (slowVolume === '') {
      if (failure !== '') throw refusal(failure);
      return;
    }
    const isByDefault = order.pauseMsMax === PAUSE_MS_MAX.byDefault;
    const why = `${slowVolume} needs a pause of over ${Number(order.pauseMsMax) / 1_000} s; ${isByDefault ? ASK_ANYWAY : 'a replicated group needs none'}`;
    // A volume that has a standby keeps it, and the unit's instant with it.
    const isHopeless = this.#failure.count + 1 >= FAILURES_MAX && !this.target?.rounds.has(slowVolume);
    if (isHopeless) this.#exclude(slowVolume, why, backOffMs(++this.#slowExclusions, SLOW_BACK_OFF));
    throw refusal(why);
  }

  /** Notes what the target has. It gives way when the disk is nearly full. */
  async #takeStock(to: RemoteStandby, node: Node, names: readonly string[], report: StandbyReport): Promise<void> {
    const rounds = await to.baseRounds(report, this.unit.stack);
    this.target = { nodeId: node.id, rounds };
    const isFull =
      report.freeBytes < DISK_SHARES.kept * report.totalBytes && this.neighbours.isLargestOn(node.id, this);
    const records = this.#records().filter(({ volume }) => names.includes(volume));
    await changeRecords(this.deps, records, (record) =>
      isFull ? withoutStandby(record) : withRound(record, node.id, rounds.get(record.volume)),
    );
    if (!isFull) return;
    this.target = undefined;
    this.#failure = { ...this.#failure, count: FAILURES_MAX };
    throw refusal(
      `${nodeName(node)} had less than ${100 * DISK_SHARES.kept} % of its disk free, so the copy was deleted`,
    );
  }
}
