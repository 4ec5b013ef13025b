import { cached } from '../../../base/index.js';

/** A mapping from names to values, as `services` or `labels` in a Compose file. */
export type Named<T> = Readonly<Record<string, T>>;

/**
 * A Compose project, as `docker compose config --format json` prints it. The types in this file omit the keys that the
 * translation only copies.
 */
export interface Project {
  readonly name: string;
  readonly services: Named<ProjectService>;
  readonly networks?: Named<Network>;
  readonly volumes?: Named<Declared>;
  readonly secrets?: Named<Payload>;
  readonly configs?: Named<Payload>;
}

/** A number. Compose prints some numbers as strings, and which ones depends on its version. */
export type Amount = string | number;

/** An entry under `services`. */
export interface ProjectService {
  readonly image?: string;
  readonly build?: {
    readonly context?: string;
    readonly dockerfile?: string;
    readonly dockerfile_inline?: string;
    readonly args?: Named<string | null>;
    readonly target?: string;
    readonly pull?: boolean;
    readonly tags?: readonly string[];
    readonly platforms?: readonly string[];
    readonly additional_contexts?: Named<string>;
    /** Not a key of Compose. `withPushed` sets it if the user has asked for a push. */
    readonly isPushed?: true;
  };
  readonly pull_policy?: string;
  readonly platform?: string;
  readonly command?: readonly string[] | null;
  readonly entrypoint?: readonly string[] | null;
  readonly environment?: Named<string | null>;
  /**
   * Not a key of Compose. It repeats `environment`, but each `{` that comes from a stored variable is replaced by
   * another character. Comparing the two shows which braces are templates from the Compose file.
   */
  readonly 'x-#stored'?: Named<string | null>;
  readonly env_file?: readonly (string | { readonly path: string })[];
  readonly labels?: Named<string>;
  readonly healthcheck?: { readonly disable?: boolean; readonly test?: readonly string[] };
  readonly depends_on?: Named<{ readonly condition: string; readonly required?: boolean; readonly restart?: boolean }>;
  readonly container_name?: string;
  readonly hostname?: string;
  readonly links?: readonly string[];
  readonly network_mode?: string;
  readonly networks?: Named<Attachment | null>;
  readonly extra_hosts?: readonly string[] | Named<string>;
  readonly ports?: readonly Port[];
  readonly expose?: readonly Amount[];
  readonly dns?: readonly string[];
  readonly volumes?: readonly Mount[];
  readonly tmpfs?: readonly string[];
  readonly shm_size?: Amount;
  readonly secrets?: readonly PayloadUse[];
  readonly configs?: readonly PayloadUse[];
  readonly devices?: readonly (string | Named<string>)[];
  readonly gpus?: readonly DeviceRequest[];
  readonly cap_add?: readonly string[];
  readonly cap_drop?: readonly string[];
  readonly privileged?: boolean;
  readonly pid?: string | null;
  readonly post_start?: readonly { readonly command?: readonly string[] | null }[];
  readonly ulimits?: Named<number | object>;
  readonly logging?: Logging;
  readonly restart?: string;
  readonly scale?: number;
  readonly cpus?: Amount;
  readonly mem_limit?: Amount;
  readonly mem_reservation?: Amount;
  readonly pids_limit?: number;
  readonly oom_score_adj?: number;
  readonly credential_spec?: object;
  readonly security_opt?: readonly string[];
  readonly deploy?: Deploy;
  /** Not a key of Compose. `withStartFirst` sets it, so that a later change of the order replaces no task. */
  readonly needsBalancer?: true;
}

interface Attachment {
  readonly aliases?: readonly string[];
  readonly ipv4_address?: string;
  readonly ipv6_address?: string;
}

interface Deploy {
  readonly mode?: string;
  readonly replicas?: number;
  readonly endpoint_mode?: string;
  readonly labels?: Named<string>;
  readonly restart_policy?: RestartPolicy;
  readonly update_config?: UpdateConfig;
  readonly rollback_config?: UpdateConfig;
  readonly resources?: { readonly limits?: Resources; readonly reservations?: Resources };
  readonly placement?: {
    readonly constraints?: readonly string[];
    readonly preferences?: readonly object[];
    readonly max_replicas_per_node?: number;
  };
}

/** The value of `deploy.restart_policy`. */
export interface RestartPolicy {
  readonly condition?: string;
  readonly delay?: string;
  readonly max_attempts?: number | undefined;
  readonly window?: string;
}

/** The value of `deploy.update_config` or `deploy.rollback_config`. */
export interface UpdateConfig {
  readonly parallelism?: number;
  readonly delay?: string;
  readonly failure_action?: string;
  readonly monitor?: string;
  readonly max_failure_ratio?: number;
  readonly order?: string;
}

export interface Logging {
  readonly driver?: string;
  readonly options?: Named<Amount | null>;
}

interface Resources {
  readonly cpus?: Amount;
  readonly memory?: Amount;
  readonly pids?: number;
  readonly devices?: readonly DeviceRequest[];
  readonly generic_resources?: readonly object[];
}

interface DeviceRequest {
  readonly driver?: string;
  readonly capabilities?: readonly string[];
  /** The number of devices, or -1 for all. */
  readonly count?: number;
}

/** An entry of a service's `ports`, in the long syntax. */
export interface Port {
  readonly mode?: string;
  readonly host_ip?: string;
  readonly target: number;
  readonly published?: Amount;
  readonly protocol?: string;
  /** Not a key of Compose. The port has got `mode: host` as that of a database, which ties it to no certain node. */
  readonly isOfDatabase?: boolean;
}

/** An entry of a service's `volumes`, in the long syntax. */
export interface Mount {
  readonly type: string;
  readonly source?: string;
  readonly target: string;
  readonly read_only?: boolean;
  readonly bind?: { readonly propagation?: string; readonly selinux?: string; readonly create_host_path?: boolean };
  readonly tmpfs?: { readonly size?: Amount; readonly mode?: number; readonly exec?: boolean };
  readonly volume?: { readonly subpath?: string; readonly nocopy?: boolean };
  /**
   * Not a key of Compose. It marks a bind mount whose source is a path on the node, so that nothing is sent for it,
   * even if this machine has the project at the same path.
   */
  readonly 'x-on-node'?: boolean;
}

/** A service's reference to a secret or config. */
export interface PayloadUse {
  readonly source: string;
  readonly target?: string;
  /** The file's permissions. A string is an octal number. */
  readonly mode?: Amount;
  readonly uid?: string;
  readonly gid?: string;
}

/** A network, volume, secret or config, as it is declared at the top level of a Compose file. */
export interface Declared {
  readonly name: string;
  readonly external?: boolean;
  readonly driver?: string;
  readonly driver_opts?: Named<string>;
  readonly labels?: Named<string>;
}

export interface Network extends Declared {
  readonly ipam?: { readonly config?: readonly { readonly subnet?: string }[] };
  readonly enable_ipv6?: boolean;
  readonly internal?: boolean;
}

/** A secret or config. */
export interface Payload extends Declared {
  readonly file?: string;
  readonly environment?: string;
  readonly content?: string;
  /** Not a key of Compose. It holds the owner and the permissions of `file` on this machine. */
  readonly found?: Readonly<Record<'mode' | 'uid' | 'gid', number>> | undefined;
}

/** A service with its name and its project. */
export interface NamedService {
  readonly name: string;
  readonly service: ProjectService;
  readonly project: Project;
}

/** Lists the project's services, each with its name and the project. */
export function namedServicesOf(project: Project): readonly NamedService[] {
  return Object.entries(project.services).map(([name, service]) => ({ name, service, project }));
}

/** Whether the service runs one task on every node, as a global service or a global job. */
export function isGlobal({ deploy }: ProjectService): boolean {
  return deploy?.mode?.startsWith('global') === true;
}

/**
 * Whether the service is a job, which runs to its end. It is if its `deploy.mode` says so, or if another service waits
 * for it with `service_completed_successfully`.
 */
export function isJob({ name, service, project }: NamedService): boolean {
  return service.deploy?.mode?.endsWith('-job') === true || awaitedToEnd(project.services).has(name);
}

const awaitedToEnd = cached(
  (services: Project['services']): ReadonlySet<string> =>
    new Set(
      Object.values(services)
        .flatMap(({ depends_on = {} }) => Object.entries(depends_on))
        .flatMap(([name, { condition }]) => (condition === 'service_completed_successfully' ? name : [])),
    ),
);

/**
 * The names of the services in `depends_on` that must be ready before this service starts. It leaves out services whose
 * profile is off. It also leaves out optional dependencies that only have to start, because they are not worth blocking
 * a deployment.
 */
export function awaitedBy({ service, project }: NamedService): readonly string[] {
  return Object.entries(service.depends_on ?? {}).flatMap(([name, { condition, required }]) =>
    name in project.services && (required !== false || condition !== 'service_started') ? name : [],
  );
}

export function replicasOf({ deploy, scale }: ProjectService): number {
  return deploy?.replicas ?? scale ?? 1;
}

export function mapValues<T, U>(named: Named<T> | undefined, change: (value: T, name: string) => U): Named<U> {
  return Object.fromEntries(Object.entries(named ?? {}).map(([name, value]) => [name, change(value, name)]));
}

/** A copy of the object with only these keys. */
export function picked(object: object | null | undefined, keys: readonly string[]): object {
  return Object.fromEntries(Object.entries(object ?? {}).filter(([key]) => keys.includes(key)));
}

/** Reads the JSON that `docker compose config` prints. Compose doubles every `$` there, also in keys. */
export function parseProject(printed: string): Project {
  return JSON.parse(printed.replaceAll('$$', '$')) as Project;
}
