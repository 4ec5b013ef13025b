import { posix } from 'node:path';
// Converts the entries of the Engine API's lists.
import {
  ComposeContainerSchema,
  create,
  EngineVolumeSchema,
  LocalNetworkSchema,
  type ComposeContainer,
  type EngineVolume,
  type LocalNetwork,
} from '../../../api/index.js';

type Named<T> = Readonly<Record<string, T>> | null;

interface Labelled {
  readonly Labels?: Named<string>;
}

export interface ContainerEntry extends Labelled {
  readonly Id?: string;
  readonly Names?: readonly string[] | null;
  readonly State?: string;
  readonly Ports?: readonly { readonly IP?: string; readonly PublicPort?: number; readonly Type: string }[] | null;
  readonly Mounts?:
    | readonly (Partial<Record<'Name' | 'Type' | 'Source' | 'Destination', string>> & { readonly RW?: boolean })[]
    | null;
  readonly NetworkSettings?: { readonly Networks?: Named<unknown> } | null;
}

export interface VolumeEntry extends Labelled {
  readonly Name: string;
  readonly Driver: string;
  readonly Options?: Named<string>;
}

export interface NetworkEntry extends Labelled {
  readonly Name: string;
  readonly Driver?: string;
  /** The engine fills it in for a single network, but not in a list. */
  readonly Containers?: Named<{ readonly Name: string }>;
}

/**
 * The entry as a container of Compose, if it is one. The label `oneoff` decides, because images that Compose has built
 * pass the project and service labels on to any container.
 */
export function composeContainerOf(entry: ContainerEntry): ComposeContainer | undefined {
  const project = composeLabel(entry, 'project');
  const oneOff = composeLabel(entry, 'oneoff');
  if (project === '' || oneOff === '' || isTaskContainer(entry)) return undefined;
  const directory = composeLabel(entry, 'project.working_dir');
  const files = composeLabel(entry, 'project.config_files').split(',');
  return create(ComposeContainerSchema, {
    id: entry.Id ?? '',
    name: containerNameOf(entry),
    project,
    service: composeLabel(entry, 'service'),
    directory,
    // Compose 1 records relative paths, and a dash stands for standard input.
    composeFiles: files.filter((file) => file !== '' && file !== '-').map((file) => posix.resolve(directory, file)),
    isRunning: isContainerRunning(entry),
    isOneOff: oneOff === 'True',
    mounts: (entry.Mounts ?? []).map(({ Type = '', Name = '', Source = '', Destination = '', RW }) => ({
      type: Type,
      source: Type === 'volume' ? Name : Source,
      target: Destination,
      readOnly: RW === false,
    })),
    networks: networkNamesOf(entry),
  });
}

export function engineVolumeOf(entry: VolumeEntry): EngineVolume {
  return create(EngineVolumeSchema, {
    name: entry.Name,
    driver: entry.Driver,
    device: entry.Options?.['device'] ?? '',
    project: composeLabel(entry, 'project'),
    key: composeLabel(entry, 'volume'),
  });
}

export function localNetworkOf(entry: NetworkEntry): LocalNetwork {
  return create(LocalNetworkSchema, {
    name: entry.Name,
    driver: entry.Driver ?? '',
    project: composeLabel(entry, 'project'),
    containers: Object.values(entry.Containers ?? {}).map(({ Name }) => Name),
  });
}

/** A link gives a container a further name, such as `/web/db`. */
export function containerNameOf({ Names, Id = '' }: ContainerEntry): string {
  return Names?.find((name) => name.lastIndexOf('/') === 0)?.slice(1) ?? Id;
}

export function networkNamesOf({ NetworkSettings }: ContainerEntry): string[] {
  return Object.keys(NetworkSettings?.Networks ?? {});
}

export function isContainerRunning({ State = '' }: ContainerEntry): boolean {
  return ['running', 'paused', 'restarting'].includes(State);
}

export function isTaskContainer({ Labels }: ContainerEntry): boolean {
  return Labels?.['com.docker.swarm.task.id'] !== undefined;
}

function composeLabel({ Labels }: Labelled, name: string): string {
  return Labels?.[`com.docker.compose.${name}`] ?? '';
}
