// The exit codes of the backup scripts, each with its reason and its remedy.
import type { Task } from '../../../api/index.js';
import { BACKUP_CHANGING_LABEL, BACKUP_DUMP_LABEL, BACKUP_LOAD_LABEL, BACKUP_PAUSE_LABEL } from './labels.js';

/** Backups skip files with this suffix, which marks a file as still being written. */
export const PARTIAL_SUFFIX = '.swarmkit-partial';

const COMMANDS = `the volume's labels ${BACKUP_DUMP_LABEL} and ${BACKUP_LOAD_LABEL}`;

const ALLOW_PAUSE = `fix what has prevented a pause, which the job's log names (the volume's label ${BACKUP_PAUSE_LABEL} sets the limit)`;

const IN_SETTINGS = 'in restic.env, and deploy again (if you made a secret of that file, recreate it)';

export interface BackupFailure {
  /** Higher than restic's exit codes and lower than a shell's. Stored jobs use these codes, so they never change. */
  readonly exitCode: number;
  readonly why: string;
  readonly remedy: string;
}

/** How the script of a backup job can fail. */
export const BACKUP_FAILURES = {
  secret: {
    exitCode: 101,
    why: 'the secret with the repository cannot be used',
    remedy: 'write RESTIC_REPOSITORY and RESTIC_PASSWORD as lines of NAME=value in UTF-8',
  },
  password: {
    exitCode: 102,
    why: 'the password does not open the repository',
    remedy: `correct RESTIC_PASSWORD ${IN_SETTINGS}`,
  },
  unreachable: {
    exitCode: 103,
    why: 'the repository does not answer, or refuses access',
    remedy: `check that the node reaches it, or correct RESTIC_REPOSITORY and the keys ${IN_SETTINGS}`,
  },
  unmounted: {
    exitCode: 104,
    why: 'the repository is a path inside the container, and would vanish with it',
    remedy: 'name a remote repository, or mount that path in the job',
  },
  noRepository: {
    exitCode: 105,
    why: 'there is no repository at that address',
    remedy: `the first backup creates it; if the address is wrong, correct RESTIC_REPOSITORY ${IN_SETTINGS}`,
  },
  empty: {
    exitCode: 106,
    why: 'the volume holds no data, so nothing was stored',
    remedy: 'check what should fill it',
  },
  database: {
    exitCode: 107,
    why: 'the volume holds the files of a running database, and a copy of them may not start',
    remedy: `${ALLOW_PAUSE}; or, for a dump, run swarmd on all managers, and run the database as a service of the volume's stack; if its image is not the usual one, name its programs in ${COMMANDS}`,
  },
  halfRestored: {
    exitCode: 108,
    why: 'the volume is from a restore that did not finish',
    remedy: 'restore again under a new name, or remove its file .swarmkit-restoring to accept it',
  },
  unreadable: {
    exitCode: 109,
    why: 'some files could not be read, so the snapshot is unfinished',
    remedy: "check the node's disk, and the job's user",
  },
  changing: {
    exitCode: 110,
    why: 'files changed during each of three passes, so the snapshot is unfinished',
    remedy: `${ALLOW_PAUSE}, or write them as NAME${PARTIAL_SUFFIX} and rename them, or accept it with the volume's label ${BACKUP_CHANGING_LABEL}=allow`,
  },
  notStored: {
    exitCode: 111,
    why: 'the repository did not accept the snapshot',
    remedy: 'check its free space, and that the keys may write and delete',
  },
  notExpired: {
    exitCode: 112,
    why: 'the snapshot is stored, but old ones could not be removed',
    remedy: 'check that the keys may delete, and run restic check',
  },
  occupied: {
    exitCode: 113,
    why: 'the node has a volume of that name with files in it, and a restore never overwrites',
    remedy: 'choose another name with --as',
  },
  notRestored: {
    exitCode: 114,
    why: 'the files could not be written or verified',
    remedy: "check the node's free space, or try another snapshot",
  },
  image: {
    exitCode: 115,
    why: "the job's image has no restic 0.18 or later",
    remedy: 'name another image',
  },
  keys: {
    exitCode: 116,
    why: 'the storage refuses the keys',
    remedy: `correct them ${IN_SETTINGS}`,
  },
  stockNode: {
    exitCode: 117,
    why: 'the node runs stock Docker, which cannot connect restic with a database',
    remedy: 'install swarmd on that node, or use another',
  },
  notDumped: {
    exitCode: 118,
    why: 'the dump failed',
    remedy: `check that the database runs, and that its variables have its password; or name other commands in ${COMMANDS}`,
  },
  notLoaded: {
    exitCode: 119,
    why: 'the database could not load the dump',
    remedy: `fix what its error names, or load it with your own command in the volume's label ${BACKUP_LOAD_LABEL}, or save it with swarmctl data export`,
  },
  noRoom: {
    exitCode: 120,
    why: 'the node has too little free space for the snapshot',
    remedy: 'free up disk space there, or choose another node with --to',
  },
  sqlite: {
    exitCode: 121,
    why: 'a SQLite database was written to during each of three passes, so no copy of it is consistent',
    remedy: `${ALLOW_PAUSE}, or choose a quieter time`,
  },
  mixed: {
    exitCode: 122,
    why: 'the volume holds other files beside the database, and a dump would leave them out',
    remedy: `${ALLOW_PAUSE}, or give the database a volume of its own, or name commands that cover both in ${COMMANDS}`,
  },
  damaged: {
    exitCode: 123,
    why: 'the repository is damaged, or could not be read',
    remedy: 'run restic check with its restic.env, and follow its advice',
  },
  notAllowed: {
    exitCode: 124,
    why: "the user who wrote the backup job may not run commands in the volume's service",
    remedy: 'let an admin deploy the job',
  },
  notStarted: {
    exitCode: 100,
    why: 'the database does not start on the restored files',
    remedy: 'fix what its error names, or choose another snapshot; to restore these files anyway, add --skip-start',
  },
  unlisted: {
    exitCode: 99,
    why: 'a snapshot cannot be read, and it may be the newest',
    remedy: 'try again, or name another with --snapshot; if it stays so, run restic check',
  },
} as const satisfies Readonly<Record<string, BackupFailure>>;

/** The failure that the task's exit code stands for. Undefined if that is none of the script's codes. */
export function backupFailureOf(task: Task | undefined): BackupFailure | undefined {
  const code = task?.status?.runtimeStatus.value?.exitCode;
  return Object.values(BACKUP_FAILURES).find(({ exitCode }) => exitCode === code);
}
