import { rmdir } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';

import { csiDriverName } from '../../../api/index.js';
import { Code, SwarmError, errorText, type Logger } from '../../../base/index.js';
import { makeDirectories } from '../../../platform/storage/make-directory.js';
import type { CsiPaths, CsiPlugin, RpcNetwork } from '../../../rpc/index.js';
import { csiPathsOf, type OpenCsiPlugins } from '../../csi-plugins.js';
import type { EnginePlugins, ManagedPlugin } from './engine-plugins.js';

/** Directory for volumes inside each plugin. Source: SwarmKit. */
const VOLUME_DIR = '/data';
/** Capabilities of plugins with a CSI node service and with a CSI controller service. Source: SwarmKit. */
const NODE_SIDE = 'csinode';
const CONTROLLER_SIDE = 'csicontroller';

interface Managed {
  readonly id: string;
  readonly hasNodeSide: boolean;
  readonly plugin: CsiPlugin;
}

export interface ManagedCsiPluginsDeps {
  readonly plugins: EnginePlugins;
  readonly network: RpcNetwork;
  readonly log: Logger;
}

/** The CSI plugins of this machine's Docker Engine, as of the last refresh. */
export class ManagedCsiPlugins implements OpenCsiPlugins {
  readonly #deps: ManagedCsiPluginsDeps;
  #plugins: ReadonlyMap<string, Managed> = new Map();

  constructor(deps: ManagedCsiPluginsDeps) {
    this.#deps = deps;
  }

  get names(): readonly string[] {
    return [...this.#plugins.values()].filter(({ hasNodeSide }) => hasNodeSide).map(({ plugin }) => plugin.name);
  }

  find(name: string): CsiPlugin | undefined {
    return this.#plugins.get(csiDriverName(name))?.plugin;
  }

  /** Keeps the known plugins when the engine does not answer, because it is probably restarting. */
  async refresh(signal: AbortSignal): Promise<void> {
    try {
      this.#take(await this.#deps.plugins.list(signal));
    } catch (error) {
      signal.throwIfAborted();
      this.#deps.log.debug({ error: errorText(error) }, 'cannot list the CSI plugins of the engine');
    }
  }

  close(): void {
    for (const { plugin } of this.#plugins.values()) plugin.channel.close();
  }

  #take(listed: readonly ManagedPlugin[]): void {
    const before = this.#plugins;
    const ofCsi = listed.filter(({ kinds }) => kinds.includes(NODE_SIDE) || kinds.includes(CONTROLLER_SIDE));
    this.#plugins = new Map(
      ofCsi.map((managed) => {
        const name = csiDriverName(managed.name);
        const known = before.get(name);
        return [name, known?.id === managed.id ? known : this.#open(managed)];
      }),
    );
    for (const [name, managed] of before) {
      if (this.#plugins.get(name) !== managed) managed.plugin.channel.close();
    }
  }

  #open(managed: ManagedPlugin): Managed {
    return {
      id: managed.id,
      hasNodeSide: managed.kinds.includes(NODE_SIDE),
      plugin: {
        name: managed.name,
        channel: this.#deps.network.dialSocket(managed.socketPath),
        makePaths: (volumeId) => makePaths(managed, volumeId),
        removePaths: async (volumeId) =>
          rmdir(onHost(managed, csiPathsOf(VOLUME_DIR, volumeId).staged)).catch(() => undefined),
      },
    };
  }
}

async function makePaths(plugin: ManagedPlugin, volumeId: string): Promise<CsiPaths> {
  const { staged, published } = csiPathsOf(VOLUME_DIR, volumeId);
  if (!isPropagated(plugin, published)) {
    throw new SwarmError(
      Code.FAILED_PRECONDITION,
      `csi plugin ${plugin.name}: its propagatedMount must be ${dirname(published)} or a directory above it`,
    );
  }
  await makeDirectories(onHost(plugin, staged), 0o755);
  await makeDirectories(dirname(onHost(plugin, published)), 0o755);
  return { staged, published, onHost: onHost(plugin, published) };
}

/** Whether mounts of the plugin at this path are visible on this machine. */
function isPropagated({ propagatedMount }: ManagedPlugin, path: string): boolean {
  return propagatedMount !== '' && !relative(propagatedMount, path).startsWith('..');
}

/** The path on this machine for a path inside the plugin. */
function onHost(plugin: ManagedPlugin, path: string): string {
  return isPropagated(plugin, path)
    ? join(plugin.directory, 'propagated-mount', relative(plugin.propagatedMount, path))
    : join(plugin.directory, 'rootfs', path);
}
