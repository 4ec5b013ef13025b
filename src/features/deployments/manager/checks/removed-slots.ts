import { DataLoss_Kind, isOnNode } from '../../../../api/index.js';
import { argv, commandLine } from '../../../../base/index.js';
import { dataRecord, localVolumesOf, volumePatterns, volumesOfPattern } from '../../../data/model/index.js';
import { problemWith, writtenServices, type Change, type Problem } from './change.js';
import { leftCopy } from './left-copy.js';
import { replicasOf } from './spread-copies.js';

/** Names the volumes of the slots that scaling down removes. Scaling to 0 only stops a service, so it gets no warning. */
export function volumesOfRemovedSlots(change: Change): readonly Problem[] {
  return writtenServices(change).flatMap(({ name, old, next }) => {
    if (old === undefined || replicasOf(next) === 0 || replicasOf(next) >= replicasOf(old)) return [];
    const tasks = change.facts.tasks.filter(({ serviceId }) => serviceId === old.id);
    // `leftVolumes` names those of a mount that the service loses.
    const patterns = volumePatterns(next).filter((pattern) => volumePatterns(old).includes(pattern));
    const kept = new Set(patterns.flatMap((pattern) => volumesOfPattern(pattern, next, tasks)));
    const command = commandLine(argv`swarmctl service scale ${`${name}=${replicasOf(old)}`}`);
    return patterns
      .flatMap((pattern) => volumesOfPattern(pattern, old, tasks))
      .filter((volume) => !kept.has(volume))
      .flatMap((volume) => {
        const record = dataRecord(change.tx, volume);
        const nodeId = (record ?? tasks.find((task) => isOnNode(task) && localVolumesOf(task).includes(volume)))
          ?.nodeId;
        if (nodeId === undefined) return [];
        // Without a record, a replica that is added again may start on another node.
        const advice = record && { text: 'to use it again', command };
        return leftCopy(change, { volume, nodeId }, `no replica of ${name} will use it`, advice) ?? [];
      })
      .map((loss) => problemWith(name, { ...loss, kind: DataLoss_Kind.REPLICA }));
  });
}
