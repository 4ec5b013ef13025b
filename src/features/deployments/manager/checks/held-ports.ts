import { DataLoss_Kind, nameOf, type DataLoss, type Service, type ServiceSpec } from '../../../../api/index.js';
import { lossOfKind, withLossId } from '../../../../specs/losses.js';
import { by, type ReadTransaction, type Store } from '../../../../store/index.js';
import { dataRecordIn, dataResourcesOf, volumePatterns } from '../../../data/model/index.js';
import { checkPorts, refusalText, type AskNodes } from '../../../inventory/model/port-conflicts.js';
import { newPortUses, publishesNewPorts, type PortUse } from '../../../inventory/model/port-uses.js';
import { holdersOfPorts } from '../../../ports/model/index.js';

/** A spec that is about to be stored, and the service that gets it, unless that is new. */
export interface NextSpec {
  readonly spec: ServiceSpec | undefined;
  readonly old: Service | undefined;
}

/**
 * Finds the containers and programs that hold a port which services would newly publish. The routing mesh would take
 * their clients, and a task in host mode would fail.
 */
export async function heldPortLosses(
  store: Pick<Store, 'view'>,
  changed: readonly NextSpec[],
  ask: AskNodes,
): Promise<readonly DataLoss[]> {
  const uses = store.view((tx) => changed.flatMap((one) => usesOf(tx, one)));
  const { conflicts } = await checkPorts(uses, ask);
  return conflicts.map((conflict) => {
    const old = changed.find(({ spec }) => nameOf({ spec }) === conflict.service)?.old;
    const loss = lossOfKind(DataLoss_Kind.OUTAGE, `${conflict.service}.ports`, refusalText(conflict), '');
    return withLossId(loss, [old?.id, old?.specVersion?.index, conflict.text].join());
  });
}

function usesOf(tx: ReadTransaction, { spec, old }: NextSpec): readonly PortUse[] {
  if (spec === undefined || !publishesNewPorts(spec, old?.spec)) return [];
  const services = [...holdersOfPorts(tx, spec), ...(old === undefined ? [] : [old])];
  const records = dataResourcesOf(tx, volumePatterns({ id: old?.id ?? '', spec })).map(dataRecordIn);
  return newPortUses([spec], { nodes: tx.find('node', by.all()), services, records });
}
