// After a crash, PostgreSQL replays its log from the last checkpoint. That repairs any file of a table that was read
// after the checkpoint, so those files need not be read during a pause.
import { Descriptor, hasVanished, readFully } from '../descriptors.js';

const CONTROL_PATH = '/global/pg_control';

/** The first group is the data directory. */
const TABLE_PATH = /^(.*)\/(?:base\/\d+|global)\/\d+(?:_fsm|_vm)?(?:\.\d+)?$/;

/** Where `pg_control` has its fields. Source: `ControlFileData` in PostgreSQL's `pg_control.h`. */
const CONTROL = { bytes: 512, versionAt: 8, stateAt: 16, fullPageWritesAt: 56, walLevelAt: 172 };

/** The versions of that file in PostgreSQL 13 to 18. Others may have the fields elsewhere. */
const KNOWN_VERSIONS = [1300, 1700, 1800];
const STATE_IN_PRODUCTION = 6;
const WAL_LEVEL_MINIMAL = 0;

/** By data directory, the content of its `pg_control`, which changes with each checkpoint. */
export type Checkpoints = ReadonlyMap<string, string>;

export function dataDirectoriesAmong(paths: Iterable<string>): readonly string[] {
  return [...paths].flatMap((path) => (path.endsWith(CONTROL_PATH) ? path.slice(0, -CONTROL_PATH.length) : []));
}

/** Leaves out each directory whose log might not repair its tables. */
export function readCheckpoints(root: string, directories: Iterable<string>): Checkpoints {
  const checkpoints = new Map<string, string>();
  for (const directory of directories) {
    const control = readControl(root, directory);
    if (control !== undefined && logsEveryPage(control)) checkpoints.set(directory, control.toString('base64'));
  }
  return checkpoints;
}

export function isTableFile(path: string, checkpoints: Checkpoints): boolean {
  const directory = TABLE_PATH.exec(path)?.[1];
  return directory !== undefined && checkpoints.has(directory);
}

function readControl(root: string, directory: string): Buffer | undefined {
  try {
    using volume = Descriptor.directoryAt(root);
    using global = volume.descend(`${directory}/global`);
    using file = global.openFile('pg_control', 'r');
    const control = Buffer.alloc(CONTROL.bytes);
    return readFully(file.fd, control, 0) === control.length ? control : undefined;
  } catch (error) {
    if (hasVanished(error)) return undefined;
    throw error;
  }
}

function logsEveryPage(control: Buffer): boolean {
  return (
    KNOWN_VERSIONS.includes(control.readUInt32LE(CONTROL.versionAt)) &&
    control.readUInt32LE(CONTROL.stateAt) === STATE_IN_PRODUCTION &&
    control.readUInt8(CONTROL.fullPageWritesAt) === 1 &&
    control.readUInt32LE(CONTROL.walLevelAt) !== WAL_LEVEL_MINIMAL
  );
}
