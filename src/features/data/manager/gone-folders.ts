import { isRunnable, TaskState, taskState, type DataRecord, type Service } from '../../../api/index.js';
import { isSwarmError, refusal, SECOND_MS, within } from '../../../base/index.js';
import { goneDirectoryText } from '../../../specs/lost-paths.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { dataOfTask, homeCopy } from '../model/index.js';
import { withCheckResult } from './checks.js';
import type { DataDeps } from './deps.js';
import { RemoteVolume } from './remote-volume.js';
import { troubleText } from './troubles.js';

/** A node that is silent for this long keeps nothing from being restarted. */
const ANSWER_MS = 5 * SECOND_MS;

/** Refuses to restart services whose running tasks have a folder that was moved away or replaced. They would stop for good. */
export async function checkFoldersBeforeRestart(
  services: readonly Service[],
  deps: Pick<DataDeps, 'store' | 'clock' | 'tunnels' | 'lastBackups'>,
  signal: AbortSignal,
): Promise<void> {
  const look = ({ volume, nodeId }: DataRecord) =>
    within(deps.clock, ANSWER_MS, signal, (inner) => new RemoteVolume(volume, nodeId, deps, inner).stamp()).catch(
      (error: unknown) => {
        if (signal.aborted || !isSwarmError(error)) throw error;
        return undefined;
      },
    );
  const obstacleIn = async (record: DataRecord): Promise<string | undefined> => {
    const sight = await look(record);
    if (sight?.isDirectoryGone) return goneDirectoryText(sight.directory);
    return sight && deps.store.view((tx) => troubleText(tx, withCheckResult(record, sight), deps.lastBackups(tx)));
  };
  const obstacles = await Promise.all(deps.store.view((tx) => boundRecords(tx, services)).map(obstacleIn));
  const obstacle = obstacles.find((text) => text !== undefined);
  if (obstacle !== undefined) throw refusal(`nothing was restarted: ${obstacle}`);
}

function boundRecords(tx: ReadTransaction, services: readonly Service[]): readonly DataRecord[] {
  const records = services
    .flatMap(({ id }) => tx.find('task', by.service(id)))
    .filter((task) => isRunnable(task) && taskState(task) === TaskState.RUNNING)
    .flatMap((task) => dataOfTask(tx, task))
    .filter((record) => Boolean(homeCopy(record)?.directory));
  return [...new Map(records.map((record) => [record.volume, record])).values()];
}
