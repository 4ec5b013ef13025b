import { Coordination } from '../../../api/index.js';
import { orAborted, type Component } from '../../../base/index.js';
import { bindService, type BoundService, type CallContext } from '../../../rpc/index.js';
import type { WriteTransaction } from '../../../store/index.js';
import { settle } from '../model/receipts.js';
import { checkManagers } from './check-managers.js';
import type { CoordinationDeps } from './deps.js';
import { expireReceipts } from './expire-receipts.js';
import { Leases } from './leases.js';

/** The Coordination service, and what the leader runs behind it. */
export function coordinationParts(deps: CoordinationDeps): {
  readonly services: readonly BoundService[];
  readonly onLeader: readonly Component[];
} {
  const { store, random } = deps;
  const leases = new Leases(deps);
  const commit = <T>({ signal }: CallContext, change: (tx: WriteTransaction) => T): Promise<T> =>
    orAborted(store.update(change), signal);
  const service = bindService(Coordination, {
    checkManagers: async () => {
      store.view((tx) => checkManagers(tx, 'this call'));
      return {};
    },
    settleWrite: (request, call) => commit(call, (tx) => settle(tx, random, request)),
    takeLease: async (lease, call) => {
      const taken = await commit(call, (tx) => leases.take(tx, lease));
      return { leaseId: taken?.id ?? '', token: taken?.meta?.version?.index ?? 0n };
    },
    checkLease: async ({ leaseId }, call) => ({ isHeld: await commit(call, (tx) => leases.renew(tx, leaseId)) }),
    watchLease: async ({ name }, { signal }) => ({ isFree: await leases.becomesFree(name, signal) }),
    releaseLease: async (lease, call) => {
      await commit(call, (tx) => leases.release(tx, lease));
      return {};
    },
  });
  return { services: [service], onLeader: [leases, { run: (signal) => expireReceipts(deps, signal) }] };
}
