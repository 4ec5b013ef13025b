import type { RequestAbility, RequestsByKind } from '../api/index.js';
import type { RpcChannel } from '../rpc/index.js';

/** The part of a feature that serves one kind of the leader's requests. */
export interface RequestTaker<Kind extends keyof RequestsByKind = keyof RequestsByKind> {
  readonly takes: { readonly kind: Kind; readonly ability: RequestAbility };
  /** Never throws. The next request does not wait for it, but the end of the session does. */
  take(request: RequestsByKind[Kind], signal: AbortSignal): Promise<void> | void;
  /** Runs for one session. */
  run?(channel: RpcChannel, signal: AbortSignal): Promise<never>;
  endSession?(): void;
}
