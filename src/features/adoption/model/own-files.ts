import type { SavedProject, SavedProject_Container, TakeoverRequest } from '../../../api/index.js';
import { oldCopyLabels } from '../../data/model/old-copies.js';

/**
 * A takeover saves each Compose container's log, and its own files, which are those outside volumes. If either is
 * larger than this, the user chooses whether to save or discard it.
 */
export const LARGE_BYTES = 2 ** 30;

/** The name of a container's log in the volume that keeps it. */
export const LOG_FILE = 'container.log';

/** How many of its last lines are still saved of a log that the user has chosen to discard. */
export const LAST_LOG_LINES = 10_000;

/**
 * The free disk space that is needed to save this many bytes of a container. It is their size, plus a reserve for the
 * running stack of the same size, but at most `LARGE_BYTES`.
 */
export function spaceFor(bytes: number): number {
  return bytes + Math.min(bytes, LARGE_BYTES);
}

/**
 * Adds the user's choices from the request to the saved project, such as which containers' files to discard. The node
 * needs them there, because its later requests contain only the saved project.
 */
export function withChoices(saved: SavedProject, request: TakeoverRequest): SavedProject {
  const containers = saved.containers.map((container) => ({
    ...container,
    discardsFiles: request.discardedFiles.includes(container.id),
    discardsLog: request.discardedLogs.includes(container.id),
  }));
  return { ...saved, containers, folderVolumes: request.project?.folders.map(({ volume }) => volume) ?? [] };
}

/** The labels of the volume that keeps a removed container's files and log. */
export function containerCopyLabels(container: SavedProject_Container, stack: string): Record<string, string> {
  const log = container.discardsLog ? 'the end of the log' : 'the log';
  const files = container.discardsFiles ? 'the smaller files' : 'the files';
  return oldCopyLabels(`${files} and ${log} of the container ${container.name}`, stack);
}
