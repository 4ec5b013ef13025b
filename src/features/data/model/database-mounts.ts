import { containerOfSpec, Mount_Type, type ContainerSpec, type Service } from '../../../api/index.js';
import { cleanPath, databaseAt, DATABASES, type Database } from './databases.js';
import { cachedForSpec, lookUpByVolume, volumePattern } from './local-volumes.js';
import { programOf, type Program } from './programs.js';

/** A volume or a directory of the node that a container may write to. */
export interface WrittenMount {
  /** The name of the volume, or the path of the directory. */
  readonly source: string;
  readonly isVolume: boolean;
  readonly target: string;
  /** Whether a variable or a flag, such as `PGDATA`, tells a database to keep its files in this mount. */
  readonly isChosen: boolean;
  /**
   * The directory inside the volume or host directory where a database would have its files, such as `/` or `/pgdata/`.
   * It starts and ends with a slash.
   */
  readonly directory: string;
  /** The kind of database that usually keeps its files at `target`, or that a variable or flag directs there. */
  readonly database: Database | undefined;
}

/** The volumes and directories that a container may write to, each with the database that its path suggests. */
export function writtenMounts(container: ContainerSpec, program: Program = programOf(container)): WrittenMount[] {
  const chosen = chosenDirectory(container, program);
  return container.mounts.flatMap(({ type, source, target, readonly, volumeOptions }) => {
    const isVolume = type === Mount_Type.VOLUME;
    if (readonly || source === '' || !(isVolume || type === Mount_Type.BIND)) return [];
    const path = cleanPath(target);
    const subdirectory = `${chosen?.path}/`.startsWith(`${path}/`) ? chosen?.path.slice(path.length) : undefined;
    const isServed = subdirectory !== undefined || path === program.serves?.commonPath;
    return {
      source: cleanPath(source),
      isVolume,
      target: path,
      isChosen: subdirectory !== undefined,
      directory: `/${volumeOptions?.subpath ?? ''}/${subdirectory ?? ''}/`.replace(/\/+/g, '/'),
      database: databaseAt(path) ?? (isServed ? (program.serves ?? chosen?.database) : undefined),
    };
  });
}

/** The mounts by which a service writes to a local volume. */
export function mountsOfVolume(service: Pick<Service, 'id' | 'spec'>, volume: string): readonly WrittenMount[] {
  return volumeMountsIn(service)(volume);
}

const volumeMountsIn = cachedForSpec(({ id, spec }) => {
  const container = containerOfSpec(spec?.task);
  const volumes = (container === undefined ? [] : writtenMounts(container)).filter(({ isVolume }) => isVolume);
  return lookUpByVolume(volumes.map((mount) => [volumePattern(mount.source, id, spec?.annotations), mount] as const));
});

/** The database whose files the service writes into the volume, as far as its spec tells. */
export function databaseIn(service: Pick<Service, 'id' | 'spec'>, volume: string): Database | undefined {
  return mountsOfVolume(service, volume).find(({ database }) => database !== undefined)?.database;
}

/**
 * The data directory that a variable or a flag gives a database. A variable counts for any program, and a flag only if
 * the program is that database's server.
 */
export function chosenDirectory({ env }: ContainerSpec, { commandLine, serves }: Program) {
  const words = serves === undefined ? [] : commandLine.split(/[\s'"=]+/);
  for (const database of DATABASES) {
    const values = database.directorySettings.toReversed().map((setting) => {
      if (!setting.startsWith('-')) return env.findLast((one) => one.startsWith(`${setting}=`))?.split('=')[1];
      return database === serves && words.includes(setting) ? words[words.indexOf(setting) + 1] : undefined;
    });
    const path = values.find((value) => value?.startsWith('/'));
    if (path !== undefined) return { database, path: cleanPath(path) };
  }
  return undefined;
}
