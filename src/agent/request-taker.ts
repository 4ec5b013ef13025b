import type { RequestAbility, RequestsByKind } from '../api/index.js';
import type { RpcChannel } from '../rpc/index.js';

/** Serves one request, and never throws. The next request does not wait for it, but the end of the session does. */
export type Take<Request> = (request: Request, signal: AbortSignal) => Promise<void> | void;

/** The part of a feature that serves all of the leader's requests to that feature. */
export interface RequestTaker {
  /** What the agent tells the leader that it can do. */
  readonly abilities: readonly RequestAbility[];
  readonly takes: { readonly [Kind in keyof RequestsByKind]?: Take<RequestsByKind[Kind]> };
  /** Runs for one session. */
  run?(channel: RpcChannel, signal: AbortSignal): Promise<never>;
  endSession?(): void;
}
