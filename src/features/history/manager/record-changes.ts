import {
  BackupAttemptsSchema,
  DeployedService_Change,
  DeployedService_State,
  Deployment_Origin,
  Deployment_State,
  msFromTimestamp,
  nameOf,
  Restore_State,
  RestoreMode,
  RestoreSchema,
  stackOf,
  Takeover_State,
  unpacked,
  type BackupAttempts,
  type DataRecord,
  type Deployment,
  type Preview,
  type Resource,
  type Restore,
  type Secret,
  type Takeover,
} from '../../../api/index.js';
import { listOf } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { projectOf, takeovers } from '../../adoption/model/takeovers.js';
import { objectName } from '../../audit/manager/index.js';
import { ATTEMPTS_KIND, STATE_SUBJECT } from '../../backups/manager/attempts.js';
import { modeOf, placeOf, RESTORE_KIND } from '../../backups/manager/restore-records.js';
import { homeName, moveTarget, servicesOf } from '../../data/model/index.js';
import { PREVIEW_KIND, previews } from '../../previews/model/records.js';
import {
  allDeployments,
  cameWhole,
  deployedBy,
  DEPLOYMENT_KIND,
  deploymentIn,
  isFinished,
} from '../../stacks/model/index.js';
import { stackOfVolumes } from './commands.js';
import type { Happening } from './timeline.js';

const { UNCHANGED, CREATED, UPDATED, REMOVED } = DeployedService_Change;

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

const TAKEOVER_RESULTS = new Map<Takeover_State, { readonly words: string; readonly tone: Happening['tone'] }>([
  [Takeover_State.FINISHING, { words: 'succeeded', tone: 'ok' }],
  [Takeover_State.ADOPTED, { words: 'succeeded', tone: 'ok' }],
  [Takeover_State.REVERTING, { words: 'failed, and is going back to Compose', tone: 'failed' }],
  [Takeover_State.REVERTED, { words: 'failed, and went back to Compose', tone: 'failed' }],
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
  if (resource.kind === DEPLOYMENT_KIND) return ofDeployment(tx, deploymentIn(resource));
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

/** The entries of the deployments and takeovers that the store has. */
export function storedDeployments(tx: ReadTransaction): readonly Happening[] {
  // One from before the stack's last takeover may have been a takeover too, whose record has been replaced since.
  const deployments = allDeployments(tx)
    .filter(({ stack, startedAt }) => msFromTimestamp(startedAt) >= (takeovers.get(tx, stack)?.startedMs ?? 0))
    .map((deployment) => ofDeployment(tx, deployment));
  const secrets = tx.find('secret', by.all()).filter(takeovers.holds);
  return [...deployments, ...secrets.map(ofTakeover)].filter((entry) => entry !== undefined);
}

/** Undefined where other entries say more: those of a single change, of removals, or of a takeover's result. */
function ofDeployment(tx: ReadTransaction, deployment: Deployment | undefined): Happening | undefined {
  if (deployment === undefined) return undefined;
  const { stack, origin, state, order } = deployment;
  const entry = deploymentEntry(deployment);
  const takeover = takeovers.get(tx, stack);
  if (takeover !== undefined && order?.id === takeover.orderId) {
    const what = `${takeoverName(takeover)} began`;
    return takeover.state === Takeover_State.SWITCHING
      ? { ...entry, what, tone: 'note', endMs: entry.startMs }
      : undefined;
  }

  const { changed, removed } = changesOf(deployment);
  const isGroupOfChanges = changed.length > 0 && changed.length + removed.length > 1;
  if (!cameWhole(deployment) && !isGroupOfChanges) return undefined;
  const [verb, tone] = RESULTS.get(state) ?? ['began', 'note'];
  return { ...entry, tone, what: `${ORIGINS.get(origin) ?? 'update'} of ${stack} ${verb}` };
}

/** The reason of a failure is left out, because it quotes logs. */
function deploymentEntry(deployment: Deployment): Omit<Happening, 'what' | 'tone'> {
  const { stack, number, order, services } = deployment;
  const { changed, removed } = changesOf(deployment);
  const failed = services.filter(({ state }) => state === DeployedService_State.FAILED).map(({ name }) => name);
  const details = [
    failed.length > 0 && `${listOf(failed)} failed`,
    order?.commit && `commit ${order.commit}`,
    changed.length > 0 && `changes: ${listOf(changed)}`,
    removed.length > 0 && `removes: ${listOf(removed)}`,
    changed.length + removed.length === 0 && 'no service changed',
  ];
  const written = services.filter(({ change }) => change !== UNCHANGED);
  const startMs = msFromTimestamp(deployment.startedAt);
  return {
    topic: `deployment ${stack} ${number}`,
    kind: 'deployment',
    startMs,
    endMs: isFinished(deployment) ? Math.max(startMs, msFromTimestamp(deployment.endedAt)) : startMs,
    why: details.filter(Boolean).join('; '),
    author: deployedBy(deployment),
    stack,
    specVersions: written.map((one) =>
      specVersionKey(one.serviceId, one.change === REMOVED ? undefined : one.specVersion),
    ),
  };
}

/** The names of the services that a deployment creates or updates, and of those that it removes. */
function changesOf({ services }: Deployment): Readonly<Record<'changed' | 'removed', readonly string[]>> {
  const namesWith = (...changes: readonly DeployedService_Change[]): readonly string[] =>
    services.filter(({ change }) => changes.includes(change)).map(({ name }) => name);
  return { changed: namesWith(CREATED, UPDATED), removed: namesWith(REMOVED) };
}

/**
 * The result of a takeover, in place of the entry of its deployment. Undefined until there is one.
 * @param secret holds the takeover's record.
 */
export function ofTakeover(secret: Secret): Happening | undefined {
  const takeover = takeovers.recordIn(secret);
  const result = TAKEOVER_RESULTS.get(takeover.state);
  if (result === undefined) return undefined;
  const { stack } = projectOf(takeover);
  // One that has failed early has no deployment.
  const entry: Omit<Happening, 'what' | 'tone'> = takeover.deployment
    ? deploymentEntry(takeover.deployment)
    : { topic: `takeover ${stack}`, kind: 'deployment', startMs: takeover.startedMs, stack };
  return {
    ...entry,
    endMs: Math.max(entry.startMs, msFromTimestamp(secret.meta?.updatedAt)),
    tone: result.tone,
    what: `${takeoverName(takeover)} ${result.words}`,
  };
}

function takeoverName(takeover: Takeover): string {
  const { project, stack } = projectOf(takeover);
  return `takeover of the Compose project ${project}${project === stack ? '' : ` as ${stack}`}`;
}

/** The end of a volume's move, from two versions of the volume's record. */
export function ofMove(
  tx: ReadTransaction,
  before: DataRecord,
  after: DataRecord,
  startMs: number,
): readonly Happening[] {
  const targetId = moveTarget(before);
  if (targetId === '' || moveTarget(after) !== '') return [];
  const { volume } = after;
  const source = homeName(before, tx.get('node', before.nodeId));
  const target = objectName(tx, targetId);
  const hasMoved = after.nodeId === targetId;
  const what = hasMoved
    ? `volume ${volume} was moved from ${source} to ${target}`
    : `the move of volume ${volume} from ${source} to ${target} was abandoned`;
  const stack = stackOfVolumes(tx, [volume]);
  const [service = ''] = stack === '' ? servicesOf(tx, [volume]).map(nameOf) : [];
  const tone = hasMoved ? 'ok' : 'warning';
  return [{ topic: `change ${what}`, kind: 'change', tone, startMs, what, stack, service, nodeId: targetId }];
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
