// When an automatic restore test is due, what it waits for, and how much disk space and memory it needs.
import {
  BackupTestResult_Kind,
  createdMs,
  isOnNode,
  msFromTimestamp,
  type BackupTests,
  type Restore,
  type Service,
  type VolumeReport,
} from '../../../api/index.js';
import { compareTexts, HOUR_MS, humanSize } from '../../../base/index.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import { runsOf } from '../../../specs/job-kinds.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { isHeld } from '../../automation/model/index.js';
import { isNodeLost, nodeName } from '../../data/manager/index.js';
import { byLastUse, dataRecord, dataRecords, moveTarget, nodeTrouble } from '../../data/model/index.js';
import { cronProblem, cronSettings, nextTime, parseSchedule, scheduleProblem } from '../../jobs/manager/index.js';
import { allDeployments, isInTheWay } from '../../stacks/model/index.js';
import { resticActionOf } from '../model/background-jobs.js';
import { backedUpBy, backupsBy, jobOfVolume, lastFailure, settingsOf, TESTS_OFF, testsOf } from '../model/index.js';
import { taskPrunes } from '../model/pruning.js';
import { isUnderWay, restores } from './restore-records.js';

const PERIOD_MS = 7 * 24 * HOUR_MS;

/**
 * The first test waits until the job has existed, and the leader has led, for this long. Until then, users are probably
 * still setting up or upgrading.
 */
const SETTLING_MS = HOUR_MS / 2;

/**
 * The delay after a failed or postponed test. It grows quickly, because each test downloads a backup, which can cost
 * money.
 */
const RETRY = { firstMs: HOUR_MS, factor: 4 };

const MIB = 2 ** 20;
const GIB = 2 ** 30;

/** What a test takes, or what a node has free. Infinity stands for an amount that the node does not report. */
export interface Resources {
  readonly diskBytes: number;
  readonly inodes: number;
  readonly memoryBytes: number;
}

/**
 * What a test must leave free on its node. Below 2 GiB a disk can count as full, and its node then takes no new tasks.
 */
export const RESERVE: Resources = { diskBytes: 3 * GIB, inodes: 10_000, memoryBytes: 128 * MIB };

/** What a test needs beyond its data: for restic and its cache, and for the logs that a load writes. */
const OVERHEAD = { factor: 1.25, diskBytes: GIB, memoryBytes: 128 * MIB };

/**
 * The most memory that a scratch server is expected to need. What a database uses beyond this is cache. The limit does
 * not apply to Redis, which keeps all its data in memory.
 */
const SERVER_BYTES_MAX = GIB;

/** A volume that has a backup to test. */
export interface Candidate {
  readonly job: Service;
  readonly tests: BackupTests;
  /** The node on which the volume's backups run. Empty if that is unknown. */
  readonly nodeId: string;
}

/** The jobs whose backups the swarm can restore, by volume. */
export function testableJobs(tx: ReadTransaction): ReadonlyMap<string, Service> {
  const jobs = new Map<string, Service>();
  for (const [volume, own] of Map.groupBy(tx.find('service', by.all()), backedUpBy)) {
    const job = volume === undefined ? undefined : jobOfVolume(own, volume);
    if (volume !== undefined && job !== undefined && settingsOf(job) !== undefined) jobs.set(volume, job);
  }
  return jobs;
}

/** The volume as a candidate for a test. Undefined until a job has backed it up. */
export function candidateFor(
  tx: ReadTransaction,
  volume: string,
  job = testableJobs(tx).get(volume),
): Candidate | undefined {
  if (job === undefined || backupsBy(tx, job).succeeded === undefined) return undefined;
  const tasks = runsOf(tx, job.spec?.annotations?.name ?? '').flatMap(({ id }) => tx.find('task', by.service(id)));
  return { job, tests: testsOf(tx, volume), nodeId: (dataRecord(tx, volume) ?? byLastUse(tasks)[0])?.nodeId ?? '' };
}

/** The test to start next: of the due tests that nothing blocks, the one that has been due longest. */
export function nextTest(tx: ReadTransaction, nowMs: number, leaderSinceMs: number): Candidate | undefined {
  const isOnHold = isHeld(tx.find('cluster', by.all())[0]);
  return [...testableJobs(tx)]
    .map(([volume, job]) => ({ volume, job, atMs: dueMs(job, testsOf(tx, volume), leaderSinceMs) }))
    .filter(({ atMs }) => atMs <= nowMs)
    .sort((a, b) => a.atMs - b.atMs || compareTexts(a.volume, b.volume))
    .flatMap(({ volume, job }) => candidateFor(tx, volume, job) ?? [])
    .filter(
      ({ tests, nodeId }) =>
        (!isOnHold || tests.isRequested) && nodeTrouble(tx.get('node', nodeId)) !== 'not connected',
    )
    .find(({ nodeId }) => otherWork(tx, nodeId) === undefined);
}

/** When the volume's next test is due. */
function dueMs(job: Service, tests: BackupTests, leaderSinceMs: number): number {
  const schedule = settingsOf(job)?.test;
  if (tests.isRequested) return 0;
  if (schedule === TESTS_OFF) return Infinity;
  if (tests.remaining !== BackupTestResult_Kind.NONE) return 0;
  const lastMs = msFromTimestamp(tests.attemptedAt);
  const scheduledMs = nextScheduled(job, schedule, lastMs || createdMs(job));
  if (lastMs === 0) return Math.min(scheduledMs ?? Infinity, Math.max(createdMs(job), leaderSinceMs) + SETTLING_MS);
  const regularMs = scheduledMs ?? lastMs + PERIOD_MS;
  const failure = lastFailure(tests);
  if (failure === undefined && tests.postponed === '') return regularMs;
  const delayMs = RETRY.firstMs * RETRY.factor ** Math.max(0, tests.setbacks - 1);
  return Math.min(regularMs, Math.max(lastMs, msFromTimestamp(failure?.endedAt)) + delayMs);
}

/** When the second test after the volume's last successful restore is due. From then on, two tests were missed. */
export function secondTestMs(job: Service, { restoredAt }: BackupTests): number {
  const schedule = settingsOf(job)?.test;
  if (schedule === TESTS_OFF) return Infinity;
  const after = (ms: number): number => (ms === Infinity ? ms : (nextScheduled(job, schedule, ms) ?? ms + PERIOD_MS));
  return after(after(Math.max(createdMs(job), msFromTimestamp(restoredAt))));
}

/** The next time of a test schedule, in the time zone of the job. Undefined without a valid schedule. */
function nextScheduled({ spec }: Service, schedule: string | undefined, afterMs: number): number | undefined {
  if (schedule === undefined || (scheduleProblem(schedule) ?? cronProblem(spec)) !== undefined) return undefined;
  const zone = cronSettings(spec)?.zone;
  return zone && (nextTime(parseSchedule(schedule), zone, afterMs) ?? Infinity);
}

/** Names the work that keeps a test on this node from starting or continuing, such as `a backup`. Undefined if none. */
export function otherWork(tx: ReadTransaction, nodeId: string): string | undefined {
  if (restores(tx).some((restore) => isUnderWay(restore) && restore.request?.isAutomatic !== true)) return 'a restore';
  if (dataRecords(tx).some((record) => moveTarget(record) !== '')) return 'a move';
  if (allDeployments(tx).some(isInTheWay)) return 'a deployment';
  const tasks = tx
    .find('service', by.all())
    .flatMap(({ id, spec }) => (resticActionOf(spec?.task) === undefined ? [] : tx.find('task', by.service(id))))
    .filter((task) => isOnNode(task) && !isNodeLost(tx, task.nodeId));
  if (tasks.some((task) => task.nodeId === nodeId && resticActionOf(task.spec) === 'backup')) return 'a backup';
  // A test holds no lock in the repository, so a prune on any node could remove the data that it reads.
  return tasks.some(({ spec }) => taskPrunes(spec)) ? 'a prune' : undefined;
}

/** Why the node cannot run a test. Undefined if it can. */
export function nodeObstacle(tx: ReadTransaction, nodeId: string): string | undefined {
  if (nodeId === '') return 'the node of its last backup is unknown';
  const node = tx.get('node', nodeId);
  const trouble = nodeTrouble(node);
  if (node === undefined || trouble !== undefined) return `node ${nodeName(tx, nodeId)} was ${trouble}`;
  return runsSwarmd(node) ? undefined : `node ${nodeName(tx, nodeId)} runs stock Docker`;
}

/**
 * What must be free before a test starts. A dump is much smaller than its database, so the size of the live volume
 * counts if that is larger.
 * @param serverBytes the memory of the largest task that uses the volume. The scratch server is a second such task.
 */
export function needsOf({ volumes }: Restore, live: VolumeReport, serverBytes: number): Resources {
  const snapshots = volumes.flatMap(({ snapshot }) => snapshot ?? []);
  const total = (field: 'roomBytes' | 'files'): number => snapshots.reduce((sum, snapshot) => sum + snapshot[field], 0);
  const startsServer = volumes.some(({ snapshot, startedWith }) => snapshot?.kind !== 'files' || startedWith !== '');
  const limit = snapshots.some(({ kind }) => kind === 'redis') ? Infinity : SERVER_BYTES_MAX;
  const bytes = Math.max(total('roomBytes'), Number(live.usedBytes ?? 0n));
  const memoryBytes = startsServer ? Math.min(serverBytes, limit) : 0;
  return {
    diskBytes: RESERVE.diskBytes + OVERHEAD.diskBytes + OVERHEAD.factor * bytes,
    inodes: RESERVE.inodes + Math.max(total('files'), Number(live.inodes ?? 0n)),
    memoryBytes: RESERVE.memoryBytes + OVERHEAD.memoryBytes + memoryBytes,
  };
}

/** A message that says what the node lacks for a test. Undefined if it has enough. */
export function shortage(node: string, free: Resources, needed: Resources): string | undefined {
  const size = (bytes: number): string => humanSize(BigInt(Math.ceil(bytes)));
  if (free.diskBytes === Infinity) return `swarmd on ${node} cannot measure the free space of its engine`;
  if (free.diskBytes < needed.diskBytes) {
    return `${node} had ${size(free.diskBytes)} of free space, and the test needs ${size(needed.diskBytes)}`;
  }
  if (free.inodes < needed.inodes) return `${node} had ${free.inodes} free inodes, and the test needs ${needed.inodes}`;
  if (free.memoryBytes >= needed.memoryBytes) return undefined;
  return `${node} had ${size(free.memoryBytes)} of free memory, and the test needs ${size(needed.memoryBytes)}`;
}
