import type { SavedProject, SavedProject_Container, TakeoverRequest } from '../../../api/index.js';
import { oldCopyLabels } from '../../data/model/old-copies.js';

/** Above this size, the user chooses whether a container's own files, or its log, are set aside. */
export const LARGE_BYTES = 2 ** 30;

/** What is kept of a log that the user has chosen to discard. */
export const LAST_LOG_LINES = 10_000;

/** The free space that a copy needs. It leaves as much again to the running stack, up to the size of a large one. */
export function spaceFor(bytes: number): number {
  return bytes + Math.min(bytes, LARGE_BYTES);
}

/** Adds what only the request knows, since the node gets nothing but the saved project with its orders. */
export function withChoices(saved: SavedProject, request: TakeoverRequest): SavedProject {
  const containers = saved.containers.map((container) => ({
    ...container,
    discardsFiles: request.discardedFiles.includes(container.id),
    discardsLog: request.discardedLogs.includes(container.id),
  }));
  return { ...saved, containers, folderVolumes: request.project?.folders.map(({ volume }) => volume) ?? [] };
}

export function asideLabels(container: SavedProject_Container, stack: string): Record<string, string> {
  const log = container.discardsLog ? 'the end of the log' : 'the log';
  const content = container.discardsFiles ? log : `the files and ${log}`;
  return oldCopyLabels(`${content} of the container ${container.name}`, stack);
}
