import { isComplete, LogStream, statusMs } from '../../../api/index.js';
import type { Connection } from '../../connection.js';
import { readRuns } from '../../jobs/manager/index.js';
import { logOf } from '../model/reading-jobs.js';
import { backupJobOf } from './backup.js';

/**
 * The id of the snapshot of a volume's last good backup. It is read from the run's log, because the role deploy may not
 * list snapshots. Empty if the log names none, as that of an earlier release or of a user's own job.
 */
export async function lastSnapshotId(connection: Connection, volume: string): Promise<string> {
  const { control, call, logs, signal } = connection;
  const serviceIds = (await readRuns(connection, [await backupJobOf(connection, volume)])).map(({ id }) => id);
  if (serviceIds.length === 0) return '';
  const { tasks } = await control.listTasks({ filters: { serviceIds } }, call);
  const [task] = tasks.filter(isComplete).sort((a, b) => statusMs(b) - statusMs(a));
  const log = task === undefined ? '' : await logOf(logs, task.id, LogStream.STDOUT, signal).catch(() => '');
  return /^this backup is snapshot ([0-9a-f]+)$/m.exec(log)?.[1] ?? '';
}
