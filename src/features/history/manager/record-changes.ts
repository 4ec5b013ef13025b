import {
  BackupAttemptsSchema,
  DeployedService_Change,
  DeployedService_State,
  Deployment_Origin,
  Deployment_State,
  msFromTimestamp,
  Restore_State,
  RestoreMode,
  RestoreSchema,
  stackOf,
  unpacked,
  type BackupAttempts,
  type Deployment,
  type Preview,
  type Resource,
  type Restore,
} from '../../../api/index.js';
import { listOf } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { ATTEMPTS_KIND, STATE_SUBJECT } from '../../backups/manager/attempts.js';
import { modeOf, placeOf, RESTORE_KIND } from '../../backups/manager/restore-records.js';
import { servicesOf } from '../../data/model/index.js';
import { PREVIEW_KIND, previews } from '../../previews/model/records.js';
import { cameWhole, deployedBy, DEPLOYMENT_KIND, deploymentIn, isFinished } from '../../stacks/model/index.js';
import type { Happening } from './timeline.js';

const ORIGINS = new Map([
  [Deployment_Origin.DEPLOY, 'deployment'],
  [Deployment_Origin.ROLLBACK, 'rollback'],
  [Deployment_Origin.AUTOMATIC_ROLLBACK, 'rollback'],
  [Deployment_Origin.NEW_DATA, 'change of data'],
]);

const RESULTS = new Map<Deployment_State, readonly [string, Happening['tone']]>([
  [Deployment_State.SUCCEEDED, ['succeeded', 'ok']],
  [Deployment_State.FAILED, ['failed', 'failed']],
  [Deployment_State.OVERTAKEN, ['was overtaken', 'warning']],
]);

const RESTORE_MODES = new Map([
  [RestoreMode.COPY, 'restore into a copy'],
  [RestoreMode.TEST, 'restore test'],
  [RestoreMode.UNDO, 'undo of the restore'],
]);

/** @param version undefined for the removal of the service. */
export function specVersionKey(serviceId: string, version: bigint | undefined): string {
  return `${serviceId} ${version ?? 'removed'}`;
}

/** What the record of a deployment, a preview, a restore or the swarm's backups tells. */
export function recordHappening(tx: ReadTransaction, resource: Resource): Happening | undefined {
  if (resource.kind === DEPLOYMENT_KIND) return ofDeployment(deploymentIn(resource));
  if (resource.kind === PREVIEW_KIND) return ofPreview(previews.recordIn(resource));
  if (resource.kind === RESTORE_KIND.name) return ofRestore(tx, unpacked(RestoreSchema, resource));
  return resource.kind === ATTEMPTS_KIND.name ? ofSwarmBackup(unpacked(BackupAttemptsSchema, resource)) : undefined;
}

function ofPreview(preview: Preview | undefined): Happening | undefined {
  if (preview?.hasExpired !== true) return undefined;
  const { stack, expiresMs: startMs } = preview;
  const what = `the preview ${stack} expired`;
  return { topic: `change ${what}`, kind: 'change', tone: 'note', stack, startMs, what, author: 'the swarm' };
}

/** The change of a single service says more in its own words. The reason of a failure is left out: it quotes logs. */
function ofDeployment(deployment: Deployment | undefined): Happening | undefined {
  if (deployment === undefined) return undefined;
  const { UNCHANGED, REPEATED, REMOVED } = DeployedService_Change;
  const { stack, number, origin, state, order, services } = deployment;
  const written = services.filter(({ change }) => change !== UNCHANGED);
  const changed = written.filter(({ change }) => change !== REPEATED).map(({ name }) => name);
  if (!cameWhole(deployment) && changed.length < 2) return undefined;
  const failed = services.filter((one) => one.state === DeployedService_State.FAILED).map(({ name }) => name);
  const [verb, tone] = RESULTS.get(state) ?? ['began', 'note'];
  const details = [
    failed.length > 0 && `${listOf(failed)} failed`,
    order?.commit && `commit ${order.commit}`,
    changed.length === 0 ? 'no service changed' : `changes: ${listOf(changed)}`,
  ];
  const startMs = msFromTimestamp(deployment.startedAt);
  return {
    topic: `deployment ${stack} ${number}`,
    kind: 'deployment',
    tone,
    startMs,
    endMs: isFinished(deployment) ? Math.max(startMs, msFromTimestamp(deployment.endedAt)) : startMs,
    what: `${ORIGINS.get(origin) ?? 'update'} of ${stack} ${verb}`,
    why: details.filter(Boolean).join('; '),
    author: deployedBy(deployment),
    stack,
    specVersions: written.map((one) =>
      specVersionKey(one.serviceId, one.change === REMOVED ? undefined : one.specVersion),
    ),
  };
}

function ofRestore(tx: ReadTransaction, restore: Restore | undefined): Happening | undefined {
  if (restore?.endedAt === undefined || restore.isCancelled) return undefined;
  const volumes = restore.volumes.map((one) => placeOf(one).volume);
  const isDone = restore.state === Restore_State.DONE;
  const what = `${RESTORE_MODES.get(modeOf(restore)) ?? 'restore'} of ${listOf(volumes)} ${isDone ? 'succeeded' : 'failed'}`;
  const startMs = msFromTimestamp(restore.endedAt);
  const [stack = ''] = servicesOf(tx, volumes).flatMap(({ spec }) => stackOf(spec) ?? []);
  return { topic: what, kind: 'backup', tone: isDone ? 'ok' : 'failed', startMs, what, stack };
}

/** A failure is a finding. */
function ofSwarmBackup(attempts: BackupAttempts | undefined): Happening | undefined {
  if (attempts?.subject !== STATE_SUBJECT || attempts.lastSuccess === undefined) return undefined;
  const startMs = msFromTimestamp(attempts.lastSuccess);
  return { topic: 'backup', kind: 'backup', tone: 'ok', startMs, what: 'the swarm was backed up' };
}
