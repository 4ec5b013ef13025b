import { hash } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { basename, dirname } from 'node:path';

import type { Stamp, StampedVolume, VolumeStamps } from '../../../agent/exec/index.js';
import type { CopyCause } from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import { PLACEHOLDER } from '../../../features/folders/model/folder-names.js';
import { unlessMissing } from '../../../platform/project-folders/open-folder.js';
import { NodeDisk } from '../../../platform/storage/disk.js';
import { DIRECTORY_LABEL } from '../../../specs/labels.js';
import type { Engine } from '../engine/engine.js';
import { walkFiles } from './volume-files.js';

const FILE = 'swarmkit-stamp.json';

const NO_STAMP: Stamp = { id: '', movedTo: '' };

type InspectedVolume = Readonly<
  Record<'Driver' | 'Mountpoint', string> & Record<'Labels' | 'Options', Readonly<Record<string, string>> | null>
>;

interface StampFile {
  readonly stamp: Stamp;
  /** The birth time of the bound directory to which the id belongs. Without it, that one is older than the file. */
  readonly directoryBornMs?: number | undefined;
}

interface FoundVolume extends StampedVolume {
  /** That of the stamp, if this process can reach it. */
  readonly path?: string;
  /** The bound directory as it is now, if this process can reach it. */
  readonly bound?: { readonly path: string; readonly bornMs: number } | undefined;
}

/**
 * Keeps a stamp as a file beside the `_data` directory of a volume, where the engine removes it with the volume and no
 * container sees it. The engine's API offers nothing better: labels cannot be added later, and `CreatedAt` changes when
 * the engine is upgraded or its directory is copied to another disk.
 *
 * A bound volume outlives its directory. While one without data has that place, as a new clone's does, the stamp has
 * another id, so the volume counts as recreated.
 */
export class EngineStamps implements Omit<VolumeStamps, 'usersOf'> {
  readonly #disk = new NodeDisk();

  constructor(private readonly engine: Engine) {}

  async read(name: string, signal: AbortSignal): Promise<StampedVolume> {
    return this.#withStamp(await this.#find(name, signal), signal);
  }

  async #withStamp({ path, bound, ...found }: FoundVolume, signal: AbortSignal): Promise<StampedVolume> {
    const file = await this.#readFile(path);
    if (file === undefined) return found;
    const { stamp, directoryBornMs } = file;
    const isCurrent = stamp.id !== '' && stamp.movedTo === '';
    if (!isCurrent || path === undefined || bound === undefined) return { ...found, stamp };
    const isOtherDirectory =
      directoryBornMs === undefined ? bound.bornMs > (await stat(path)).mtimeMs : bound.bornMs !== directoryBornMs;
    if (!isOtherDirectory || (await hasData(bound.path, signal))) return { ...found, stamp };
    return {
      ...found,
      isDirectoryReplaced: true,
      stamp: { ...stamp, id: hash('sha256', `${stamp.id} ${bound.bornMs}`) },
    };
  }

  /** For a task that may start: the directory that the volume has now is its own from now on, with the present id. */
  async adoptDirectory(name: string, signal: AbortSignal): Promise<void> {
    const found = await this.#find(name, signal);
    const { path, bound } = found;
    if (path === undefined || bound === undefined) return;
    if ((await this.#readFile(path))?.directoryBornMs === bound.bornMs) return;
    const { stamp } = await this.#withStamp(found, signal);
    if (stamp?.id) await this.#writeFile(path, { stamp, directoryBornMs: bound.bornMs });
  }

  async write(name: string, stamp: Stamp, signal: AbortSignal): Promise<void> {
    const { path, bound } = await this.#find(name, signal);
    if (path === undefined) return;
    const old = await this.#readFile(path);
    const keptMs = old?.stamp.id === stamp.id ? old.directoryBornMs : undefined;
    await this.#writeFile(path, { stamp, directoryBornMs: keptMs ?? bound?.bornMs });
  }

  async #writeFile(path: string, { stamp, directoryBornMs }: StampFile): Promise<void> {
    const content = JSON.stringify({ ...stamp, directoryBornMs });
    await this.#disk.writeFileAtomic(path, Buffer.from(content), 0o600);
    // The engine does not sync a new volume, and one that a power cut takes back would count as removed.
    await this.#disk.syncDirectory(dirname(dirname(path)));
  }

  async #readFile(path: string | undefined): Promise<StampFile | undefined> {
    if (path === undefined) return undefined;
    try {
      return stampFileIn(await this.#disk.readFile(path));
    } catch (error) {
      if (isSwarmError(error, Code.NOT_FOUND)) return { stamp: NO_STAMP };
      if (isSwarmError(error, Code.PERMISSION_DENIED)) return undefined;
      throw error;
    }
  }

  async #find(name: string, signal: AbortSignal): Promise<FoundVolume> {
    const volume = await this.engine.find<InspectedVolume>(`/volumes/${encodeURIComponent(name)}`, signal);
    if (volume === undefined) return { exists: false };
    const { Driver, Mountpoint, Labels, Options } = volume;
    const isLocal = Driver === 'local' && basename(Mountpoint) === '_data';
    const parent = isLocal ? await this.engine.localPath(dirname(Mountpoint)) : undefined;
    const directory = Labels?.[DIRECTORY_LABEL] === undefined ? undefined : Options?.['device'];
    if (parent === undefined) return { exists: true, directory };
    const isDirectoryGone = directory !== undefined && (await this.engine.lacks(directory));
    const bound = directory === undefined ? undefined : await this.#boundAt(directory);
    return { exists: true, directory, ...(isDirectoryGone && { isDirectoryGone }), path: `${parent}/${FILE}`, bound };
  }

  /** Inode numbers are used again, so only the birth time tells a directory from an earlier one. */
  async #boundAt(directory: string): Promise<FoundVolume['bound']> {
    const path = await this.engine.localPath(directory);
    if (path === undefined) return undefined;
    const stats = await stat(path).catch(unlessMissing);
    return stats && { path, bornMs: stats.birthtimeMs };
  }
}

async function hasData(directory: string, signal: AbortSignal): Promise<boolean> {
  for await (const { path, stats } of walkFiles(directory, { isInUse: true }, signal)) {
    if (!stats.isDirectory() && stats.size > 0 && !PLACEHOLDER.test(path)) return true;
  }
  return false;
}

function stampFileIn(content: Uint8Array): StampFile {
  try {
    const fields = JSON.parse(Buffer.from(content).toString()) as Record<string, unknown>;
    const { id, movedTo, fingerprint, outdatedMs, directoryBornMs } = fields;
    const departure = departureIn(fields['departure']);
    if (typeof id !== 'string' || typeof movedTo !== 'string') return { stamp: NO_STAMP };
    const stamp = {
      id,
      movedTo,
      ...(typeof fingerprint === 'string' && { fingerprint }),
      ...(typeof outdatedMs === 'number' && { outdatedMs }),
      ...(departure && { departure }),
    };
    return { stamp, ...(typeof directoryBornMs === 'number' && { directoryBornMs }) };
  } catch {
    return { stamp: NO_STAMP };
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
