import { statSync } from 'node:fs';
import { hostname } from 'node:os';

import { TemporaryError } from '../../../agent/exec/index.js';
import type { EngineInfo, EnginePlugin } from '../../../platform/docker-client/index.js';
import type { Engine } from './engine.js';
import { EventCache } from './event-cache.js';

/** Where the engine discovers plugins that it does not manage. Source: Docker Engine. */
const PLUGIN_DIRECTORIES = ['/run/docker/plugins', '/etc/docker/plugins', '/usr/lib/docker/plugins'];

/** What the engine says about itself. It starts several programs to answer `/info`, so that answer is cached. */
export class EngineFacts {
  readonly #info: EventCache<EngineInfo>;
  /** What `/info` depends on, although no event reports its changes. */
  #circumstances = '';

  constructor(private readonly engine: Engine) {
    this.#info = new EventCache(engine.changeEvents, 'daemon');
  }

  /** Always makes a request, so it throws if the engine is unreachable. */
  async read(signal: AbortSignal): Promise<{ readonly info: EngineInfo; readonly plugins: readonly EnginePlugin[] }> {
    const plugins = await this.#plugins(signal);
    const circumstances = JSON.stringify([plugins, hostname(), PLUGIN_DIRECTORIES.map(modifiedMs)]);
    if (circumstances !== this.#circumstances) this.#info.clear();
    this.#circumstances = circumstances;
    return { info: await this.#info.get(() => this.engine.info(signal)), plugins };
  }

  /** The managed plugins, or none if the engine refuses to list them. */
  async #plugins(signal: AbortSignal): Promise<readonly EnginePlugin[]> {
    try {
      const request = { method: 'GET', path: '/plugins' } as const;
      return (await this.engine.call<readonly EnginePlugin[] | null>(request, signal)) ?? [];
    } catch (error) {
      signal.throwIfAborted();
      // The next request for `/info` then shows whether the engine is unreachable.
      if (error instanceof TemporaryError) this.#info.clear();
      return [];
    }
  }
}

function modifiedMs(directory: string): number | undefined {
  try {
    return statSync(directory, { throwIfNoEntry: false })?.mtimeMs;
  } catch {
    return undefined;
  }
}
