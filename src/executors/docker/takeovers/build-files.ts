import { offeredFiles, type BuildContext } from '../../../features/compose/model/build-context.js';
import { treeAt } from '../../../platform/local-files/tree.js';

/** It is low, because the node lists the files synchronously. */
const ENTRIES_MAX = 20_000;

/** What tools make again from other files. */
const GENERATED = /(^|\/)(\.git|node_modules|__pycache__|\.?venv)$/;

/**
 * Lists the files of a context that a build may have read before this time. A file that has changed since, such as a
 * log, is not in the image as it is now.
 */
export function buildFilesIn(context: BuildContext, beforeMs: number): string[] {
  let count = 0;
  const isSkipped = (path: string, isRead: boolean): boolean =>
    !isRead || GENERATED.test(path) || ++count > ENTRIES_MAX;
  return offeredFiles({ treeAt }, context, isSkipped)
    .filter(({ kind, size, changedMs }) => kind === 'file' && size > 0 && changedMs <= beforeMs)
    .map(({ path }) => path);
}
