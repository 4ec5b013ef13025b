import {
  isComplete,
  msFromTimestamp,
  Restore_State,
  RestoredVolume_Start,
  RestoreMode,
  timestampFromMs,
  type Notice,
  type Restore,
  type RestoredVolume,
  type Task,
} from '../../../api/index.js';
import {
  errorText,
  isBug,
  listOf,
  refusal,
  RetryByKey,
  runTogether,
  sleep,
  type Component,
} from '../../../base/index.js';
import {
  by,
  runReconciler,
  type ReadTransaction,
  type Reconciler,
  type WriteTransaction,
} from '../../../store/index.js';
import { finalRefusal, isFinalRefusal, isNodeLost, type Arrival } from '../../data/manager/index.js';
import { isScratchName, isStandbyName, nodeTrouble } from '../../data/model/index.js';
import { endedTask, removeJob } from '../../jobs/manager/leader-jobs.js';
import { BACKUP_FAILURES, backupFailureOf } from '../model/backup-failures.js';
import { halfFilled, mayHaveWritten } from '../model/reading-jobs.js';
import { explain, notesOf, PENDING_JOB, startFill, startReset, type RestoreDeps } from './restore-jobs.js';
import { stepBackMs } from './restore-losses.js';
import { checkGroups } from './restore-members.js';
import {
  filledBy,
  incomingOf,
  isLeftToGroup,
  isUnderWay,
  modeOf,
  placeOf,
  putRestore,
  removeRestore,
  RESTORE_KIND,
  restoreOf,
  restores,
  settingsFor,
} from './restore-records.js';
import { bindWarnings, missingSettings } from './restore-settings.js';
import { noteLeftOrigin } from './restore-sources.js';
import { awaitsStart, isStarting, toleratedFailure, writtenByStart } from './restore-starts.js';

/** Polling interval for a restore: while it works, while a step keeps failing, and after it has ended. */
const POLL_MS = { working: 200, hindered: 2_000, ended: 5_000 };

/**
 * How long the record of an ended restore is kept. Until a client has reported the result, it waits for the user to run
 * the command again. After that it stays briefly, for other clients that follow the same restore.
 */
const KEPT_MS = { unreported: 60 * 60_000, reported: 30_000 };

/** Time for a node to remove a job's container. Until then, a failure to remove the job's volume is not reported. */
const JOB_GONE_MS = 30_000;

/**
 * The retries after a bug. After `FAILURES_MAX` of them, which is about half a minute, a restore that has stopped
 * services but swapped no files fails, so that the services start again.
 */
const RETRIES = { firstDelayMs: 1_000, maxDelayMs: 60_000, perLaneMax: 1 };
const FAILURES_MAX = 5;

/** The failures of a scratch server that a missing settings volume can explain. */
const SERVER_FAILURES = [BACKUP_FAILURES.notLoaded, BACKUP_FAILURES.notStarted];

/** Carries out each stored restore. Every step follows from the record, so a new leader can continue from any point. */
export class Restorer implements Component {
  /**
   * The ids of the restores whose volumes this leader has put on hold, and whose files no node was asked to swap yet.
   */
  readonly #unswapped = new Set<string>();

  constructor(private readonly deps: RestoreDeps) {}

  run(signal: AbortSignal): Promise<void> {
    this.#unswapped.clear();
    const failures = new Map<string, number>();
    const queue = new RetryByKey(RETRIES, {
      ...this.deps,
      laneOf: (id) => id,
      work: async (id, inner) => {
        await this.#carry(id, failures.get(id) ?? 0, inner);
        for (const kept of [failures, this.#unswapped]) kept.delete(id);
      },
      onFailure: (id, attempts) => failures.set(id, attempts),
    });
    const begin = (tx: ReadTransaction): Reconciler => {
      for (const { id } of restores(tx)) queue.push(id);
      return {
        tables: ['resource'],
        filter: ({ kind, table, object }) =>
          kind === 'create' && table === 'resource' && object.kind === RESTORE_KIND.name,
        observe: () => this.deps.store.view(restores).forEach(({ id }) => queue.push(id)),
        act: async () => undefined,
      };
    };
    return runTogether(signal, [(inner) => runReconciler(begin, this.deps, inner), (inner) => queue.run(inner)]);
  }

  async #carry(id: string, failures: number, signal: AbortSignal): Promise<void> {
    const { store, clock, log } = this.deps;
    while (!signal.aborted) {
      const restore = store.view((tx) => restoreOf(tx, id));
      if (restore === undefined) return;
      const error = await this.#step(restore, signal).catch((thrown: unknown) => thrown);
      const obstacle = error === undefined ? '' : errorText(error);
      if (signal.aborted) return;
      if (obstacle !== restore.obstacle) {
        if (obstacle !== '') log.warn({ 'restore.id': id, error: obstacle }, 'a restore is blocked, will retry');
        await this.#change(id, () => ({ obstacle })).catch(() => undefined);
      }
      if (isBug(error)) {
        // After repeated bugs, the restore fails if no files were swapped, so that its services can start again.
        if (failures >= FAILURES_MAX && this.#unswapped.has(id) && isUnderWay(restore))
          await this.#fail(restore, obstacle);
        throw error;
      }
      if (obstacle === '' && store.view((tx) => restoreOf(tx, id))?.state !== restore.state) continue;
      const hasWork = isUnderWay(restore) || filledBy(restore).some(({ hasScratch }) => hasScratch);
      const workingMs = obstacle === '' ? POLL_MS.working : POLL_MS.hindered;
      await sleep(clock, hasWork ? workingMs : POLL_MS.ended, signal).catch(() => undefined);
    }
  }

  /**
   * Does the next thing that the record calls for. An error that it throws becomes the restore's obstacle, and the step
   * is tried again.
   */
  async #step(restore: Restore, signal: AbortSignal): Promise<void> {
    if (!isUnderWay(restore)) return this.#cleanUp(restore, signal);
    if (restore.isCancelled) return this.#fail(restore, 'the restore was cancelled');
    if (restore.state === Restore_State.SWITCHING) return this.#switch(restore, signal);
    try {
      await this.#awaitNodes(restore);
      const isFilled = restore.volumes.every(({ jobId }) => jobId === '');
      const next = restore.volumes.find(awaitsStart);
      if (!isFilled) await this.#fill(restore, signal);
      else if (next === undefined) await this.#useFilled(restore, signal);
      else await this.#start(restore, { ...next, start: RestoredVolume_Start.RUNNING }, signal);
    } catch (error) {
      if (signal.aborted || !isFinalRefusal(error)) throw error;
      await this.#fail(restore, error.message);
    }
  }

  /**
   * Throws while a node of the restore is down. The volumes that the node has filled stay valid. Its unfinished jobs
   * are set back to pending, and start again when the node is back.
   */
  async #awaitNodes(restore: Restore): Promise<void> {
    if (modeOf(restore) !== RestoreMode.REPLACE) return;
    const down = filledBy(restore).filter((restored) => this.#troubleOf(restored) === 'down');
    for (const restored of down.filter(({ jobId }) => jobId !== '' && jobId !== PENDING_JOB)) {
      if (this.deps.store.view((tx) => tx.find('task', by.service(restored.jobId))).some(isComplete)) continue;
      await this.#change(restore.id, (stored, tx) => {
        removeJob(tx, restored.jobId);
        return withChange(stored, restored, { jobId: PENDING_JOB });
      });
    }
    if (down[0] !== undefined) throw refusal(`node ${down[0].nodeName} is down`);
  }

  /** Looks at each job: starts a pending one, and records the end of one that has run. */
  async #fill(restore: Restore, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.deps;
    for (const restored of filledBy(restore).filter(({ jobId }) => jobId !== '')) {
      if (restored.jobId === PENDING_JOB) {
        if (settingsFor(restore, restored).every(({ jobId }) => jobId === ''))
          await this.#start(restore, restored, signal);
        continue;
      }
      const { volume, nodeId, incoming } = placeOf(restored);
      const name = modeOf(restore) === RestoreMode.COPY && restored.neededBy === '' ? incoming : volume;
      const task = store.view((tx) => endedTask(tx, restored.jobId, nodeId, clock.nowMs()));
      if (task === undefined) continue;
      if (task === 'removed') return this.#fail(restore, `cannot restore ${name}: its job was removed`);
      if (!isComplete(task)) {
        const { reason, lines } = await explain(task, this.deps, signal);
        const note = toleratedFailure(restored, task, lines);
        if (note !== undefined) return this.#endJob(restore, restored, task, [note]);
        const isOfServer = SERVER_FAILURES.some((failure) => failure === backupFailureOf(task));
        const missing = isOfServer ? missingSettings(restore, restored) : '';
        return this.#fail(restore, `cannot restore ${name}: ${reason}${missing}`, { lines, task });
      }
      await this.#endJob(restore, restored, task, await notesOf(task, this.deps, signal));
    }
  }

  #endJob({ id }: Restore, restored: RestoredVolume, task: Task, notices: readonly Notice[]): Promise<void> {
    return this.#change(id, (stored, tx) => {
      removeJob(tx, restored.jobId);
      if (isStarting(restored)) {
        const start = isComplete(task) ? RestoredVolume_Start.PASSED : RestoredVolume_Start.FAILED;
        const ended = {
          ...stored,
          ...withChange(stored, restored, { jobId: '', start, notices: [...restored.notices, ...notices] }),
        };
        return this.#withResets(tx, ended, task);
      }
      return withChange(stored, restored, {
        jobId: '',
        notices: [...notices, ...restored.notices, ...bindWarnings(tx, stored, restored, this.deps)],
      });
    });
  }

  /** Starts the jobs that undo what the trial start has written. A test needs none, because it discards its files. */
  #withResets(tx: WriteTransaction, restore: Restore, start: Task): Restore {
    if (modeOf(restore) !== RestoreMode.REPLACE) return restore;
    const written = writtenByStart(restore, start);
    const volumes = restore.volumes.map((restored) =>
      written.includes(restored) ? { ...restored, jobId: startReset(tx, restore, restored, this.deps) } : restored,
    );
    return { ...restore, volumes };
  }

  /** Starts the volume's next job: its trial start, or else a fill from the beginning. */
  async #start(restore: Restore, restored: RestoredVolume, signal: AbortSignal): Promise<void> {
    const { volume, nodeId, incoming } = placeOf(restored);
    if (this.#troubleOf(restored) === 'removed') throw finalRefusal(`node ${restored.nodeName} is removed`);
    if (isStarting(restored)) {
      if (modeOf(restore) === RestoreMode.TEST && this.#troubleOf(restored) === 'down')
        throw finalRefusal(`node ${restored.nodeName} is down`);
      // The incoming volumes must still exist. Otherwise the scratch server would start on new, empty volumes, and
      // pass.
      await this.#checkIncoming(restore, signal);
    } else if (modeOf(restore) === RestoreMode.REPLACE) {
      // The incoming volumes are discarded first, because an interrupted job may have written to them.
      const parts = incomingOf(restore.volumes.filter(({ loadedWith }) => loadedWith === volume));
      for (const name of [incoming, ...parts.values()]) {
        await this.deps.replacer.on(nodeId, name, signal).ask({ case: 'discard', value: true });
      }
    }
    await this.#change(restore.id, (stored, tx) => {
      try {
        return withChange(stored, restored, {
          start: restored.start,
          jobId: startFill(tx, stored, restored, this.deps),
        });
      } catch (error) {
        if (isBug(error)) throw error;
        throw finalRefusal(`cannot restore ${volume}: ${errorText(error)}`);
      }
    });
  }

  #troubleOf(restored: RestoredVolume): ReturnType<typeof nodeTrouble> {
    return this.deps.store.view((tx) => nodeTrouble(tx.get('node', placeOf(restored).nodeId)));
  }

  /** The step after all volumes are filled: ends a test or a copy, or puts the volumes on hold for the switch. */
  async #useFilled(restore: Restore, signal: AbortSignal): Promise<void> {
    const { store, replacer } = this.deps;
    const mode = modeOf(restore);
    const places = restore.volumes.map(placeOf);
    if (mode === RestoreMode.TEST) return this.#change(restore.id, () => this.#ended(Restore_State.DONE));
    if (restore.volumes.some((restored) => this.#troubleOf(restored) === 'not connected')) return;
    store.view((tx) => checkNodes(tx, restore));
    if (mode === RestoreMode.COPY) {
      for (const { volume, incoming, nodeId } of places) await replacer.adopt(incoming, nodeId, volume, signal);
      return this.#change(restore.id, () => this.#ended(Restore_State.DONE));
    }
    await replacer.bringImages(places, signal);
    for (const place of places) await replacer.check(place, signal);
    await this.#checkIncoming(restore, signal);
    await this.#change(restore.id, (_, tx) => {
      checkNodes(tx, restore);
      // Another member may have failed since the plan. The restore then waits for it.
      checkGroups(tx, mode, restore.volumes);
      replacer.hold(tx, restore.id, places);
      this.#unswapped.add(restore.id);
      return { state: Restore_State.SWITCHING };
    });
  }

  async #checkIncoming({ volumes }: Restore, signal: AbortSignal): Promise<void> {
    for (const { nodeId, incoming } of volumes.filter((one) => !isLeftToGroup(one)).map(placeOf)) {
      const source = this.deps.replacer.on(nodeId, incoming, signal);
      if (incoming === '' || (await source.ask({ case: 'inspect', value: true })).exists) continue;
      throw finalRefusal(`volume ${incoming} was removed from ${source.nodeName}`);
    }
  }

  /** Stops the volumes' tasks, and once none runs, has the nodes swap the files. */
  async #switch(restore: Restore, signal: AbortSignal): Promise<void> {
    const { store, replacer, random } = this.deps;
    const places = restore.volumes.map(placeOf);
    const gone = restore.volumes.find((restored) => store.view((tx) => isNodeLost(tx, placeOf(restored).nodeId)));
    if (gone !== undefined) {
      const trouble = this.#troubleOf(gone);
      const text = `node ${gone.nodeName} is ${trouble}`;
      // A restore that swaps files within one node waits while that node is down, because only it can finish the swap.
      // So does a failover, whose standby copy may be half swapped.
      const isTied = places.some(({ homeId, nodeId, incoming }) => homeId === nodeId || isStandbyName(incoming));
      const mustWait = trouble === 'down' && isTied;
      if (mustWait) throw refusal(text);
      return this.#fail(restore, text);
    }
    if ((await replacer.stop(places.map(({ volume }) => volume))).length > 0) return;
    const objection = await this.#objectionToSwap(restore, signal);
    if (objection !== undefined) return this.#fail(restore, objection);
    const note = (tx: WriteTransaction, withAside: readonly string[]): void => {
      const volumes = restore.volumes.map((restored) => ({ ...restored, hasFiles: isKept(restored, withAside) }));
      putRestore(tx, random, { ...restore, ...this.#ended(Restore_State.DONE), volumes });
      for (const restored of volumes) noteLeftOrigin(tx, restored, random);
    };
    const arrivals = restore.volumes.map((restored) => ({
      ...placeOf(restored),
      origin: originOf(restore, restored),
      backupMs: stepBackMs(restore.request, restored),
    }));
    this.#unswapped.delete(restore.id);
    await replacer.replace(restore.id, arrivals, note, signal);
    this.deps.log.info({ volumes: places.map(({ volume }) => volume) }, 'restored volumes');
  }

  /**
   * Why the services could not run on their new nodes, if the restore can still be given up. Once a node has begun to
   * swap, only the end of the restore records where the files are, so it has to finish.
   */
  async #objectionToSwap(restore: Restore, signal: AbortSignal): Promise<string | undefined> {
    const { store, replacer } = this.deps;
    const places = restore.volumes.map(placeOf);
    try {
      store.view((tx) => replacer.checkTargets(tx, places));
      return undefined;
    } catch (error) {
      // After an election, no node takes tasks until it has connected. The restore waits for that.
      const isConnecting = restore.volumes.some((restored) => this.#troubleOf(restored) === 'not connected');
      if (isBug(error) || isConnecting) throw error;
      return (await replacer.hasBegunSwap(restore.id, places, signal)) ? undefined : errorText(error);
    }
  }

  async #fail(restore: Restore, error: string, job?: { lines: readonly string[]; task: Task }): Promise<void> {
    await this.#change(restore.id, (stored, tx) => {
      for (const { jobId } of filledBy(stored)) removeJob(tx, jobId);
      this.deps.replacer.release(tx, stored.id, stored.volumes.map(placeOf));
      const outcome = outcomeOf(stored, job === undefined || mayHaveWritten(job.task));
      return { ...this.#ended(Restore_State.FAILED), error: error + outcome, errorLines: [...(job?.lines ?? [])] };
    });
    this.deps.log.warn({ 'restore.id': restore.id, error }, 'a restore has failed');
  }

  /** Removes the scratch volumes of an ended restore, and later its record. */
  async #cleanUp(restore: Restore, signal: AbortSignal): Promise<void> {
    const { store, clock, replacer } = this.deps;
    const ageMs = clock.nowMs() - msFromTimestamp(restore.endedAt);
    for (const restored of filledBy(restore).filter(({ hasScratch }) => hasScratch)) {
      const { nodeId, incoming } = placeOf(restored);
      const trouble = this.#troubleOf(restored);
      if (trouble === 'down') throw refusal(`node ${restored.nodeName} is down`);
      try {
        if (trouble !== 'removed') await replacer.on(nodeId, incoming, signal).ask({ case: 'discard', value: true });
      } catch (error) {
        if (ageMs < JOB_GONE_MS) return;
        throw error;
      }
      await this.#change(restore.id, (stored) => withChange(stored, restored, { hasScratch: false }));
    }
    if (ageMs >= KEPT_MS[restore.isReported ? 'reported' : 'unreported']) {
      await store.update((tx) => removeRestore(tx, restore.id));
    }
  }

  #ended(state: Restore_State): Partial<Restore> {
    return { state, obstacle: '', endedAt: timestampFromMs(this.deps.clock.nowMs()) };
  }

  /** Changes the stored record, which may be newer than the one that the step has read. */
  #change(id: string, change: (stored: Restore, tx: WriteTransaction) => Partial<Restore>): Promise<void> {
    return this.deps.store.update((tx) => {
      const stored = restoreOf(tx, id);
      if (stored !== undefined) putRestore(tx, this.deps.random, { ...stored, ...change(stored, tx) });
    });
  }
}

/** The fields `volumes` and `settings` of a restore, with `change` applied to the entry `which`. */
function withChange(restore: Restore, which: RestoredVolume, change: Partial<RestoredVolume>): Partial<Restore> {
  const apply = (restored: RestoredVolume) =>
    placeOf(restored).incoming === placeOf(which).incoming ? { ...restored, ...change } : restored;
  return { volumes: restore.volumes.map(apply), settings: restore.settings.map(apply) };
}

function originOf(restore: Restore, restored: RestoredVolume): Arrival['origin'] {
  const { snapshot } = restored;
  if (modeOf(restore) === RestoreMode.UNDO) return 'undo';
  if (isLeftToGroup(restored) && placeOf(restored).incoming !== '') return 'group';
  return snapshot === undefined || snapshot.kind === 'files' ? 'files' : 'dump';
}

/** Whether the node has kept the volume's old files. */
function isKept(restored: RestoredVolume, withAside: readonly string[]): boolean {
  const { volume, incoming } = placeOf(restored);
  return incoming === '' ? restored.hasFiles : withAside.includes(volume);
}

/**
 * Throws if a target node is down or removed, or if a lost node is back. The user has agreed to give up that node's
 * files only because they were out of reach, and they are newer than any backup.
 */
function checkNodes(tx: ReadTransaction, { volumes }: Restore): void {
  for (const restored of volumes) {
    const { volume, homeId, nodeId } = placeOf(restored);
    const trouble = nodeTrouble(tx.get('node', nodeId));
    if (trouble === 'down') throw refusal(`node ${restored.nodeName} is down`);
    if (trouble === 'removed') throw finalRefusal(`node ${restored.nodeName} is removed`);
    if (restored.isHomeLost && !isNodeLost(tx, homeId)) {
      throw finalRefusal(
        `${restored.homeName} is back with volume ${volume}, which is newer than its ${restored.standbyAt ? 'standby copy' : 'backup'}`,
      );
    }
  }
}

/** The end of the error message, which says what a failure at this point leaves behind. */
function outcomeOf(restore: Restore, mayHaveFiles: boolean): string {
  const [first] = restore.volumes;
  if (modeOf(restore) === RestoreMode.TEST || first === undefined) return '';
  if (modeOf(restore) === RestoreMode.COPY) {
    return mayHaveFiles && first.jobId !== PENDING_JOB
      ? `; ${halfFilled(placeOf(first).incoming, first.nodeName)}`
      : '';
  }
  const swapped = restore.volumes
    .map(placeOf)
    .filter((place) => place.homeId === place.nodeId && place.incoming !== '');
  if (restore.state === Restore_State.FILLING || swapped.length === 0) return '; no volume was changed';
  const others = swapped.flatMap(({ aside, incoming: from }) => (isScratchName(from) ? aside : [aside, from]));
  return `; if the files had begun to be swapped, no task starts on them, and the rest are in ${listOf(others, Infinity)}`;
}
