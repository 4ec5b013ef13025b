import { KEPT_PREFIX } from './kept-versions.js';
import type { OpenFolder } from './open-folder.js';
import { SENT_LIST, SentList } from './sent-list.js';

/** Returns a test of whether a file of the volume is as a deployment has written it, so that no service has. */
export async function sentPathsIn(root: OpenFolder): Promise<(path: string) => Promise<boolean>> {
  const list = await SentList.of(root);
  return async (path) => {
    if (path === SENT_LIST || path.startsWith(KEPT_PREFIX)) return true;
    const written = list.get(path)?.written;
    return written !== undefined && written === (await root.inParentOf(path, (parent, name) => parent.digestOf(name)));
  };
}
