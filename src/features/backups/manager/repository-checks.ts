import {
  containerOfSpec,
  create,
  createdMs,
  isComplete,
  nameOf,
  RepositoryCheckSchema,
  stackOf,
  type BackupAttempts,
  type RepositoryCheck,
  type Service,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import {
  DAY_MS,
  errorText,
  HOUR_MS,
  OneAtATime,
  oneLine,
  within,
  type Component,
  type Isolation,
  type Logger,
} from '../../../base/index.js';
import { by, runReconciler, type ReadTransaction, type Reconciler } from '../../../store/index.js';
import { isHeld } from '../../automation/model/index.js';
import { whyNotComplete } from '../../jobs/model/single-run.js';
import { dataRecord, nodeTrouble } from '../../data/model/index.js';
import type { LeaderJobDeps } from '../../jobs/manager/leader-jobs.js';
import {
  backedUpBy,
  BACKUP_FAILURES,
  backupFailureOf,
  backupsBy,
  hasOwnRepository,
  repositoryOfJob,
  settingsOf,
  SWARM_REPOSITORY_KIND,
  swarmRepository,
} from '../model/index.js';
import { isPrunedByLeader } from '../model/pruning.js';
import { resticTask, type ResticAction } from '../model/restic-task.js';
import { attemptsOf, lastAttemptMs, putAttempts, removeAttempts, STATE_SUBJECT, withAttempt } from './attempts.js';
import { withLeaderJob } from './leader-job.js';

/**
 * The time between checks. The data are divided into 13 shares, and each check reads the next share. So all data are
 * read four times a year.
 */
const PERIOD_MS = 7 * DAY_MS;
const SHARES = 13;

/** The time between prunes. It is half an hour short of a day, so that the leader's hourly poll prunes once a day. */
const PRUNE_PERIOD_MS = DAY_MS - HOUR_MS / 2;

const JOB_MS_MAX = 12 * HOUR_MS;

/** A repository that the leader checks or prunes. */
export interface CheckedRepository {
  /** The key under which the results of its checks or prunes are stored; see attempts.ts. */
  readonly subject: string;
  /** The repository's name in messages. */
  readonly name: string;
  readonly task: TaskSpec;
  /** When the repository came into use. */
  readonly sinceMs: number;
  /** A node that has backed up into the repository, and so can reach it. Empty: any node. */
  readonly nodeId: string;
}

/**
 * Lists the repositories that the leader has to check: the swarm's repository, and those of jobs that have their own
 * and have stored a backup. Jobs with the same secrets count as one repository.
 * @param includes selects the jobs to consider. The swarm's repository is always listed.
 */
export function checkedRepositories(
  tx: ReadTransaction,
  includes: (job: Service) => boolean = () => true,
): readonly CheckedRepository[] {
  const found = new Map<string, CheckedRepository>();
  const ofSwarm = swarmRepository(tx);
  const [settings] = tx.find('resource', by.name(SWARM_REPOSITORY_KIND.name));
  if (ofSwarm !== undefined && settings !== undefined) {
    found.set('', {
      subject: 'swarm',
      name: "the swarm's repository",
      task: ofSwarm,
      sinceMs: createdMs(settings),
      nodeId: '',
    });
  }
  const jobs = tx
    .find('service', by.all())
    .filter((job) => settingsOf(job) !== undefined && hasOwnRepository(job.spec) && includes(job));
  for (const job of jobs.toSorted((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1))) {
    const task = repositoryOfJob(tx, job);
    const stack = stackOf(job.spec);
    const secrets = String(containerOfSpec(task)?.secrets.map(({ secretId }) => secretId));
    if (task === undefined || found.has(secrets) || backupsBy(tx, job).succeeded === undefined) continue;
    const name = `the repository of ${stack === undefined ? '' : `stack ${stack}'s `}job ${nameOf(job)}`;
    const homeId = dataRecord(tx, backedUpBy(job) ?? '')?.nodeId ?? '';
    const nodeId = nodeTrouble(tx.get('node', homeId)) === undefined ? homeId : '';
    found.set(secrets, { subject: `job/${nameOf(job)}`, name, task, sinceMs: createdMs(job), nodeId });
  }
  return [...found.values()];
}

/**
 * The repositories that the leader prunes. Their subjects have a prefix, so prunes and checks have separate records.
 */
export function prunedRepositories(tx: ReadTransaction): readonly CheckedRepository[] {
  return checkedRepositories(tx, isPrunedByLeader).map((repository) => ({
    ...repository,
    subject: `prune/${repository.subject}`,
  }));
}

function pruneDueMs({ sinceMs }: CheckedRepository, attempts: BackupAttempts): number {
  return (lastAttemptMs(attempts) || sinceMs) + PRUNE_PERIOD_MS;
}

/** When the next check is due. The first comes after a day, and a failed one is repeated daily. */
export function checkDueMs({ sinceMs }: CheckedRepository, attempts: BackupAttempts): number {
  if (attempts.lastAttempt === undefined) return sinceMs + DAY_MS;
  return lastAttemptMs(attempts) + (attempts.failures > 0 ? DAY_MS : PERIOD_MS);
}

/** Checks and prunes the repositories on the leader, one at a time. */
export class RepositoryChecks implements Component {
  readonly #turns = new OneAtATime();

  constructor(private readonly deps: LeaderJobDeps & { readonly log: Logger }) {}

  run(signal: AbortSignal): Promise<void> {
    const { clock } = this.deps;
    // The leader looks for due checks and prunes once an hour. It also waits an hour before the first round, because
    // the agents have yet to connect to a new leader.
    let pollMs = clock.monotonicMs() + HOUR_MS;
    const reconciler: Reconciler = {
      tables: ['resource', 'service'],
      filter: ({ kind, table, object }) =>
        kind !== 'remove' &&
        (table === 'service'
          ? backedUpBy(object) !== undefined
          : table === 'resource' && object.kind === SWARM_REPOSITORY_KIND.name),
      observe: () => undefined,
      act: async (_pace, isolation) => {
        if (!this.deps.store.view(hasBackups)) return undefined;
        if (clock.monotonicMs() < pollMs) return pollMs;
        await this.#turns.run(() => this.#runDue(isolation, signal));
        pollMs = clock.monotonicMs() + HOUR_MS;
        return pollMs;
      },
    };
    return runReconciler(() => reconciler, this.deps, signal);
  }

  checkAll(signal: AbortSignal): Promise<RepositoryCheck[]> {
    return this.#turns.run(async () => {
      const checks: RepositoryCheck[] = [];
      for (const repository of this.deps.store.view(checkedRepositories))
        checks.push(await this.#check(repository, signal));
      return checks;
    }, signal);
  }

  async #runDue(isolation: Isolation, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.deps;
    const checked = store.view(checkedRepositories);
    const pruned = store.view(prunedRepositories);
    const subjects = new Set([STATE_SUBJECT, ...[...checked, ...pruned].map(({ subject }) => subject)]);
    await store.update((tx) => removeAttempts(tx, (subject) => !subjects.has(subject)));
    const isDue = (repository: CheckedRepository, dueMs: typeof checkDueMs): boolean =>
      store.view(
        (tx) =>
          !isHeld(tx.find('cluster', by.all())[0]) &&
          clock.nowMs() >= dueMs(repository, attemptsOf(tx, repository.subject)),
      );
    for (const repository of checked)
      await isolation.run(
        repository.subject,
        async () => isDue(repository, checkDueMs) && this.#check(repository, signal),
      );
    for (const repository of pruned)
      await isolation.run(
        repository.subject,
        async () => isDue(repository, pruneDueMs) && this.#attempt(repository, { kind: 'prune' }, signal),
      );
  }

  async #check(repository: CheckedRepository, signal: AbortSignal): Promise<RepositoryCheck> {
    const { successes } = this.deps.store.view((tx) => attemptsOf(tx, repository.subject));
    const share = `${(successes % SHARES) + 1}/${SHARES}`;
    const error = await this.#attempt(repository, { kind: 'check', share }, signal);
    return create(RepositoryCheckSchema, { repository: repository.name, share, error });
  }

  /** Runs a check or a prune, and stores its result. Returns the error, which is empty for a success. */
  async #attempt(
    { subject, name, task, nodeId }: CheckedRepository,
    action: ResticAction,
    signal: AbortSignal,
  ): Promise<string> {
    const { store, clock, random, log } = this.deps;
    const job = { name: `swarmkit-${action.kind}`, nodeId, task: resticTask({ task }, action) };
    const error = await within(clock, JOB_MS_MAX, signal, (limited) =>
      withLeaderJob(this.deps, job, async (ended) => errorOf(ended), limited),
    ).catch(errorText);
    signal.throwIfAborted();
    await store.update((tx) => putAttempts(tx, random, withAttempt(attemptsOf(tx, subject), clock.nowMs(), error)));
    if (error !== '')
      log.warn({ repository: name, action: action.kind, error }, 'the maintenance of a repository has failed');
    return error;
  }
}

function errorOf(task: Task): string {
  if (isComplete(task)) return '';
  const failure = backupFailureOf(task);
  if (failure === BACKUP_FAILURES.notExpired) return 'restic could not remove the data of expired snapshots';
  return failure?.why ?? oneLine(whyNotComplete(task));
}

function hasBackups(tx: ReadTransaction): boolean {
  return swarmRepository(tx) !== undefined || tx.find('service', by.all()).some((job) => backedUpBy(job) !== undefined);
}
