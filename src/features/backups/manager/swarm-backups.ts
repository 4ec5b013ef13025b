import {
  BackupAttemptsSchema,
  containerOfSpec,
  create,
  nameOf,
  parseImageReference,
  SwarmBackups,
  SwarmRepositorySchema,
  timestampFromMs,
  type BackUpSwarmResponse,
  type SetRepositoryRequest,
  type SwarmRepository,
} from '../../../api/index.js';
import {
  argv,
  canceled,
  Code,
  commandLine,
  errorText,
  invalid,
  LinkedController,
  newId,
  OneAtATime,
  refusal,
  reportBug,
  runTogether,
  SwarmError,
  within,
  type Component,
  type FeatureLog,
} from '../../../base/index.js';
import { bindService, type BoundService } from '../../../rpc/index.js';
import { imageSetting } from '../../../specs/default-image.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import {
  by,
  removeResource,
  runReconciler,
  secretKind,
  secretText,
  type Reconciler,
  type WriteTransaction,
} from '../../../store/index.js';
import { scheduleProblem } from '../../jobs/manager/index.js';
import { generateBackupKey, type BackupCrypto } from '../../operator/manager/index.js';
import {
  backedUpBy,
  hasOwnRepository,
  isSession,
  onlyKeys,
  putSwarmRepository,
  RECOVERY_FILE_BYTES_MAX,
  RESTIC_IMAGE,
  SESSION_NAME,
  settingsOf,
  SWARM_KEYS_PREFIX,
  SWARM_REPOSITORY_KIND,
  swarmRepositorySettings,
  taskWithKeys,
} from '../model/index.js';
import { attemptsOf, putAttempts, removeAttempts, STATE_SUBJECT, withAttempt } from './attempts.js';
import { DefaultJobs } from './default-jobs.js';
import { LockRemover } from './lock-remover.js';
import { RepositoryChecks } from './repository-checks.js';
import { SESSION_MS, withSession, type SessionDeps } from './repository-session.js';
import { stateDueMs, stateFingerprint } from './state-plan.js';
import { storeState, type StoreStateDeps } from './store-state.js';

const SCHEDULE_DEFAULT = '0 * * * *';

const BACKUP_KEY = secretKind('com.swarmkit.backup/key', secretText);
const REPOSITORY_KEYS = secretKind(SWARM_KEYS_PREFIX, ({ id }) => id);

/**
 * How often the state is checked for changes. A new leader first waits this long, so that the agents can connect to it.
 */
const POLL_MS = 20_000;

export interface SwarmBackupDeps extends SessionDeps, StoreStateDeps {
  readonly log: FeatureLog;
  readonly backupCrypto?: BackupCrypto | undefined;
}

/**
 * Implements the RPC service `SwarmBackups`, which sets the swarm's repository. It also backs up the swarm's state on
 * schedule and after each change, and runs the repository checks, the lock remover and the default jobs.
 */
export class SwarmBackupServer implements Component {
  readonly #deps: SwarmBackupDeps;
  readonly #checks: RepositoryChecks;
  readonly #turns = new OneAtATime();
  /** Aborts the running automatic backup when a user sets or removes the repository, so that the user need not wait. */
  #scheduled: LinkedController | undefined;

  constructor(deps: SwarmBackupDeps) {
    this.#deps = deps;
    this.#checks = new RepositoryChecks(deps);
  }

  service(): BoundService {
    const { store } = this.#deps;
    const beforeScheduled = <T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> => {
      this.#scheduled?.abort(canceled('the backup'));
      return this.#turns.run(work, signal);
    };
    return bindService(SwarmBackups, {
      setRepository: (request, { signal }) => beforeScheduled(() => this.#set(request, signal), signal),
      removeRepository: (_request, { signal }) => beforeScheduled(() => store.update(removeRepository), signal),
      hasRepository: async () => ({ hasRepository: store.view(swarmRepositorySettings) !== undefined }),
      backUpSwarm: (_request, { signal }) => this.#turns.run(() => this.#backUp(signal), signal),
      checkRepositories: async (_request, { signal }) => ({ checks: await this.#checks.checkAll(signal) }),
    });
  }

  run(signal: AbortSignal): Promise<void> {
    const backUpWhenDue = (inner: AbortSignal): Promise<void> => {
      const startMs = this.#deps.clock.monotonicMs() + POLL_MS;
      const reconciler: Reconciler = {
        tables: ['resource'],
        filter: ({ table, object }) => table === 'resource' && object.kind === SWARM_REPOSITORY_KIND.name,
        observe: () => undefined,
        act: () => this.#reconcile(startMs, inner),
      };
      return runReconciler(() => reconciler, this.#deps, inner);
    };
    const parts = [this.#checks, new LockRemover(this.#deps), new DefaultJobs(this.#deps)];
    return runTogether(signal, [backUpWhenDue, ...parts.map((part) => (inner: AbortSignal) => part.run(inner))]);
  }

  async #reconcile(startMs: number, signal: AbortSignal): Promise<number | undefined> {
    const { store, clock, log } = this.#deps;
    if (store.view(swarmRepositorySettings) === undefined) return undefined;
    if (clock.monotonicMs() < startMs) return startMs;
    const isDue = (): boolean =>
      store.view((tx) => {
        const settings = swarmRepositorySettings(tx);
        const dueMs = settings && stateDueMs(settings, attemptsOf(tx, STATE_SUBJECT), stateFingerprint(tx));
        return clock.nowMs() >= (dueMs ?? Infinity);
      });
    using life = new LinkedController(signal);
    this.#scheduled = life;
    await this.#turns
      .run(async () => isDue() && (await this.#backUp(life.signal)))
      .catch((error: unknown) => {
        reportBug(log, error);
        if (!life.signal.aborted) log.warn({ error: errorText(error) }, 'cannot back up the swarm, will retry');
      });
    return clock.monotonicMs() + POLL_MS;
  }

  async #backUp(signal: AbortSignal): Promise<BackUpSwarmResponse> {
    const { store, clock, random, backupCrypto: crypto } = this.#deps;
    const settings = store.view(swarmRepositorySettings);
    if (settings === undefined) throw noRepository();
    if (crypto === undefined) throw refusal('this manager cannot encrypt backups');
    await store.update(removeLeftovers);
    const backupKey = await store.update((tx) => this.#backupKey(tx));
    const before = store.view((tx) => attemptsOf(tx, STATE_SUBJECT));
    const fingerprint = store.view(stateFingerprint);
    const record = (error: string): Promise<void> =>
      store.update((tx) => putAttempts(tx, random, { ...withAttempt(before, clock.nowMs(), error), fingerprint }));
    const result = await within(clock, SESSION_MS, signal, async (limited) =>
      withSession(
        this.#deps,
        taskWithKeys(settings),
        (session) => storeState(this.#deps, { backupKey, crypto, session }, limited),
        limited,
      ),
    ).catch(async (error: unknown) => {
      if (!signal.aborted) await record(errorText(error));
      throw error;
    });
    await record('');
    return result;
  }

  async #set(request: SetRepositoryRequest, signal: AbortSignal) {
    const { store, clock, random, clusterId } = this.#deps;
    const suffix = newId(random);
    const settings = wantedSettings(request, store.view(swarmRepositorySettings), suffix);
    try {
      if (request.keys !== '') {
        settings.secretId = await store.update((tx) => {
          REPOSITORY_KEYS.put(tx, random, suffix, `${onlyKeys(request.keys)}\n`);
          return REPOSITORY_KEYS.get(tx, suffix) ?? '';
        });
        await withSession(this.#deps, taskWithKeys(settings), (session) => session(['open']), signal);
      }
      return await store.update((tx) => {
        putSwarmRepository(tx, random, settings);
        const lastAttempt = timestampFromMs(clock.nowMs());
        putAttempts(tx, random, create(BackupAttemptsSchema, { subject: STATE_SUBJECT, lastAttempt }));
        return { clusterId, backupKey: this.#backupKey(tx), schedule: settings.schedule, image: settings.image };
      });
    } finally {
      await store.update(removeLeftovers);
    }
  }

  /**
   * The key that encrypts the swarm's state, created at its first use. It stays the same when the repository changes,
   * so that existing recovery files can still decrypt the backups.
   */
  #backupKey(tx: WriteTransaction): string {
    const stored = BACKUP_KEY.get(tx);
    if (stored !== undefined) return stored;
    const text = generateBackupKey(this.#deps.random);
    BACKUP_KEY.put(tx, this.#deps.random, '', text);
    return text;
  }
}

/**
 * Validates a request, and returns the repository's settings after it. New keys go into a new secret, because a node
 * keeps the old data of a secret while a task uses it.
 */
function wantedSettings(
  request: SetRepositoryRequest,
  old: SwarmRepository | undefined,
  suffix: string,
): SwarmRepository {
  const { keys } = request;
  if (keys === '' && old === undefined) throw noRepository();
  if (keys === '' && request.image !== '') throw invalid('image: needs the keys too, so that it can be tried');
  if (keys.length > RECOVERY_FILE_BYTES_MAX) throw invalid(`keys: must be at most ${RECOVERY_FILE_BYTES_MAX} bytes`);
  const schedule = request.schedule || old?.schedule || SCHEDULE_DEFAULT;
  const problem = scheduleProblem(schedule);
  if (problem !== undefined) throw invalid(`schedule: ${problem}: write a schedule such as '${SCHEDULE_DEFAULT}'`);
  const { image, defaultImage } = imageSetting(old, RESTIC_IMAGE, request.image || undefined);
  parseImageReference(image);
  const secretName = keys === '' ? (old?.secretName ?? '') : SWARM_KEYS_PREFIX + suffix;
  return create(SwarmRepositorySchema, { secretId: old?.secretId ?? '', secretName, image, defaultImage, schedule });
}

function removeRepository(tx: WriteTransaction): Record<string, never> {
  const jobs = tx
    .find('service', by.all())
    .filter(isDeclared)
    .filter((job) => backedUpBy(job) !== undefined && settingsOf(job) !== undefined && !hasOwnRepository(job.spec));
  if (swarmRepositorySettings(tx) !== undefined && jobs.length > 0) {
    const names = jobs.map(nameOf).sort().join(', ');
    throw refusal(`backup jobs use the swarm's repository (${names}): give their stacks a restic.env, or remove them`);
  }
  removeResource(tx, SWARM_REPOSITORY_KIND.name);
  removeAttempts(tx, (subject) => subject === STATE_SUBJECT);
  removeLeftovers(tx);
  return {};
}

/** Removes the session that an earlier leader has left, and the secrets with repository keys that nothing uses. */
function removeLeftovers(tx: WriteTransaction): void {
  for (const { id, spec } of tx.find('service', by.namePrefix(`${SESSION_NAME}-`))) {
    if (isSession(spec)) tx.remove('service', id);
  }
  const secrets = tx.find('service', by.all()).flatMap(({ spec }) => containerOfSpec(spec?.task)?.secrets ?? []);
  const used = new Set([swarmRepositorySettings(tx), ...secrets].map((user) => user?.secretId));
  for (const id of REPOSITORY_KEYS.all(tx)) if (!used.has(id)) tx.remove('secret', id);
}

function noRepository(): SwarmError {
  const command = commandLine(argv`swarmctl cluster backup --to restic.env --recovery-file FILE`);
  return new SwarmError(Code.NOT_FOUND, `the swarm has no repository: give it one with ${command}`);
}
