import { posix } from 'node:path';
import { DataLoss_Kind, type ContainerDetails_ComposeFile, type DataLoss } from '../../../api/index.js';
import { isWithin, listOf, shellWord } from '../../../base/index.js';
import { lossOfKind } from '../../../specs/losses.js';
import type { Remarks } from './remarks.js';

/** The Compose files on the machine that deploys. */
export interface ComposeFiles {
  /**
   * The absolute paths of the Compose files that the command reads. Undefined if one of them comes from standard input.
   */
  readonly read: readonly string[] | undefined;
  /** The project's folder, which is that of the first Compose file. */
  readonly directory: string;
  readonly workingDirectory: string;
  exists(path: string): boolean;
}

/** A Compose file from which the containers on the project's node were created. */
interface UsedFile {
  /** The file's path on the project's node. */
  readonly onServer: string;
  /** The path at which this machine has the file, or would have it. */
  readonly here: string;
  /** Whether this command reads the file. */
  readonly isRead: boolean;
}

/**
 * Refuses a takeover if the containers were created from a Compose file that this command does not read, because the
 * stack would lack what that file declares. If the file exists neither here nor on the node, that only gets a note.
 */
export function checkComposeFiles(
  files: readonly Pick<ContainerDetails_ComposeFile, 'path' | 'isMissing'>[],
  checkout: ComposeFiles,
  hostname: string,
  remarks: Remarks,
): void {
  const paths = files.map(({ path }) => path);
  const used = usedFiles(paths, checkout);
  const isAvailable = ({ onServer, here, isRead }: UsedFile): boolean =>
    isRead || checkout.exists(here) || files.some(({ path, isMissing }) => path === onServer && !isMissing);
  const unread = used.filter(({ isRead }) => !isRead);
  const needed = checkout.read === undefined ? [] : unread.filter(isAvailable);
  for (const { onServer } of unread.filter((file) => !needed.includes(file))) {
    const text = `the stack may lack settings, because Compose has used on ${hostname}`;
    remarks.note('compose-file', '--file', text, { about: onServer, remedy: 'check the differences in the plan' });
  }
  if (needed.length === 0) return;
  const absent = needed.filter(({ here }) => !checkout.exists(here));
  const copies = absent.map(({ onServer, here }) => `copy ${onServer} to ${shownPath(here, checkout)}, and `);
  const names = needed.map(({ onServer }) => onServer);
  const cause = `Compose has used ${listOf(names, Infinity)} on ${hostname}, which this command has not read`;
  remarks.refuse('--file', `${cause}: ${copies.join('')}deploy with ${flagsFor(used.filter(isAvailable), checkout)}`);
}

/** The Compose files of an adopted project that a deployment leaves out. */
export interface LeftOutFiles {
  /** All of them, by their paths on the project's node. The swarm stores this list for the next deployment. */
  readonly paths: readonly string[];
  /** For those that the last deployment has still read. */
  readonly losses: readonly DataLoss[];
}

/**
 * Finds the Compose files that the containers were created from, and that this command does not read: it lacks a flag,
 * or this checkout lacks a file that is not in git.
 * @param earlier the files that the last deployment has left out.
 */
export function leftOutFiles(
  paths: readonly string[],
  earlier: readonly string[],
  checkout: ComposeFiles,
): LeftOutFiles {
  if (checkout.read === undefined) return { paths: earlier, losses: [] };
  const used = usedFiles(paths, checkout);
  const expected = used.filter(({ onServer, isRead }) => isRead || !earlier.includes(onServer));
  const mayBeRenamed = checkout.read.length >= expected.length;
  const dropped = expected.filter(({ here, isRead }) => !isRead && (checkout.exists(here) || !mayBeRenamed));
  const losses = dropped.map(({ here }) => {
    const name = shownPath(here, checkout);
    const text = `this deployment leaves out ${name}, whose settings the services have had since their adoption`;
    const copy = checkout.exists(here) ? '' : 'copy it into this checkout, and ';
    return lossOfKind(
      DataLoss_Kind.SETTING,
      name,
      text,
      `to keep them, ${copy}deploy with ${flagsFor(expected, checkout)}`,
    );
  });
  // A renamed file stays expected, so that a later command with fewer files is noticed.
  const isLeftOut = (file: UsedFile): boolean => dropped.includes(file) || !expected.includes(file);
  return { paths: used.filter(isLeftOut).map(({ onServer }) => onServer), losses };
}

/**
 * Maps the paths of the Compose files on the node to paths in this checkout, relative to the folder of the first file.
 * A file outside that folder is matched by its base name.
 */
function usedFiles(paths: readonly string[], checkout: ComposeFiles): readonly UsedFile[] {
  const folder = posix.dirname(paths[0] ?? '/');
  return paths.map((onServer) => {
    const expected = posix.resolve(checkout.directory, posix.relative(folder, onServer));
    const isInside = isWithin(onServer, folder);
    const read = checkout.read?.find((path) =>
      isInside ? withUsualName(path) === withUsualName(expected) : posix.basename(path) === posix.basename(onServer),
    );
    const beside = posix.join(checkout.directory, posix.basename(onServer));
    const existing = (isInside ? [expected] : [expected, onServer, beside]).find((path) => checkout.exists(path));
    const here = read ?? existing ?? (isInside ? expected : beside);
    return { onServer, here, isRead: read !== undefined };
  });
}

/**
 * Maps the four default names of Compose's main file, such as docker-compose.yml, to compose.yaml, and likewise those
 * of its override file. The node and this checkout may use different ones.
 */
function withUsualName(path: string): string {
  return path.replace(/\/(?:docker-)?compose(\.override)?\.ya?ml$/, '/compose$1.yaml');
}

function flagsFor(files: readonly UsedFile[], checkout: ComposeFiles): string {
  const paths = new Set(files.map(({ here }) => shownPath(here, checkout)));
  return [...paths].map((path) => `--file ${shellWord(path)}`).join(' ');
}

function shownPath(path: string, { workingDirectory }: ComposeFiles): string {
  return isWithin(path, workingDirectory) ? posix.relative(workingDirectory, path) : path;
}
