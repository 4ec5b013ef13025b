import { NEVER, newId, type Random } from '../../base/index.js';
import { PRUNE_LABEL } from '../../features/disks/model/index.js';
import { ApiError } from '../http/index.js';
import type { MachineCall, MachineEngine } from '../routes/index.js';
import type { VolumesAndImages } from './spared.js';

const NAME_PREFIX = 'swarmkit-prune-';

interface Holder {
  readonly Id: string;
  readonly Names: readonly string[] | null;
  readonly ImageID: string;
  readonly Labels: Readonly<Record<string, string>>;
}

/**
 * Containers that never start, and make volumes and images count as used. Each says in its label which image name it
 * holds, so that a later process can finish the release.
 */
export class Holders {
  constructor(
    private readonly machine: MachineEngine,
    private readonly random: Random,
  ) {}

  async hold({ volumes, images }: VolumesAndImages, signal: AbortSignal): Promise<void> {
    if (volumes.length > 0) await this.#create('', volumes);
    for (const image of images) {
      signal.throwIfAborted();
      await this.#create(image, []);
    }
  }

  /** Removes all holders, also those of an earlier process. */
  async release(signal: AbortSignal): Promise<void> {
    const query = new URLSearchParams({ all: '1', filters: JSON.stringify({ label: [PRUNE_LABEL] }) });
    const listed = await this.machine.json<readonly Holder[]>(
      { method: 'GET', path: '/containers/json', query },
      signal,
    );
    for (const { Id, Names, ImageID, Labels } of listed) {
      const name = Names?.[0]?.slice(1) ?? '';
      const image = Labels[PRUNE_LABEL] ?? '';
      if (!name.startsWith(NAME_PREFIX)) continue;
      if (image !== '') await this.#restoreName(image, ImageID, signal);
      await this.#call({ method: 'DELETE', path: `/containers/${Id}`, query: new URLSearchParams({ v: '1' }) }, signal);
      if (image === '') await this.#removeVolumesMadeBy(name, signal);
    }
  }

  /** Runs to its end, because the engine would finish an aborted request after the release. */
  async #create(image: string, volumes: readonly string[]): Promise<void> {
    const name = NAME_PREFIX + newId(this.random);
    const VolumeOptions = { NoCopy: true, Labels: { [PRUNE_LABEL]: name } };
    const Mounts = volumes.map((Source, at) => ({ Type: 'volume', Source, Target: `/${at}`, VolumeOptions }));
    const body = {
      Image: image,
      Cmd: ['none'],
      Labels: { [PRUNE_LABEL]: image },
      HostConfig: { NetworkMode: 'none', Mounts },
    };
    await this.machine.json(
      { method: 'POST', path: '/containers/create', query: new URLSearchParams({ name }), body },
      NEVER,
    );
  }

  /** The classic image store prunes all names of a used image but one. */
  async #restoreName(name: string, id: string, signal: AbortSignal): Promise<void> {
    const path = `/images/${encodeURIComponent(name)}/json`;
    if ((await this.#call({ method: 'GET', path }, signal)) !== undefined) return;
    const at = name.lastIndexOf(':');
    const query = new URLSearchParams({ repo: name.slice(0, at), tag: name.slice(at + 1) });
    await this.#call({ method: 'POST', path: `/images/${id}/tag`, query }, signal);
  }

  /** If a volume was removed just before it was held, the engine has made an empty one with the mount's label. */
  async #removeVolumesMadeBy(holder: string, signal: AbortSignal): Promise<void> {
    const filters = JSON.stringify({ label: [`${PRUNE_LABEL}=${holder}`], dangling: ['true'] });
    for (const name of await volumeNames(this.machine, filters, signal)) {
      await this.#call({ method: 'DELETE', path: `/volumes/${encodeURIComponent(name)}` }, signal);
    }
  }

  #call(call: MachineCall, signal: AbortSignal): Promise<unknown> {
    return this.machine.json(call, signal).catch(unlessGone);
  }
}

export async function volumeNames(machine: MachineEngine, filters: string, signal: AbortSignal): Promise<string[]> {
  const { Volumes } = await machine.json<{ readonly Volumes: readonly { readonly Name: string }[] | null }>(
    { method: 'GET', path: '/volumes', query: new URLSearchParams({ filters }) },
    signal,
  );
  return (Volumes ?? []).map(({ Name }) => Name);
}

function unlessGone(error: unknown): undefined {
  if (!(error instanceof ApiError && error.kind === 'not-found')) throw error;
  return undefined;
}
