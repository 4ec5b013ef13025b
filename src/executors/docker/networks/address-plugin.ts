import { createHash } from 'node:crypto';
import type { Server } from 'node:http';

import { PLUGIN_DIRECTORY, servePlugin, type PluginAnswers } from '../../../platform/engine/plugin-server.js';

const ADDRESS_SPACE = 'swarmkit-ts';

/** A request of an engine. Only some of the fields are set in each. */
interface PluginRequest {
  readonly Pool?: string;
  readonly PoolID?: string;
  readonly Address?: string;
}

/** Answers by path. The managers have assigned every address, so nothing has to be remembered. */
const ANSWERS: PluginAnswers<PluginRequest> = {
  '/Plugin.Activate': () => ({ Implements: ['IpamDriver'] }),
  '/IpamDriver.GetCapabilities': () => ({ RequiresMACAddress: false, RequiresRequestReplay: false }),
  '/IpamDriver.GetDefaultAddressSpaces': () => ({
    LocalDefaultAddressSpace: ADDRESS_SPACE,
    GlobalDefaultAddressSpace: ADDRESS_SPACE,
  }),
  '/IpamDriver.RequestPool': ({ Pool = '' }) => ({ PoolID: Pool, Pool, Data: {} }),
  '/IpamDriver.ReleasePool': () => ({}),
  '/IpamDriver.RequestAddress': ({ PoolID = '', Address = '' }) => {
    if (Address === '') throw new Error('only addresses that the managers have assigned can be used');
    return { Address: `${Address}/${PoolID.split('/')[1]}`, Data: {} };
  },
  '/IpamDriver.ReleaseAddress': () => ({}),
};

/**
 * The address plugin of macvlan copies whose subnet another network of the engine has too. Releases up to 0.5.0 made
 * them, and the engine needs the plugin until they are removed.
 */
export class AddressPlugin {
  /** The engine's name for the plugin. It stays the same as long as the state directory. */
  readonly name: string;
  #server: Promise<Server> | undefined;

  constructor(
    stateDir: string,
    private readonly directory = PLUGIN_DIRECTORY,
  ) {
    this.name = `swarmkit-ts-${createHash('sha256').update(stateDir).digest('hex').slice(0, 12)}`;
  }

  /** Starts to answer the engine's requests. Does nothing if it has started already. */
  async open(): Promise<void> {
    this.#server ??= servePlugin(this.name, ANSWERS, this.directory);
    try {
      await this.#server;
    } catch (error) {
      this.#server = undefined;
      throw error;
    }
  }

  async close(): Promise<void> {
    const server = await this.#server?.catch(() => undefined);
    this.#server = undefined;
    server?.close();
    server?.closeAllConnections();
  }
}
