import { containerOfSpec, DataLoss_Kind, type DataLoss, type Mount, type Service } from '../../../../api/index.js';
import { unnamedLosses } from '../../../../specs/losses.js';
import type { ReadTransaction } from '../../../../store/index.js';
import { cleanPath, slotOfVolume, volumePattern } from '../../../data/model/index.js';
import { changeTo } from '../checks/change.js';
import { lossesOfChange } from '../checks/checks.js';
import { isSameService, type RollbackChanges } from './stack-revision.js';
import { RollbackRefused } from './stack-rollback.js';

/**
 * The swarm never accepts a loss for its user. So in an automatic rollback, services keep the mounts to which they may
 * have written since.
 * @throws RollbackRefused if the rollback would lose something all the same, or would change nothing else.
 */
export function withoutLosses(tx: ReadTransaction, stack: string, plan: RollbackChanges): RollbackChanges {
  const losses = lossesOf(tx, stack, plan);
  if (losses.length === 0) return plan;
  const changed = plan.changed
    .map(({ earlier, now }) => ({ earlier: withMountsKept(earlier, now, losses), now }))
    .filter(({ earlier, now }) => !isSameService(earlier, now));
  const safe = { ...plan, changed };
  const [remaining] = changed.length + plan.created.length === 0 ? losses : lossesOf(tx, stack, safe);
  if (remaining !== undefined) throw new RollbackRefused(`only a user can accept a loss: ${remaining.text}`);
  return safe;
}

/** Outages do not count, because the failed deployment is one already. */
function lossesOf(tx: ReadTransaction, stack: string, { changed, created }: RollbackChanges): readonly DataLoss[] {
  const restored = [...changed.map(({ earlier, now }) => ({ ...now, spec: earlier.spec })), ...created];
  const losses = lossesOfChange({ ...changeTo(tx, 'stack rollback', stack, restored), isAutomatic: true });
  return unnamedLosses(losses, []).filter(({ kind }) => kind !== DataLoss_Kind.OUTAGE);
}

function withMountsKept(earlier: Service, now: Service, losses: readonly DataLoss[]): Service {
  const isLost = ({ source }: Mount): boolean => {
    const pattern = volumePattern(source, now.id, now.spec?.annotations) ?? source;
    return losses.some(({ name }) => name === cleanPath(source) || slotOfVolume(pattern, name) !== undefined);
  };
  const kept = (containerOfSpec(now.spec?.task)?.mounts ?? []).filter(isLost);
  const { spec } = earlier;
  const container = containerOfSpec(spec?.task);
  if (kept.length === 0 || spec?.task === undefined || container === undefined) return earlier;
  const atSamePath = (mount: Mount): Mount => kept.find(({ target }) => target === mount.target) ?? mount;
  const mounts = [...new Set([...container.mounts.map(atSamePath), ...kept])];
  const task = { ...spec.task, runtime: { case: 'container', value: { ...container, mounts } } } as const;
  return { ...earlier, spec: { ...spec, task } };
}
