import { Agent, request } from 'node:http';

/** Timeout of a request, in milliseconds. */
const TIMEOUT_MS = 120_000;

/** A client of a Docker Engine API on a Unix socket. */
export class EngineClient implements Disposable {
  readonly #agent: Agent;
  readonly #timeoutMs: number;

  constructor(
    readonly socketPath: string,
    {
      connectionsMax = 16,
      timeoutMs = TIMEOUT_MS,
    }: { readonly connectionsMax?: number; readonly timeoutMs?: number } = {},
  ) {
    this.#agent = new Agent({ keepAlive: true, maxSockets: connectionsMax });
    this.#timeoutMs = timeoutMs;
  }

  get<T>(path: string): Promise<T> {
    return this.#call<T>('GET', path);
  }

  /** The response as text, because parsing a long one takes longer than the engine needs for it. */
  async read(path: string): Promise<string> {
    return (await this.#exchange('GET', path, undefined)).text;
  }

  /** @param body sent as JSON; bytes as they are. */
  post<T>(path: string, body: object): Promise<T> {
    return this.#call<T>('POST', path, body);
  }

  async delete(path: string): Promise<void> {
    await this.#call('DELETE', path);
  }

  [Symbol.dispose](): void {
    this.#agent.destroy();
  }

  async #call<T>(method: string, path: string, body?: object): Promise<T> {
    const data = body === undefined || body instanceof Uint8Array ? body : JSON.stringify(body);
    const { status, text } = await this.#exchange(method, path, data);
    if (status >= 300) throw new Error(`${method} ${path}: ${status} ${text}`);
    const trimmed = text.trim();
    return (
      trimmed.startsWith('{') || trimmed.startsWith('[') || trimmed.startsWith('"') ? JSON.parse(trimmed) : trimmed
    ) as T;
  }

  #exchange(
    method: string,
    path: string,
    body: string | Uint8Array | undefined,
  ): Promise<{ status: number; text: string }> {
    return new Promise((resolve, reject) => {
      const headers =
        body === undefined ? {} : { 'Content-Type': 'application/json', 'Content-Length': Buffer.byteLength(body) };
      const options = {
        socketPath: this.socketPath,
        method,
        path,
        headers,
        agent: this.#agent,
        timeout: this.#timeoutMs,
      };
      const call = request(options, (response) => {
        const chunks: Buffer[] = [];
        response.on('data', (chunk: Buffer) => chunks.push(chunk));
        response.on('error', reject);
        response.on('end', () => {
          resolve({ status: response.statusCode ?? 0, text: Buffer.concat(chunks).toString() });
        });
      });
      call.on('timeout', () => call.destroy(new Error(`${method} ${path}: no answer within ${this.#timeoutMs} ms`)));
      call.on('error', reject);
      call.end(body);
    });
  }
}
