import { isRunnable, type DataRecord, type Finding } from '../../../api/index.js';
import { argv, listOf, remedy } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { homeName, nodeTrouble, rejoinedAs, type VolumeUsers } from '../model/index.js';

/**
 * One note for each node that is drained or down and has volumes. It is no warning, because the node's own finding and
 * those of the waiting services raise the alerts.
 */
export function strandedFindings(
  tx: ReadTransaction,
  records: readonly DataRecord[],
  users: VolumeUsers,
  nowMs: number,
): readonly Finding[] {
  return [...Map.groupBy(records, ({ nodeId }) => nodeId)].flatMap(([nodeId, own]): Finding | [] => {
    const node = tx.get('node', nodeId);
    const [trouble, first] = [nodeTrouble(node), own[0]];
    if (first === undefined || (trouble !== 'drained' && trouble !== 'down')) return [];
    if (rejoinedAs(first, node, () => tx.find('node', by.all())) !== undefined) return [];
    const [home, volumes] = [homeName(first, node), own.map(({ volume }) => volume)];
    const isNeeded = volumes.some((volume) => users.declaring(volume).length > 0);
    // This wait cannot end by itself, and the finding of the service comes only after some seconds.
    const stopsTasks =
      trouble === 'drained' &&
      volumes.some((volume) =>
        users.declaring(volume).some(({ id }) => tx.find('task', by.service(id)).some(isRunnable)),
      );
    return {
      id: `data-node:${nodeId}`,
      severity: stopsTasks ? 'warning' : 'note',
      code: 'data-stranded',
      subject: home,
      what: `${home} is ${trouble}, and has ${volumes.length === 1 ? 'volume' : 'the volumes'} ${listOf(volumes)}`,
      why: isNeeded ? 'no task that needs those files can run elsewhere' : 'no service currently uses those files',
      ...(trouble === 'drained'
        ? remedy(
            argv`swarmctl node activate ${home}`,
            'or before you remove the node:',
            argv`swarmctl data move ${volumes} --to NODE`,
          )
        : remedy(`bring ${home} back`, 'if it is lost, see the last backups:', argv`swarmctl data ls`)),
      sinceMs: nowMs,
      nodeId,
    };
  });
}
