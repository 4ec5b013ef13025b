import { DataLoss_Kind, type DataLoss, type Service, type ServiceSpec } from '../../../../api/index.js';
import type { ServiceChange } from '../../../../manager/control-api/index.js';
import { lossOfKind, withLossId } from '../../../../specs/losses.js';
import { by, type ReadTransaction, type Store } from '../../../../store/index.js';
import { dataRecordIn, dataResourcesOf, volumePatterns } from '../../../data/model/index.js';
import { checkPorts, refusalText, type AskNodes } from '../../../inventory/model/port-conflicts.js';
import { newPortUses, publishesNewPorts, type PortUse } from '../../../inventory/model/port-uses.js';
import { holdersOfPorts } from '../../../ports/model/index.js';

/**
 * Finds the containers and programs that hold a port which one service would newly publish. The routing mesh would take
 * their clients, and a task in host mode would fail. Unlike the other checks, this one asks the nodes.
 */
export async function heldPortLosses(
  store: Pick<Store, 'view'>,
  { serviceId, spec, rollback }: ServiceChange,
  ask: AskNodes,
): Promise<readonly DataLoss[]> {
  const old = store.view((tx) => tx.get('service', serviceId));
  const uses = store.view((tx) => usesOf(tx, rollback ? old?.previousSpec : spec, old));
  const { conflicts } = await checkPorts(uses, ask);
  return conflicts.map((conflict) => {
    const loss = lossOfKind(DataLoss_Kind.OUTAGE, `${conflict.service}.ports`, refusalText(conflict), '');
    return withLossId(loss, [serviceId, old?.specVersion?.index, conflict.text].join());
  });
}

function usesOf(tx: ReadTransaction, spec: ServiceSpec | undefined, old: Service | undefined): readonly PortUse[] {
  if (spec === undefined || !publishesNewPorts(spec, old?.spec)) return [];
  const services = [...holdersOfPorts(tx, spec), ...(old === undefined ? [] : [old])];
  const records = dataResourcesOf(tx, volumePatterns({ id: old?.id ?? '', spec })).map(dataRecordIn);
  return newPortUses([spec], { nodes: tx.find('node', by.all()), services, records });
}
