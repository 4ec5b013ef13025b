import { readdir } from 'node:fs/promises';

import type {
  CopiedChanges,
  ScratchMount,
  VolumeChanges,
  WatchedVolume,
  WatchRequest,
} from '../../../agent/exec/index.js';
import { refusal } from '../../../base/index.js';
import { CopyProcess } from '../../../platform/changed-files/copy-process.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import { containerPath, type Engine } from '../engine/engine.js';
import type { EngineVolume } from './local-volumes.js';
import { clearFiles } from './transfer-files.js';
import type { WriterPauses } from './writer-pauses.js';

interface MountingContainer {
  readonly Mounts: readonly { readonly Type: string; readonly Source: string; readonly Destination: string }[] | null;
}

interface Watch extends WatchRequest {
  readonly copier: CopyProcess;
}

export class EngineVolumeChanges implements VolumeChanges {
  readonly #watches = new WeakMap<WatchedVolume, Watch>();

  /** @param program the program that the copy process runs. */
  constructor(
    private readonly engine: Engine,
    private readonly pauses: WriterPauses,
    private readonly program: string,
  ) {}

  async watch(request: WatchRequest, signal: AbortSignal): Promise<WatchedVolume> {
    const source = await this.#sourceOf(request.volume, signal);
    const scratch = await this.#directoryOf(request.scratch, signal);
    if (source === undefined || scratch === undefined) throw refusal("swarmd cannot reach its engine's directory");
    const copier = new CopyProcess(this.program);
    try {
      const watched: WatchedVolume = {
        rootInode: await copier.call('start', { ...request, source, scratch }, signal),
        copy: (inner) => copier.call('update', undefined, inner),
        copyPaused: (neededMs, inner, others = []) => this.#copyPaused([watched, ...others], neededMs, inner),
        listUnchanged: (name, inner) => copier.call('listUnchanged', name, inner),
        [Symbol.dispose]: () => copier[Symbol.dispose](),
      };
      this.#watches.set(watched, { ...request, copier });
      return watched;
    } catch (error) {
      copier[Symbol.dispose]();
      throw error;
    }
  }

  async clear(scratch: ScratchMount, signal: AbortSignal): Promise<void> {
    const container = await this.engine.find<ContainerInspect>(`${containerPath(scratch.taskName)}/json`, signal);
    const directory = container?.State.Status === 'exited' ? await this.#directoryOf(scratch, signal) : undefined;
    if (directory !== undefined && (await readdir(directory)).length > 0) await clearFiles(directory);
  }

  async #copyPaused(volumes: readonly WatchedVolume[], neededMs: number, signal: AbortSignal): Promise<CopiedChanges> {
    const watches = volumes.flatMap((one) => this.#watches.get(one) ?? []);
    const copiers = watches.map(({ copier }) => copier);
    let durationMs = 0;
    const request = {
      volumes: watches.map(({ volume }) => volume),
      copiers,
      neededMs,
      limitMs: Math.min(...watches.map((one) => one.limitMs)),
      onResumed: (pausedMs: number) => void (durationMs = pausedMs),
    };
    const copied = await this.pauses.during(
      request,
      (pause, limited) => Promise.all(copiers.map((copier) => copier.call('update', pause, limited))),
      signal,
    );
    const total = (key: 'files' | 'bytes'): number => copied.reduce((sum, one) => sum + one[key], 0);
    return { files: total('files'), bytes: total('bytes'), durationMs };
  }

  async #sourceOf(name: string, signal: AbortSignal): Promise<string | undefined> {
    const volume = await this.engine.find<EngineVolume>(`/volumes/${encodeURIComponent(name)}`, signal);
    const { o = '', device } = volume?.Options ?? {};
    return volume && this.engine.localPath((/\br?bind\b/.test(o) && device) || volume.Mountpoint);
  }

  async #directoryOf({ taskName, target }: ScratchMount, signal: AbortSignal): Promise<string | undefined> {
    const container = await this.engine.find<MountingContainer>(`${containerPath(taskName)}/json`, signal);
    const mount = container?.Mounts?.find(({ Type, Destination }) => Type === 'volume' && Destination === target);
    return mount?.Source ? this.engine.localPath(mount.Source) : undefined;
  }
}
