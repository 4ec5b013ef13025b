import {
  AssignDataRequestSchema,
  containerOfSpec,
  CopyCause,
  create,
  isOnNode,
  isRunnable,
  stackOf,
  UndoSchema,
  type DataRecord,
  type Departure,
  type Replacement,
  type StandbyRound,
  type VolumeReport,
  type VolumeSight,
} from '../../../api/index.js';
import { Code, isSwarmError, MINUTE_MS, refusal, sleep, SwarmError } from '../../../base/index.js';
import { isNodeFailure } from '../../../rpc/index.js';
import { removeResource, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import {
  byLastUse,
  checkOf,
  copyAt,
  dataRecord,
  dataResourceName,
  departure,
  DIRECTORY_LABEL,
  firstRecord,
  homeCopy,
  isAsideName,
  isMoving,
  isNodeLost,
  isStandbyName,
  leadsToHome,
  lastServer,
  putDataRecord,
  replacementRefusal,
  servicesOf,
  tasksOfVolume,
  volumeUsers,
  wasRemoved,
  withCopy,
  withCurrentAt,
  withHomeCopy,
  withHomeRejoined,
  withLastUse,
  withLeftOn,
  withOtherFiles,
  withOutdatedOn,
  withoutVolume,
  withSetAside,
  withStandbyCurrent,
  withUses,
  type KnownCopy,
} from '../model/index.js';
import { askNodes } from './ask-nodes.js';
import { assign } from './assign.js';
import { checkHome, withCheckResult } from './checks.js';
import type { VolumeLocks } from './volume-locks.js';
import { URGENT_SEARCH, type CopyFinder } from './copy-finder.js';
import type { DataDeps } from './deps.js';
import { bringImages } from './move-images.js';
import { recordAfterAssigning, writeRecords } from './records.js';
import { RemoteVolume } from './remote-volume.js';
import { beingChangedError, checkNoStrayTask, checkServicesCanRun, obstaclesOn } from './rules.js';
import { RemoteStandby } from './standbys/remote-standby.js';
import { evict, liveTasksOf } from './users.js';

/** The errors which mean that a node has not answered, and how long `isLost` asks it again. */
const NO_ANSWER = {
  codes: [Code.ABORTED, Code.DEADLINE_EXCEEDED, Code.UNAVAILABLE],
  pollMs: 1_000,
  waitMsMax: MINUTE_MS,
};

/** One volume whose files a restore replaces, and the origin of the new files. */
export interface Arrival extends Replacement {
  /**
   * With `files`, they come straight from a backup. With `dump`, a dump was loaded through the database's current
   * mount. With `undo`, they are the files that the last restore has replaced. With `group`, the volume starts
   * empty, and the other members refill it.
   */
  readonly origin: 'files' | 'dump' | 'undo' | 'group';
  /** When the backup was taken. Undefined if the volume gets none. */
  readonly backupMs?: number | undefined;
}

/** What a node has after its swap. */
interface SwapResult {
  readonly sight: VolumeSight | undefined;
  readonly hasAside: boolean;
}

/**
 * Replaces the files of volumes for a restore, while the volumes keep their names. The steps are `bringImages`,
 * `check`, `hold`, `stop` until no task is left, and then `replace` or `release`. The caller stores which step it
 * has reached, and may repeat any step.
 */
export class Replacer {
  constructor(
    private readonly deps: DataDeps,
    private readonly locks: VolumeLocks,
    private readonly copies: CopyFinder,
  ) {}

  /** All copies of the volumes, as the nodes have them now. */
  async copiesOf(volumes: readonly string[], signal: AbortSignal): Promise<readonly KnownCopy[]> {
    return volumes.length === 0 ? [] : (await this.copies.find({ volumes }, URGENT_SEARCH, signal)).copies;
  }

  on(nodeId: string, volume: string, signal: AbortSignal): RemoteVolume {
    return new RemoteVolume(volume, nodeId, this.deps, signal);
  }

  /**
   * Whether the files are out of reach: their node is down or removed, or it says that they are gone. For a node that
   * does not answer, it waits until the node does or counts as down.
   */
  async isLost(record: DataRecord, signal: AbortSignal): Promise<boolean> {
    const { store, clock } = this.deps;
    const endMs = clock.monotonicMs() + NO_ANSWER.waitMsMax;
    while (!store.view((tx) => isNodeLost(tx, record.nodeId))) {
      try {
        return wasRemoved(isMoving(record) ? record : await checkHome(record, this.deps, signal));
      } catch (error) {
        signal.throwIfAborted();
        const isSilent =
          isNodeFailure(error, 'unavailable') || NO_ANSWER.codes.some((code) => isSwarmError(error, code));
        // Any other error comes from a node that cannot inspect volumes, as with stock Docker, so the record decides.
        if (!isSilent) return wasRemoved(record);
        if (clock.monotonicMs() >= endMs) throw error;
      }
      await sleep(clock, NO_ANSWER.pollMs, signal);
    }
    return true;
  }

  /** By volume, the round of the standby copy on the node, if that is an unchanged instant of the current files. */
  async standbyRounds(
    nodeId: string,
    volumes: readonly string[],
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, StandbyRound>> {
    const { held } = await new RemoteStandby(nodeId, this.deps, signal).look(volumes, true);
    const rounds = new Map<string, StandbyRound>();
    for (const { volume, round, error } of held) {
      if (error !== '') throw refusal(`the standby copy of ${volume} cannot be completed: ${error}`);
      const record = this.deps.store.view((tx) => dataRecord(tx, volume));
      if (record !== undefined && round !== undefined && leadsToHome(record, round.copyId)) rounds.set(volume, round);
    }
    return rounds;
  }

  /** Why the services that would move with the volumes could not run on the node. */
  obstaclesOn(tx: ReadTransaction, nodeId: string, volumes: readonly string[]): readonly string[] {
    return obstaclesOn(tx, nodeId, volumes, this.deps);
  }

  /**
   * Refuses to take a volume from a node that is up to a node on which its services could not run. A volume whose node
   * is lost goes there all the same, because its services cannot run where it is either.
   */
  checkTargets(tx: ReadTransaction, replacements: readonly Replacement[]): void {
    const leaving = replacements.filter((one) => leavesHome(one) && !isNodeLost(tx, one.homeId));
    for (const { volume, nodeId, incoming } of leaving) {
      // A member may always return to its own files, as by `data assign`, also beside another member.
      const isReturn = incoming === '' || isAsideName(incoming);
      checkServicesCanRun(tx, { volumes: [volume], nodeId }, (id, task) => this.deps.obstacleOn(id, task, isReturn));
    }
  }

  /** Whether a node has begun to swap files for the restore. Each step of a swap stamps the volume with its id. */
  async hasBegunSwap(restoreId: string, replacements: readonly Replacement[], signal: AbortSignal): Promise<boolean> {
    for (const { volume, nodeId } of replacements) {
      const sight = await this.on(nodeId, volume, signal).stampIfAble();
      if (sight?.stamp?.id.startsWith(restoreId) === true) return true;
    }
    return false;
  }

  /**
   * Checks for anything that would make the replacement fail, while the tasks still run. Returns the node's report on
   * the volume.
   */
  async check({ volume, nodeId, incoming }: Replacement, signal: AbortSignal): Promise<VolumeReport> {
    const record = this.deps.store.view((tx) => dataRecord(tx, volume));
    if (record !== undefined && isMoving(record)) throw beingChangedError(record);
    this.deps.store.view((tx) => this.deps.adopted?.checkMayLeave(tx, volume, nodeId));
    using _ = this.locks.lock([volume]);
    const target = this.on(nodeId, volume, signal);
    const state = await target.settle(record);
    this.deps.store.view((tx) => checkNoStrayTask(tx, target, state));
    if (incoming === '') return state;
    if (state.exists && !state.isPlain) {
      throw finalRefusal(`volume ${volume} has a driver or options on ${target.nodeName}: restore a copy with --as`);
    }
    if (DIRECTORY_LABEL in state.labels) await this.#checkDirectory(volume, nodeId, signal);
    const user = state.users.find(({ isRunning, isTask }) => isRunning && !isTask);
    if (user === undefined) return state;
    throw refusal(`container ${user.name} uses volume ${volume} on ${target.nodeName}: stop it first`);
  }

  /**
   * Gives the volumes' new nodes the images of their tasks. Like {@link checkTargets}, it refuses only if the tasks
   * could go on running where they are.
   */
  async bringImages(replacements: readonly Replacement[], signal: AbortSignal): Promise<void> {
    for (const { volume, homeId, nodeId } of replacements.filter(leavesHome)) {
      const pair = { from: this.on(homeId, volume, signal), to: this.on(nodeId, volume, signal) };
      try {
        await bringImages([pair], this.deps, signal);
      } catch (error) {
        if (!isSwarmError(error, Code.FAILED_PRECONDITION)) throw error;
        if (!this.deps.store.view((tx) => isNodeLost(tx, homeId))) throw finalRefusal(error.message);
      }
    }
  }

  /**
   * Stores in the volumes' records that they are being restored. From this commit on, the scheduler gives no task of
   * the volumes a node.
   */
  hold(tx: WriteTransaction, restoreId: string, replacements: readonly Replacement[]): void {
    for (const { volume, homeId, nodeId } of replacements) {
      const record = dataRecord(tx, volume);
      if (record !== undefined && isMoving(record)) throw beingChangedError(record);
      if ((record?.nodeId ?? '') !== homeId)
        throw finalRefusal(`volume ${volume} has been assigned to another node meanwhile`);
      const current = record ?? { ...firstRecord(tx, volume), nodeId, isNew: true };
      putDataRecord(tx, this.deps.random, { ...current, restoreId, arriving: true });
    }
    this.checkTargets(tx, replacements);
  }

  /**
   * Stops the tasks of the volumes after `hold`. Returns the names of the services whose tasks may still run, except on
   * nodes that are down or removed.
   */
  async stop(volumes: readonly string[]): Promise<readonly string[]> {
    const { store } = this.deps;
    const tasksOnNodes = (tx: ReadTransaction) => liveTasksOf(tx, volumes).filter(isOnNode);
    if (store.view(tasksOnNodes).some(isRunnable)) await store.batch((batch) => evict(batch, volumes, '', this.deps));
    const stopping = store.view((tx) => tasksOnNodes(tx).filter(({ nodeId }) => !isNodeLost(tx, nodeId)));
    return [...new Set(stopping.map((task) => task.serviceAnnotations?.name ?? ''))].sort();
  }

  /**
   * Has the nodes swap the files, and lets the tasks start there.
   * @param note is called in the transaction that changes the records. It gets the volumes whose previous files were
   * kept in an old copy.
   */
  async replace(
    restoreId: string,
    replacements: readonly Arrival[],
    note: (tx: WriteTransaction, withAside: readonly string[]) => void,
    signal: AbortSignal,
  ): Promise<void> {
    using _ = this.locks.lock(replacements.map(({ volume }) => volume));
    const outcomes = new Map<Arrival, SwapResult>();
    for (const arrival of replacements) outcomes.set(arrival, await this.#swap(restoreId, arrival, signal));
    const withAside = [...outcomes].flatMap(([{ volume }, { hasAside }]) => (hasAside ? volume : []));
    await this.deps.store.batch((batch) => {
      for (const { volume, nodeId } of replacements) evict(batch, [volume], nodeId, this.deps);
      batch.update((tx) => {
        for (const [arrival, outcome] of outcomes)
          putDataRecord(tx, this.deps.random, replaced(tx, restoreId, arrival, outcome, this.deps.clock.nowMs()));
        note(tx, withAside);
      });
      writeRecords(batch, [], this.deps);
    });
  }

  /**
   * Undoes `hold` for a restore that is given up, and leaves the records as they were before the restore. If a swap has
   * begun, the volume's changed stamp keeps tasks from starting on it.
   */
  release(tx: WriteTransaction, restoreId: string, replacements: readonly Replacement[]): void {
    for (const { volume, homeId } of replacements) {
      const record = dataRecord(tx, volume);
      if (record?.restoreId !== restoreId) continue;
      if (homeId === '') removeResource(tx, dataResourceName(volume));
      else putDataRecord(tx, this.deps.random, { ...record, restoreId: '', arriving: false });
    }
  }

  /** Records the node of a new volume that a restore has filled from the backup of the volume `restoredFrom`. */
  async adopt(volume: string, nodeId: string, restoredFrom: string, signal: AbortSignal): Promise<void> {
    using _ = this.locks.lock([volume]);
    const request = create(AssignDataRequestSchema, { volumes: [volume], nodeId, restoredFrom });
    await assign(request, { ...this.deps, copies: this.copies }, signal);
  }

  /** Refuses if the volume is bound to a directory that another stack mounts, whose tasks a restore does not stop. */
  async #checkDirectory(volume: string, nodeId: string, signal: AbortSignal): Promise<void> {
    const { byName, failures } = await askNodes([nodeId], this.deps, signal);
    const failure = failures.get(nodeId);
    if (failure !== undefined) throw refusal(failure);
    const instances = [...byName.values()].flat();
    const { directory = '' } = instances.find(({ name, hasDriver }) => name === volume && hasDriver) ?? {};
    if (directory === '') return;
    const why = this.deps.store.view((tx) => {
      const stacks = servicesOf(tx, [volume]).map(({ spec }) => stackOf(spec));
      return replacementRefusal(tx, { nodeId, directory }, stacks, instances);
    });
    if (why !== undefined) throw finalRefusal(`volume ${volume} is a folder of its node: ${why}`);
  }

  async #swap(id: string, arrival: Arrival, signal: AbortSignal): Promise<SwapResult> {
    const { volume, nodeId, incoming, aside, origin } = arrival;
    const target = this.on(nodeId, volume, signal);
    const labels = this.deps.store.view((tx) => declaredLabels(tx, volume));
    const value = { id, incoming: origin === 'group' ? '' : incoming, aside, labels };
    const hasAside = incoming !== '' && (await target.ask({ case: 'swap', value })).exists;
    return { hasAside, sight: await target.stampIfAble('') };
  }
}

/**
 * An error that ends a restore, because waiting would not help. After any other error the restore keeps its download,
 * and tries again.
 */
export function finalRefusal(message: string): SwarmError {
  return new SwarmError(Code.FAILED_PRECONDITION, message, { details: { kind: 'final' } });
}

export function isFinalRefusal(error: unknown): error is SwarmError {
  return isSwarmError(error) && error.details['kind'] === 'final';
}

/**
 * Returns the record for the time after a restore. It notes where the replaced files are, so that an undo finds them.
 */
function replaced(
  tx: ReadTransaction,
  restoreId: string,
  arrival: Arrival,
  { sight, hasAside }: SwapResult,
  nowMs: number,
): DataRecord {
  const { volume, nodeId, origin, backupMs } = arrival;
  const record = dataRecord(tx, volume) ?? withHomeCopy({ ...firstRecord(tx, volume), nodeId });
  const why = withLastUse(tx, volume, {
    ...departure(origin === 'undo' ? CopyCause.UNDO : CopyCause.RESTORE, nowMs, backupMs),
    isFailover: isStandbyName(arrival.incoming),
  });
  const before = withHomeAsFound(record, arrival);
  // If tasks have used other copies in spite of a record, those may be the newest, and are not marked.
  const used = arrival.homeId === '' ? byLastUse(tasksOfVolume(tx, volume)).map((task) => task.nodeId) : [];
  // An undo returns to the home even if that has no copy, for the sake of the volumes that are mounted with this one.
  const leavesNoCopy = leavesHome(arrival) && (wasRemoved(record) || arrival.isHomeEmpty);
  const switched = withArrival(
    before,
    arrival,
    { sight, hasAside },
    leavesNoCopy ? departure(why.cause, undefined) : why,
  );
  const place = { nodeId, name: volume };
  const noted = withCopy(switched, copyAt(switched, place), { isUncreated: sight?.exists === false });
  const undo = create(UndoSchema, { copyId: homeCopy(before)?.id ?? '', restoreId, server: lastServer(record) });
  const next = {
    ...recordAfterAssigning(withOutdatedOn(noted, used), nodeId),
    restoreId: '',
    isNew: true,
    undo: leavesHome(arrival) || hasAside ? undo : undefined,
  };
  const checked = sight === undefined ? next : withCheckResult(next, sight);
  const earlier = record.undo?.server;
  // Files from a backup leave the record's `uses` unchanged. After a dump they are computed from scratch, and after an
  // undo from the database server's mount before the last restore.
  const uses = { files: undefined, group: undefined, dump: [], undo: earlier && [earlier] }[origin];
  return uses === undefined ? checked : withUses(tx, { ...checked, uses }, volumeUsers(tx));
}

/** Whether the current copy stays on another machine than the one that gets the new files. */
function leavesHome({ homeId, nodeId, isHomeRejoined }: Replacement): boolean {
  return homeId !== '' && homeId !== nodeId && !isHomeRejoined;
}

/** Notes what has become of the current copy. Its stamp does not outlast a swap, so the list keeps its mark. */
function withHomeAsFound(record: DataRecord, { nodeId, isHomeRejoined }: Replacement): DataRecord {
  const marked = withCopy(record, homeCopy(record), { overtakenBy: checkOf(record)?.movedTo ?? '' });
  const placed = isHomeRejoined && nodeId !== record.nodeId ? withHomeRejoined(marked, nodeId) : marked;
  return wasRemoved(record) ? withOtherFiles(placed) : placed;
}

/** Notes which copy becomes the current one, and where the others are after the swap. */
function withArrival(
  record: DataRecord,
  arrival: Arrival,
  { sight, hasAside }: SwapResult,
  why: Departure,
): DataRecord {
  const { volume, nodeId, incoming, aside } = arrival;
  // Without incoming files, the tasks continue on what that node has.
  if (incoming === '' && !leavesHome(arrival)) return record;
  const left = withLeftOn(record, record.nodeId, why);
  const isFree = incoming === '' ? sight?.exists === false : !hasAside;
  const rest = isFree ? withoutVolume(left, copyAt(left, { nodeId, name: volume })) : left;
  const cleared = hasAside ? withSetAside(rest, nodeId, aside) : rest;
  if (isStandbyName(incoming)) return withStandbyCurrent(cleared, nodeId);
  return withCurrentAt(cleared, { nodeId, name: incoming || volume });
}

/** The labels that the engine would give the volume if a task created it. */
function declaredLabels(tx: ReadTransaction, volume: string): Record<string, string> {
  const mounts = servicesOf(tx, [volume]).flatMap(({ spec }) => containerOfSpec(spec?.task)?.mounts ?? []);
  return mounts.find(({ source, volumeOptions }) => source === volume && volumeOptions)?.volumeOptions?.labels ?? {};
}
