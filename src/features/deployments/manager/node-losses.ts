// The losses for which nodes must be asked. The other checks are synchronous, and read only the store.
import { stackOf, type DataLoss } from '../../../api/index.js';
import type { ServiceChange } from '../../../manager/control-api/index.js';
import { withLossId } from '../../../specs/losses.js';
import type { DataDeps } from '../../data/manager/deps.js';
import { settingsLostByRollback } from '../../folders/manager/index.js';
import type { InventoryServer } from '../../inventory/manager/index.js';
import { servicesOfStack } from '../../stacks/model/index.js';
import { basisIn } from './basis.js';
import { findRevision, requestedRollback } from './history/stack-requests.js';
import { rollbackChanges } from './history/stack-rollback.js';
import { heldPortLosses, type NextSpec } from './checks/held-ports.js';

interface Deps extends Pick<DataDeps, 'store' | 'clock' | 'tunnels'> {
  readonly inventory: Pick<InventoryServer, 'list'>;
}

export class NodeLosses {
  constructor(private readonly deps: Deps) {}

  /** For a request about one service, which may ask for a rollback of its stack by a label. */
  ofService({ serviceId, spec, rollback }: ServiceChange, signal: AbortSignal): Promise<readonly DataLoss[]> {
    const old = this.deps.store.view((tx) => tx.get('service', serviceId));
    const toRevision = requestedRollback(spec, old);
    const stack = stackOf(spec);
    if (toRevision !== undefined && stack !== undefined) return this.ofRollback(stack, toRevision, signal);
    return this.#heldPorts([{ spec: rollback ? old?.previousSpec : spec, old }], signal);
  }

  async ofRollback(stack: string, toRevision: string, signal: AbortSignal): Promise<readonly DataLoss[]> {
    const { target, services, basis } = this.deps.store.view((tx) => ({
      target: findRevision(tx, stack, toRevision),
      services: servicesOfStack(tx, stack),
      basis: basisIn(tx, stack),
    }));
    if (target === undefined) return [];
    const { changed, created } = rollbackChanges(target, services);
    const restored = [
      ...changed.map(({ earlier, now }) => ({ spec: earlier.spec, old: now })),
      ...created.map(({ spec }) => ({ spec, old: undefined })),
    ];
    const [ports, settings] = await Promise.all([
      this.#heldPorts(restored, signal),
      settingsLostByRollback(stack, target.number, this.deps, signal),
    ]);
    return [...ports, ...settings.map((loss) => withLossId(loss, basis))];
  }

  #heldPorts(changed: readonly NextSpec[], signal: AbortSignal): Promise<readonly DataLoss[]> {
    const { store, inventory } = this.deps;
    return heldPortLosses(store, changed, (query) => inventory.list(query, signal));
  }
}
