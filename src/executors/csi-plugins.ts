import { rmdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { Code, SwarmError } from '../base/index.js';
import { makeDirectories } from '../platform/storage/make-directory.js';
import type { CsiPaths, CsiPlugin, CsiPlugins, RpcChannel, RpcNetwork } from '../rpc/index.js';

/** Valid plugin names, as volumes use them for their driver. They become directory names, so no slashes. */
const PLUGIN_NAME = /^[A-Za-z0-9][A-Za-z0-9._:-]{0,127}$/;

/** Valid volume ids. They become directory names. */
const VOLUME_ID = /^[A-Za-z0-9_-]{1,128}$/;

/** CSI plugins with connections that the caller must close. */
export interface OpenCsiPlugins extends CsiPlugins {
  close(): void;
}

/** Joins several sources. The first source that knows a name provides the plugin. */
export function joinCsiPlugins(sources: readonly OpenCsiPlugins[]): OpenCsiPlugins {
  return {
    get names() {
      return [...new Set(sources.flatMap(({ names }) => names))];
    },
    find: (name) => sources.find((source) => source.find(name) !== undefined)?.find(name),
    refresh: async (signal) => {
      await Promise.all(sources.map(async (source) => source.refresh?.(signal)));
    },
    close: () => {
      for (const source of sources) source.close();
    },
  };
}

/** CSI plugins on unix sockets of this machine, by name. */
export class SocketCsiPlugins implements OpenCsiPlugins {
  readonly #plugins: ReadonlyMap<string, CsiPlugin>;

  /**
   * @param sockets path of each plugin's socket.
   * @param directory where volumes are staged and published, absolute. Plugins must see it under the same path.
   */
  constructor(sockets: ReadonlyMap<string, string>, directory: string, deps: { readonly network: RpcNetwork }) {
    this.#plugins = new Map(
      [...sockets].map(([name, socket]) => {
        const channel = deps.network.dialSocket(socket);
        return [name, plugin(name, channel, join(directory, name))];
      }),
    );
  }

  get names(): readonly string[] {
    return [...this.#plugins.keys()];
  }

  find(name: string): CsiPlugin | undefined {
    return this.#plugins.get(name);
  }

  close(): void {
    for (const { channel } of this.#plugins.values()) channel.close();
  }
}

/**
 * Parses `NAME=unix:///path` texts to sockets by plugin name.
 * @throws SwarmError InvalidArgument naming the flag.
 */
export function parseCsiPlugins(texts: readonly string[]): ReadonlyMap<string, string> {
  const sockets = new Map<string, string>();
  for (const text of texts) {
    const [, name = '', path = ''] = /^([^=]*)=(?:unix:\/\/)?(\/.+)$/.exec(text) ?? [];
    if (!PLUGIN_NAME.test(name) || path === '') {
      throw new SwarmError(
        Code.INVALID_ARGUMENT,
        `--csi-plugin ${text}: write NAME=unix:///path/of/csi.sock, the name as volumes give it as their driver`,
      );
    }
    if (sockets.has(name)) throw new SwarmError(Code.INVALID_ARGUMENT, `--csi-plugin ${name}: given twice`);
    sockets.set(name, path);
  }
  return sockets;
}

function plugin(name: string, channel: RpcChannel, directory: string): CsiPlugin {
  return {
    name,
    channel,
    makePaths: (volumeId) => makePaths(directory, volumeId),
    // Not recursive, because files that a plugin left behind may be data.
    removePaths: async (volumeId) => rmdir(csiPathsOf(directory, volumeId).staged).catch(() => undefined),
  };
}

/**
 * Creates the staging directory, and the parent of the published path. The plugin itself creates the published path.
 */
async function makePaths(directory: string, volumeId: string): Promise<CsiPaths> {
  const { staged, published } = csiPathsOf(directory, volumeId);
  await makeDirectories(staged, 0o755);
  await makeDirectories(dirname(published), 0o755);
  return { staged, published };
}

/**
 * The staging and publishing paths of a volume below a directory. Throws InvalidArgument when the id is not a valid
 * directory name.
 */
export function csiPathsOf(directory: string, volumeId: string): CsiPaths {
  if (!VOLUME_ID.test(volumeId)) {
    throw new SwarmError(Code.INVALID_ARGUMENT, `volume id ${JSON.stringify(volumeId)} cannot name a directory`);
  }
  return { staged: join(directory, 'staged', volumeId), published: join(directory, 'published', volumeId) };
}
