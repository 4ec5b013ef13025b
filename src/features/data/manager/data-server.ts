import {
  create,
  Data,
  MoveDataResponseSchema,
  timestampFromMs,
  type DataLoss,
  type MoveDataRequest,
  type MoveDataResponse,
} from '../../../api/index.js';
import {
  canceled,
  Code,
  LinkedController,
  runTogether,
  sleep,
  SwarmError,
  WakeUp,
  type Component,
} from '../../../base/index.js';
import { bindService, type BoundService } from '../../../rpc/index.js';
import { removeResource } from '../../../store/index.js';
import { dataRecords, dataResourceName, nodeTrouble, putDataRecord } from '../model/index.js';
import { assign } from './assign.js';
import { volumeChecksService } from './checks.js';
import { lossesWithNode } from './node-losses.js';
import { VolumeLocks } from './volume-locks.js';
import { CopyFinder, forClients, FULL_SEARCH, QUICK_SEARCH } from './copy-finder.js';
import type { DataDeps } from './deps.js';
import { planDrain } from './drain-plan.js';
import { ExistingVolumes } from './existing-volumes.js';
import { ExternalVolumes } from './external-volumes.js';
import { DataKeeper } from './keeper.js';
import { watchLeftFolders } from './left-folders.js';
import { DataListing } from './listing.js';
import { Move, type MoveReports, type MoveResult } from './move.js';
import { memberAdvice } from './node-remedy.js';
import { runNodeReports } from './node-reports.js';
import { deleteOldCopy, goneCopies, oldCopiesIn } from './old-copies.js';
import type { ReportProgress } from './remote-volume.js';
import { Replacer } from './replacer.js';
import { recordAfterForgetting, planMove } from './rules.js';
import { listStackVolumes, removeStackVolume } from './stack-volumes.js';
import { StandbyKeeper } from './standbys/standby-keeper.js';
import { Stamper } from './stamper.js';
import { servicesRestartedWith } from './users.js';

/** The time between two progress messages about the same step of a move. */
const PROGRESS_PERIOD_MS = 500;

/** How long a move waits for its target node to reconnect, as after a change of the leader. */
const CONNECT_MS = 15_000;

/** The leader's entry point to this feature. It serves the Data RPCs, and runs the background work on volumes. */
export class DataServer implements Component {
  /** Replaces the files of volumes, for the restores of backups. */
  readonly replacer: Replacer;
  readonly existingVolumes: ExistingVolumes;
  readonly externalVolumes: ExternalVolumes;
  readonly #deps: DataDeps;
  readonly #locks = new VolumeLocks();
  readonly #listing: DataListing;
  readonly #copies: CopyFinder;
  readonly #standbys: StandbyKeeper;
  readonly #moves = new Set<LinkedController>();

  constructor(deps: DataDeps) {
    this.#deps = { ...deps, log: deps.log.child({ module: 'data' }) };
    this.#copies = new CopyFinder(this.#deps);
    this.replacer = new Replacer(this.#deps, this.#locks, this.#copies);
    this.externalVolumes = new ExternalVolumes(this.#deps);
    this.existingVolumes = new ExistingVolumes(this.#deps, this.#copies, this.externalVolumes);
    this.#standbys = new StandbyKeeper(this.#deps, this.#locks, () => this.#moves.size > 0);
    this.#listing = new DataListing(this.#deps, this.#standbys);
  }

  /** What the removal of a node would lose. No node is asked in a swarm without recorded volumes. */
  async lossesWithNode(nodeId: string, signal: AbortSignal): Promise<readonly DataLoss[]> {
    const { store } = this.#deps;
    if (store.view(dataRecords).length === 0) return [];
    const { copies } = await this.#copies.find({}, QUICK_SEARCH, signal);
    return store.view((tx) => lossesWithNode(tx, nodeId, copies));
  }

  async run(signal: AbortSignal): Promise<void> {
    try {
      await runTogether(signal, [
        (inner) => new DataKeeper(this.#deps, this.#locks).run(inner),
        (inner) => new Stamper(this.#deps, this.#locks).run(inner),
        (inner) => runNodeReports({ ...this.#deps, locks: this.#locks }, inner),
        (inner) => this.externalVolumes.run(inner),
        (inner) => this.#listing.run(inner),
        (inner) => this.#copies.run(inner),
        (inner) => this.#standbys.run(inner),
        (inner) => watchLeftFolders(this.#deps, inner),
      ]);
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      for (const move of this.#moves) move.abort(new SwarmError(Code.ABORTED, 'the leader has changed'));
    }
  }

  /** What the adoption feature needs to hand a stack's volumes back to Compose. */
  get shared(): { readonly deps: DataDeps; readonly locks: VolumeLocks; readonly copies: CopyFinder } {
    return { deps: this.#deps, locks: this.#locks, copies: this.#copies };
  }

  /** See `StandbyKeeper.ages`. Empty unless this manager leads. */
  standbyAges(): ReadonlyMap<string, number> {
    return this.#standbys.ages();
  }

  /** The VolumeChecks service, which agents call. */
  checks(): BoundService {
    return volumeChecksService(this.#deps);
  }

  service(): BoundService {
    const { store } = this.#deps;
    return bindService(Data, {
      listData: async (request, { signal }) => {
        const [volumes, found] = await Promise.all([
          this.#listing.list(request, signal),
          request.withOldCopies ? this.#copies.find({}, QUICK_SEARCH, signal) : undefined,
        ]);
        const advice =
          request.adviceNodeId === ''
            ? undefined
            : store.view((tx) => memberAdvice(tx, request.adviceNodeId, this.#deps.lastBackups(tx)));
        if (found === undefined) return { volumes, memberAdvice: advice };
        const copies = Map.groupBy(found.copies.map(forClients), ({ volume }) => volume);
        return {
          volumes: volumes.map((volume) => ({ ...volume, copies: copies.get(volume.name) ?? [] })),
          oldCopies: store.view((tx) => oldCopiesIn(tx, found, '')),
          memberAdvice: advice,
        };
      },
      listCopies: async (request, { signal }) => {
        const { copies, failures } = await this.#copies.find(request, QUICK_SEARCH, signal);
        const losses = store.view((tx) => lossesWithNode(tx, request.leavingNodeId, copies));
        return { copies: copies.map(forClients), failures: [...failures], losses };
      },
      listOldCopies: async ({ nodeId }, { signal }) => {
        const found = await this.#copies.find({ detailsNodeId: nodeId }, FULL_SEARCH, signal);
        const { copies, failures } = store.view((tx) => oldCopiesIn(tx, found, nodeId));
        return { copies, failures, gone: store.view((tx) => goneCopies(tx, found, nodeId)) };
      },
      pruneData: async (request, { signal }) => {
        await deleteOldCopy(request, { ...this.#deps, locks: this.#locks }, signal);
        return {};
      },
      moveData: (request, { signal }) => this.#streamMove(request, signal),
      assignData: async (request, { signal }) => {
        using _ = this.#locks.lock(request.volumes);
        return await assign(request, { ...this.#deps, copies: this.#copies }, signal);
      },
      planDrain: (request, { signal }) =>
        planDrain(request, { ...this.#deps, copies: this.#copies }, this.#locks, signal),
      listStackData: ({ stack }, { signal }) => listStackVolumes(stack, this.#deps, signal),
      removeStackData: async (request, { signal }) => {
        using _ = this.#locks.lock([request.volume]);
        return await removeStackVolume(request, this.#deps, signal);
      },
      forgetData: async ({ volume }) => {
        using _ = this.#locks.lock([volume]);
        await store.update((tx) => {
          const rest = recordAfterForgetting(tx, volume);
          if (rest === undefined) removeResource(tx, dataResourceName(volume));
          else putDataRecord(tx, this.#deps.random, rest);
        });
        return {};
      },
    });
  }

  /**
   * Runs a move and streams its progress. The move does not pause if the caller stops reading, because the services of
   * its volumes may be down.
   */
  async *#streamMove(request: MoveDataRequest, signal: AbortSignal): AsyncGenerator<MoveDataResponse, void, undefined> {
    const { clock, store } = this.#deps;
    using lifetime = new LinkedController(signal);
    const wakeUp = new WakeUp();
    const unsent = new Map<string, Pick<MoveDataResponse, 'bytes' | 'totalBytes' | 'warning'>>();
    const progressState = { step: '', isOver: false };
    const unsentLosses: DataLoss[] = [];
    const reportLosses = (losses: readonly DataLoss[]): void => {
      unsentLosses.push(...losses);
      if (losses.length > 0) wakeUp.notify();
    };
    const reportProgress: ReportProgress = (step, bytes = 0n, totalBytes = 0n) => {
      unsent.set(step, { bytes, totalBytes, warning: '' });
      if (step !== progressState.step) wakeUp.notify();
      progressState.step = step;
    };
    const reportWarning = (warning: string): void => {
      unsent.set(warning, { bytes: 0n, totalBytes: 0n, warning });
      wakeUp.notify();
    };
    const moving = this.#move(request, lifetime, { reportProgress, reportWarning, reportLosses });
    const ended = Promise.allSettled([moving]).then(() => {
      progressState.isOver = true;
      wakeUp.notify();
    });
    try {
      while (!progressState.isOver) {
        await wakeUp.waitUntil(clock, clock.monotonicMs() + PROGRESS_PERIOD_MS, signal);
        if (unsentLosses.length > 0) {
          const losses = unsentLosses.splice(0);
          yield create(MoveDataResponseSchema, { step: progressState.step, losses, canCopyLive: true });
        }
        const steps = [...unsent];
        unsent.clear();
        for (const [step, progress] of steps) {
          yield create(MoveDataResponseSchema, { step, ...progress, canCopyLive: true });
        }
      }
      const { copied, stoppedAtMs, asides } = await moving;
      const volumes = [...new Set([...request.volumes, ...copied])];
      const serviceIds = store.view((tx) => servicesRestartedWith(tx, volumes));
      const ms = stoppedAtMs === undefined ? undefined : Math.round(clock.monotonicMs() - stoppedAtMs);
      const outage = ms !== undefined && { stoppedMs: BigInt(ms), stoppedAt: timestampFromMs(clock.nowMs() - ms) };
      yield create(MoveDataResponseSchema, { volumes, serviceIds, asides: [...asides], ...outage });
    } finally {
      lifetime.abort(canceled('the move'));
      await ended;
    }
  }

  async #untilConnected(nodeId: string, signal: AbortSignal): Promise<void> {
    const { clock, store } = this.#deps;
    for (let waitedMs = 0; waitedMs < CONNECT_MS; waitedMs += PROGRESS_PERIOD_MS) {
      if (nodeTrouble(store.view((tx) => tx.get('node', nodeId))) !== 'not connected') return;
      await sleep(clock, PROGRESS_PERIOD_MS, signal);
    }
  }

  async #move(
    request: MoveDataRequest,
    lifetime: LinkedController,
    reports: MoveReports,
  ): Promise<MoveResult & { readonly copied: readonly string[] }> {
    await this.#deps.beforeMove?.(lifetime.signal);
    await this.#untilConnected(request.nodeId, lifetime.signal);
    const records = this.#deps.store.view((tx) => planMove(tx, request, this.#deps.obstacleOn));
    const volumes = records.map(({ volume }) => volume);
    const { store, adopted } = this.#deps;
    for (const volume of volumes) store.view((tx) => adopted?.checkMayLeave(tx, volume, request.nodeId));
    using _ = this.#locks.lock(volumes);
    this.#moves.add(lifetime);
    try {
      if (records.length === 0) return { copied: [], stoppedAtMs: undefined, asides: [] };
      return {
        copied: volumes,
        ...(await new Move(request, records, { ...this.#deps, ...reports, copies: this.#copies }, lifetime).run()),
      };
    } finally {
      this.#moves.delete(lifetime);
    }
  }
}
