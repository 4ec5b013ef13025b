import { usedShare, type DiskSpace } from '../../../agent/exec/index.js';
import { containerd } from '../../../api/index.js';
import { errorText } from '../../../base/index.js';
import type { EngineInfo } from '../../../platform/docker-client/index.js';
import { measureDisk } from '../../../platform/system/machine-usage.js';
import { createRpcNetwork } from '../../../platform/rpc/network.js';
import { createClient } from '../../../rpc/index.js';
import type { Engine } from '../engine/engine.js';
import { usesContainerdStore } from '../engine/engine-traits.js';

/** The description of the node waits for containerd at most this long. */
const ANSWER_TIMEOUT_MS = 2_000;

/**
 * Where the containerd image store keeps images and the layers of containers. A containerd that runs as a service of its
 * own has them outside the engine's data directory, and only containerd itself can tell where.
 */
export class ImageDisk {
  /**
   * The store's directories, as paths of this process. Empty for the classic store, and until containerd has answered.
   */
  #directories: readonly string[] = [];
  /** The engine's answer for which the directories were found. */
  #followed: EngineInfo | undefined;
  #hasFailed = false;

  constructor(private readonly engine: Engine) {}

  /** Finds the directories. If containerd does not answer, the known ones stay. */
  async follow(info: EngineInfo, signal: AbortSignal): Promise<void> {
    if (info === this.#followed) return;
    const socket = this.engine.sharedFiles && usesContainerdStore(info) ? info.Containerd?.Address : undefined;
    try {
      const directories = socket === undefined ? [] : await this.#ask(socket, info.Driver ?? '', signal);
      const paths = await Promise.all(directories.map((directory) => this.engine.localPath(directory)));
      this.#directories = paths.filter((path) => path !== undefined);
      // containerd may create a directory later.
      if (!paths.includes(undefined)) this.#followed = info;
      this.#hasFailed = false;
    } catch (error) {
      signal.throwIfAborted();
      if (this.#hasFailed) return;
      this.#hasFailed = true;
      this.engine.log.warn(
        { socket, error: errorText(error) },
        'cannot ask containerd where it keeps images, so their disk may fill unnoticed',
      );
    }
  }

  /** The fullest disk of these directories. Undefined if there is none that this process can see. */
  async measure(): Promise<DiskSpace | undefined> {
    const disks = await Promise.all(this.#directories.map(measureDisk));
    return disks.toSorted((a, b) => usedShare(b) - usedShare(a))[0];
  }

  async #ask(socket: string, snapshotter: string, signal: AbortSignal): Promise<readonly string[]> {
    const channel = createRpcNetwork(this.engine).dialSocket((await this.engine.localPath(socket)) ?? socket);
    const filters = [
      'type=="io.containerd.content.v1"',
      `type=="io.containerd.snapshotter.v1",id==${JSON.stringify(snapshotter)}`,
    ];
    try {
      const client = createClient(containerd.Introspection, channel);
      const { plugins } = await client.plugins({ filters }, { signal, timeoutMs: ANSWER_TIMEOUT_MS });
      return plugins.flatMap(({ exports }) => exports['root'] ?? []);
    } finally {
      channel.close();
    }
  }
}
