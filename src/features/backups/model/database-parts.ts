// Finds the files that a database keeps outside its main volume, such as its WAL or a tablespace.
import { containerOfSpec, Mount_Type } from '../../../api/index.js';
import { cleanPath } from '../../data/model/index.js';
import type { DatabaseServer } from './database-server.js';
import { volumeOf } from './service-volumes.js';

/** Matches the variables and flags that move essential files of a database, such as its WAL, to another directory. */
const DIRECTORY_SETTING =
  /(?:POSTGRES(?:QL)?_INITDB_(?:WAL_?|XLOG)DIR|--waldir|--innodb.(?:log.group.home.dir|data.home.dir|undo.directory))[= ]["']?(\/[^\s"';]+)/g;

/** The directories of a database's write-ahead log, where a volume of its own may be mounted. */
const LOG_DIRECTORY = /\/(pg_wal|pg_xlog|#innodb_redo|db\/journal)$/;

/** The places outside its main volume in which a database keeps files. */
export interface DatabaseParts {
  /** The other volumes that have files of the database. */
  readonly volumes: readonly string[];
  /** The directories of the database that are in no volume. */
  readonly outside: readonly string[];
}

/**
 * Finds where a database has files besides its main volume. The server's spec tells that, and in a restore also the
 * snapshot, which is the second argument. Its `kind` says whether it has files or a dump. Its `needs` say where
 * PostgreSQL had files outside the volume: each is the target path of a symlink, or the word `pg_wal` if that directory
 * was a mount point.
 */
export function databaseParts(
  server: DatabaseServer | undefined,
  { kind, needs }: { readonly kind: string; readonly needs: readonly string[] } = { kind: '', needs: [] },
): DatabaseParts {
  if (server?.program === undefined) return { volumes: [], outside: [] };
  const { env = [], command = [], args = [], mounts = [] } = containerOfSpec(server.service.spec?.task) ?? {};
  const mounted = mounts.map(({ target }) => cleanPath(target)).filter((target) => LOG_DIRECTORY.test(target));
  // PostgreSQL reads its WAL directory setting only when it creates a database, so restored files ignore it.
  const settings = kind === 'files' && server.program.kind === 'postgres' ? [] : [...env, ...command, ...args];
  const paths = [
    ...mounted,
    ...needs.filter((path) => path !== 'pg_wal' || mounted.length === 0),
    ...[...settings.join(' ').matchAll(DIRECTORY_SETTING)].map(([, path = '']) => path),
  ];
  const deepestFirst = mounts.toSorted((a, b) => b.target.length - a.target.length);
  const volumeAt = (path: string): string | undefined => {
    const mount = deepestFirst.find(({ target }) => `${path}/`.startsWith(`${cleanPath(target)}/`));
    return mount?.type === Mount_Type.VOLUME ? volumeOf(mount, server) : undefined;
  };
  return {
    volumes: [...new Set(paths.flatMap((path) => volumeAt(path) || []))].filter((volume) => volume !== server.volume),
    outside: paths.filter((path) => !volumeAt(path)),
  };
}
