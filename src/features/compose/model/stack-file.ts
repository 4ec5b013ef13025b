import {
  mapValues,
  type Amount,
  type Declared,
  type Logging,
  type Named,
  type RestartPolicy,
  type UpdateConfig,
} from './project.js';

/** Like `Partial`, but read-only, and each key may also be set to undefined. */
type Keys<T> = { readonly [K in keyof T]?: T[K] | undefined };

/**
 * A translated project, in the format of `docker stack deploy`. `--print` shows it, and `stackItems` makes specs from
 * it. It has no `version` key, so the docker command reads it in the newest format that it knows.
 */
export interface StackFile {
  readonly services: Named<StackService>;
  readonly networks: Named<StackNetwork>;
  readonly volumes: Named<Declared>;
  readonly secrets: Named<StackPayload>;
  readonly configs: Named<StackPayload>;
}

/** A part of a stack file that has labels. A label whose value is undefined is left out. */
export interface Labelled {
  readonly labels: Named<string | undefined>;
}

/** A service of a stack file. */
export type StackService = Labelled & { readonly deploy: StackDeploy } & Keys<{
    image: string;
    entrypoint: readonly string[] | null;
    command: readonly string[] | null;
    /** A null value unsets the variable that the image defines. */
    environment: Named<string | null>;
    hostname: string;
    user: string;
    group_add: readonly Amount[];
    working_dir: string;
    init: boolean;
    tty: boolean;
    stdin_open: boolean;
    read_only: boolean;
    stop_signal: string;
    stop_grace_period: string;
    healthcheck: StackHealthCheck;
    logging: Logging;
    cap_add: readonly string[];
    cap_drop: readonly string[];
    security_opt: readonly string[];
    credential_spec: Keys<Record<'config' | 'file' | 'registry', string>>;
    isolation: string;
    sysctls: Named<Amount>;
    ulimits: Named<number | { readonly soft: number; readonly hard: number }>;
    oom_score_adj: number;
    dns: readonly string[];
    dns_search: readonly string[];
    dns_opt: readonly string[];
    /** Each entry is `NAME:ADDRESS`. */
    extra_hosts: readonly string[];
    ports: readonly StackPort[];
    networks: Named<Keys<{ aliases: readonly (string | undefined)[]; driver_opts: Named<Amount> }>>;
    volumes: readonly StackMount[];
    secrets: readonly StackPayloadUse[];
    configs: readonly StackPayloadUse[];
  }>;

/** The `deploy` section of a service. */
export type StackDeploy = Labelled &
  Keys<{
    mode: string;
    replicas: number;
    endpoint_mode: string;
    restart_policy: RestartPolicy;
    update_config: UpdateConfig;
    rollback_config: UpdateConfig;
    resources: Keys<Record<'limits' | 'reservations', StackResources>>;
    placement: Keys<{
      constraints: readonly string[];
      preferences: readonly Keys<{ spread: string }>[];
      max_replicas_per_node: number;
    }>;
  }>;

/** The `limits` or `reservations` under `deploy.resources`. */
export type StackResources = Keys<{
  cpus: string;
  memory: string;
  pids: number;
  generic_resources: readonly Keys<{ discrete_resource_spec: Keys<{ kind: string; value: Amount }> }>[];
}>;

export type StackHealthCheck = Keys<
  { disable: boolean; test: readonly string[]; retries: number } & Record<
    'interval' | 'timeout' | 'start_period' | 'start_interval',
    string
  >
>;

export type StackPort = Keys<{ mode: string; protocol: string; target: number; published: number }>;

export type StackMount = Keys<{
  type: string;
  source: string;
  target: string;
  read_only: boolean;
  bind: Keys<{ propagation: string; create_host_path: boolean }>;
  volume: Keys<{ nocopy: boolean; subpath: string }>;
  tmpfs: Keys<{ size: number; mode: number; exec: boolean }>;
}>;

/** A service's reference to a secret or config. */
export type StackPayloadUse = Keys<Record<'source' | 'target' | 'uid' | 'gid', string> & { mode: number }>;

export type StackNetwork = Keys<
  Declared & {
    attachable: boolean;
    internal: boolean;
    ipam: Keys<{
      driver: string;
      config: readonly Keys<{ subnet: string; ip_range: string; gateway: string; aux_addresses: Named<string> }>[];
    }>;
  }
>;

/** A secret or config. */
export type StackPayload = Keys<Declared & { file: string; template_driver: string }>;

/** Matches characters that JSON allows unescaped, but that YAML refuses or takes for line ends. They are escaped. */
const NOT_YAML = /[\u007f-\u009f\u2028\u2029\ufeff\ufffe\uffff]/g;

/**
 * Returns the stack file with other images. `images` has the new image by service, and other services stay as they are.
 */
export function withImages(file: StackFile, images: ReadonlyMap<string, string>): StackFile {
  const services = mapValues(file.services, (service, name) => ({
    ...service,
    image: images.get(name) ?? service.image,
  }));
  return { ...file, services };
}

/**
 * Formats the stack file for `--print`, as JSON, which is valid YAML too. `docker stack deploy` replaces variables in
 * values, so each `$` in a value is doubled.
 */
export function stackText(file: StackFile, images: ReadonlyMap<string, string>): string {
  const services = mapValues(withImages(file, images).services, forDocker);
  const text = JSON.stringify(
    withoutEmpty({ ...file, services }),
    (_key, value: unknown) => (typeof value === 'string' ? value.replaceAll('$', () => '$$') : (value ?? undefined)),
    2,
  );
  return text.replaceAll(NOT_YAML, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** Lists the keys of a service that `docker stack deploy` refuses, drops, or fills from its own environment. */
export function keysLostByDocker(service: StackService): readonly string[] {
  const { environment = {}, volumes = [] } = service;
  const whole = (['oom_score_adj', 'security_opt', 'group_add', 'dns_opt'] as const).filter(
    (key) => pruned(service[key], []) !== undefined,
  );
  return [
    ...Object.entries(environment).flatMap(([name, value]) => ((value ?? '') === '' ? `environment.${name}` : [])),
    ...whole,
    ...(volumes.some(({ tmpfs }) => tmpfs?.mode !== undefined) ? ['the mode of a tmpfs'] : []),
    ...(volumes.some(({ tmpfs }) => tmpfs?.exec === true) ? ['exec of a tmpfs'] : []),
    ...(volumes.some(({ volume }) => volume?.subpath !== undefined) ? ['subpath'] : []),
  ];
}

/**
 * Removes empty lists and mappings from the stack file. The entries under a service's `networks` stay even if they are
 * empty, because the name alone attaches the service.
 */
export function withoutEmpty(file: StackFile): Partial<StackFile> {
  return pruned(file, []) ?? {};
}

/** Drops the keys of a service that `docker stack deploy` would refuse. */
function forDocker(service: StackService): StackService {
  return {
    ...service,
    environment: Object.fromEntries(Object.entries(service.environment ?? {}).filter(([, value]) => value !== null)),
    volumes: service.volumes?.map((mount) => ({ ...mount, tmpfs: { size: mount.tmpfs?.size } })),
    group_add: undefined,
    dns_opt: undefined,
  };
}

function pruned(value: unknown, path: readonly string[]): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.length === 0 ? undefined : value.map((item) => pruned(item, []) ?? {});
  const isAttachment = path.at(-1) === 'networks' && path.length === 3;
  const entries = Object.entries(value)
    .map(([name, item]) => [
      name,
      item === null ? item : (pruned(item, [...path, name]) ?? (isAttachment ? {} : undefined)),
    ])
    .filter(([, item]) => item !== undefined);
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}
