// Settings with which a database server keeps its mount, but no longer reads the files in it.
import {
  containerOfSpec,
  create,
  DataLossSchema,
  nameOf,
  ServiceSpecSchema,
  type ContainerSpec,
  type Service,
  type Task,
} from '../../../../api/index.js';
import { argv, commandLine, isWithin } from '../../../../base/index.js';
import { by } from '../../../../store/index.js';
import { chosenDirectory } from '../../../data/model/database-mounts.js';
import { cleanPath, dataRecord, lastServer, programOf, servedFiles } from '../../../data/model/index.js';
import { problemWith, type Change, type Problem } from './change.js';
import { successions } from './left-volumes.js';
import { hasNeverRun, hasServed } from './never-ran.js';

const APPEND_ONLY = /--appendonly[\s"']+yes/i;

/** A file of settings may have turned the append-only file on already. */
const SETTINGS_FILE = /\.conf\b/;

const KEEP_DIRECTORY = 'to keep them, leave its directory as it is';

interface Cause {
  readonly text: string;
  readonly remedy: string;
  readonly remedyCommand?: string;
}

export function unreadFiles(change: Change): readonly Problem[] {
  return successions(change).flatMap(({ old, next }) => {
    const files = servedFiles(old.spec);
    const [before, after] = [containerOfSpec(old.spec?.task), containerOfSpec(next.spec?.task)];
    if (files === undefined || before === undefined || after === undefined) return [];
    // Other checks find a mount that goes away.
    if (!after.mounts.some(({ source }) => cleanPath(source) === files.source)) return [];
    const cause =
      directoryOutside(before, after) ?? otherDirectory(change, old, next) ?? newAppendOnlyFile(old, before, after);
    if (cause === undefined || hasNeverRun(change.tx, old)) return [];
    const text = `${nameOf(next)} would start without the data in ${files.source}, because ${cause.text}`;
    return problemWith(nameOf(next), create(DataLossSchema, { ...cause, name: files.source, isUncertain: true, text }));
  });
}

function directoryOutside(before: ContainerSpec, after: ContainerSpec): Cause | undefined {
  const outside = (container: ContainerSpec): string | undefined => {
    const path = chosenDirectory(container, programOf(container))?.path;
    return container.mounts.some(({ target }) => path && isWithin(path, cleanPath(target))) ? undefined : path;
  };
  const path = outside(after);
  if (path === undefined || outside(before) !== undefined) return undefined;
  return {
    text: `it is told to use ${path}, where nothing is mounted`,
    remedy: KEEP_DIRECTORY,
  };
}

/** A server may go back from a directory in which it has never run, as after a failed update. */
function otherDirectory({ tx }: Change, old: Service, next: Service): Cause | undefined {
  const [from, to] = [servedFiles(old.spec), servedFiles(next.spec)];
  if (from === undefined || to?.source !== from.source || to.target !== from.target) return undefined;
  if (to.directory === from.directory) return undefined;
  const record = dataRecord(tx, from.source);
  const isRecorded = record !== undefined && lastServer(record)?.serverDirectory === from.directory;
  const usesIt = ({ spec }: Task): boolean =>
    servedFiles(create(ServiceSpecSchema, { task: spec }))?.directory === from.directory;
  if (!isRecorded && !tx.find('task', by.service(old.id)).filter(hasServed).some(usesIt)) return undefined;
  return { text: `it would use its directory ${to.directory} instead of ${from.directory}`, remedy: KEEP_DIRECTORY };
}

/** With that file turned on, Redis ignores its snapshot at the start. A running server writes the file from its memory. */
function newAppendOnlyFile(old: Service, before: ContainerSpec, after: ContainerSpec): Cause | undefined {
  const [earlier, later] = [programOf(before).commandLine, programOf(after).commandLine];
  if (!APPEND_ONLY.test(later) || APPEND_ONLY.test(earlier) || SETTINGS_FILE.test(earlier)) return undefined;
  const client = /valkey/.test(before.image) ? 'valkey-cli' : 'redis-cli';
  return {
    text: 'with --appendonly it does not read its snapshot',
    remedy: 'to keep them, first turn that on in the running server, and wait for its log to confirm the rewrite',
    remedyCommand: commandLine(argv`swarmctl task exec ${`${nameOf(old)}.1`} ${client} config set appendonly yes`),
  };
}
