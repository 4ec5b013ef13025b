import type { CompareProjectRequest, ServiceSpec } from '../../../../api/index.js';

/** A JSON object of the Engine API. The types below list only the keys that the comparison treats specially. */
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

/** The options with which a container is created, in the form of the Engine API. */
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

/** A container's attachment to one network. */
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

/** The input of a comparison: a container of a Compose project, and the task that would replace it in a takeover. */
export interface Comparison {
  /** The Compose container, as the engine describes it. */
  readonly running: InspectedContainer;
  /** The networks of that container, by the engine's names for them. */
  readonly networks: Readonly<Record<string, Settings>>;
  /**
   * The container that the same engine would create for the task from the same image, without networks, secrets and
   * configs.
   */
  readonly task: ContainerSettings;
  /** The spec of the service that replaces the container. */
  readonly spec: ServiceSpec;
  /** The specs of the whole stack: its services by the id of the container that each replaces, and its networks. */
  readonly stack: Pick<CompareProjectRequest, 'replacements' | 'networks'>;
}
