import { Mount_Type, type Mount } from '../../../api/index.js';
import type { Engine } from '../engine/engine.js';

/**
 * Whether a mount has the volume of a plugin. The engine mounts volumes already when it creates a container, and the
 * plugin's disk may attach to one machine at a time. So such a container must not be created while an earlier task runs
 * on another node: that fails, or takes the disk away from it.
 */
export async function mountsPluginVolume(
  engine: Engine,
  mounts: readonly Mount[],
  signal: AbortSignal,
): Promise<boolean> {
  for (const { type, source, volumeOptions } of mounts) {
    if (type !== Mount_Type.VOLUME || source === '') continue;
    // The mount of an external volume names no driver.
    const path = `/volumes/${encodeURIComponent(source)}`;
    const driver = volumeOptions?.driverConfig?.name || (await engine.find<{ Driver?: string }>(path, signal))?.Driver;
    if (driver !== undefined && driver !== 'local') return true;
  }
  return false;
}
