// When the swarm's state is backed up, and which images go with it.
import { createHash } from 'node:crypto';

import {
  imageOfSpec,
  isSwarmImage,
  msFromTimestamp,
  type BackupAttempts,
  type Service,
  type SwarmRepository,
} from '../../../api/index.js';
import { backOffMs, HOUR_MS } from '../../../base/index.js';
import { runOf } from '../../../specs/job-kinds.js';
import { isPreviewTask, ONE_OFF_OF_LABEL } from '../../../specs/labels.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { dataRecords } from '../../data/model/index.js';
import { nextTime, parseSchedule, scheduleProblem, TimeZone } from '../../jobs/manager/index.js';
import { ACCOUNTS, DNS_RECORDS, HOST_RECORDS, LEGO_SCRIPTS } from '../../proxy/model/certificates.js';
import { PROXY_STATE_NAME } from '../../proxy/model/index.js';
import { lastAttemptMs } from './attempts.js';

/** The least time between a backup and the next one that a change triggers, so that several changes share a backup. */
const CHANGE_PAUSE_MS = 60_000;

const RETRY = { factorMs: 60_000, maxMs: HOUR_MS };

/** The kinds of resources whose changes trigger a backup. Other kinds change all the time, or derive from services. */
const SETTINGS_KINDS = /^com\.swarmkit\.(user|proxy|backup\.repository)$/;

/** When the swarm is to be backed up next. */
export function stateDueMs(settings: SwarmRepository, attempts: BackupAttempts, fingerprint: string): number {
  if (attempts.failures > 0) return lastAttemptMs(attempts) + backOffMs(attempts.failures, RETRY);
  if (fingerprint !== attempts.fingerprint) return lastAttemptMs(attempts) + CHANGE_PAUSE_MS;
  return scheduledMs(settings, attempts);
}

/**
 * The first scheduled time after the last successful backup, or, before the first success, after the last attempt.
 * Setting the repository counts as an attempt.
 */
export function scheduledMs({ schedule }: SwarmRepository, { lastSuccess, lastAttempt }: BackupAttempts): number {
  if (scheduleProblem(schedule) !== undefined) return Infinity;
  return (
    nextTime(parseSchedule(schedule), new TimeZone('UTC'), msFromTimestamp(lastSuccess ?? lastAttempt)) ?? Infinity
  );
}

/**
 * A hash that tells whether the swarm's state needs a new backup. It changes with everything that users have declared
 * and with each issued certificate, but not with what the leader only observes, such as the states of tasks.
 */
export function stateFingerprint(tx: ReadTransaction): string {
  const settings = tx
    .find('resource', by.all())
    .filter(({ kind, annotations }) => SETTINGS_KINDS.test(kind) && annotations?.name !== PROXY_STATE_NAME);
  const certificateKinds = [ACCOUNTS, HOST_RECORDS, DNS_RECORDS, LEGO_SCRIPTS];
  const secrets = tx.find('secret', by.all()).filter((secret) => !certificateKinds.some((kind) => kind.holds(secret)));
  const versioned = [...tx.find('cluster', by.all()), ...secrets, ...settings];
  const parts = [
    ...declaredServices(tx).map(({ id, specVersion }) => `${id} ${specVersion?.index}`),
    ...versioned.map(({ id, meta }) => `${id} ${meta?.version?.index}`),
    ...(['config', 'network', 'node', 'volume'] as const).flatMap((table) =>
      tx.find(table, by.all()).map(({ id }) => id),
    ),
    ...ACCOUNTS.all(tx).map(({ thumbprint }) => thumbprint),
    ...HOST_RECORDS.all(tx).flatMap(({ ordered }) => ordered?.certificate?.chainPem ?? []),
    ...DNS_RECORDS.all(tx).map(({ name, dns, ordered }) => JSON.stringify([name, dns, ordered?.certificate?.id])),
    ...dataRecords(tx).map(({ volume, nodeId }) => `${volume} ${nodeId}`),
  ];
  return createHash('sha256').update(parts.sort().join('\n')).digest('hex');
}

/** All services except runs of cron jobs and one-off commands. */
export function declaredServices(tx: ReadTransaction): readonly Service[] {
  const isRun = (service: Service): boolean =>
    (runOf(service) ?? service.spec?.annotations?.labels[ONE_OFF_OF_LABEL]) !== undefined;
  return tx.find('service', by.all()).filter((service) => !isRun(service));
}

/**
 * The images of these services that were built for the swarm, and so are in no registry. Those of previews are left out:
 * their upload would delay the next backup, and a drain of the node that makes this one.
 */
export function builtImages(services: readonly Service[]): readonly string[] {
  const tasks = services.map(({ spec }) => spec?.task).filter((task) => !isPreviewTask(task));
  return [...new Set(tasks.map((task) => imageOfSpec(task)).filter(isSwarmImage))].sort();
}
