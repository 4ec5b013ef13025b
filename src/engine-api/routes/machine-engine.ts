import type { ApiVersion } from '../http/index.js';

/** A call to the engine of this machine, made by this program itself. */
export interface MachineCall {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE';
  /** Path without the version, with a leading slash. Names in it must be encoded. */
  readonly path: string;
  readonly query?: URLSearchParams;
  readonly headers?: Readonly<Record<string, string>>;
  /** Sent as JSON. */
  readonly body?: unknown;
  /**
   * API version of the client that the call is made for. An older engine is called with its own version, except if
   * there is a body: it then refuses the call instead of ignoring fields.
   */
  readonly version?: ApiVersion;
  /**
   * Whether the answer is merged with the swarm's. If the engine finds the version too old, it is then asked with its
   * oldest one, so that its part is not missing.
   */
  readonly isMerged?: boolean;
}

/** The engine's answer to a ping. */
export interface MachineGreeting {
  /** `2` if the engine builds with BuildKit by default; undefined if it does not say. */
  readonly builderVersion: string | undefined;
  readonly isExperimental: boolean;
}

/**
 * The engine that runs the containers of this machine. If it refuses a call, the error is an ApiError with its status
 * and text. If it is down, the error is Unavailable (503).
 */
export interface MachineEngine {
  /** The engine's newest API version, as last reported. */
  apiVersion(signal: AbortSignal): Promise<string>;
  /** Pings the engine and stores what it reports. */
  greet(signal: AbortSignal): Promise<MachineGreeting>;
  /** The whole response as JSON; undefined if it is empty. */
  json<T>(call: MachineCall, signal: AbortSignal): Promise<T>;
  /** Resolves when the response begins. The lines then follow as they arrive. */
  stream(call: MachineCall, signal: AbortSignal): Promise<AsyncIterable<string>>;
}
