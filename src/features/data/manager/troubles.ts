import { VolumeTrouble, type DataRecord, type Finding, type Task } from '../../../api/index.js';
import { shellWord } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { lastBackups } from '../../backups/model/index.js';
import { checkOf, dataOfTask, homeName, nodeTrouble, rejoinedAs, type VolumeUsers } from '../model/index.js';
import { nodeName, withCompanions } from './rules.js';

const BACKUP_GUIDE = 'docs/operate/volume-backups.md#databases';

type Trouble = Pick<Finding, 'code' | 'what' | 'why' | 'action'>;

/** Why no task may start on the volume that the record's node has, and the ways on. */
export function troubleText(tx: ReadTransaction, record: DataRecord): string | undefined {
  const trouble = volumeTrouble(tx, record);
  return trouble && `${trouble.what}; ${trouble.action}`;
}

/** A volume that no service mounts may have been removed on purpose. Its node may have been removed without a thought. */
export function troubleFinding(
  tx: ReadTransaction,
  record: DataRecord,
  { users, backupOf }: { readonly users: VolumeUsers; readonly backupOf: ReturnType<typeof lastBackups> },
  nowMs: number,
): Finding | undefined {
  const { volume, nodeId } = record;
  const about = { id: `data-volume:${volume}`, subject: volume, sinceMs: nowMs, nodeId };
  const isMounted = users.of(volume).length > 0;
  const trouble = isMounted ? (volumeTrouble(tx, record) ?? rejoined(tx, record)) : undefined;
  if (trouble !== undefined) return { ...trouble, ...about, severity: 'critical' };
  if (tx.get('node', nodeId) !== undefined) return undefined;
  const lost = nodeRemoved(record, isMounted, backupOf(volume) !== undefined);
  return { ...lost, ...about, severity: isMounted ? 'critical' : 'warning' };
}

function nodeRemoved(record: DataRecord, isMounted: boolean, hasBackup: boolean): Trouble {
  const [name, home] = [shellWord(record.volume), homeName(record, undefined)];
  return {
    code: 'data-node-removed',
    what: `volume ${record.volume} is on ${home}, which was removed from the swarm`,
    why: isMounted ? 'the tasks that need its files wait' : 'no service uses it, and the swarm cannot reach its files',
    action: [
      `if that machine still has the files, let it join again, and run swarmctl data assign ${name} --node NODE`,
      hasBackup
        ? `to restore its backup: swarmctl data restore ${name} --as NEW --node NODE`
        : `to restore a database from its dump, follow ${BACKUP_GUIDE}`,
      ...(isMounted ? [] : [`if you do not need it: swarmctl data forget ${name}`]),
    ].join('; '),
  };
}

/** What to do for a task that waits because of one of its volumes. Correcting its service would not help. */
export function dataRemedy(tx: ReadTransaction, task: Task): string | undefined {
  for (const record of dataOfTask(tx, task)) {
    const remedy = (volumeTrouble(tx, record) ?? rejoined(tx, record))?.action ?? nodeRemedy(tx, record);
    if (remedy !== undefined) return remedy;
  }
  return undefined;
}

function volumeTrouble(tx: ReadTransaction, record: DataRecord): Trouble | undefined {
  const { trouble = VolumeTrouble.NONE, movedTo = '' } = checkOf(record) ?? {};
  if (trouble === VolumeTrouble.NONE) return undefined;
  const { volume } = record;
  const home = homeName(record, tx.get('node', record.nodeId));
  const accept = `swarmctl data assign ${volume} --node ${home}`;
  if (trouble === VolumeTrouble.OUTDATED) {
    return {
      code: 'data-outdated',
      what: `volume ${volume} on ${home} is outdated, because its data have moved to ${movedTo}`,
      why: 'the swarm does not know of that move, as after a restore of its backup; no task starts on the old files',
      action: `to go on with the newer files: ${assignment(tx, volume, movedTo)}; to go back to the old ones: ${accept}`,
    };
  }
  const isMissing = trouble === VolumeTrouble.MISSING;
  const own = isMissing
    ? `to begin with an empty volume: ${accept}`
    : `to go on with the files that it has now: ${accept}`;
  return {
    code: isMissing ? 'data-missing' : 'data-made-anew',
    what: `volume ${volume} was removed from ${home}${isMissing ? '' : ' and made anew'}`,
    why: 'its files are not there any more, and no task starts without them unless you say so',
    action: [...backups(tx, volume, home), ...otherCopies(tx, record, home), own].join('; '),
  };
}

/** A job that has not run yet counts too: a restored volume has the snapshots of the one that it came from. */
function backups(tx: ReadTransaction, volume: string, home: string): readonly string[] {
  if (lastBackups(tx)(volume) === undefined) return [];
  return [`to restore its backup: swarmctl data restore ${volume} --as NEW --node ${home}`];
}

function otherCopies(tx: ReadTransaction, { volume, earlierNodeIds }: DataRecord, home: string): readonly string[] {
  const earlier = earlierNodeIds.find((id) => nodeTrouble(tx.get('node', id)) === undefined);
  if (earlier === undefined || nodeName(tx, earlier) === home) return [];
  const name = nodeName(tx, earlier);
  return [`if ${name} still has its older copy, to go back to that: ${assignment(tx, volume, name)}`];
}

function rejoined(tx: ReadTransaction, record: DataRecord): Trouble | undefined {
  const name = rejoinedAs(record, tx.get('node', record.nodeId), () => tx.find('node', by.all()));
  if (name === undefined) return undefined;
  return {
    code: 'data-node-rejoined',
    what: `volume ${record.volume} is on an earlier node named ${name}`,
    why: `${name} has joined the swarm anew, and may be another machine; the volume's tasks wait for the earlier node`,
    action: `to go on with what ${name} has: ${assignment(tx, record.volume, name)}`,
  };
}

function nodeRemedy(tx: ReadTransaction, record: DataRecord): string | undefined {
  const node = tx.get('node', record.nodeId);
  const [trouble, home] = [nodeTrouble(node), homeName(record, node)];
  if (trouble === 'drained' || trouble === 'paused') {
    return `swarmctl node activate ${home}, or take the data elsewhere: swarmctl data move ${record.volume} --to NODE`;
  }
  if (trouble !== 'down' && trouble !== 'removed') return undefined;
  const { volume } = record;
  const [
    restore = `it has no backup of its own; if it is a database whose dump has one (see swarmctl data ls), follow ${BACKUP_GUIDE}`,
  ] = backups(tx, volume, 'NODE');
  const state = trouble === 'down' ? `bring ${home} back; if it is lost:` : `the node of ${volume} was removed;`;
  return `${state} ${restore}; ${assignment(tx, volume, 'NODE')} goes on without a restore, and starts EMPTY unless NODE has the files`;
}

/** Volumes that a task mounts together change their node together. */
function assignment(tx: ReadTransaction, volume: string, node: string): string {
  return `swarmctl data assign ${withCompanions(tx, [volume]).join(' ')} --node ${node}`;
}
