import { posix } from 'node:path';

import type { SimProject, SimService } from '../../../src/sim/compose.js';
import { DATA_PATH, IMAGE } from '../careless/project.js';

export const PROJECT = 'app0';

/** Where the server has the project, and where the user has another checkout of it. */
export const SERVER_DIRECTORY = `/srv/${PROJECT}`;
export const LAPTOP_DIRECTORY = `/home/ann/${PROJECT}`;

/** `web` crashes in a loop if its folder has this file, under Compose too. */
export const BROKEN_CONF = 'broken.conf';

/** The tasks of an image with this tag crash soon after their start. */
export const CRASHING_TAG = 'crashing';

/** The tasks of an image with this tag never become healthy. */
export const HANGING_TAG = 'hanging';

/** The tasks of an image with this tag cannot be prepared. */
export const MISSING_TAG = 'missing';

/** Compose prints further keys as they are written. */
type Service = SimService & Readonly<Record<string, unknown>>;

/** A Compose file in its long form. Its bind mounts are relative to its folder. */
export interface ComposeFile {
  readonly services: Readonly<Record<string, Service>>;
  readonly volumes: Readonly<Record<string, { readonly name?: string; readonly labels?: object }>>;
  readonly 'x-swarmkit-folders'?: object;
}

/** A folder with a Compose file. */
export interface Checkout {
  readonly file: ComposeFile;
  /** The other files that git tracks, by their paths in the folder. */
  readonly tracked: readonly string[];
}

export interface Variant {
  /** The tag of the image of `web`. */
  readonly tag?: string;
  /** Further tracked files in `./conf`. */
  readonly conf?: readonly string[];
  /** Gives `web` the named volume `extra` at `/extra`. */
  readonly hasExtra?: boolean;
}

/**
 * `db` has the named volume `pg`. `web` depends on it, and has the folder `./conf` at `/conf`, the named volume
 * `uploads` at `/uploads`, and an anonymous volume at `/cache`.
 */
export function checkoutOf({ tag = '1', conf = [], hasExtra = false }: Variant = {}): Checkout {
  const db: Service = {
    image: IMAGE,
    restart: 'always',
    volumes: [{ type: 'volume', source: 'pg', target: DATA_PATH }],
  };
  const web: Service = {
    image: `web:${tag}`,
    restart: 'always',
    depends_on: { db: { condition: 'service_started' } },
    volumes: [
      { type: 'bind', source: './conf', target: '/conf' },
      { type: 'volume', source: 'uploads', target: '/uploads' },
      { type: 'volume', target: '/cache' },
      ...(hasExtra ? [{ type: 'volume' as const, source: 'extra', target: '/extra' }] : []),
    ],
  };
  return {
    file: { services: { db, web }, volumes: { pg: {}, uploads: {}, ...(hasExtra && { extra: {} }) } },
    tracked: ['site.conf', ...conf].map((name) => `conf/${name}`),
  };
}

/** What `docker compose config` prints. Without a directory, it leaves the paths relative. */
export function printed({ services, volumes, ...others }: ComposeFile, name: string, directory?: string): SimProject {
  const resolved = (service: Service): Service => ({
    ...service,
    volumes: (service.volumes ?? []).map((mount) => {
      if (mount.type !== 'bind' || directory === undefined) return mount;
      return { ...mount, source: posix.resolve(directory, mount.source ?? ''), bind: { create_host_path: true } };
    }),
  });
  return {
    ...others,
    name,
    services: Object.fromEntries(Object.entries(services).map(([key, service]) => [key, resolved(service)])),
    volumes: Object.fromEntries(
      Object.entries(volumes).map(([key, volume]) => [key, { name: `${name}_${key}`, ...volume }]),
    ),
  };
}
