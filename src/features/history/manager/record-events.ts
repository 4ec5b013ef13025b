// Turns changes of the resources that other features keep in the store into events of the timeline. They are
// deployments, moves of volumes, restores, backups of the swarm, and expired previews.

import {
  BackupAttemptsSchema,
  msFromTimestamp,
  nameOf,
  Restore_State,
  RestoreMode,
  RestoreSchema,
  stackOf,
  unpacked,
  type BackupAttempts,
  type DataRecord,
  type Preview,
  type Resource,
  type Restore,
} from '../../../api/index.js';
import { listOf } from '../../../base/index.js';
import type { ObjectEvent, ReadTransaction } from '../../../store/index.js';
import { objectName } from '../../audit/manager/index.js';
import { ATTEMPTS_KIND, STATE_SUBJECT } from '../../backups/manager/attempts.js';
import { modeOf, placeOf, RESTORE_KIND } from '../../backups/manager/restore-records.js';
import { DATA_KIND, dataRecordIn, homeName, moveTarget, servicesOf } from '../../data/model/index.js';
import { PREVIEW_KIND, previews } from '../../previews/model/records.js';
import { DEPLOYMENT_KIND, deploymentIn } from '../../stacks/model/index.js';
import { deploymentEvent } from './deployment-events.js';
import { stackOfVolumes } from './subjects.js';
import type { TimelineEvent } from './timeline.js';

/** What the timeline calls a restore in each mode. In any other mode it is simply called a restore. */
const RESTORE_NOUNS = new Map([
  [RestoreMode.COPY, 'restore into a copy'],
  [RestoreMode.TEST, 'restore test'],
  [RestoreMode.UNDO, 'undo of the restore'],
]);

/**
 * The event for a resource that was created or updated. Undefined if the write has changed nothing that users see here.
 */
export function recordEvent(
  tx: ReadTransaction,
  change: Extract<ObjectEvent, { readonly table: 'resource' }>,
  nowMs: number,
): TimelineEvent | undefined {
  if (change.kind === 'remove') return undefined;
  const resource = change.object;
  const old = change.kind === 'update' ? change.oldObject : undefined;
  if (resource.kind === DATA_KIND) return old && moveEvent(tx, dataRecordIn(old), dataRecordIn(resource), nowMs);
  const event = eventIn(tx, resource);
  const oldEvent = old && eventIn(tx, old);
  return JSON.stringify(event) === JSON.stringify(oldEvent) ? undefined : event;
}

function eventIn(tx: ReadTransaction, resource: Resource): TimelineEvent | undefined {
  switch (resource.kind) {
    case DEPLOYMENT_KIND: {
      const deployment = deploymentIn(resource);
      return deployment && deploymentEvent(tx, deployment);
    }
    case PREVIEW_KIND:
      return expiryEvent(previews.recordIn(resource));
    case RESTORE_KIND.name:
      return restoreEvent(tx, unpacked(RestoreSchema, resource));
    case ATTEMPTS_KIND.name:
      return swarmBackupEvent(unpacked(BackupAttemptsSchema, resource));
    default:
      return undefined;
  }
}

function expiryEvent(preview: Preview | undefined): TimelineEvent | undefined {
  if (preview?.hasExpired !== true) return undefined;
  const { stack, expiresMs: startMs } = preview;
  const what = `the preview ${stack} expired`;
  return { topic: `change ${what}`, kind: 'change', tone: 'note', stack, startMs, what, author: 'the swarm' };
}

/** The event for the end of a volume's move. A move has ended when the volume's record stops naming a target node. */
function moveEvent(
  tx: ReadTransaction,
  before: DataRecord,
  after: DataRecord,
  startMs: number,
): TimelineEvent | undefined {
  const targetId = moveTarget(before);
  if (targetId === '' || moveTarget(after) !== '') return undefined;
  const { volume } = after;
  const source = homeName(before, tx.get('node', before.nodeId));
  const target = objectName(tx, targetId);
  const hasMoved = after.nodeId === targetId;
  const what = hasMoved
    ? `volume ${volume} was moved from ${source} to ${target}`
    : `the move of volume ${volume} from ${source} to ${target} was abandoned`;
  const tone = hasMoved ? 'ok' : 'warning';
  // The entry names a stack or a service too. With only a node, it would appear in the timeline of every stack.
  const stack = stackOfVolumes(tx, [volume]);
  const [service = ''] = stack === '' ? servicesOf(tx, [volume]).map(nameOf) : [];
  return { topic: `change ${what}`, kind: 'change', tone, startMs, what, stack, service, nodeId: targetId };
}

/** The end of a restore that was not cancelled. */
function restoreEvent(tx: ReadTransaction, restore: Restore | undefined): TimelineEvent | undefined {
  if (restore?.endedAt === undefined || restore.isCancelled) return undefined;
  const volumes = restore.volumes.map((one) => placeOf(one).volume);
  const hasSucceeded = restore.state === Restore_State.DONE;
  const noun = RESTORE_NOUNS.get(modeOf(restore)) ?? 'restore';
  const what = `${noun} of ${listOf(volumes)} ${hasSucceeded ? 'succeeded' : 'failed'}`;
  const startMs = msFromTimestamp(restore.endedAt);
  const [stack = ''] = servicesOf(tx, volumes).flatMap(({ spec }) => stackOf(spec) ?? []);
  return { topic: what, kind: 'backup', tone: hasSucceeded ? 'ok' : 'failed', startMs, what, stack };
}

/**
 * The event for the last successful backup of the swarm's own state. A failed backup needs no event here, because it
 * causes a finding, which gets an entry.
 */
function swarmBackupEvent(attempts: BackupAttempts | undefined): TimelineEvent | undefined {
  if (attempts?.subject !== STATE_SUBJECT || attempts.lastSuccess === undefined) return undefined;
  const startMs = msFromTimestamp(attempts.lastSuccess);
  return { topic: 'backup', kind: 'backup', tone: 'ok', startMs, what: 'the swarm was backed up' };
}
