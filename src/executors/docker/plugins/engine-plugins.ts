import { join } from 'node:path';

import { DockerClient, type EngineInfo, type EnginePlugin } from '../../../platform/docker-client/index.js';
import { capabilitiesOf } from '../engine/describe.js';

/** Directory for the sockets of plugins, independent of the engine's data directory. Source: Docker Engine. */
const SOCKET_DIR = '/run/docker/plugins';
/** Default data directory of an engine. Source: Docker Engine. */
const DATA_ROOT = '/var/lib/docker';
/** The default tag, ignored when plugin names are compared. */
const LATEST = /:latest$/;

/** A plugin that an engine on this machine runs. */
export interface ManagedPlugin {
  readonly id: string;
  readonly name: string;
  /** Its capabilities, such as `csinode`. */
  readonly kinds: readonly string[];
  readonly socketPath: string;
  /** The plugin's files on this machine. */
  readonly directory: string;
  /** The plugin's directory whose mounts are also visible on this machine, as a path inside the plugin. Empty: none. */
  readonly propagatedMount: string;
}

/** The plugins of this machine's Docker Engine, installed by `docker plugin install`. */
export class EnginePlugins {
  readonly #client: DockerClient;
  /** The engine's data directory, and the enabled plugins for which it was asked. */
  #root = { path: DATA_ROOT, pluginIds: '' };

  /** @param engineAddr as `unix:///path`; plugins of remote engines cannot be used here. */
  constructor(engineAddr: string) {
    this.#client = new DockerClient(engineAddr);
  }

  /** The enabled plugins. Throws when the engine does not answer. */
  async list(signal: AbortSignal): Promise<readonly ManagedPlugin[]> {
    if (this.#client.address.kind !== 'unix') return [];
    const plugins = (await this.#get<readonly EnginePlugin[] | null>('/plugins', signal)) ?? [];
    const root = await this.#rootFor(plugins, signal);
    return plugins.flatMap((plugin) => {
      const { Id: id, Name: name, Enabled: isEnabled, Config: config } = plugin;
      if (!isEnabled || id === undefined) return [];
      return {
        id,
        name,
        kinds: capabilitiesOf(plugin),
        socketPath: join(SOCKET_DIR, id, config?.Interface?.Socket ?? ''),
        directory: join(root, 'plugins', id),
        propagatedMount: config?.PropagatedMount ?? '',
      };
    });
  }

  /**
   * The socket of the enabled plugin with this name and capability. Undefined when there is none, or the engine does
   * not answer.
   */
  async socketOf(name: string, kind: string, signal: AbortSignal): Promise<string | undefined> {
    try {
      const plugins = await this.list(signal);
      const isNamed = (plugin: ManagedPlugin): boolean => plugin.name.replace(LATEST, '') === name.replace(LATEST, '');
      return plugins.find((plugin) => isNamed(plugin) && plugin.kinds.includes(kind))?.socketPath;
    } catch {
      signal.throwIfAborted();
      return undefined;
    }
  }

  close(): void {
    this.#client.close();
  }

  /** Asks only when other plugins are enabled, because the engine starts several programs to answer. */
  async #rootFor(plugins: readonly EnginePlugin[], signal: AbortSignal): Promise<string> {
    const pluginIds = plugins.flatMap(({ Id, Enabled }) => (Enabled ? [Id] : [])).join();
    if (pluginIds !== this.#root.pluginIds) {
      const { DockerRootDir: path = DATA_ROOT } = await this.#get<EngineInfo>('/info', signal);
      this.#root = { path, pluginIds };
    }
    return this.#root.path;
  }

  #get<T>(path: string, signal: AbortSignal): Promise<T> {
    return this.#client.json<T>({ method: 'GET', path }, signal);
  }
}
