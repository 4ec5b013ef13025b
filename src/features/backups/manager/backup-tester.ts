import {
  BackupTestResult_Kind,
  create,
  RestoreMethod,
  RestoreMode,
  RestoreRequestSchema,
  type BackupTests,
  type ReportUsageRequest,
  type Restore,
  type RestoreRequest,
  type VolumeReport,
} from '../../../api/index.js';
import { argv, commandLine, HOUR_MS, refusal, sleep, within, type Component } from '../../../base/index.js';
import { runReconciler, type ReadTransaction, type Reconciler, type WriteTransaction } from '../../../store/index.js';
import { isNodeLost, nodeName } from '../../data/manager/index.js';
import { scratchName, tasksOfVolume } from '../../data/model/index.js';
import {
  allTests,
  backedUpBy,
  putTests,
  removeTests,
  settingsOf,
  TESTS_KIND,
  TESTS_OFF,
  testsOf,
} from '../model/index.js';
import type { RestoreDeps } from './restore-jobs.js';
import { RestorePlanner } from './restore-plan.js';
import { isUnderWay, placeOf, putRestore, restores } from './restore-records.js';
import { afterAttempt, takesOwnBackup, withRefusal } from './test-results.js';
import {
  candidateFor,
  needsOf,
  nextTest,
  nodeObstacle,
  otherWork,
  RESERVE,
  shortage,
  testableJobs,
  type Candidate,
  type Resources,
} from './test-rules.js';

/** How often the leader looks for a due test, and how often it checks on a running test. */
const POLL_MS = { idle: 30_000, testing: 1_000 };

/**
 * A `test` may take as long as a backup. `preparation` limits its planning, which may pull an image, and the measuring
 * of its volume, which visits every file. `report` limits a node's other answers, and `cleanUp` the wait for a
 * cancelled test.
 */
const TIMEOUT_MS = { test: 12 * HOUR_MS, preparation: 15 * 60_000, report: 15_000, cleanUp: 60_000 };

/**
 * No test starts for this long after a user has asked for a restore or a move. The store shows that work only once its
 * checks have passed, so `otherWork` alone would miss it.
 */
const PAUSE_MS = 10 * 60_000;

const METHODS = {
  [BackupTestResult_Kind.NONE]: RestoreMethod.UNSPECIFIED,
  [BackupTestResult_Kind.FILES]: RestoreMethod.FILES,
  [BackupTestResult_Kind.DUMP]: RestoreMethod.DUMP,
};

export interface TesterDeps extends RestoreDeps {
  /** The node's last report of its memory use. The first report arrives some seconds after the first call. */
  readonly usageOf: (nodeId: string) => ReportUsageRequest | undefined;
}

/**
 * Starts the automatic restore tests, one at a time, and cancels a test that hinders other work or runs short of
 * resources. The `Restorer` carries the tests out.
 */
export class BackupTester implements Component {
  #pausedUntilMs = 0;
  /** The test that runs, and since when this leader has seen it. */
  #watched = { id: '', sinceMs: 0 };

  constructor(
    private readonly deps: TesterDeps,
    private readonly start: (tx: WriteTransaction, plan: Restore) => void,
  ) {}

  run(signal: AbortSignal): Promise<void> {
    const leaderSinceMs = this.deps.clock.nowMs();
    const reconciler: Reconciler = {
      tables: ['resource', 'service'],
      filter: ({ table, object }) =>
        table === 'service'
          ? backedUpBy(object) !== undefined
          : table === 'resource' && object.kind === TESTS_KIND.name,
      observe: () => undefined,
      act: () => this.#reconcile(leaderSinceMs, signal),
    };
    return runReconciler(() => reconciler, this.deps, signal);
  }

  /** Makes the volume's test due now. */
  async request(volume: string): Promise<void> {
    if (this.deps.store.view((tx) => candidateFor(tx, volume)) === undefined) {
      throw refusal(
        `volume ${volume} has no backup to test: make one with ${commandLine(argv`swarmctl data backup ${volume}`)}`,
      );
    }
    this.#pausedUntilMs = 0;
    await this.#change(volume, (tests) => ({ ...tests, isRequested: true }));
  }

  /** Cancels the running test in favour of the work that `to` names, and waits until its disk space is free again. */
  async giveWay(to: string, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.deps;
    this.#pausedUntilMs = clock.monotonicMs() + PAUSE_MS;
    const endMs = clock.monotonicMs() + TIMEOUT_MS.cleanUp;
    while (store.view(currentTest) !== undefined && clock.monotonicMs() < endMs) {
      await this.#cancel(`it gave way to ${to}`);
      await sleep(clock, POLL_MS.testing, signal);
    }
  }

  /**
   * Records a failed test when a user's `--test` could not be planned. Nothing is recorded if the cause may be the
   * user's flags or the node, and not the backup.
   */
  async noteRefusal(request: RestoreRequest, error: unknown): Promise<void> {
    const { store, clock } = this.deps;
    const [volume = '', ...others] = request.volumes;
    const isPlain = takesOwnBackup(request) && request.nodeId === '' && request.method === RestoreMethod.UNSPECIFIED;
    if (request.mode !== RestoreMode.TEST || !isPlain || others.length > 0) return;
    if (store.view((tx) => nodeObstacle(tx, candidateFor(tx, volume)?.nodeId ?? '')) !== undefined) return;
    await this.#change(volume, (tests) => withRefusal(tests, BackupTestResult_Kind.NONE, error, clock.nowMs()));
  }

  async #reconcile(leaderSinceMs: number, signal: AbortSignal): Promise<number | undefined> {
    const { store, clock } = this.deps;
    const jobs = store.view(testableJobs);
    const current = store.view(currentTest);
    for (const { volume } of store.view(allTests)) {
      if (!jobs.has(volume)) await store.update((tx) => removeTests(tx, volume));
    }
    if (current === undefined) {
      if (jobs.size === 0) return undefined;
      const next = this.#isPaused ? undefined : store.view((tx) => nextTest(tx, clock.nowMs(), leaderSinceMs));
      if (next === undefined) return clock.monotonicMs() + POLL_MS.idle;
      await this.#begin(next, signal);
    } else if (isUnderWay(current)) {
      const reason = await this.#reasonToStop(current, signal);
      if (reason !== undefined) await this.#cancel(reason);
    }
    return clock.monotonicMs() + POLL_MS.testing;
  }

  async #begin({ tests: { volume, remaining }, nodeId }: Candidate, signal: AbortSignal): Promise<void> {
    const { store, clock, log } = this.deps;
    const request = create(RestoreRequestSchema, {
      volumes: [volume],
      mode: RestoreMode.TEST,
      method: METHODS[remaining],
      nodeId,
      isAutomatic: true,
    });
    const obstacle = (): string | undefined => store.view((tx) => nodeObstacle(tx, nodeId));
    let postponed: string | undefined;
    try {
      postponed = obstacle() ?? (await this.#planAndStart(volume, request, signal));
    } catch (error) {
      signal.throwIfAborted();
      postponed = obstacle();
      const failed = (tests: BackupTests) =>
        afterAttempt(withRefusal(tests, remaining, error, clock.nowMs()), clock.nowMs());
      if (postponed === undefined) return this.#change(volume, failed);
    }
    if (postponed === undefined) return;
    log.info({ volume, reason: postponed }, 'postponed a restore test');
    await this.#change(volume, (tests) => afterAttempt(tests, clock.nowMs(), postponed));
  }

  /** Starts the test if its node has enough disk space and memory. Otherwise returns why the test is postponed. */
  async #planAndStart(volume: string, request: RestoreRequest, signal: AbortSignal): Promise<string | undefined> {
    const { store, clock, usageOf } = this.deps;
    const { nodeId } = request;
    const node = store.view((tx) => nodeName(tx, nodeId));
    const { restore } = await within(clock, TIMEOUT_MS.preparation, signal, (limited) =>
      new RestorePlanner(request, this.deps, limited).run(),
    );
    const live = await this.#measure(nodeId, volume, TIMEOUT_MS.preparation, signal);
    if (live === undefined) return `node ${node} did not report its free space`;
    for (let ms = 0; ms < TIMEOUT_MS.report && usageOf(nodeId) === undefined; ms += POLL_MS.testing) {
      await sleep(clock, POLL_MS.testing, signal);
    }
    const usage = usageOf(nodeId);
    const users = store.view((tx) => tasksOfVolume(tx, volume));
    const servers = usage?.tasks.filter(({ taskId }) => users.some(({ id }) => id === taskId)) ?? [];
    const serverBytes = Math.max(0, ...servers.map(({ memoryBytes }) => Number(memoryBytes)));
    const lack = shortage(node, freeResources(live, usage), needsOf(restore, live, serverBytes));
    if (lack !== undefined) return lack;
    return store.update((tx) => {
      const work = otherWork(tx, nodeId) ?? (this.#isPaused ? 'a restore or a move' : undefined);
      // The test is stored with `isReported`, so that no user's restore command takes it for its own earlier attempt.
      if (work === undefined) this.start(tx, { ...restore, isReported: true });
      return work && `it gave way to ${work}`;
    });
  }

  async #reasonToStop({ id, request }: Restore, signal: AbortSignal): Promise<string | undefined> {
    const { store, clock, usageOf } = this.deps;
    const volume = request?.volumes[0] ?? '';
    const nodeId = request?.nodeId ?? '';
    if (this.#watched.id !== id) this.#watched = { id, sinceMs: clock.monotonicMs() };
    if (clock.monotonicMs() > this.#watched.sinceMs + TIMEOUT_MS.test) return 'it took more than 12 hours';
    const work = store.view((tx) => otherWork(tx, nodeId));
    if (work !== undefined) return `it gave way to ${work}`;
    if (!store.view((tx) => isWanted(tx, volume))) return 'tests were turned off';
    // Only the free space is needed. Asking about a volume that does not exist saves the node from counting files.
    const disk = await this.#measure(nodeId, scratchName(volume, 'none'), TIMEOUT_MS.report, signal);
    const node = store.view((tx) => nodeName(tx, nodeId));
    return disk && shortage(node, freeResources(disk, usageOf(nodeId)), RESERVE);
  }

  /** The node's report on a volume and on its free space. Undefined if the node does not answer. */
  #measure(nodeId: string, volume: string, timeoutMs: number, signal: AbortSignal): Promise<VolumeReport | undefined> {
    const { clock, replacer } = this.deps;
    const ask = (limited: AbortSignal) => replacer.on(nodeId, volume, limited).ask({ case: 'measure', value: true });
    return within(clock, timeoutMs, signal, ask).catch(() => {
      signal.throwIfAborted();
      return undefined;
    });
  }

  #cancel(cancelReason: string): Promise<void> {
    return this.deps.store.update((tx) => {
      const test = currentTest(tx);
      if (test === undefined || !isUnderWay(test) || test.isCancelled) return;
      putRestore(tx, this.deps.random, { ...test, isCancelled: true, cancelReason });
    });
  }

  #change(volume: string, change: (tests: BackupTests) => BackupTests): Promise<void> {
    return this.deps.store.update((tx) => putTests(tx, this.deps.random, change(testsOf(tx, volume))));
  }

  get #isPaused(): boolean {
    return this.deps.clock.monotonicMs() < this.#pausedUntilMs;
  }
}

/** The automatic test that runs, or else one whose scratch volume is being removed. */
function currentTest(tx: ReadTransaction): Restore | undefined {
  const tests = restores(tx).filter(({ request }) => request?.isAutomatic === true);
  const isCleaning = ({ volumes, obstacle }: Restore): boolean =>
    obstacle === '' && volumes.some((restored) => restored.hasScratch && !isNodeLost(tx, placeOf(restored).nodeId));
  return tests.find(isUnderWay) ?? tests.find(isCleaning);
}

function isWanted(tx: ReadTransaction, volume: string): boolean {
  const job = testableJobs(tx).get(volume);
  return job !== undefined && (settingsOf(job)?.test !== TESTS_OFF || testsOf(tx, volume).isRequested);
}

function freeResources({ freeBytes, freeInodes }: VolumeReport, usage: ReportUsageRequest | undefined): Resources {
  const { memoryBytesTotal = 0n, memoryBytes = 0n } = usage?.machine ?? {};
  return {
    diskBytes: Number(freeBytes ?? Infinity),
    inodes: Number(freeInodes ?? Infinity),
    memoryBytes: memoryBytesTotal === 0n ? Infinity : Number(memoryBytesTotal - memoryBytes),
  };
}
