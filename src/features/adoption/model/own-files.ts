import type { SavedProject, SavedProject_Container, TakeoverRequest } from '../../../api/index.js';
import { oldCopyLabels } from '../../data/model/old-copies.js';

/** Above this size, the user chooses whether a container's own files, or its log, are set aside. */
export const LARGE_BYTES = 2 ** 30;

/** What is kept of a log that the user has chosen to discard. */
export const LAST_LOG_LINES = 10_000;

/** The free space that a copy needs: its size, and as much again for the running stack, up to `LARGE_BYTES`. */
export function spaceFor(bytes: number): number {
  return bytes + Math.min(bytes, LARGE_BYTES);
}

/**
 * Adds the user's choices from the request, such as which files to discard, because the node gets only the saved
 * project.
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
  const content = container.discardsFiles ? log : `the files and ${log}`;
  return oldCopyLabels(`${content} of the container ${container.name}`, stack);
}
