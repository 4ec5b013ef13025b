import type { CompareProjectRequest, ServiceSpec } from '../../../../api/index.js';

/** An object of the Engine API. The types below list only the keys that need a rule of their own. */
export type Settings = Readonly<Record<string, unknown>>;

export type StringMap = Readonly<Record<string, string>>;

/** An entry of `HostConfig.Mounts`. */
export interface RequestedMount extends Settings {
  readonly Type: string;
  readonly Source?: string;
  readonly Target: string;
  readonly ReadOnly?: boolean;
  readonly BindOptions?: Settings;
  readonly VolumeOptions?: Settings;
  readonly TmpfsOptions?: Settings & { readonly SizeBytes?: number };
}

export interface ContainerSettings {
  readonly Config: Settings & {
    readonly Hostname?: string | undefined;
    readonly Labels?: StringMap | null;
    readonly Volumes?: Settings | null;
  };
  readonly HostConfig: Settings & {
    readonly NetworkMode?: string;
    readonly Links?: readonly string[] | null;
    readonly Mounts?: readonly RequestedMount[] | null;
    readonly Tmpfs?: StringMap | null;
    readonly RestartPolicy?: { readonly Name?: string; readonly MaximumRetryCount?: number };
    readonly LogConfig?: { readonly Type?: string; readonly Config?: StringMap | null };
  };
}

/** A container's place in one network. */
export interface Endpoint extends Settings {
  readonly Aliases?: readonly string[] | null;
  readonly Links?: readonly string[] | null;
  readonly DriverOpts?: StringMap | null;
  readonly IPAMConfig?: (Settings & { readonly IPv4Address?: string }) | null;
}

/** The answer to `GET /containers/ID/json`. */
export interface InspectedContainer extends ContainerSettings {
  readonly Id: string;
  readonly Image: string;
  readonly Config: ContainerSettings['Config'] & { readonly Image: string };
  readonly Mounts?: readonly {
    readonly Type: string;
    readonly Name?: string;
    readonly Source?: string;
    readonly Destination: string;
    /** The options of an entry of `HostConfig.Binds`, such as `ro,rslave`. */
    readonly Mode?: string;
    readonly RW: boolean;
  }[];
  readonly NetworkSettings?: { readonly Networks?: Readonly<Record<string, Endpoint>> | null };
}

/** A container of Compose, and what replaces it. */
export interface Comparison {
  readonly running: InspectedContainer;
  /** The networks of that container, by the engine's names for them. */
  readonly networks: Readonly<Record<string, Settings>>;
  /** The container that the same engine would make for a task from the same image, without its networks and files. */
  readonly task: ContainerSettings;
  readonly spec: ServiceSpec;
  readonly stack: Pick<CompareProjectRequest, 'replacements' | 'networks'>;
}
