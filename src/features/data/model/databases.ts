import type { DataRecord } from '../../../api/index.js';

/** A kind of database whose files must have only one server. */
export interface Database {
  /** The name that users see. Data records store this name, so it must never change. */
  readonly name: string;
  /** The files by which its data directory is recognized: the directory has all names of one of these lists. */
  readonly marks: readonly (readonly string[])[];
  /**
   * A pattern that every file name in the volume must match. It is set for a database that is recognized by a single
   * file such as `dump.rdb`: among unrelated files, that file is only an upload or a copy.
   */
  readonly onlyFiles?: RegExp;
  /** The paths in a container at which the usual images and packages keep the database's files. */
  readonly paths: RegExp;
  /**
   * A usual path of the database's files that other programs use too, such as `/data`. It counts only if the program is
   * this database's server.
   */
  readonly commonPath?: string;
  /** The port on which its server usually listens. */
  readonly port: number;
  /** The programs that open the files as a server. */
  readonly programs: readonly string[];
  /** Matches the last part of the name of an image that starts such a program, without the tag. */
  readonly images: RegExp;
  /** The variables and flags that give the server another directory. */
  readonly directorySettings: readonly string[];
  /** The variables that its official images read only when they create the database. */
  readonly firstStartVariables?: RegExp;
}

/** The kinds of databases that the swarm recognizes, and protects from a second server on the same files. */
export const DATABASES: readonly Database[] = [
  {
    name: 'PostgreSQL',
    marks: [['PG_VERSION', 'global', 'base']],
    paths: /^\/(var\/lib\/(postgresql|pgsql)(\/(data|pgdata|\d+)(\/.*)?)?|bitnami\/postgresql|home\/postgres\/pgdata)$/,
    port: 5432,
    programs: ['postgres', 'postmaster', 'patroni'],
    images: /^(postgres|postgresql|postgis|pgvector|pgvecto-rs|pgautoupgrade|timescaledb|timescaledb-ha)$/,
    directorySettings: ['PGDATA', '-D'],
    firstStartVariables: /^POSTGRES_(PASSWORD|USER|DB|INITDB_ARGS|INITDB_WALDIR|HOST_AUTH_METHOD)$/,
  },
  {
    name: 'MySQL or MariaDB',
    marks: [
      ['ibdata1', 'mysql'],
      ['aria_log_control', 'mysql'],
    ],
    paths: /^\/(var\/lib\/mysql|bitnami\/(mysql|mariadb))$/,
    port: 3306,
    programs: ['mysqld', 'mysqld_safe', 'mariadbd', 'mariadbd-safe'],
    images: /^(mysql|mysql-server|mariadb|percona|percona-server)$/,
    directorySettings: ['--datadir'],
    firstStartVariables: /^(MYSQL|MARIADB)_((ROOT_)?PASSWORD(_HASH)?|ROOT_HOST|USER|DATABASE)$/,
  },
  {
    name: 'MongoDB',
    marks: [['WiredTiger', 'mongod.lock']],
    paths: /^\/(data\/db|var\/lib\/mongo(db)?|bitnami\/mongodb)$/,
    port: 27_017,
    programs: ['mongod'],
    images: /^(mongo|mongodb|mongodb-community-server|percona-server-mongodb)$/,
    directorySettings: ['--dbpath'],
    firstStartVariables: /^MONGO(DB)?_INITDB_(ROOT_USERNAME|ROOT_PASSWORD|DATABASE)$/,
  },
  {
    name: 'Redis or Valkey',
    marks: [['dump.rdb'], ['appendonlydir'], ['appendonly.aof']],
    onlyFiles: /\.(rdb|aof|acl|conf|log|pid)$|^(appendonlydir|lost\+found|\..*)$/,
    paths: /^\/(var\/lib\/(redis|valkey)|bitnami\/(redis|valkey)(\/data)?)$/,
    commonPath: '/data',
    port: 6379,
    programs: ['redis-server', 'valkey-server'],
    images: /^(redis|valkey|redis-stack|redis-stack-server)$/,
    directorySettings: ['--dir'],
  },
  {
    name: 'etcd',
    marks: [['wal', 'snap']],
    paths: /^\/(var\/lib\/etcd|etcd-data|bitnami\/etcd)$/,
    port: 2379,
    programs: ['etcd'],
    images: /^etcd$/,
    directorySettings: ['ETCD_DATA_DIR', '--data-dir'],
  },
];

/** Whether nobody runs this kind of database without needing its files. Redis and etcd often run as caches. */
export function keepsRows(database: Database | undefined): boolean {
  return database?.firstStartVariables !== undefined;
}

export function databaseNamed(name: string): Database | undefined {
  return DATABASES.find((database) => database.name === name);
}

/**
 * Returns the database whose typical files are among the given file names. The other `database…` functions find one by
 * a name, a mount path or a record instead.
 * @param directories lists of file names. `directories[0]` has the names in a directory, and each further list has the
 * names in one of its subdirectories.
 */
export function databaseWith(directories: readonly (readonly string[])[]): Database | undefined {
  const isMarked = ({ marks, onlyFiles }: Database, names: readonly string[], at: number): boolean =>
    marks.some((files) => files.every((file) => names.includes(file))) &&
    (onlyFiles === undefined || (at === 0 && names.every((name) => onlyFiles.test(name))));
  return DATABASES.find((database) => directories.some((names, at) => isMarked(database, names, at)));
}

/** The database that keeps its files at this path of a container. */
export function databaseAt(target: string): Database | undefined {
  const path = cleanPath(target);
  return DATABASES.find(({ paths }) => paths.test(path));
}

/**
 * The kind of database whose server has started on the volume. Undefined until a server has started there under a
 * leader that stores this in the record, which stock Docker does not.
 */
export function databaseOf(record: DataRecord): Database | undefined {
  return databaseNamed(record.database);
}

/** The path without doubled slashes, and without one at its end. */
export function cleanPath(path: string): string {
  return path.replace(/\/+/g, '/').replace(/(.)\/$/, '$1');
}
