import { readFile, rm, rmdir, unlink } from 'node:fs/promises';

import { digestOfContent, SENT_BYTES_MAX, type SentFile } from '../../features/data/model/sent-files.js';
import { pathsDownTo } from '../../features/folders/model/merge.js';
import { NodeDisk } from '../storage/disk.js';
import { KeptVersions } from './kept-versions.js';
import { FRESH, unlessMissing, type OpenFolder } from './open-folder.js';
import { hasPendingJournal } from './pending-journal.js';
import { SENT_LIST } from './sent-list.js';

/** It lies beside the `_data` of a volume, where no container can change it. */
const RECORD_FILE = 'swarmkit-additions.json';

/** Stands for the digest of a directory. */
const FOLDER = 'folder';

interface Stored {
  /** Paths that the folder lacked, each with the digest of what a deployment puts there. */
  readonly added: readonly (readonly [path: string, digest: string])[];
  /** The files that were sent although the folder had them. A conflict may keep the sent version. */
  readonly present: readonly string[];
  /** The list of sent files that an earlier stack has left in the folder. */
  readonly earlierList?: string | undefined;
}

/**
 * What a takeover adds to a folder that Compose has used. Each path is noted before it is written, so that all of them
 * can be taken out again, also after a crash.
 */
export class Additions {
  private constructor(
    private readonly root: OpenFolder,
    private readonly recordPath: string,
    private stored: Stored,
  ) {}

  /**
   * Begins the record. Compose has used the folder since an earlier stack, whose list therefore no longer counts.
   * @param beside the directory for the record.
   */
  static async begin(root: OpenFolder, beside: string): Promise<void> {
    const earlierList = (await root.read(SENT_LIST, SENT_BYTES_MAX))?.toString();
    await new Additions(root, `${beside}/${RECORD_FILE}`, { added: [], present: [], earlierList }).#save();
    await rm(root.pathOf(SENT_LIST), { force: true });
  }

  /** Undefined unless a takeover is under way. */
  static async of(root: OpenFolder, beside: string): Promise<Additions | undefined> {
    const recordPath = `${beside}/${RECORD_FILE}`;
    const text = await readFile(recordPath, 'utf8').catch(unlessMissing);
    return text === undefined ? undefined : new Additions(root, recordPath, JSON.parse(text) as Stored);
  }

  /** Notes those that the folder lacks, with the directories above them. */
  async note(files: readonly Pick<SentFile, 'path' | 'kind' | 'content'>[]): Promise<void> {
    const wanted = new Map(files.flatMap(({ path }) => pathsDownTo(path).map((one) => [one, FOLDER])));
    for (const { path, kind, content } of files) if (kind !== 'folder') wanted.set(path, digestOfContent(content));
    const added = new Map(this.stored.added);
    const present = new Set(this.stored.present);
    for (const [path, digest] of wanted) {
      const stats = await this.root.inParentOf(path, (parent, name) => parent.stat(name));
      if (stats === undefined) added.set(path, digest);
      else if (digest !== FOLDER) present.add(path);
    }
    this.stored = { ...this.stored, added: [...added], present: [...present] };
    await this.#save();
  }

  noteFolders(paths: readonly string[]): Promise<void> {
    return this.note(paths.map((path) => ({ path, kind: 'folder', content: new Uint8Array() })));
  }

  /** Takes the additions out, and ends the record. Returns those that stay, because a service has written to them. */
  async undo(nowMs: number): Promise<string[]> {
    const { root } = this;
    const { added, present, earlierList } = this.stored;
    const written: string[] = [];
    const deepestFirst = added.toSorted(([one], [other]) => other.length - one.length);
    for (const [path, digest] of deepestFirst) {
      const stays = await root.inParentOf(path, async (parent, name) => !(await takeOut(parent, name, digest)));
      if (stays === true && !written.some((inner) => inner.startsWith(`${path}/`))) written.push(path);
    }
    await this.#dropSentVersions([...present, ...added.map(([path]) => path)], nowMs);
    for (const name of [SENT_LIST, FRESH]) await rm(root.pathOf(name), { force: true });
    if (earlierList !== undefined)
      await root.write(SENT_LIST, { kind: 'file', mode: 0o644, content: Buffer.from(earlierList) }, await root.owner());
    await root.flush();
    await this.end();
    return written.sort();
  }

  /** Ends the record, and keeps the additions. */
  async end(): Promise<void> {
    await rm(this.recordPath, { force: true });
  }

  async #dropSentVersions(paths: readonly string[], nowMs: number): Promise<void> {
    await using versions = await KeptVersions.of(this.root, nowMs);
    for (const path of paths) await versions.dropSent(path);
  }

  #save(): Promise<void> {
    return new NodeDisk().writeFileAtomic(this.recordPath, Buffer.from(JSON.stringify(this.stored)), 0o600);
  }
}

/** Removes an addition if it is still as the deployment has written it. Returns whether it is gone. */
async function takeOut(parent: OpenFolder, name: string, digest: string): Promise<boolean> {
  await rm(parent.pathOf(FRESH), { force: true });
  const stats = await parent.stat(name);
  if (stats === undefined) return true;
  if (digest === FOLDER) return stats.isDirectory() && (await removeIfEmpty(parent, name));
  if ((await parent.digestOf(name)) !== digest || (await hasPendingJournal(parent, name))) return false;
  await unlink(parent.pathOf(name));
  return true;
}

async function removeIfEmpty(parent: OpenFolder, name: string): Promise<boolean> {
  try {
    await rmdir(parent.pathOf(name));
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOTEMPTY') throw error;
    return false;
  }
}
