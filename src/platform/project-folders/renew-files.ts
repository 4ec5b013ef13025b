import type { Stats } from 'node:fs';
import { rmdir, unlink } from 'node:fs/promises';

import {
  archiveIdOf,
  digestOfContent,
  digestOfPacked,
  unpacked,
  type Archive,
  type SentFile,
} from '../../features/data/model/sent-files.js';
import {
  deletionsIn,
  isUnchanged,
  mergeFile,
  type KnownFile,
  type MergeAction,
} from '../../features/folders/model/merge.js';
import type { Additions } from './additions.js';
import { KeptVersions } from './kept-versions.js';
import { overwrite, type OpenFolder, type Owner } from './open-folder.js';
import { hasPendingJournal } from './pending-journal.js';
import { SentList } from './sent-list.js';

/** Stands for the digest of what no project can have sent. */
const OTHER = 'other';

export interface Renewal {
  readonly root: OpenFolder;
  /** The host's ids of a container's root. */
  readonly base: Owner;
  /** Whether the volume is a directory of the node, which began as a checkout of the project. */
  readonly isBound: boolean;
  /** Whether Compose has used that directory. The first archive may be from a stale checkout, and replaces nothing. */
  readonly isAdopted?: boolean;
  /** Defined during a takeover. The archive then only adds, so that a failure can leave the directory as it was. */
  readonly additions?: Additions | undefined;
  /** Whether no service can have written to it. */
  readonly isUnwritten: boolean;
  /** The paths that the task mounts. */
  readonly mounted: readonly string[];
  /** The archive with which the volume was filled. */
  readonly seed: () => Uint8Array | undefined;
  /** Whether the archive is of a newer revision than the one with this id. */
  readonly isNewer: (archiveId: string) => Promise<boolean>;
  readonly nowMs: number;
}

/** Brings the settings of an archive into a volume, and loses nothing that a service wrote. A crash does no harm. */
export async function renewFiles(archive: Uint8Array, renewal: Renewal): Promise<void> {
  const { root, isNewer, nowMs } = renewal;
  const list = await SentList.of(root);
  const digest = digestOfPacked(archive);
  if (list.digest === digest || (list.digest !== undefined && !(await isNewer(archiveIdOf(list.digest))))) return;
  const content = await unpacked(archive);
  await renewal.additions?.note(content.files);
  await using versions = await KeptVersions.of(root, nowMs);
  await new Merge(list, versions, renewal).run(content);
  await list.save(digest);
}

class Merge {
  #seeded: ReadonlyMap<string, SentFile> | undefined;

  constructor(
    private readonly list: SentList,
    private readonly versions: KeptVersions,
    private readonly renewal: Renewal,
  ) {}

  async run(archive: Archive): Promise<void> {
    const { list, versions } = this;
    const { root, mounted } = this.renewal;
    const isDeleted = deletionsIn(archive);
    const paths = archive.files.map(({ path }) => path);
    await list.keepOnly(paths, async (parent, name, path, known) => {
      await versions.dropSent(path);
      if (isDeleted(path, known) && !mounted.includes(path)) await this.#remove(parent, name, path, known);
    });
    for (const file of archive.files) {
      const { path, kind, isTracked } = file;
      const known = list.get(path);
      if (known !== undefined && isUnchanged(known, file)) {
        list.set(path, { ...known, isTracked });
        continue;
      }
      try {
        await root.withParentOf(path, (parent, name) =>
          kind === 'folder' ? this.#makeFolder(parent, name, file) : this.#merge(parent, name, file),
        );
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOTDIR') throw error;
        // A service has put a file or link in the place of a folder above it.
        await versions.dropSent(path);
        if (kind !== 'folder') await versions.keepSent(file, await root.owner());
      }
    }
  }

  async #remove(parent: OpenFolder, name: string, path: string, known: KnownFile): Promise<void> {
    if ((await parent.stat(name))?.isDirectory() === true) await rmdir(parent.pathOf(name)).catch(() => undefined);
    else if (await this.#isAsWritten(parent, name, known)) await unlink(parent.pathOf(name));
    else await this.versions.keepDeletion(path);
  }

  async #makeFolder(parent: OpenFolder, name: string, { path, mode, isTracked, content }: SentFile): Promise<void> {
    const present = await parent.stat(name);
    if (present?.isDirectory() !== true) {
      if (present !== undefined && !(await this.#isAsWritten(parent, name, this.list.get(path)))) return;
      if (present !== undefined) await unlink(parent.pathOf(name));
      await parent.makeFolder(name, mode, await parent.owner());
    }
    this.list.set(path, { sent: digestOfContent(content), mode, isTracked });
  }

  async #merge(parent: OpenFolder, name: string, file: SentFile): Promise<void> {
    const { list, versions } = this;
    const { path, kind, content } = file;
    // An empty directory is what a mount of a missing file has left.
    const mayBeMountPoint = !this.#onlyAdds && (await parent.stat(name))?.isDirectory() === true;
    if (mayBeMountPoint) await rmdir(parent.pathOf(name)).catch(() => undefined);
    const present = await parent.stat(name);
    const live = present && (await this.#digestOf(parent, name));
    const known = await this.#known(file, live);
    const { action: usual, next } = mergeFile(known, file, live);
    const action = this.#allowed(usual, live);
    list.set(path, next);
    if (action !== 'none' || next.sent !== known.sent || known.isUnsent === true) await versions.dropSent(path);
    if (action === 'none') return;
    const owner = await this.#ownerOf(parent, file, present);
    const mode = present?.isFile() ? withLiveWriters(file.mode, present.mode) : file.mode;
    if (action === 'leave') return versions.keepSent({ ...file, mode }, owner);
    await using edited = kind === 'file' && this.renewal.mounted.includes(path) ? await parent.edit(name) : undefined;
    if (action === 'replace') await versions.keepLive(parent, name, path, edited);
    if (edited === undefined) return await parent.write(name, { ...file, mode }, owner);
    if (live !== next.sent) await overwrite(edited, content);
    await edited.chown(owner.uid, owner.gid);
    await edited.chmod(mode);
  }

  get #onlyAdds(): boolean {
    return this.renewal.additions !== undefined && this.list.digest === undefined;
  }

  /** What Compose has used comes before the first archive. In a takeover, an equal file keeps its mode and owner too. */
  #allowed(usual: MergeAction, live: string | undefined): MergeAction {
    if (usual === 'write' && this.#onlyAdds && live !== undefined) return 'none';
    const isFirstArchive = this.renewal.isAdopted === true && this.list.digest === undefined;
    return usual === 'replace' && isFirstArchive ? 'leave' : usual;
  }

  /** A live file that was never sent as a setting is data. */
  async #known({ path, content }: SentFile, live: string | undefined): Promise<KnownFile> {
    const { isUnwritten, isBound, seed } = this.renewal;
    const known = this.list.get(path);
    if (isUnwritten && live !== OTHER) return { mode: known?.mode, isTracked: known?.isTracked, written: live };
    if (known !== undefined || live === undefined) return known ?? {};
    if (isBound && this.list.digest === undefined) return { written: digestOfContent(content) };
    if (this.#seeded === undefined) {
      const archive = seed();
      this.#seeded = new Map(archive && (await unpacked(archive)).files.map((file) => [file.path, file]));
    }
    const first = this.#seeded.get(path);
    const sent = first && digestOfContent(first.content);
    return { sent, written: sent, mode: first?.mode, isData: true };
  }

  /** The sender's id only takes the place of root, and for a live file only if nobody else could read it. */
  async #ownerOf(parent: OpenFolder, { uid, gid = 0, mode }: SentFile, present: Stats | undefined): Promise<Owner> {
    const { base } = this.renewal;
    const owner = present ?? (await parent.owner());
    const isFree = owner.uid === base.uid && (present === undefined || (mode & 0o004) === 0);
    return isFree && uid !== undefined ? { uid: base.uid + uid, gid: base.gid + gid } : owner;
  }

  async #isAsWritten(parent: OpenFolder, name: string, known: KnownFile | undefined): Promise<boolean> {
    return this.renewal.isUnwritten || (await this.#digestOf(parent, name)) === known?.written;
  }

  async #digestOf(parent: OpenFolder, name: string): Promise<string> {
    if (!this.renewal.isUnwritten && (await hasPendingJournal(parent, name))) return OTHER;
    return (await parent.digestOf(name)) ?? OTHER;
  }
}

/** Checkouts differ in whether the group and others may write. So those who may still read a file keep that right. */
function withLiveWriters(mode: number, liveMode: number): number {
  return (mode & 0o755) | (liveMode & 0o022 & (mode >> 1));
}
