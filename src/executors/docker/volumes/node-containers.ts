import { realpath } from 'node:fs/promises';

import type { ContainerSummary, NodeContainer, NodeContainers } from '../../../agent/exec/index.js';
import { ContainerSpecSchema, create, Mount_Type } from '../../../api/index.js';
import { OneAtATime, within } from '../../../base/index.js';
import { volumeStorage } from '../../../features/data/model/index.js';
import { containerPath, type Engine } from '../engine/engine.js';
import { EventCache } from '../engine/event-cache.js';
import { namesBelow, processesOf } from './mounted-files.js';

/** Timeout for resolving links in a path, as a network file system may hang. The path is then used as it is written. */
const RESOLVE_MS = 2_000;

type Labels = Readonly<Record<string, string>> | null;

interface Volume {
  readonly Driver: string;
  readonly Mountpoint: string;
  readonly Options: Readonly<Record<string, string>> | null;
}

interface MountPoint {
  readonly Name?: string;
  readonly Source: string;
  readonly Destination: string;
  readonly RW: boolean;
}

interface Command {
  readonly Entrypoint?: string[] | null;
  readonly Cmd?: string[] | null;
}

interface Listed {
  readonly Names: readonly string[];
  readonly Labels: Labels;
  readonly Mounts: readonly MountPoint[] | null;
}

interface Inspected extends Pick<Listed, 'Mounts'> {
  readonly Name: string;
  readonly Image: string;
  readonly State: { readonly Running: boolean };
  readonly Config: Command & { readonly Image: string; readonly Env: string[] | null; readonly Labels: Labels };
  readonly HostConfig: {
    readonly Mounts?: readonly { readonly Target: string; readonly VolumeOptions?: { readonly Subpath?: string } }[];
  };
}

export class EngineContainers implements NodeContainers {
  /**
   * One lookup at a time, so that a hung file system blocks only one thread of the pool, which the Raft log needs too.
   */
  readonly #lookups = new OneAtATime();

  readonly #writing: EventCache<readonly ContainerSummary[]>;

  constructor(private readonly engine: Engine) {
    this.#writing = new EventCache(engine.changeEvents, 'container');
  }

  async writing(signal: AbortSignal, { mayLag = false } = {}): Promise<readonly ContainerSummary[]> {
    if (mayLag) return this.#writing.get(() => this.writing(signal));
    const listed = await this.engine.call<Listed[]>({ method: 'GET', path: '/containers/json' }, signal);
    return listed.map(summaryOf).filter(({ sources }) => sources.length > 0);
  }

  async inspect(name: string, signal: AbortSignal): Promise<NodeContainer | undefined> {
    const found = await this.engine.find<Inspected>(`${containerPath(name)}/json`, signal);
    if (found === undefined) return undefined;
    const { Name, Image, State, Config, HostConfig, Mounts } = found;
    const image = await this.engine.find<{ readonly Config?: Command }>(`/images/${Image}/json`, signal);
    const own = (key: keyof Command): string[] =>
      Config[key]?.join() === image?.Config?.[key]?.join() ? [] : (Config[key] ?? []);
    const mounts = written(Mounts).map((mount) => ({
      type: mount.Name ? Mount_Type.VOLUME : Mount_Type.BIND,
      source: sourceOf(mount),
      target: mount.Destination,
      volumeOptions: {
        subpath: HostConfig.Mounts?.find(({ Target }) => Target === mount.Destination)?.VolumeOptions?.Subpath ?? '',
      },
    }));
    return {
      ...summaryOf({ Names: [Name], Labels: Config.Labels, Mounts }),
      isRunning: State.Running,
      spec: create(ContainerSpecSchema, {
        image: Config.Image,
        command: own('Entrypoint'),
        args: own('Cmd'),
        env: Config.Env ?? [],
        labels: { ...Config.Labels },
        mounts,
      }),
      commandLine: [...(Config.Entrypoint ?? []), ...(Config.Cmd ?? [])].join(' ').trim(),
      processes: State.Running ? await processesOf(this.engine, name, signal) : [],
    };
  }

  async pathOf(source: string, signal: AbortSignal): Promise<string> {
    if (source.startsWith('/')) return this.#withoutLinks(source, signal);
    const volume = await this.engine.find<Volume>(`/volumes/${encodeURIComponent(source)}`, signal);
    if (volume?.Driver !== 'local') return `${this.engine.dataDir}/volumes/${source}/_data`;
    const device = volumeStorage('local', volume.Options ?? {}) === 'bound' ? volume.Options?.['device'] : undefined;
    return this.#withoutLinks(device ?? volume.Mountpoint, signal);
  }

  async namesIn(path: string): Promise<readonly (readonly string[])[]> {
    const root = await this.engine.localPath(path);
    return root === undefined ? [] : namesBelow(root, '/');
  }

  async #withoutLinks(path: string, signal: AbortSignal): Promise<string> {
    if (!this.engine.sharedFiles) return path;
    const resolve = (limited: AbortSignal) => this.#lookups.run(() => realpath(path), limited);
    return within(this.engine.clock, RESOLVE_MS, signal, resolve).catch(() => path);
  }
}

/**
 * Legacy links give a container further names, such as `/web/db`. A task is recognised by its name too, because a
 * committed image passes on a task's labels.
 */
function summaryOf({ Names, Labels, Mounts }: Listed): ContainerSummary {
  const name = Names.find((one) => one.lastIndexOf('/') === 0)?.slice(1) ?? '';
  const isTask = Labels?.['com.docker.swarm.task.name'] === name;
  const service = isTask ? Labels['com.docker.swarm.service.name'] : undefined;
  return { name, service, sources: written(Mounts).map(sourceOf) };
}

function written(mounts: Listed['Mounts']): readonly MountPoint[] {
  return (mounts ?? []).filter((mount) => mount.RW && sourceOf(mount) !== '');
}

function sourceOf({ Name, Source }: MountPoint): string {
  return Name || Source;
}
