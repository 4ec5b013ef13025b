import { isComplete, LogStream, statusMs } from '../../../api/index.js';
import type { Connection } from '../../connection.js';
import { readRuns } from '../../jobs/manager/index.js';
import { logOf } from '../../jobs/model/single-run.js';
import { backupJobOf } from './backup.js';

/**
 * The id of each volume's last snapshot. Volumes that were captured at the same instant all get the first one's id,
 * because `--snapshot` with that id restores them all.
 */
export async function lastSnapshotIds(
  connection: Connection,
  volumes: readonly string[],
): Promise<Record<string, string>> {
  const all = await Promise.all(
    volumes.map(async (volume) => ({ volume, ...(await lastSnapshot(connection, volume)) })),
  );
  const firstWith = (tag: string | undefined) => all.find(({ together }) => tag !== undefined && together === tag);
  return Object.fromEntries(all.map(({ volume, id, together }) => [volume, firstWith(together)?.id ?? id]));
}

/**
 * The id of the snapshot of a volume's last good backup. It is read from the run's log, because the role `deploy` may
 * not list snapshots. The id is empty if the log names none, as with a user's own job.
 */
async function lastSnapshot(
  connection: Connection,
  volume: string,
): Promise<{ id: string; together?: string | undefined }> {
  const { control, call, logs, signal } = connection;
  const serviceIds = (await readRuns(connection, [await backupJobOf(connection, volume)])).map(({ id }) => id);
  if (serviceIds.length === 0) return { id: '' };
  const { tasks } = await control.listTasks({ filters: { serviceIds } }, call);
  const [task] = tasks.filter(isComplete).sort((a, b) => statusMs(b) - statusMs(a));
  const log = task === undefined ? '' : await logOf(logs, task.id, LogStream.STDOUT, signal).catch(() => '');
  const [, id = '', together] = /^this backup is snapshot ([0-9a-f]+)(?: with the tag (\S+))?$/m.exec(log) ?? [];
  return { id, together };
}
