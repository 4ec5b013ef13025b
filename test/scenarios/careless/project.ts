export const IMAGE = 'postgres:17';
export const MISTYPED_IMAGE = 'postgres:17-alpin';
export const DATA_PATH = '/var/lib/postgresql/data';
export const PASSWORD = 'secret';

/** Keys of a Compose file, written as `docker compose config` prints them. */
export type Keys = Readonly<Record<string, unknown>>;

/** What the user has written into the Compose file. Each name has a digit, by which remedies are told from prose. */
export interface Project {
  readonly stack: string;
  readonly service: string;
  /** Each service has its own, so that only its volume can stand in the way of another. */
  readonly port: number;
  readonly version: number;
  /** Ends the names of the database's volumes. */
  readonly volumeSuffix: string;
  /** Adds a second volume, a sidecar on the database's volume, and a service with a volume for each replica. */
  readonly hasNeighbours: boolean;
  /** Publishes the port in the routing mesh, for a client that knows only one node. */
  readonly isOnEveryNode?: boolean;
  /** Further keys, or other values. */
  readonly edits?: Edits;
}

export interface Edits {
  readonly file?: Keys;
  readonly service?: Keys;
  readonly deploy?: Keys;
  readonly mount?: Keys;
  readonly volume?: Keys;
  readonly port?: Keys;
}

export function firstProject(hasNeighbours: boolean): Project {
  return { stack: 'shop0', service: 'db0', port: 5432, version: 0, volumeSuffix: '0', hasNeighbours };
}

/** Whether a stack or service belongs to the second copy. */
export function isStaging(name: string): boolean {
  return name.startsWith('staging');
}

/** Whether a service is production's database, under any of its names. */
export function isProduction(name: string): boolean {
  return /^shop\d+_db\d+$/.test(name);
}

export function serviceNameOf({ stack, service }: Project): string {
  return `${stack}_${service}`;
}

/** The volumes that the server mounts. The first has the database. */
export function volumesOf({ volumeSuffix, hasNeighbours }: Project): readonly [string, ...string[]] {
  return [`pg${volumeSuffix}`, ...(hasNeighbours ? [`wal${volumeSuffix}`] : [])];
}

export function mount(source: string, target: string): Keys {
  return { type: 'volume', source, target };
}

export function composeFile(project: Project): { readonly services: Keys; readonly volumes: Keys } {
  const { stack, service, port, version, hasNeighbours, edits = {} } = project;
  const [pg, wal] = volumesOf(project);
  const database = {
    image: IMAGE,
    environment: { ...serverVariables(stack), VERSION: `${version}` },
    ports: [{ target: 5432, published: `${port}`, ...edits.port }],
    volumes: [{ ...mount('pg', DATA_PATH), ...edits.mount }, ...(hasNeighbours ? [mount('wal', '/wal')] : [])],
    healthcheck: { test: ['CMD', 'pg_isready', '--host', '127.0.0.1'], interval: '1s', retries: 120, timeout: '30s' },
    stop_grace_period: '60s',
    deploy: {
      update_config: { monitor: '1s' },
      restart_policy: { delay: '1s' },
      ...(project.isOnEveryNode && { endpoint_mode: 'vip' }),
      ...edits.deploy,
    },
    ...edits.service,
  };
  const neighbours = {
    dump: { image: 'dump:1', volumes: [mount('pg', '/pg')] },
    kv: { image: 'kv:1', volumes: [mount('kv', '/kv')], deploy: { replicas: 2 } },
  };
  const kv = { name: `kv${isStaging(stack) ? project.volumeSuffix : '0'}-{{.Task.Slot}}` };
  return {
    ...edits.file,
    services: { [service]: database, ...(hasNeighbours && neighbours), ...(edits.file?.['services'] as Keys) },
    volumes: { pg: { name: pg, ...edits.volume }, ...(hasNeighbours && { wal: { name: wal }, kv }) },
  };
}

export function serverVariables(stack: string): Readonly<Record<string, string>> {
  return { POSTGRES_PASSWORD: PASSWORD, PGDATA: `${DATA_PATH}/files`, STACK: stack };
}
