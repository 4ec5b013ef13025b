import {
  containerOfSpec,
  DataLoss_Kind,
  PortConfig_PublishMode,
  type PortConfig,
  type Service,
} from '../../../../api/index.js';
import { lossOfKind } from '../../../../specs/losses.js';
import { programOf } from '../../../data/model/programs.js';
import { isRollback, problemWith, writtenServices, type Change, type Problem } from './change.js';

/**
 * Finds the ports of databases that a user's rollback would open more widely than they are. In a deployment, the user
 * has written the port. An automatic rollback undoes a change that has failed, so nobody relies on that change yet.
 */
export function reopenedPorts(change: Change): readonly Problem[] {
  if (!isRollback(change.kind) || change.isAutomatic === true) return [];
  return writtenServices(change).flatMap(({ name, old, next }) => {
    const container = containerOfSpec(next.spec?.task);
    if (old === undefined || container === undefined || programOf(container).serves === undefined) return [];
    return portsOf(next).flatMap((port) => {
      const open = portsOf(old).filter((one) => one.targetPort === port.targetPort && one.protocol === port.protocol);
      if (isInMesh(port) ? open.some(isInMesh) : open.length > 0) return [];
      const where = isInMesh(port) ? 'on every node' : 'on all addresses of its node';
      const text = `this rollback opens port ${port.publishedPort || port.targetPort} of the database ${name} ${where}`;
      const remedy = 'to keep it as it is, deploy the earlier version with the present ports';
      return problemWith(name, lossOfKind(DataLoss_Kind.SETTING, `${name}.ports`, text, remedy));
    });
  });
}

function portsOf({ spec }: Service): readonly PortConfig[] {
  return spec?.endpoint?.ports ?? [];
}

function isInMesh({ publishMode }: PortConfig): boolean {
  return publishMode === PortConfig_PublishMode.INGRESS;
}
