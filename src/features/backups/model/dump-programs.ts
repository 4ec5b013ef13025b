// The shell script for each known database, and how it gets its arguments.
import { shellQuoted } from '../../../base/index.js';
import { databaseNamed, type Database } from '../../data/model/index.js';
import { MONGO_SH, MYSQL_SH, OWN_COMMAND_SH, POSTGRES_SH, REDIS_SH } from './scripts.gen.js';
import type { DumpKind } from './snapshots.js';

/** The built-in script that dumps, loads and checks one kind of database. */
export interface DumpProgram {
  readonly kind: DumpKind;
  readonly database: Database | undefined;
  /** For `sh` in the container of the database. scripts/parts/database.sh explains its arguments. */
  readonly script: string;
  /** Whether the scratch server must be started again after the load, because the load only puts files in place. */
  readonly restarts?: boolean;
}

export const DUMP_PROGRAMS: readonly DumpProgram[] = [
  { kind: 'postgres', database: databaseNamed('PostgreSQL'), script: POSTGRES_SH },
  { kind: 'mysql', database: databaseNamed('MySQL or MariaDB'), script: MYSQL_SH },
  { kind: 'mongo', database: databaseNamed('MongoDB'), script: MONGO_SH },
  { kind: 'redis', database: databaseNamed('Redis or Valkey'), script: REDIS_SH, restarts: true },
];

/**
 * The text of the database's script for one action. The arguments are built in with `set --`, because every user of a
 * node can read the arguments of a process.
 * @param settings the database's port, password and so on, from `serverSettings`.
 */
export function scriptOf(
  { script }: Pick<DumpProgram, 'script'>,
  action: 'dump' | 'ready' | 'load' | 'is_started' | 'check',
  settings: readonly string[],
): string {
  return withArguments(script, [action, ...settings]);
}

/** The script that runs the user's own dump or load command. */
export function ownScript(command: string): string {
  return withArguments(OWN_COMMAND_SH, [command]);
}

function withArguments(script: string, args: readonly string[]): string {
  return `set -- ${args.map(shellQuoted).join(' ')}\n${script}`;
}
