import { createdMs, type DataRecord, type Finding } from '../../../api/index.js';
import { remedy } from '../../../base/index.js';
import { copiesOn, ownVolumeAdvice, type VolumeUsers } from '../model/index.js';

/** A second copy of a project that got the volume under a stock or older leader. */
export function copyFinding(record: DataRecord, users: VolumeUsers): Finding | undefined {
  const [first] = copiesOn(record, users);
  if (first === undefined) return undefined;
  const [service, foreign] = first;
  const { volume, owner, stack, hasDatabase } = foreign;
  return {
    id: `data-owner:${volume}`,
    severity: hasDatabase ? 'critical' : 'warning',
    code: 'data-two-stacks',
    subject: volume,
    what: `stack ${stack} uses volume ${volume}, which belongs to stack ${owner}`,
    why: `both are copies of one project, so ${stack} works on the data of ${owner}`,
    ...remedy(`${ownVolumeAdvice(foreign)}; then deploy ${stack}`),
    sinceMs: createdMs(service),
    serviceId: service.id,
  };
}
