import { Code, codeName } from './code.js';

/** Structured facts about an error: plain values only, never secrets. */
export type ErrorDetails = Readonly<Record<string, string | number | boolean>>;

/** An error that a caller may see: a gRPC code, a message that says what to do, details and a cause. */
export class SwarmError extends Error {
  override readonly name = 'SwarmError';

  constructor(
    readonly code: Code,
    message: string,
    options: { readonly details?: ErrorDetails; readonly cause?: unknown } = {},
  ) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.details = options.details ?? {};
  }

  readonly details: ErrorDetails;

  /** The text that Go's gRPC gives such an error, as Docker clients see it. */
  get rpcText(): string {
    return `rpc error: code = ${codeName(this.code)} desc = ${this.message}`;
  }
}

/** Refuses a request that is wrong in itself. */
export function invalid(message: string): SwarmError {
  return new SwarmError(Code.INVALID_ARGUMENT, message);
}

/** Refuses a request that does not fit the current state. */
export function refusal(message: string): SwarmError {
  return new SwarmError(Code.FAILED_PRECONDITION, message);
}

/** Whether a thrown value is a SwarmError, optionally with this code. */
export function isSwarmError(error: unknown, code?: Code): error is SwarmError {
  return error instanceof SwarmError && (code === undefined || error.code === code);
}

/** Whether the leader, its log or a connection is at fault, and not the request. */
export function isTransient(error: unknown): boolean {
  return isSwarmError(error, Code.UNAVAILABLE) || isSwarmError(error, Code.RESOURCE_EXHAUSTED);
}

/** An expected error has a code or a class of its own. `SyntaxError` is one, because parsers throw it for bad input. */
export function isBug(error: unknown): boolean {
  if (isSwarmError(error, Code.UNKNOWN)) return isBug(error.cause);
  if (!(error instanceof Error)) return false;
  if ('code' in error) return error.code === 'ERR_ASSERTION';
  return [Error, TypeError, RangeError, ReferenceError].some((type) => error.constructor === type);
}

/** For `catch`: undefined if the object was not found. Throws any other error again. */
export function ignoreMissing(error: unknown): undefined {
  if (isSwarmError(error, Code.NOT_FOUND)) return undefined;
  throw error;
}

/** Converts any thrown value to a SwarmError. Other errors become Unknown and keep their text. */
export function toSwarmError(error: unknown): SwarmError {
  if (error instanceof SwarmError) return error;
  return new SwarmError(Code.UNKNOWN, errorText(error), { cause: error });
}

/** The message of any thrown value. */
export function errorText(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
