import { Code, errorText, isSwarmError, within, type Clock } from '../../../base/index.js';
import type { RaftGroup } from '../../../consensus/group/index.js';
import {
  dialManager,
  disposable,
  type CallOptions,
  type RpcChannel,
  type RpcNetwork,
  type TlsIdentitySource,
} from '../../../rpc/index.js';
import type { Store } from '../../../store/index.js';
import { objectName } from '../../audit/manager/index.js';

export interface AskDeps {
  readonly network: Pick<RpcNetwork, 'dial'>;
  readonly security: TlsIdentitySource;
  readonly group: Pick<RaftGroup, 'status' | 'subscribe'>;
  readonly store: Store;
  readonly clock: Clock;
  /** Opens a channel to this manager's own services. */
  readonly connect: () => RpcChannel;
}

interface Question<T> {
  readonly timeoutMs: number;
  /** The consequence of a missing answer, in words for the warning. */
  readonly ifSilent: string;
  readonly ask: (channel: RpcChannel, call: CallOptions, manager: { name: string; addr: string }) => Promise<T>;
}

/** Asks all managers at once, this one included. There is a warning for each that gives no answer. */
export async function askManagers<T>(
  { network, security, group, store, clock, connect }: AskDeps,
  { timeoutMs, ifSilent, ask }: Question<T>,
  signal: AbortSignal,
): Promise<{ readonly answers: T[]; readonly warnings: string[] }> {
  const { memberId, members } = group.status();
  const warnings: string[] = [];
  const asked = members.map(async ({ raftId, nodeId, addr }) => {
    const name = store.view((tx) => objectName(tx, nodeId));
    using channel = raftId === memberId ? disposable(connect()) : dialManager({ network, identity: security }, addr);
    try {
      return [
        await within(clock, timeoutMs, signal, (inner) => ask(channel, { signal: inner, timeoutMs }, { name, addr })),
      ];
    } catch (error) {
      warnings.push(
        isSwarmError(error, Code.UNIMPLEMENTED)
          ? `manager ${name} runs stock Docker, which serves no users and keeps no audit log: upgrade it`
          : `manager ${name} does not answer, so ${ifSilent}: ${errorText(error)}`,
      );
      return [];
    }
  });
  return { answers: (await Promise.all(asked)).flat(), warnings: warnings.sort() };
}
