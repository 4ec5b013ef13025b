import { Code, SwarmError, isSwarmError, type ErrorDetails } from '../base/index.js';
import type { MessageQueue } from './message-queue.js';

/** The largest request that a server accepts, in bytes. Source: SwarmKit (gRPC's default). */
export const REQUEST_BYTES_MAX = 4 * 1024 * 1024;

/** The error for a message that is too large, in grpc-go's words. */
export function messageTooLarge(bytes: number, bytesMax: number): SwarmError {
  return new SwarmError(Code.RESOURCE_EXHAUSTED, `grpc: received message larger than max (${bytes} vs. ${bytesMax})`);
}

/** The error for a peer that was not reached. On "connection error", stock followers look for another leader. */
export function dialError(text: string, details: ErrorDetails = {}): SwarmError {
  const message = `connection error: desc = ${JSON.stringify(`transport: ${text}`)}`;
  return new SwarmError(Code.UNAVAILABLE, message, { details: { connection: 'not made', ...details } });
}

/** Whether a call failed because of the connection, not because of the peer's answer. */
export function isConnectionError(error: unknown): boolean {
  return isSwarmError(error, Code.UNAVAILABLE) && error.details['connection'] !== undefined;
}

/** Whether a call failed before the peer could see any of it. */
export function isNeverSent(error: unknown): boolean {
  return isSwarmError(error, Code.UNAVAILABLE) && error.details['connection'] === 'not made';
}

/** The error for a peer whose certificate was not accepted, marked by `reason: certificate` in the details. */
export function certificateError(addr: string, problem: string): SwarmError {
  return dialError(`authentication handshake with ${addr} failed: x509: ${problem}`, { reason: 'certificate' });
}

/** The error for a connection lost during its calls. On "is closing", stock followers also look for another leader. */
export function connectionLost(addr: string, cause: string): SwarmError {
  return new SwarmError(Code.UNAVAILABLE, `transport is closing: the connection to ${addr} was lost: ${cause}`, {
    details: { connection: 'lost' },
  });
}

/** The start of a call on the wire. */
export interface CallHead {
  /** `/package.Service/Method`. */
  readonly path: string;
  /** Keys in lower case. */
  readonly metadata: ReadonlyMap<string, string>;
  /** Time until the deadline; undefined without one. */
  readonly timeoutMs: number | undefined;
}

/** A call at the caller's end of a transport. */
export interface OutgoingCall {
  /** The replies. The end of the queue is the call's status. */
  readonly replies: MessageQueue;
  /** Whether the server refused the call unprocessed, so that it may be sent again. */
  readonly isUntouched: boolean;
  /** Sends a request. Resolves when the next one may follow, or the call has ended. */
  send(message: Uint8Array): Promise<void>;
  /** Sends a last request, if there is one, and ends the requests. */
  end(last?: Uint8Array): void;
  /** Ends the call early; the reader of its replies gets `reason`. Harmless after the end. */
  cancel(reason: SwarmError): void;
}

/** A call at the server's end of a transport. */
export interface IncomingCall {
  readonly requests: MessageQueue;
  /** Sends a reply. If the next one must wait, resolves when it may follow, or the call has ended. */
  send(message: Uint8Array): Promise<void> | undefined;
  /** Sends a last reply, if there is one, and the status. */
  finish(error: SwarmError | undefined, last?: Uint8Array): void;
}

/** A transport to one peer. */
export interface CallOpener {
  /** Opens a call, connecting first if needed. Throws Unavailable when the peer is not reached. */
  open(head: CallHead, signal: AbortSignal): Promise<OutgoingCall>;
  /** Closes the connection; calls in progress fail. */
  close(): void;
  /** The peer's address, for errors. */
  readonly addr: string;
}
