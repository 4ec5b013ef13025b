/** Label with the id that a container keeps when it is rescheduled: 64 hexadecimal digits. */
export const SWARM_ID_LABEL = 'com.docker.swarm.id';

/** Host ports by `port/protocol`, as an engine prints them. */
export type PortBindings = Readonly<
  Record<string, readonly { readonly HostIp?: string; readonly HostPort: string }[] | null>
>;

/**
 * A container in `GET /containers/json` of its engine. Only the fields in use are declared; the others are kept, too.
 */
export interface ContainerSummary {
  readonly Id: string;
  readonly Names: readonly string[] | null;
  readonly Image: string;
  readonly ImageID: string;
  readonly Command: string;
  /** Unix time in seconds. */
  readonly Created: number;
  readonly Ports: readonly {
    readonly IP?: string;
    readonly PrivatePort: number;
    readonly PublicPort?: number;
    readonly Type: string;
  }[];
  readonly Labels: Readonly<Record<string, string>> | null;
  readonly State: string;
  readonly Status: string;
  readonly [field: string]: unknown;
}

/** The fields of `GET /containers/{id}/json` that the manager needs for placement, lists and rescheduling. */
export interface ContainerDetails {
  /** RFC 3339, to the nanosecond. */
  readonly Created?: string;
  readonly State: {
    readonly Status: string;
    readonly Running: boolean;
    readonly Paused: boolean;
    readonly Restarting: boolean;
    readonly Dead: boolean;
    readonly ExitCode: number;
    readonly StartedAt: string;
    readonly FinishedAt: string;
    readonly Health?: { readonly Status: string };
  };
  readonly Config: ContainerConfig;
  readonly HostConfig: HostConfig;
  readonly NetworkSettings: {
    readonly Ports?: PortBindings | null;
    readonly Networks?: Readonly<Record<string, Readonly<Record<string, unknown>>>> | null;
  };
}

/** `Config` of a container. `Config` and `HostConfig` keep unknown fields, too. */
export interface ContainerConfig {
  readonly Image: string;
  readonly Env?: readonly string[] | null;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly ExposedPorts?: Readonly<Record<string, unknown>> | null;
  readonly [field: string]: unknown;
}

export interface HostConfig {
  readonly Memory?: number;
  readonly CpuShares?: number;
  readonly NetworkMode?: string;
  readonly PortBindings?: PortBindings | null;
  readonly Links?: readonly string[] | null;
  readonly VolumesFrom?: readonly string[] | null;
  readonly [field: string]: unknown;
}

/** A container as its engine last reported it. */
export interface ContainerRecord {
  readonly id: string;
  /** With a leading slash: the container's own name first, then the names that links give it. */
  readonly names: readonly string[];
  /** The value of {@link SWARM_ID_LABEL}; empty if there is none or if it was inherited from a committed image. */
  readonly swarmId: string;
  readonly summary: ContainerSummary;
  readonly details: ContainerDetails;
}

/** An entry of a container's `Mounts`. Only volumes have a name, and the oldest engines give no type. */
export type MountRecord = Readonly<
  Partial<Record<'Type' | 'Name' | 'Driver' | 'Source' | 'Destination', string> & { RW: boolean }>
>;

/** The container's mounts, as its engine lists them. */
export function mountsOf({ summary }: ContainerRecord): readonly MountRecord[] {
  return (summary['Mounts'] ?? []) as readonly MountRecord[];
}

/** An image in `GET /images/json`; other fields are kept. */
export interface ImageRecord {
  readonly Id: string;
  readonly RepoTags: readonly string[] | null;
  readonly RepoDigests: readonly string[] | null;
  readonly ParentId: string;
  readonly Created: number;
  readonly Size: number;
  readonly Labels: Readonly<Record<string, string>> | null;
  readonly [field: string]: unknown;
}

/** A network in `GET /networks/{id}`; other fields are kept. */
export interface NetworkRecord {
  readonly Id: string;
  readonly Name: string;
  readonly Driver: string;
  /** `local`, `global` or `swarm`. */
  readonly Scope: string;
  readonly Labels: Readonly<Record<string, string>> | null;
  readonly Containers: Readonly<Record<string, Readonly<Record<string, unknown>>>> | null;
  readonly [field: string]: unknown;
}

/** A volume in `GET /volumes`; other fields are kept. */
export interface VolumeRecord {
  readonly Name: string;
  readonly Driver: string;
  readonly Labels: Readonly<Record<string, string>> | null;
  readonly [field: string]: unknown;
}

/** A field of a JSON document as a text; empty if it is anything else. */
export function textOf(value: unknown): string {
  return typeof value === 'string' ? value : '';
}

/** The name of a container without its leading slash. Engines treat `/web` as `web`, so the cluster must too. */
export function withoutSlash(name: string): string {
  return name.replace(/^\//, '');
}
