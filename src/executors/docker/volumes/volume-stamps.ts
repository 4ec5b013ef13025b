import { basename, dirname } from 'node:path';

import type { Stamp, StampedVolume, VolumeStamps } from '../../../agent/exec/index.js';
import type { CopyCause } from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import { NodeDisk } from '../../../platform/storage/disk.js';
import { DIRECTORY_LABEL } from '../../../specs/labels.js';
import type { Engine } from '../engine/engine.js';

const FILE = 'swarmkit-stamp.json';

const NO_STAMP: Stamp = { id: '', movedTo: '' };

type InspectedVolume = Readonly<
  Record<'Driver' | 'Mountpoint', string> & Record<'Labels' | 'Options', Readonly<Record<string, string>> | null>
>;

/**
 * Keeps a stamp as a file beside the `_data` directory of a volume, where the engine removes it with the volume and no
 * container sees it. The engine's API offers nothing better: labels cannot be added later, and `CreatedAt` changes when
 * the engine is upgraded or its directory is copied to another disk.
 */
export class EngineStamps implements VolumeStamps {
  readonly #disk = new NodeDisk();

  constructor(
    private readonly engine: Engine,
    readonly usersOf: VolumeStamps['usersOf'],
  ) {}

  async read(name: string, signal: AbortSignal): Promise<StampedVolume> {
    const { path, ...found } = await this.#find(name, signal);
    if (path === undefined) return found;
    try {
      return { ...found, stamp: stampIn(await this.#disk.readFile(path)) };
    } catch (error) {
      if (isSwarmError(error, Code.NOT_FOUND)) return { ...found, stamp: NO_STAMP };
      if (isSwarmError(error, Code.PERMISSION_DENIED)) return found;
      throw error;
    }
  }

  async write(name: string, stamp: Stamp, signal: AbortSignal): Promise<void> {
    const { path } = await this.#find(name, signal);
    if (path === undefined) return;
    await this.#disk.writeFileAtomic(path, Buffer.from(JSON.stringify(stamp)), 0o600);
    // The engine does not sync a new volume, and one that a power cut takes back would count as removed.
    await this.#disk.syncDirectory(dirname(dirname(path)));
  }

  /** Also returns the path of the stamp, if this process can reach it. */
  async #find(name: string, signal: AbortSignal): Promise<StampedVolume & { readonly path?: string }> {
    const volume = await this.engine.find<InspectedVolume>(`/volumes/${encodeURIComponent(name)}`, signal);
    if (volume === undefined) return { exists: false };
    const { Driver, Mountpoint, Labels, Options } = volume;
    const isLocal = Driver === 'local' && basename(Mountpoint) === '_data';
    const parent = isLocal ? await this.engine.localPath(dirname(Mountpoint)) : undefined;
    const directory = Labels?.[DIRECTORY_LABEL] === undefined ? undefined : Options?.['device'];
    if (parent === undefined) return { exists: true, directory };
    const isDirectoryGone = directory !== undefined && (await this.engine.lacks(directory));
    return { exists: true, directory, ...(isDirectoryGone && { isDirectoryGone }), path: `${parent}/${FILE}` };
  }
}

function stampIn(content: Uint8Array): Stamp {
  try {
    const fields = JSON.parse(Buffer.from(content).toString()) as Record<string, unknown>;
    const { id, movedTo, fingerprint, outdatedMs } = fields;
    const departure = departureIn(fields['departure']);
    if (typeof id !== 'string' || typeof movedTo !== 'string') return NO_STAMP;
    return {
      id,
      movedTo,
      ...(typeof fingerprint === 'string' && { fingerprint }),
      ...(typeof outdatedMs === 'number' && { outdatedMs }),
      ...(departure && { departure }),
    };
  } catch {
    return NO_STAMP;
  }
}

function departureIn(value: unknown): Stamp['departure'] {
  const { cause, atMs, backupMs, isDiscontinued, mayBeUnchanged } = (value ?? {}) as Record<string, unknown>;
  if (!isCause(cause)) return undefined;
  return {
    cause,
    isDiscontinued: isDiscontinued === true,
    ...(mayBeUnchanged === true && { mayBeUnchanged }),
    ...(typeof atMs === 'number' && { atMs }),
    ...(typeof backupMs === 'number' && { backupMs }),
  };
}

/** A later release may have written a number that this one does not know. It is passed on to the leader. */
function isCause(value: unknown): value is CopyCause {
  return Number.isInteger(value);
}
