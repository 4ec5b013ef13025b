import { Code, isSwarmError, textLines } from '../../base/index.js';
import { ApiError, type MachineCall, type MachineEngine, type MachineGreeting } from '../../engine-api/index.js';
import { isOlder, type DockerClient, type EngineRequest } from '../docker-client/index.js';

/** The Docker Engine behind our Engine API, for the API's own requests. */
export class DockerMachineEngine implements MachineEngine {
  readonly #client: DockerClient;

  constructor(client: DockerClient) {
    this.#client = client;
  }

  apiVersion(signal: AbortSignal): Promise<string> {
    return this.#client.newestVersion(signal);
  }

  greet(signal: AbortSignal): Promise<MachineGreeting> {
    return this.#client.greet(signal);
  }

  json<T>(call: MachineCall, signal: AbortSignal): Promise<T> {
    return this.#ask(call, (request) => this.#client.json<T>(request, signal), signal);
  }

  async stream(call: MachineCall, signal: AbortSignal): Promise<AsyncIterable<string>> {
    return textLines(await this.#ask(call, (request) => this.#client.open(request, signal), signal));
  }

  async #ask<T>(call: MachineCall, send: (request: EngineRequest) => Promise<T>, signal: AbortSignal): Promise<T> {
    const request = engineRequest(call);
    try {
      return await send(request).catch(async (error: unknown) => {
        if (call.isMerged !== true || !isSwarmError(error) || error.details['status'] !== 400) throw error;
        const { oldest } = await this.#client.versions(signal);
        if (!isOlder(request.version ?? oldest, oldest)) throw error;
        return send({ ...request, version: oldest });
      });
    } catch (error) {
      throw engineRefusal(error);
    }
  }
}

function engineRequest({ query, version, ...call }: MachineCall): EngineRequest {
  return {
    ...call,
    ...(query === undefined ? {} : { query: Object.fromEntries(query) }),
    ...(version === undefined ? {} : { version: version.text }),
  };
}

/** Converts an engine's refusal, keeping its text. For an unreachable engine, adds the remedy. */
export function engineRefusal(error: unknown): unknown {
  if (!isSwarmError(error)) return error;
  const { status } = error.details;
  if (typeof status === 'number') return ApiError.ofStatus(status, error.message, error);
  if (error.code !== Code.UNAVAILABLE) return error;
  const remedy =
    'start it, or name the engine to use with swarmd --engine-addr; the swarm itself can be managed meanwhile';
  return new ApiError('unavailable', `${error.message}: ${remedy}`, error);
}
