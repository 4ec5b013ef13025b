import { request } from 'node:http';

export interface EngineAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly text: string;
}

export interface EngineRequest {
  /** A string is sent unchanged, a buffer as a tar file, anything else as JSON. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  readonly timeoutMs?: number;
}

/** A client of the Docker Engine API on a Unix socket. Every request uses a new connection. */
export class EngineClient {
  constructor(readonly socketPath: string) {}

  /** Sends a request. Accepts any status. */
  request(
    method: string,
    path: string,
    { body, headers = {}, timeoutMs = 20_000 }: EngineRequest = {},
  ): Promise<EngineAnswer> {
    const isRaw = body === undefined || typeof body === 'string' || Buffer.isBuffer(body);
    const payload = isRaw ? body : JSON.stringify(body);
    const type: Record<string, string> =
      payload === undefined ? {} : { 'content-type': Buffer.isBuffer(body) ? 'application/x-tar' : 'application/json' };
    return new Promise((resolve, reject) => {
      const call = request(
        {
          socketPath: this.socketPath,
          method,
          path,
          agent: false,
          headers: { host: 'docker', ...type, ...headers },
          signal: AbortSignal.timeout(timeoutMs),
        },
        (response) => {
          let text = '';
          response.setEncoding('utf8');
          response.on('data', (chunk: string) => (text += chunk));
          response.on('end', () => resolve({ status: response.statusCode ?? 0, headers: response.headers, text }));
          response.on('error', reject);
        },
      );
      call.on('error', reject);
      call.end(payload);
    });
  }

  /** Sends a request and returns the JSON response. Throws if the status is not 2xx. */
  async json<T>(method: string, path: string, given: EngineRequest = {}): Promise<T> {
    const { status, text } = await this.request(method, path, given);
    if (status < 200 || status > 299) throw new Error(`${method} ${path}: ${status} ${text.trim()}`);
    return (text === '' ? undefined : JSON.parse(text)) as T;
  }
}
