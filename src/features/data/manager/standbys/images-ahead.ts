import { imageOfSpec } from '../../../../api/index.js';
import { errorText, isBug, isSwarmError } from '../../../../base/index.js';
import type { DataDeps } from '../deps.js';
import { bringImages } from '../move-images.js';
import { RemoteVolume } from '../remote-volume.js';
import type { UnitVolume } from './units.js';

/** Gives the node of a unit's standby its images. After the loss of the source, no other node may have them. */
export class ImagesAhead {
  /** Which image the node could not get, and why. Empty if it has all, and undefined before the first attempt. */
  lack: string | undefined;
  #sentKey = '';

  constructor(
    private readonly homeId: string,
    private readonly deps: DataDeps,
  ) {}

  /** @param isDue whether to look although the images and the node are the same. A prune may have removed one. */
  async send(nodeId: string, volumes: readonly UnitVolume[], isDue: boolean, signal: AbortSignal): Promise<void> {
    const images = volumes.flatMap(({ services }) => services.map(({ spec }) => imageOfSpec(spec?.task)));
    const key = [nodeId, ...images].join();
    if (key === this.#sentKey && !isDue) return;
    const pairs = volumes.map(({ name }) => ({
      from: new RemoteVolume(name, this.homeId, this.deps, signal),
      to: new RemoteVolume(name, nodeId, this.deps, signal),
    }));
    try {
      await bringImages(pairs, this.deps, signal);
      this.lack = '';
    } catch (error) {
      if (signal.aborted || !isSwarmError(error) || isBug(error)) throw error;
      this.lack = errorText(error);
    }
    this.#sentKey = key;
  }
}
