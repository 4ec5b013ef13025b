import {
  AcmeOrderSchema,
  containerOfSpec,
  create,
  createdMs,
  isComplete,
  LogStream,
  taskState,
  TaskState,
  type AcmeAccount,
  type AcmeOrder,
  type HostRecord,
  type Logs,
  type ProxySettings,
  type Task,
} from '../../../api/index.js';
import { MINUTE_MS, newId, orAborted, reportBug, sleep, type Component, type FeatureLog } from '../../../base/index.js';
import { createCsrFor, generateKey, keyPem, parsePrivateKey, pemText } from '../../../ca/index.js';
import type { RpcClient } from '../../../rpc/index.js';
import { CONTAINERS_ABILITY, hasAbility } from '../../../specs/abilities.js';
import {
  by,
  runReconciler,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type WriteTransaction,
} from '../../../store/index.js';
import { createJob, endedTask, jobNode, type LeaderJobDeps } from '../../jobs/manager/leader-jobs.js';
import { logOf, whyNotComplete } from '../../jobs/model/single-run.js';
import { ACCOUNTS, DNS_RECORDS, LEGO_SCRIPT_PREFIX, LEGO_SCRIPTS } from '../model/certificates.js';
import { enabledProxy, PROXY_KIND } from '../model/index.js';
import { AcmeClient, AcmeError, type AcmeDeps } from './acme-client.js';
import { issuedFor } from './certificate-files.js';
import { afterFailure, afterIssue, afterOrder, orderAtMs } from './certificate-rules.js';
import { legoFailure, legoScript, legoTask } from './lego.js';
import { askAtMs, askForRenewal } from './renewal-info.js';

const JOB_NAME = 'swarmkit-lego';
/** The timeout of a job. lego waits up to an hour for its slowest providers. */
const JOB_MINUTES_MAX = 90;
const POLL_MS = 1_000;
/** The longest sleep. Renewals are due by the wall clock, which may be adjusted during a sleep. */
const WAIT_MS_MAX = 5 * MINUTE_MS;
/** The waits before each attempt to read a job's log. After an election, its node must first connect again. */
const LOG_WAITS_MS = [0, 1_000, 4_000, 10_000, 15_000, 30_000];

interface DnsOrderDeps extends LeaderJobDeps, AcmeDeps {
  readonly log: FeatureLog;
  /** The leader's own node, which runs the jobs if it can. */
  readonly nodeId: string;
  readonly connectLogs: () => RpcClient<typeof Logs>;
}

/**
 * Orders and renews certificates by the DNS challenge, in jobs that run the ACME client lego. One job runs at a time,
 * because a name and its wildcard share a TXT record. The stored order has its job's id, so a new leader can collect
 * the result.
 */
export class DnsOrders implements Component {
  constructor(private readonly deps: DnsOrderDeps) {}

  run(signal: AbortSignal): Promise<void> {
    const reconciler: Reconciler = {
      tables: ['secret', 'resource'],
      filter: concernsOrders,
      observe: () => undefined,
      act: () => this.#act(signal),
    };
    return runReconciler(() => reconciler, this.deps, signal);
  }

  async #act(signal: AbortSignal): Promise<number | undefined> {
    const { store, clock } = this.deps;
    if (store.view(leftovers).length > 0) {
      await orAborted(
        store.update((tx) => leftovers(tx).forEach(([table, id]) => tx.remove(table, id))),
        signal,
      );
    }
    const records = store.view(DNS_RECORDS.all);
    const settings = store.view(enabledProxy);
    const inProgress = records.find(({ order }) => order !== undefined);
    if (inProgress?.order !== undefined) {
      if (inProgress.order.directory === settings?.acmeDirectory)
        await this.#takeResult(inProgress, inProgress.order, settings, signal);
      else await this.#updateRecord(inProgress, () => ({ ...inProgress, order: undefined }), signal);
      return clock.monotonicMs() + POLL_MS;
    }
    const account = store.view((tx) => ACCOUNTS.get(tx, ''));
    const nowMs = clock.nowMs();
    if (!settings?.acmeDirectory || account === undefined) return undefined;
    const orderInMs = (record: HostRecord): number => orderAtMs(record, account, settings, nowMs) - nowMs;
    const waitMs = (record: HostRecord): number => Math.min(orderInMs(record), askAtMs(record, settings) - nowMs);
    const [next] = records.sort((a, b) => waitMs(a) - waitMs(b));
    if (next === undefined) return undefined;
    if (orderInMs(next) <= 0) await this.#startJob(next, settings, signal);
    else if (waitMs(next) <= 0) await this.#fetchRenewalInfo(next, settings, account, signal);
    return clock.monotonicMs() + Math.min(Math.max(waitMs(next), POLL_MS), WAIT_MS_MAX);
  }

  async #fetchRenewalInfo(record: HostRecord, settings: ProxySettings, account: AcmeAccount, signal: AbortSignal) {
    const { acmeDirectory: directory, acmeRoot: roots, email } = settings;
    const client = new AcmeClient({ directory, roots, email, keyPem: account.keyPem }, this.deps);
    const change = await askForRenewal(client, record, this.deps, signal);
    await this.#updateRecord(record, () => change(record), signal);
  }

  async #startJob(record: HostRecord, settings: ProxySettings, signal: AbortSignal): Promise<void> {
    const { store, clock, crypto, random } = this.deps;
    const { name, dns } = record;
    const node = store.view((tx) => jobNode(tx, this.deps.nodeId));
    if (node === undefined || !hasAbility(node, CONTAINERS_ABILITY)) {
      const error = new AcmeError('no node can run lego: one must be active, and run swarmd with Docker', 'unusable');
      return this.#fail(record, error, settings, signal);
    }
    const key = await generateKey(crypto);
    const csrPem = pemText('CERTIFICATE REQUEST', await createCsrFor(crypto, key, name));
    const begin = (tx: WriteTransaction): HostRecord => {
      const account = ACCOUNTS.get(tx, '');
      const suffix = newId(random);
      if (account === undefined || dns === undefined) throw new Error(`the order of ${name} lacks its settings`);
      ACCOUNTS.put(tx, random, afterOrder(account, clock.nowMs()));
      LEGO_SCRIPTS.put(tx, random, suffix, legoScript({ name, dns, csrPem, accountKeyPem: account.keyPem }, settings));
      const task = legoTask(dns, LEGO_SCRIPTS.get(tx, suffix) ?? '', LEGO_SCRIPT_PREFIX + suffix);
      const jobId = createJob(tx, { name: JOB_NAME, task, nodeId: node.id }, this.deps);
      const order = { directory: settings.acmeDirectory, keyPem: keyPem(key), jobId, nodeId: node.id };
      return { ...record, order: create(AcmeOrderSchema, order) };
    };
    await this.#updateRecord(record, begin, signal);
  }

  /** Stores the certificate or the failure, if the order's job has ended. */
  async #takeResult(record: HostRecord, order: AcmeOrder, settings: ProxySettings, signal: AbortSignal): Promise<void> {
    const { store, clock, crypto, log } = this.deps;
    try {
      const task = store.view((tx) => exitedTask(tx, order, clock.nowMs()));
      if (task === undefined) return;
      const output = await this.#outputOf(task, signal);
      if (!isComplete(task)) throw legoFailure(output) ?? jobFailure(task);
      const key = await parsePrivateKey(crypto, order.keyPem, "the order's key");
      const issued = { directory: order.directory, ...issuedFor(record.name, output, key) };
      await this.#updateRecord(record, () => afterIssue(record, issued, clock.nowMs()), signal);
      log.info({ name: record.name }, 'got a certificate');
    } catch (error) {
      if (!(error instanceof AcmeError)) throw error;
      await this.#fail(record, error, settings, signal);
    }
  }

  async #outputOf(task: Task, signal: AbortSignal): Promise<string> {
    const { clock, log, connectLogs } = this.deps;
    for (const waitMs of LOG_WAITS_MS) {
      await sleep(clock, waitMs, signal);
      try {
        return await logOf(connectLogs(), task.id, LogStream.STDOUT, signal);
      } catch (error) {
        signal.throwIfAborted();
        reportBug(log, error);
      }
    }
    throw new AcmeError("the node of lego's job does not send its log", 'limited');
  }

  async #fail(record: HostRecord, error: AcmeError, settings: ProxySettings, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.deps;
    await this.#updateRecord(
      record,
      () => ({ ...afterFailure(record, error, settings, clock.nowMs()), order: undefined }),
      signal,
    );
    log.warn({ name: record.name, error: error.message }, 'cannot get a certificate, will retry');
  }

  /** Changes a record, unless an admin has changed it since it was read. */
  #updateRecord(read: HostRecord, change: (tx: WriteTransaction) => HostRecord, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const written = this.deps.store.update((tx) => {
      if (DNS_RECORDS.get(tx, read.name) === read) DNS_RECORDS.put(tx, this.deps.random, change(tx));
    });
    return orAborted(written, signal);
  }
}

function concernsOrders({ table, object }: ObjectEvent): boolean {
  if (table === 'resource') return object.kind === PROXY_KIND.name;
  return table === 'secret' && (DNS_RECORDS.holds(object) || ACCOUNTS.holds(object));
}

/** The job's task once its container has exited. Throws an AcmeError if that will not happen. */
function exitedTask(tx: ReadTransaction, { jobId, nodeId }: AcmeOrder, nowMs: number): Task | undefined {
  const job = tx.get('service', jobId);
  const task = endedTask(tx, jobId, nodeId, nowMs);
  if (job === undefined || task === 'removed') throw new AcmeError("lego's job was removed", 'unusable');
  if (task === undefined && nowMs - createdMs(job) > JOB_MINUTES_MAX * MINUTE_MS)
    throw new AcmeError(`lego's job has not ended within ${JOB_MINUTES_MAX} minutes`, 'limited');
  if (task === undefined || isComplete(task) || taskState(task) === TaskState.FAILED) return task;
  throw jobFailure(task);
}

function jobFailure(task: Task): AcmeError {
  return new AcmeError(`lego's job has failed: ${whyNotComplete(task)}`, 'unusable');
}

/** The jobs of lego, and the secrets with their scripts, that belong to no open order. */
function leftovers(tx: ReadTransaction): readonly (readonly ['service' | 'secret', string])[] {
  const jobIds = new Set(DNS_RECORDS.all(tx).map(({ order }) => order?.jobId));
  return LEGO_SCRIPTS.all(tx).flatMap((id) => {
    const job = tx
      .find('service', by.namePrefix(JOB_NAME))
      .find(({ spec }) => containerOfSpec(spec?.task)?.secrets[0]?.secretId === id);
    if (job === undefined) return [['secret', id] as const];
    return jobIds.has(job.id) ? [] : [['service', job.id] as const, ['secret', id] as const];
  });
}
