import { dirname, posix } from 'node:path';

import { errorText, refusal } from '../../../base/index.js';
import { Additions } from '../../../platform/project-folders/additions.js';
import { OpenFolder } from '../../../platform/project-folders/open-folder.js';
import type { Engine } from '../engine/engine.js';

interface EngineVolume {
  readonly Mountpoint: string;
  readonly Options: Readonly<Record<string, string>> | null;
}

/** The folder of a project that a volume is bound to. */
interface BoundFolder {
  readonly root: OpenFolder;
  /** Its path on the node. */
  readonly path: string;
  /** The volume's own directory, which no container sees. */
  readonly beside: string;
}

export async function trackFolder(engine: Engine, volume: string, signal: AbortSignal): Promise<void> {
  await inFolder(engine, volume, ({ root, beside }) => Additions.begin(root, beside), signal);
}

export async function restoreFolder(engine: Engine, volume: string, signal: AbortSignal): Promise<string[]> {
  const restore = async ({ root, path, beside }: BoundFolder): Promise<string[]> => {
    const additions = await Additions.of(root, beside);
    const written = (await additions?.undo(engine.clock.nowMs())) ?? [];
    return written.map((inner) => posix.join(path, inner));
  };
  return (await inFolder(engine, volume, restore, signal)) ?? [];
}

export async function untrackFolder(engine: Engine, volume: string, signal: AbortSignal): Promise<void> {
  await inFolder(engine, volume, async ({ root, beside }) => (await Additions.of(root, beside))?.end(), signal);
}

/** Runs work in a volume's folder. Returns undefined if swarmd cannot reach it; no deployment writes to it then. */
async function inFolder<T>(
  engine: Engine,
  name: string,
  work: (folder: BoundFolder) => Promise<T>,
  signal: AbortSignal,
): Promise<T | undefined> {
  const volume = await engine.find<EngineVolume>(`/volumes/${encodeURIComponent(name)}`, signal);
  const path = volume?.Options?.['device'];
  if (volume === undefined || path === undefined || process.getuid?.() !== 0) return undefined;
  const directory = await engine.localPath(path);
  const beside = await engine.localPath(dirname(volume.Mountpoint));
  if (directory === undefined || beside === undefined) return undefined;
  try {
    await using root = await OpenFolder.at(directory);
    return await engine.folderTurns.run(() => work({ root, path, beside }));
  } catch (error) {
    throw refusal(`${path}: ${errorText(error)}`);
  }
}
