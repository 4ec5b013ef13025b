import {
  create,
  NodeRole,
  StandbyProblemSchema,
  StandbyStatusSchema,
  timestampFromMs,
  type DataRecord,
  type StandbyStatus,
} from '../../../../api/index.js';
import {
  errorText,
  LinkedController,
  MINUTE_MS,
  refusal,
  reportBug,
  RetryByKey,
  runTogether,
  sleep,
  WakeUp,
  type Component,
} from '../../../../base/index.js';
import { awaitsUpgrade } from '../../../../specs/node-programs.js';
import { by, runReconciler, type ObjectEvent, type ReadTransaction, type Reconciler } from '../../../../store/index.js';
import {
  couldKeepStandbys,
  DATA_KIND,
  dataRecord,
  dataRecordIn,
  dataRecords,
  isNodeLost,
  isSourceIntact,
  mountsLocalVolumes,
  nodeTrouble,
  ROUND_GAP_MS_MIN,
  standbyOf,
  usableStandby,
  wasRemoved,
  withoutStandby,
  type VolumeUsers,
} from '../../model/index.js';
import { DEPLOYMENT_KIND } from '../../../stacks/model/deployment.js';
import type { DataDeps } from '../deps.js';
import { nodeName } from '../rules.js';
import type { VolumeLocks } from '../volume-locks.js';
import { changeRecords } from './records.js';
import { StandbyUnit, type Neighbours } from './standby-unit.js';
import { sweepNode } from './sweep.js';
import { unitKey, wantedUnits, whyNoStandby } from './units.js';

/** Rounds at a time in the swarm. First copies take long, so they leave places for the others. */
const ROUNDS_MAX = { all: 8, firstCopies: 2 };

/** What all rounds together send through the leader in a millisecond, and the same during a move. */
const BYTES_PER_MS = { usual: 20_000, duringMove: 2_000 };

/** A round ends if no data have travelled in it for this long. Reading a large standby sends none. */
const STALL_MS = 30 * MINUTE_MS;

/** Changes of the store are looked at together, because that reads all records. */
const DELAY_MS = 1_000;

const RETRIES = { firstDelayMs: 1_000, maxDelayMs: 10 * MINUTE_MS, perLaneMax: 4 };

interface Running {
  readonly lifetime: LinkedController;
  readonly isFirstCopy: boolean;
  readonly ended: Promise<void>;
}

/** Keeps a standby copy of each unit on a second node. The README has the design. */
export class StandbyKeeper implements Component {
  readonly #units = new Map<string, StandbyUnit>();
  readonly #running = new Map<StandbyUnit, Running>();
  readonly #removed = new Map<string, DataRecord>();
  readonly #wakeUp = new WakeUp();
  /** By the signal of each round, when data have last travelled in it. */
  readonly #progressMs = new WeakMap<AbortSignal, number>();
  #hasChanges = false;
  /** Until then, the data that have travelled use up the rate. */
  #busyUntilMs = 0;

  /** @param isMoving whether a move is under way. */
  constructor(
    private readonly deps: DataDeps,
    private readonly locks: VolumeLocks,
    private readonly isMoving: () => boolean,
  ) {}

  async run(signal: AbortSignal): Promise<void> {
    const sweeps = this.#queue((nodeId, inner) =>
      sweepNode(nodeId, { ...this.deps, locks: this.locks, removed: this.#removed }, inner),
    );
    const losses = this.#queue(async (key, inner) => this.#units.get(key)?.noteLastRound(inner));
    try {
      await runTogether(signal, [
        (inner) => runReconciler((tx) => this.#watch(tx, sweeps), this.deps, inner),
        (inner) => this.#loop(losses, inner),
        (inner) => sweeps.run(inner),
        (inner) => losses.run(inner),
      ]);
    } finally {
      await Promise.all([...this.#running.values()].map(({ ended }) => ended));
      this.#units.clear();
    }
  }

  statusOf(tx: ReadTransaction, record: DataRecord, users: VolumeUsers): StandbyStatus {
    const unit = this.#units.get(unitKey(record));
    const standby = standbyOf(record);
    const usable = usableStandby(record);
    const round = usable && unit?.target?.nodeId === usable.nodeId ? unit.target.rounds.get(record.volume) : undefined;
    const pending = standby !== undefined && usable === undefined ? 'the first copy is under way' : '';
    const isSimple = record.stack === '' || record.isNew || !couldKeepStandbys(tx);
    const obstacle = standby === undefined && !isSimple ? whyNoStandby(tx, record, users) : undefined;
    return create(StandbyStatusSchema, {
      hostname: standby === undefined ? '' : nodeName(tx, standby.nodeId),
      at: usable?.at ?? (round && timestampFromMs(round.atMs)),
      note: obstacle ?? (unit?.noteOn(record.volume) || record.standbyProblem?.text || pending),
      isNeeded: usable !== undefined && (isNodeLost(tx, record.nodeId) || wasRemoved(record)),
    });
  }

  /** The age of each standby copy in milliseconds, by volume. Infinity for a volume that should have one, and has none. */
  ages(): ReadonlyMap<string, number> {
    const nowMs = this.deps.clock.nowMs();
    return new Map(
      [...this.#units.values()].flatMap(({ unit, target }) =>
        unit.volumes.map(({ name }) => [name, nowMs - (target?.rounds.get(name)?.atMs ?? -Infinity)] as const),
      ),
    );
  }

  #queue(work: (key: string, signal: AbortSignal) => Promise<void>): RetryByKey {
    const { log } = this.deps;
    return new RetryByKey(RETRIES, {
      ...this.deps,
      laneOf: () => '',
      work,
      onFailure: (key, _attempts, error) =>
        log.debug({ key, error: errorText(error) }, 'cannot look at standby copies, will retry'),
    });
  }

  #watch(tx: ReadTransaction, sweeps: RetryByKey): Reconciler {
    const hasRecords = (now: ReadTransaction): boolean => now.find('resource', by.resourceKind(DATA_KIND)).length > 0;
    if (hasRecords(tx)) for (const { id } of tx.find('node', by.all())) sweeps.push(id);
    this.#noteChange();
    return {
      tables: ['resource', 'service', 'node', 'cluster'],
      filter: concerns,
      observe: (event) => {
        const nodeId = nodeToSweep(event);
        if (nodeId !== undefined && event.table === 'resource' && event.kind === 'remove') {
          const record = dataRecordIn(event.object);
          this.#removed.set(record.volume, record);
        }
        if (nodeId !== undefined && (event.table !== 'node' || this.deps.store.view(hasRecords))) sweeps.push(nodeId);
        this.#noteChange();
      },
      act: async () => undefined,
    };
  }

  #noteChange(): void {
    this.#hasChanges = true;
    this.#wakeUp.notify();
  }

  async #loop(losses: RetryByKey, signal: AbortSignal): Promise<void> {
    const { clock, store, log } = this.deps;
    for (;;) {
      if (this.#hasChanges) await sleep(clock, DELAY_MS, signal);
      // The previous release may lead again, and knows no standby copies.
      const isHeld = store.view((tx) => tx.find('node', by.role(NodeRole.MANAGER)).some(awaitsUpgrade));
      try {
        if (this.#hasChanges) await this.#readUnits(isHeld, losses);
        this.#startRounds(signal);
        await this.#noteProblems();
      } catch (error) {
        signal.throwIfAborted();
        reportBug(log, error);
        await sleep(clock, ROUND_GAP_MS_MIN, signal);
        this.#noteChange();
      }
      await this.#wakeUp.waitUntil(clock, this.#wakeAtMs(), signal);
    }
  }

  #wakeAtMs(): number | undefined {
    if (this.#units.size === 0) return undefined;
    const nowMs = this.deps.clock.monotonicMs();
    const dueMs = [...this.#units.values()].reduce(
      (ms, unit) => (unit.dueMs > nowMs ? Math.min(ms, unit.dueMs) : ms),
      Infinity,
    );
    return Math.min(dueMs, nowMs + ROUND_GAP_MS_MIN);
  }

  async #readUnits(isHeld: boolean, losses: RetryByKey): Promise<void> {
    const { store } = this.deps;
    this.#hasChanges = false;
    const wanted = new Map((isHeld ? [] : store.view(wantedUnits)).map((unit) => [unit.key, unit]));
    for (const [key, known] of this.#units) {
      if (wanted.has(key)) continue;
      this.#running.get(known)?.lifetime.abort(refusal('the standby copy is no longer wanted'));
      this.#units.delete(key);
    }
    for (const [key, unit] of wanted) {
      const known = this.#units.get(key) ?? new StandbyUnit(unit, this.#neighbours, this.deps);
      this.#units.set(key, known.follow(unit));
    }
    if (isHeld) return;
    const volumes = new Set([...wanted.values()].flatMap((unit) => unit.volumes.map(({ name }) => name)));
    const records = store.view(dataRecords).filter((record) => standbyOf(record) ?? record.standbyProblem);
    await changeRecords(this.deps, records, (record, tx) => {
      const isGone = tx.get('node', standbyOf(record)?.nodeId ?? '') === undefined;
      if (volumes.has(record.volume)) return isGone ? withoutStandby(record) : record;
      return { ...(isGone || isSourceIntact(tx, record) ? withoutStandby(record) : record), standbyProblem: undefined };
    });
    const lacksTime = (record: DataRecord): boolean =>
      usableStandby(record) !== undefined && standbyOf(record)?.at === undefined;
    for (const record of records.filter(lacksTime))
      if (store.view((tx) => isNodeLost(tx, record.nodeId))) losses.push(unitKey(record));
  }

  #startRounds(signal: AbortSignal): void {
    const { clock, store } = this.deps;
    const nowMs = clock.monotonicMs();
    for (const [{ unit }, { lifetime }] of this.#running) {
      if (nowMs - (this.#progressMs.get(lifetime.signal) ?? nowMs) > STALL_MS)
        lifetime.abort(refusal('a round has made no progress'));
      else if (store.view((tx) => isNodeLost(tx, unit.homeId))) lifetime.abort(refusal('its node is down'));
    }
    const due = [...this.#units.values()].filter((unit) => unit.dueMs <= nowMs && !this.#running.has(unit));
    for (const unit of due.sort((a, b) => a.dueMs - b.dueMs)) {
      if (this.#running.size >= ROUNDS_MAX.all) return;
      const { homeId, volumes } = unit.unit;
      if (store.view((tx) => isNodeLost(tx, homeId))) continue;
      const isFirstCopy = store.view((tx) => volumes.every(({ name }) => !usableStandby(dataRecord(tx, name))));
      const firstCopies = [...this.#running.values()].filter((running) => running.isFirstCopy).length;
      if (isFirstCopy && firstCopies >= ROUNDS_MAX.firstCopies) continue;
      const lifetime = new LinkedController(signal);
      this.#progressMs.set(lifetime.signal, nowMs);
      this.#running.set(unit, { lifetime, isFirstCopy, ended: this.#attend(unit, lifetime) });
    }
  }

  async #attend(unit: StandbyUnit, lifetime: LinkedController): Promise<void> {
    const round = async (): Promise<void> => {
      const volumes = unit.unit.volumes.map(({ name }) => name);
      using _ = this.locks.yieldTo(volumes, lifetime);
      await unit.attend(lifetime.signal);
    };
    await round().catch((error: unknown) => {
      if (!lifetime.signal.aborted) reportBug(this.deps.log, error);
    });
    lifetime[Symbol.dispose]();
    this.#running.delete(unit);
    this.#wakeUp.notify();
  }

  /** Stores what the user must know, so that every manager can tell it. A lost node has a finding of its own. */
  async #noteProblems(): Promise<void> {
    const { store, clock } = this.deps;
    const texts = new Map<string, string>();
    for (const unit of this.#units.values()) for (const [volume, text] of unit.newProblems()) texts.set(volume, text);
    const records = store.view((tx) => [...texts.keys()].flatMap((volume) => dataRecord(tx, volume) ?? []));
    await changeRecords(this.deps, records, (record) => {
      const text = texts.get(record.volume) ?? '';
      const since = record.standbyProblem?.since ?? timestampFromMs(clock.nowMs());
      return { ...record, standbyProblem: text === '' ? undefined : create(StandbyProblemSchema, { text, since }) };
    });
    for (const record of store.view((tx) => records.flatMap(({ volume }) => dataRecord(tx, volume) ?? [])))
      this.#units.get(unitKey(record))?.noteTold(record.volume, record.standbyProblem?.text ?? '');
  }

  readonly #neighbours: Neighbours = {
    busyUnitsOn: (homeId) =>
      Math.max(1, [...this.#units.values()].filter(({ unit, isBusy }) => isBusy && unit.homeId === homeId).length),
    isLargestOn: (nodeId, own) =>
      ![...this.#units.values()].some(
        ({ unit, target, sizeBytes }) =>
          target?.nodeId === nodeId &&
          sizeBytes > own.sizeBytes &&
          !this.deps.store.view((tx) => isNodeLost(tx, unit.homeId)),
      ),
    pace: async (bytes, signal) => {
      const { clock } = this.deps;
      const nowMs = clock.monotonicMs();
      const waitMs = this.#busyUntilMs - nowMs;
      this.#progressMs.set(signal, nowMs);
      this.#busyUntilMs =
        Math.max(this.#busyUntilMs, nowMs) + bytes / BYTES_PER_MS[this.isMoving() ? 'duringMove' : 'usual'];
      if (waitMs >= 1) await sleep(clock, waitMs, signal);
    },
  };
}

function concerns(event: ObjectEvent): boolean {
  if (event.table === 'resource')
    return event.object.kind === DATA_KIND || (event.object.kind === DEPLOYMENT_KIND && event.kind === 'create');
  if (event.table !== 'service') return true;
  return mountsLocalVolumes(event.object) || (event.kind === 'update' && mountsLocalVolumes(event.oldObject));
}

/** The node that has just connected, or whose standby has just lost its entry. */
function nodeToSweep(event: ObjectEvent): string | undefined {
  if (event.table === 'node') {
    const isAway = (trouble: string | undefined): boolean => trouble === 'down' || trouble === 'not connected';
    const hasConnected =
      event.kind === 'update' && isAway(nodeTrouble(event.oldObject)) && !isAway(nodeTrouble(event.object));
    return hasConnected ? event.object.id : undefined;
  }
  if (event.table !== 'resource' || event.object.kind !== DATA_KIND || event.kind === 'create') return undefined;
  const nodeId = standbyOf(dataRecordIn(event.kind === 'update' ? event.oldObject : event.object))?.nodeId;
  return event.kind === 'update' && standbyOf(dataRecordIn(event.object))?.nodeId === nodeId ? undefined : nodeId;
}
