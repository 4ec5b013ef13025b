import {
  Control,
  Data,
  Deployments,
  Explain,
  History,
  Logs,
  Operator,
  Paths,
  Restores,
  StoredLogs,
  SwarmProxy,
  Tunnels,
  Usage,
  Watch,
} from '../api/index.js';
import { isLeaderStock } from '../features/leader-abilities.js';
import type { VerbCalls } from '../features/stops/client/send-verb.js';
import { createClient, type CallOptions, type RpcChannel, type RpcClient, type TunnelOpener } from '../rpc/index.js';
import type { Objects, Store } from '../store/index.js';
import { KINDS, type Kind } from './model/rows.js';

/** An object as it is now, or as it was when it was removed. */
export interface ObjectChange {
  readonly kind: Kind;
  readonly value: Objects[Kind];
  readonly isRemoved: boolean;
}

export interface StoredObjects {
  /** Those at the time of the call, to be read once. */
  all<K extends Kind>(kind: K): Iterable<Objects[K]>;
  /** `take` returns the last change of each object since it was last called. */
  watch(): Disposable & { take(): readonly ObjectChange[] };
}

/** The manager whose swarm the dashboard shows: ours or a stock one. */
export interface Manager {
  readonly control: RpcClient<typeof Control>;
  readonly data: Pick<RpcClient<typeof Data>, 'listData'>;
  readonly deployments: Pick<RpcClient<typeof Deployments>, 'planRollback' | 'rollbackStack'> & VerbCalls;
  readonly restores: Pick<RpcClient<typeof Restores>, 'listSnapshots' | 'testBackup' | 'planRestore' | 'startRestore'>;
  readonly watch: RpcClient<typeof Watch>;
  readonly explain: RpcClient<typeof Explain>;
  readonly history: Pick<RpcClient<typeof History>, 'readTimeline' | 'readChart'>;
  readonly operator: RpcClient<typeof Operator>;
  readonly paths: RpcClient<typeof Paths>;
  readonly proxy: Pick<RpcClient<typeof SwarmProxy>, 'readProxy'>;
  readonly logs: RpcClient<typeof Logs>;
  readonly storedLogs: Pick<RpcClient<typeof StoredLogs>, 'searchLogs'>;
  readonly tunnels: TunnelOpener;
  readonly usage: RpcClient<typeof Usage>;
  /** The manager's store, if it is in the same process; it can be read without a leader. */
  readonly store?: StoredObjects;
}

export function managerAt(channel: RpcChannel, store?: Pick<Store, 'view' | 'watch'>): Manager {
  const { planRollback, rollbackStack, stopStack, startStack, restartStack } = createClient(Deployments, channel);
  const { listSnapshots, testBackup, planRestore, startRestore } = createClient(Restores, channel);
  return {
    control: createClient(Control, channel),
    data: { listData: createClient(Data, channel).listData },
    deployments: { planRollback, rollbackStack, stopStack, startStack, restartStack },
    restores: { listSnapshots, testBackup, planRestore, startRestore },
    watch: createClient(Watch, channel),
    explain: createClient(Explain, channel),
    history: createClient(History, channel),
    operator: createClient(Operator, channel),
    paths: createClient(Paths, channel),
    proxy: { readProxy: createClient(SwarmProxy, channel).readProxy },
    logs: createClient(Logs, channel),
    storedLogs: { searchLogs: createClient(StoredLogs, channel).searchLogs },
    tunnels: createClient(Tunnels, channel),
    usage: createClient(Usage, channel),
    ...(store === undefined ? {} : { store: storedObjects(store) }),
  };
}

function storedObjects(store: Pick<Store, 'view' | 'watch'>): StoredObjects {
  return {
    all: (kind) => store.view((tx) => tx.find(kind, { kind: 'all' })),
    watch: () => {
      const subscription = store.watch({ tables: KINDS, commits: false });
      const take = (): readonly ObjectChange[] => {
        const last = new Map<string, ObjectChange>();
        for (const event of subscription.take()) {
          if (event.kind === 'commit') continue;
          const value = event.object as Objects[Kind];
          last.set(value.id, { kind: event.table as Kind, value, isRemoved: event.kind === 'remove' });
        }
        return [...last.values()];
      };
      return { take, [Symbol.dispose]: () => subscription[Symbol.dispose]() };
    },
  };
}

/** Timeout of a call that a user waits for. An election is over by then. */
export const CALL_TIMEOUT_MS = 10_000;

export function callOf({ signal }: { readonly signal: AbortSignal }): CallOptions {
  return { signal, timeoutMs: CALL_TIMEOUT_MS };
}

/** Whether the leader runs swarmd, and so has the features that only our managers have. */
export async function isLeaderOurs(context: {
  readonly manager: Manager;
  readonly signal: AbortSignal;
}): Promise<boolean> {
  return !isLeaderStock((await context.manager.control.listNodes({}, callOf(context))).nodes);
}
