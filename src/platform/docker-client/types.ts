/** The used fields of `GET /info`. */
export interface EngineInfo {
  readonly FirewallBackend?: { readonly Driver?: string };
  readonly Name: string;
  readonly Architecture: string;
  readonly OSType: string;
  readonly NCPU: number;
  readonly MemTotal: number;
  readonly ServerVersion: string;
  readonly DockerRootDir?: string;
  /** The storage driver, or containerd's snapshotter. */
  readonly Driver?: string;
  readonly DriverStatus?: readonly (readonly string[])[] | null;
  /** From Engine 27 on. */
  readonly Containerd?: { readonly Address?: string };
  /** Such as `name=userns` and `name=seccomp,profile=builtin`. */
  readonly SecurityOptions?: readonly string[] | null;
  /** `inactive` for an engine outside any swarm. */
  readonly Swarm?: { readonly LocalNodeState?: string };
  readonly Labels: readonly string[] | null;
  readonly Plugins: {
    readonly Volume: readonly string[] | null;
    readonly Network: readonly string[] | null;
    readonly Authorization: readonly string[] | null;
    readonly Log: readonly string[] | null;
  };
  readonly GenericResources?: readonly EngineGenericResource[] | null;
}

/** A generic resource in the engine's format. */
export interface EngineGenericResource {
  readonly NamedResourceSpec?: { readonly Kind: string; readonly Value: string };
  readonly DiscreteResourceSpec?: { readonly Kind: string; readonly Value: number };
}

/** A managed plugin from `GET /plugins`. */
export interface EnginePlugin {
  readonly Id?: string;
  readonly Name: string;
  readonly Enabled: boolean;
  readonly Config?: {
    /** `docker.volumedriver/1.0`, or an object in older engines. */
    readonly Interface?: { readonly Types?: readonly (string | PluginType)[] | null; readonly Socket?: string };
    /** The plugin's directory whose mounts are also visible on the host. */
    readonly PropagatedMount?: string;
  };
}

export interface PluginType {
  readonly Prefix: string;
  readonly Capability: string;
}

/** The used fields of `GET /containers/{name}/json`. */
export interface ContainerInspect {
  /** The id of its image. */
  readonly Image?: string;
  readonly Id: string;
  /** With a leading slash. */
  readonly Name?: string;
  readonly Created?: string;
  readonly RestartCount?: number;
  readonly State: {
    readonly Status: 'created' | 'running' | 'paused' | 'restarting' | 'removing' | 'exited' | 'dead';
    readonly StartedAt?: string;
    readonly FinishedAt?: string;
    readonly Pid: number;
    readonly ExitCode: number;
    readonly Error?: string;
    readonly OOMKilled?: boolean;
    readonly Health?: {
      readonly Status: 'none' | 'starting' | 'healthy' | 'unhealthy';
      readonly FailingStreak?: number;
      /** The last probes, oldest first. The code is -1 for one that could not start, or took too long. */
      readonly Log?: readonly { readonly ExitCode: number; readonly Output: string; readonly End?: string }[] | null;
    };
  };
  readonly Config: {
    readonly Hostname?: string;
    readonly Tty: boolean;
    readonly OpenStdin?: boolean;
    readonly StopSignal?: string;
    readonly Labels: Readonly<Record<string, string>> | null;
    readonly Healthcheck?: HealthSettings;
  };
  readonly HostConfig?: {
    readonly Dns?: readonly string[] | null;
    readonly LogConfig?: { readonly Type?: string };
    readonly NetworkMode?: string;
    readonly PortBindings?: PortMap | null;
    readonly RestartPolicy?: { readonly Name?: string };
    readonly Runtime?: string;
  };
  readonly Mounts?: readonly { readonly Source?: string; readonly Destination?: string }[] | null;
  readonly NetworkSettings?: {
    readonly SandboxKey?: string;
    readonly Ports?: PortMap | null;
    /** By name. */
    readonly Networks?: Readonly<Record<string, EngineEndpoint>> | null;
  };
}

/** A container's endpoint in a network. Its values are empty while the container does not run. */
export interface EngineEndpoint {
  readonly EndpointID?: string;
  /** The configured addresses. */
  readonly IPAMConfig?: { readonly IPv4Address?: string; readonly IPv6Address?: string } | null;
  readonly IPAddress?: string;
  readonly GlobalIPv6Address?: string;
  readonly MacAddress?: string;
  readonly Aliases?: readonly string[] | null;
  readonly DNSNames?: readonly string[] | null;
  readonly DriverOpts?: Readonly<Record<string, string>> | null;
}

/** Host ports by `port/protocol`. */
export type PortMap = Readonly<Record<string, readonly PortBinding[] | null>>;

/** The host side of a container's port. */
export interface PortBinding {
  readonly HostIp?: string;
  readonly HostPort: string;
}

/** An event of `GET /events`. */
export interface EngineEvent {
  readonly Type: string;
  readonly Action: string;
  readonly Actor: { readonly ID: string; readonly Attributes: Readonly<Record<string, string>> };
}

/** A health check. Times are in nanoseconds, and 0 stands for the image's value or the default. */
export interface HealthSettings {
  readonly Test?: readonly string[] | null;
  readonly Interval?: number;
  readonly Timeout?: number;
  readonly StartPeriod?: number;
  readonly StartInterval?: number;
  readonly Retries?: number;
}
