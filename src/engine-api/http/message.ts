import type { Pass } from '../../features/users/manager/index.js';

/** A request as handlers see it, independent of the HTTP server. */
export interface HttpRequest {
  readonly method: string;
  /** Path without the version prefix, as the client sent it. */
  readonly path: string;
  readonly query: URLSearchParams;
  /** Keys are in lower case. */
  readonly headers: ReadonlyMap<string, string>;
  /** The API version in the path, or the server's newest. */
  readonly version: ApiVersion;
  /** Parameters in the path. */
  readonly params: Readonly<Record<string, string>>;
  /** The whole body. It is read once. Throws ResourceExhausted (413) if it exceeds the limit. */
  body(): Promise<Uint8Array>;
  /** The body as a stream, without a size limit. Use either this or {@link body}. */
  chunks(): AsyncIterable<Uint8Array>;
  /** For a request that asks for an upgrade: what follows its body. Answer with status 101 and a stream. */
  readonly rawInput?: (() => AsyncIterable<Uint8Array>) | undefined;
  /** Aborts when the client goes away or the server stops. */
  readonly signal: AbortSignal;
  readonly peer?: HttpPeer;
  /** The user who has sent it. Undefined for clients of `--engine-api`. */
  readonly pass?: Pass | undefined;
}

/** The client at the other end of a connection. */
export interface HttpPeer {
  /** Empty on a unix socket. */
  readonly address: string;
  /** Only if the server's CA has signed it, and it is valid. */
  readonly certificate?: { readonly name: string; readonly fingerprint: string };
  readonly isExpired?: boolean;
  /** Cuts the connection when the signal aborts, whatever it carries by then. */
  closeWith(signal: AbortSignal): void;
}

/** A handler's response. The server pulls a streamed body, and sends the headers before its first chunk. */
export interface HttpResponse {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array | AsyncIterable<Uint8Array | string>;
}

/** Forwards the request to the engine of this machine instead of answering it. */
export interface PassOn {
  readonly passOn: {
    /** Encoded path and query without the version, if they differ from the request's. */
    readonly target?: string;
    /** Replaces the body of the request. */
    readonly body?: Uint8Array;
    /** Address of the engine or manager that should answer, if there are several. */
    readonly to?: string;
    /** Added to the headers of the request. */
    readonly headers?: Readonly<Record<string, string>>;
    /** Makes the response if the request cannot be forwarded. Default: an error in Docker's format. */
    readonly refuse?: (error: unknown) => HttpResponse;
    /**
     * Called with the engine's response, and awaited before the client gets the end of it. A response with a known
     * length is held back until then, so use this only for short ones.
     */
    readonly settle?: (answer: PassedAnswer) => Promise<void>;
  };
  /** The request's API version, and headers that replace the engine's. The router adds both. */
  readonly version?: ApiVersion;
  readonly headers?: Readonly<Record<string, string>>;
}

/** An engine's response to a forwarded request. */
export interface PassedAnswer {
  readonly status: number;
  readonly body: Uint8Array;
}

/** The result of a handler: a response, or an order to forward the request. */
export type HttpAnswer = HttpResponse | PassOn;

/** Handles a request. The router converts thrown errors to Docker's error format. */
export type HttpHandler = (request: HttpRequest) => Promise<HttpAnswer>;

/**
 * Forwards a request to the engine of this machine. The body is sent again, even if the handler has read it, unless
 * `change` replaces it.
 */
export function passOn(
  { path, query }: Pick<HttpRequest, 'path' | 'query'>,
  change: { readonly path?: string; readonly query?: URLSearchParams; readonly body?: Uint8Array } = {},
): PassOn {
  const text = (change.query ?? query).toString();
  const target = `${change.path ?? path}${text === '' ? '' : `?${text}`}`;
  return {
    passOn: {
      ...(change.path === undefined && change.query === undefined ? {} : { target }),
      ...(change.body === undefined ? {} : { body: change.body }),
    },
  };
}

export function isPassOn(answer: HttpAnswer): answer is PassOn {
  return 'passOn' in answer;
}

/** Versions that were parsed before: a request compares its own with a dozen others. The form bounds their number. */
const PARSED = new Map<string, ApiVersion>();
const REAL_VERSION = /^1\.\d\d$/;

/** A version of the Engine API, `major.minor`. */
export class ApiVersion {
  private constructor(
    readonly major: number,
    readonly minor: number,
    readonly text: string,
  ) {}

  /** Parses a version as Docker does: missing parts count as 0. */
  static parse(text: string): ApiVersion {
    let version = PARSED.get(text);
    if (version === undefined) {
      const [major = '0', minor = '0'] = text.split('.');
      version = new ApiVersion(Number(major || '0'), Number(minor || '0'), text);
      if (REAL_VERSION.test(text)) PARSED.set(text, version);
    }
    return version;
  }

  lessThan(other: string): boolean {
    const that = ApiVersion.parse(other);
    return this.major === that.major ? this.minor < that.minor : this.major < that.major;
  }
}
