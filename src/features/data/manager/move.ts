import { isDeepStrictEqual } from 'node:util';

import {
  CopyStanding,
  create,
  DataLossSchema,
  isOnNode,
  VolumeCopySchema,
  type DataLoss,
  type DataRecord,
  type MoveDataRequest,
  type VolumeCopy,
} from '../../../api/index.js';
import {
  Code,
  commandLine,
  errorText,
  HOUR_MS,
  newId,
  refusal,
  sleep,
  SwarmError,
  toSwarmError,
  type LinkedController,
} from '../../../base/index.js';
import type { Tunnel } from '../../../rpc/index.js';
import { checkLossesNamed, withLossId } from '../../../specs/losses.js';
import type { ReadTransaction } from '../../../store/index.js';
import {
  asideName,
  dataRecord,
  isNodeLost,
  moveCommand,
  nodeTrouble,
  replacementLoss,
  stateOfVolume,
  type KnownCopy,
} from '../model/index.js';
import { checkSourceOfMove } from './checks.js';
import { FULL_SEARCH, type CopyFinder } from './copy-finder.js';
import type { DataDeps } from './deps.js';
import { LiveCopy, needsAnotherPass } from './live-copy.js';
import { canCopyLive, checkReadiness, type CopyPair } from './readiness.js';
import { recordAfterSettling, recordAfterSwitch, recordWhileCopying, writeRecords, type KeptFiles } from './records.js';
import { RemoteVolume, type ReportProgress } from './remote-volume.js';
import {
  changedMeanwhile,
  checkReplacement,
  checkServicesCanRun,
  checkSourceAndTarget,
  jobUsing,
  planMove,
  withCompanions,
} from './rules.js';
import { StallWatch } from './stall-watch.js';
import { makeOldSideStandby } from './standbys/old-side.js';
import { evict, isDeclaredAs, liveTasksOf } from './users.js';

/** The time between two checks of whether the tasks have stopped. It is short, because it adds to their downtime. */
const POLL_PERIOD_MS = 25;

/**
 * How a move waits for a job, such as a backup, that has begun during the copy. The move waits instead of failing,
 * because the tasks still run meanwhile, and a failure would waste the copy.
 */
const JOB_WAIT = { periodMs: 1_000, limitMs: HOUR_MS };

export interface MoveReports {
  readonly reportProgress: ReportProgress;
  readonly reportWarning: (text: string) => void;
  readonly reportLosses: (losses: readonly DataLoss[]) => void;
}

export interface MoveResult {
  /** The monotonic time at which the move has stopped the tasks, if any ran. */
  readonly stoppedAtMs: number | undefined;
  /** The names of the volumes in which the target node keeps the files that the move has replaced. */
  readonly asides: readonly string[];
}

/**
 * Runs one move, from the checks until the records of all its volumes name the target node. Until then it only reads the
 * source volumes. If it fails, it leaves `copyingTo` or `movingTo` set in the records, as a leader that crashes would.
 * `DataKeeper` then finds those fields and cleans up.
 */
export class Move {
  readonly #id: string;
  readonly #beganMs: number;
  readonly #volumes: readonly string[];
  /** One for each source node. */
  readonly #liveCopies: LiveCopy[] = [];
  /** What the target has under the names of the volumes. */
  #replaced: readonly KnownCopy[] = [];
  #stoppedAtMs: number | undefined;
  private readonly signal: AbortSignal;

  constructor(
    private readonly request: MoveDataRequest,
    private readonly records: readonly DataRecord[],
    private readonly deps: DataDeps & MoveReports & { readonly copies: CopyFinder },
    private readonly lifetime: LinkedController,
  ) {
    this.signal = lifetime.signal;
    this.#id = newId(deps.random);
    this.#beganMs = deps.clock.nowMs();
    this.#volumes = records.map(({ volume }) => volume);
  }

  async run(): Promise<MoveResult> {
    const found: CopyPair[] = [];
    for (const record of this.records) found.push(await this.#check(record));
    const existing = found.flatMap(({ to, target }) => (target.exists ? to.volume : []));
    checkReplacement(this.request, existing, found[0]?.to.nodeName ?? '');
    const pairs = await checkReadiness(found, this.request, this.deps, this.signal);
    const targetName = pairs[0]?.to.nodeName ?? '';
    this.#checkDirectories(targetName);
    if (existing.length > 0) await this.#judgeReplaced(existing);
    const sources = [...new Set(pairs.map(({ from }) => from.nodeName))].join(' and ');
    const abandoned = rethrowWith(`The move is abandoned, and the data stay on ${sources}`);
    const stoppedMs = await this.#copy(pairs).catch(abandoned);
    this.signal.throwIfAborted();
    const arriving = await this.#changeRecords(
      ({ movingTo }) => movingTo === this.request.nodeId,
      (record) => recordAfterSwitch(record, this.#id, this.#keptFiles(record.volume), this.deps.clock.nowMs()),
      (tx) => {
        try {
          this.#checkSwitch(tx);
        } catch (error) {
          abandoned(error);
        }
      },
    );
    const asides: string[] = [];
    for (const record of arriving) {
      const to = new RemoteVolume(record.volume, record.nodeId, this.deps, this.signal);
      const failed = rethrowWith(`The data are on ${to.nodeName} now, and their tasks wait for it`);
      await to.confirm(record).catch(failed);
      if (existing.includes(record.volume)) asides.push(...(await this.#asideOf(record).catch(failed)));
    }
    await this.#changeRecords(
      ({ moveId }) => moveId === this.#id,
      (record) => recordAfterSettling(record, record.nodeId),
    );
    this.deps.log.info({ volumes: this.#volumes, 'node.id': this.request.nodeId }, 'moved volumes');
    for (const pair of pairs.filter(canCopyLive)) await this.#keepOldSide(pair, stoppedMs);
    return { stoppedAtMs: this.#stoppedAtMs, asides };
  }

  /** The move has succeeded even if this fails. The next round then fills a standby. */
  async #keepOldSide(pair: CopyPair, stoppedMs: number): Promise<void> {
    try {
      await makeOldSideStandby(pair, { moveId: this.#id, stoppedMs }, this.deps, this.signal);
    } catch (error) {
      this.deps.log.warn({ volume: pair.from.volume, error: errorText(error) }, 'cannot make a left copy the standby');
    }
  }

  /**
   * Has both nodes clean up after earlier moves of the volume, and refuses this move if their volumes do not allow it.
   */
  async #check(record: DataRecord): Promise<CopyPair> {
    const { volume } = record;
    const from = new RemoteVolume(volume, record.nodeId, this.deps, this.signal);
    const to = new RemoteVolume(volume, this.request.nodeId, this.deps, this.signal);
    const source = await from.settle(record);
    const target = await to.settle(record);
    await checkSourceOfMove(record, this.deps, this.signal);
    checkSourceAndTarget(volume, { name: from.nodeName, state: source }, { name: to.nodeName, state: target });
    return { from, to, source, target };
  }

  /**
   * Refuses the switch if the services can no longer run on the target. If a source has been lost since the copy, the
   * switch is made all the same, because the target has the only files within reach.
   */
  #checkSwitch(tx: ReadTransaction): void {
    if (this.records.some(({ nodeId }) => isNodeLost(tx, nodeId))) return;
    checkServicesCanRun(tx, { volumes: this.#volumes, nodeId: this.request.nodeId }, this.deps.obstacleOn);
  }

  /** A volume that its options bind to a directory follows without its files. Only the user knows what the target has. */
  #checkDirectories(to: string): void {
    const { nodeId, replace, lose } = this.request;
    const losses = this.deps.store.view((tx) =>
      withCompanions(tx, this.#volumes)
        .filter((name) => isDeclaredAs(tx, name, 'bound') && (dataRecord(tx, name)?.nodeId ?? nodeId) !== nodeId)
        .map((name) => {
          const text = `volume ${name} is a directory of the host, so tasks would get what ${to} has there`;
          const loss = create(DataLossSchema, {
            name,
            isUncertain: true,
            text,
            remedy: 'first copy its files yourself',
          });
          return withLossId(loss, `${stateOfVolume(tx, name)} ${nodeId}`);
        }),
    );
    const command = commandLine(moveCommand(this.request.volumes, to, replace ? this.request.volumes : []));
    checkLossesNamed(losses, lose, (ids) => `run ${command} --lose ${ids}`);
  }

  /** Finds out what the target holds in the volumes that the move replaces, and warns if that is more than others do. */
  async #judgeReplaced(volumes: readonly string[]): Promise<void> {
    const { copies: finder, reportLosses } = this.deps;
    const { nodeId } = this.request;
    const { copies } = await finder.find({ volumes, detailsNodeId: nodeId }, FULL_SEARCH, this.signal);
    this.#replaced = copies.filter((copy) => copy.nodeId === nodeId && copy.name === copy.volume);
    reportLosses(this.#replaced.flatMap((copy) => replacementLoss(copy) ?? []));
  }

  /** Whether the target's copy may be deleted, because another copy contains it. */
  #isContained(volume: string): boolean {
    return this.#replaced.some(({ name, standing }) => name === volume && standing === CopyStanding.CONTAINED);
  }

  /** Files in a folder of the host stay there, and are not set aside. */
  #keptFiles(volume: string): KeptFiles | undefined {
    const copy = this.#replaced.find(({ name, directory }) => name === volume && directory === '');
    if (copy === undefined || this.#isContained(volume)) return undefined;
    return { copyId: copy.id, aside: asideName(volume, this.#beganMs) };
  }

  #copyRequestFor({ from, source, target }: CopyPair): VolumeCopy {
    return create(VolumeCopySchema, {
      moveId: this.#id,
      labels: source.labels,
      replace: target.exists,
      keepsReplaced: target.exists && !this.#isContained(from.volume),
      aside: asideName(from.volume, this.#beganMs),
      stack: this.records.find(({ volume }) => volume === from.volume)?.stack ?? '',
    });
  }

  /** The old copy in which the target keeps the files that this move has replaced, if it has made one. */
  async #asideOf({ volume, nodeId }: DataRecord): Promise<readonly string[]> {
    const aside = new RemoteVolume(asideName(volume, this.#beganMs), nodeId, this.deps, this.signal);
    return (await aside.ask({ case: 'inspect', value: true })).exists ? [aside.volume] : [];
  }

  /** Returns a time before which the copy has all writes. */
  async #copy(pairs: readonly CopyPair[]): Promise<number> {
    const live = pairs.filter(canCopyLive).map((pair) => ({ ...pair, request: this.#copyRequestFor(pair) }));
    for (const [first, ...others] of Map.groupBy(live, ({ from }) => from.nodeId).values())
      if (first !== undefined) this.#liveCopies.push(new LiveCopy([first, ...others], this.deps, this.signal));
    try {
      if (live.length > 0) await this.#copyWhileRunning();
      const stopBeganMs = this.deps.clock.monotonicMs();
      await this.#stopTasks();
      if (await this.#untilStopped(pairs)) this.#stoppedAtMs = stopBeganMs;
      const stoppedMs = this.deps.clock.nowMs();
      await this.#copyWhileStopped(pairs.filter((pair) => !canCopyLive(pair)));
      return stoppedMs;
    } finally {
      for (const copy of this.#liveCopies) copy[Symbol.dispose]();
    }
  }

  async #copyWhileRunning(): Promise<void> {
    const { clock, store, reportProgress } = this.deps;
    const job = () => store.view((tx) => jobUsing(tx, this.#volumes));
    this.signal.throwIfAborted();
    await this.#changeRecords(
      () => true,
      (record) => recordWhileCopying(record, this.request.nodeId),
    );
    const durationsMs: number[] = [];
    while (needsAnotherPass(durationsMs)) durationsMs.push(await this.#passWhileRunning());
    const untilMs = clock.monotonicMs() + JOB_WAIT.limitMs;
    while (clock.monotonicMs() < untilMs) {
      const name = job();
      if (name === undefined) return;
      reportProgress(`waiting for job ${name} to finish`);
      await sleep(clock, JOB_WAIT.periodMs, this.signal);
      if (job() === undefined) await this.#passWhileRunning();
    }
  }

  /** Copies the changes of all volumes once. Returns how many milliseconds that took. */
  async #passWhileRunning(): Promise<number> {
    const startMs = this.deps.clock.monotonicMs();
    using watch = new StallWatch(Number(this.request.stallMs), this.deps, this.lifetime);
    for (const copy of this.#liveCopies) await copy.pass(false, watch);
    return this.deps.clock.monotonicMs() - startMs;
  }

  /**
   * Sets `movingTo` in the records, and stops the tasks. From this commit on, the scheduler gives no task of the
   * volumes a node.
   */
  #stopTasks(): Promise<unknown> {
    const { request, deps } = this;
    const places = (records: readonly DataRecord[]) => new Map(records.map(({ volume, nodeId }) => [volume, nodeId]));
    this.signal.throwIfAborted();
    return deps.store.batch((batch) => {
      const records = batch.update((tx) => planMove(tx, request, deps.obstacleOn));
      if (!isDeepStrictEqual(places(records), places(this.records))) throw changedMeanwhile();
      writeRecords(
        batch,
        records.map((record) => ({ ...record, movingTo: request.nodeId })),
        deps,
      );
      evict(batch, this.#volumes, '', deps);
    });
  }

  /** Waits until the tasks on the sources and the target have ended. Returns whether there were any. */
  async #untilStopped(pairs: readonly CopyPair[]): Promise<boolean> {
    const { store, clock, reportProgress } = this.deps;
    const remotes = pairs.flatMap(({ from, to }) => [from, to]);
    let tasks = store
      .view((tx) => liveTasksOf(tx, this.#volumes))
      .filter((task) => remotes.some(({ nodeId }) => nodeId === task.nodeId));
    const hadTasks = tasks.length > 0;
    for (;;) {
      tasks = tasks.flatMap(({ id }) => store.view((tx) => tx.get('task', id)) ?? []).filter(isOnNode);
      if (tasks.length === 0) return hadTasks;
      reportProgress(
        `stopping ${[...new Set(tasks.map((task) => task.serviceAnnotations?.name ?? ''))].sort().join(', ')}`,
      );
      for (const { nodeId, nodeName } of remotes) {
        const trouble = nodeTrouble(store.view((tx) => tx.get('node', nodeId)));
        if (trouble === 'down' || trouble === 'removed') throw refusal(`node ${nodeName} is ${trouble}`);
      }
      await sleep(clock, POLL_PERIOD_MS, this.signal);
    }
  }

  /**
   * Makes the final passes, and copies the other volumes as archives. The tunnels to the sources stay open until the
   * last volume is copied. Closing them makes the move fail if any container has used a source volume meanwhile, because
   * the copy would lack its writes.
   */
  async #copyWhileStopped(pairs: readonly CopyPair[]): Promise<void> {
    const sources = new Map<RemoteVolume, Tunnel>();
    using watch = new StallWatch(Number(this.request.stallMs), this.deps, this.lifetime);
    const sendArchive = async (pair: CopyPair): Promise<readonly [string, string]> => {
      const { from, to } = pair;
      const step = `copying ${from.volume} from ${from.nodeName} to ${to.nodeName}`;
      watch.reportProgress(step);
      const source = await from.open({ case: 'send', value: true });
      sources.set(from, source);
      const value = this.#copyRequestFor(pair);
      const totalBytes = pair.source.sizeBytes;
      return from.streamTo(source, { to, action: { case: 'receive', value }, step, totalBytes }, watch.reportProgress);
    };
    try {
      for (const copy of this.#liveCopies) await copy.pass(true, watch);
      for (const pair of pairs) {
        const { from, to } = pair;
        const [sent, readBack] = await sendArchive(pair);
        if (sent === '' || sent !== readBack) {
          throw new SwarmError(Code.DATA_LOSS, `the copy of ${from.volume} on ${to.nodeName} differs from the source`);
        }
      }
      await Promise.all([
        ...[...sources].map(([from, source]) => from.finish(source)),
        ...this.#liveCopies.map((copy) => copy.finish()),
      ]);
    } finally {
      for (const source of sources.values()) source[Symbol.dispose]();
    }
  }

  /**
   * Changes the records of all moved volumes in one transaction. It fails unless `isOwn` confirms that each record
   * still belongs to this move, because users can remove and overwrite the resources that hold the records.
   * @param check runs in that transaction, and throws to prevent the change.
   */
  async #changeRecords(
    isOwn: (record: DataRecord) => boolean,
    change: (record: DataRecord) => DataRecord,
    check?: (tx: ReadTransaction) => void,
  ): Promise<readonly DataRecord[]> {
    let changed: readonly DataRecord[] = [];
    await this.deps.store.batch((batch) => {
      changed = batch
        .update((tx) => this.#volumes.flatMap((volume) => dataRecord(tx, volume) ?? []))
        .filter(isOwn)
        .map(change);
      if (changed.length < this.#volumes.length) throw changedMeanwhile();
      if (check !== undefined) batch.update(check);
      writeRecords(batch, changed, this.deps);
    });
    return changed;
  }
}

function rethrowWith(outcome: string): (cause: unknown) => never {
  return (cause) => {
    throw new SwarmError(Code.ABORTED, `${toSwarmError(cause).message}. ${outcome}`, { cause });
  };
}
