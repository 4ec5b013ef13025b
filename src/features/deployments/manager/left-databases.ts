import { PlannedStep_Kind, type PlannedStep, type StoreSnapshot } from '../../../api/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { dataRecords, lastServer, volumeUsers, VolumeUsers, withUses } from '../../data/model/index.js';

/**
 * Warns of each database that its server would leave without getting another volume in its place, as when the mount is
 * removed or its path is mistyped.
 * @param after the swarm with the deployment.
 */
export function withLeftDatabases(
  steps: readonly PlannedStep[],
  before: Pick<StoreSnapshot, 'services'>,
  after: ReadTransaction,
): readonly PlannedStep[] {
  const [earlier, later] = [new VolumeUsers(before.services), volumeUsers(after)];
  const left = dataRecords(after).filter(
    (record) =>
      lastServer(record) !== undefined &&
      withUses(after, record, later).isLeft &&
      !withUses(after, record, earlier).isLeft,
  );
  const byServer = Map.groupBy(left, (record) => lastServer(record)?.service);
  return steps.map((step) => {
    const own = step.kind === PlannedStep_Kind.SERVICE && step.volumeSwitches.length === 0 && byServer.get(step.name);
    if (!own) return step;
    return {
      ...step,
      volumeSwitches: own.map(({ volume }) => `${step.name} stops using its database in volume ${volume}`),
    };
  });
}
