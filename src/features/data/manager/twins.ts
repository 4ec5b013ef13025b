import {
  createdMs,
  Deployment_Origin,
  nameOf,
  stackOf,
  updatedMs,
  type DataRecord,
  type Deployment,
  type Finding,
  type Service,
} from '../../../api/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { deploymentsOf } from '../../deployments/model/index.js';
import { areTwins, DATA_SHARED_LABEL, mountsVolume } from '../model/index.js';

/** `docker stack deploy` writes every service of its file, also an unchanged one, with shorter pauses than this. */
const PAUSE_MS_MAX = 3_000;

/** A service that was renamed in its file, or whose stack was, and that still runs under its old name. */
export function twinFinding(
  tx: ReadTransaction,
  { volume }: DataRecord,
  services: readonly Service[],
): Finding | undefined {
  const users = services.filter((service) => mountsVolume(service, volume)).sort((a, b) => createdMs(a) - createdMs(b));
  for (const [at, successor] of users.entries()) {
    const old = users
      .slice(0, at)
      .find((one) => areTwins(one, successor, volume) && !wereDeployedTogether(tx, one, successor));
    if (old === undefined) continue;
    const [oldName, newName] = [nameOf(old), nameOf(successor)];
    return {
      id: `data-twins:${volume}`,
      severity: 'critical',
      code: 'data-two-writers',
      subject: volume,
      what: `services ${oldName} and ${newName} both write to volume ${volume}`,
      why: 'they run the same program, as after a rename; two database servers on the same files destroy them',
      action:
        `remove one at once: swarmctl service rm ${oldName}; if they are meant to share the volume, ` +
        `give ${newName} the label ${DATA_SHARED_LABEL}=true, under deploy.labels in its file`,
      sinceMs: createdMs(successor),
      serviceId: successor.id,
    };
  }
  return undefined;
}

/** Whether the deployment that created the successor, or a later one, has declared the old service too. */
function wereDeployedTogether(tx: ReadTransaction, old: Service, successor: Service): boolean {
  const stack = stackOf(successor.spec);
  if (stackOf(old.spec) !== stack) return false;
  const isListed = ({ services }: Deployment, { id }: Service): boolean => services.some((one) => one.serviceId === id);
  const declaring = deploymentsOf(tx, stack ?? '').findLast((one) => one.origin === Deployment_Origin.DEPLOY);
  if (declaring !== undefined && isListed(declaring, successor)) return isListed(declaring, old);
  const writes = tx
    .find('service', by.all())
    .filter((service) => stackOf(service.spec) === stack)
    .flatMap((service) => [createdMs(service), updatedMs(service)]);
  let reachedMs = updatedMs(old);
  for (const atMs of writes.sort((a, b) => a - b)) {
    if (atMs > reachedMs && atMs - reachedMs < PAUSE_MS_MAX) reachedMs = atMs;
  }
  return reachedMs >= createdMs(successor);
}
