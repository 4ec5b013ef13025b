/** Reads the files of this machine, and asks git about them. The paths that git reports are relative to `root`. */
export interface ProjectDisk {
  exists(path: string): boolean;
  /** The path without symbolic links. A path that does not exist is returned as it is. Absent on a disk without links. */
  realPath?(path: string): string;
  /** When the file or folder was created. Undefined if the disk does not tell. */
  createdMs?(path: string): number | undefined;
  /** Writes the content to a temporary file, and returns its path. */
  temporaryFile(content: Uint8Array): string;
  /**
   * Lists the file at this path, or the files below the folder at this path. It stops after `countMax + 1` files, so
   * that the caller sees that there are too many. Undefined if the path cannot be read.
   */
  filesAt(path: string, countMax: number): readonly FoundFile[] | undefined;
  /**
   * Lists the path and all below it, except sockets and devices. Each folder comes before its content. Empty if the
   * path does not exist.
   */
  treeAt(path: string, isLeftOut: (path: string) => boolean): readonly LocalFile[];
  /** The files that git tracks. Undefined if the root is not in a checkout of git. */
  trackedIn(root: string): ReadonlySet<string> | undefined;
  /** Returns those of the paths that git ignores, whether they exist or not. */
  ignoredIn(root: string, paths: readonly string[]): ReadonlySet<string>;
  /** The files that were deleted in the working tree, or by a commit that this clone has. */
  deletedIn(root: string): ReadonlySet<string>;
  /** Git's ids of the contents that the files at the root have had in any commit of this clone. Absent without git. */
  versionsIn?(root: string): ReadonlySet<string>;
}

/** A file, folder or link of this machine. */
export interface LocalFile {
  /** Relative to the listed path, and empty for that path itself. */
  readonly path: string;
  readonly kind: 'file' | 'folder' | 'link' | 'unreadable';
  readonly size: number;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly changedMs: number;
  read(): Uint8Array;
}

/** An entry that `filesAt` lists. */
export interface FoundFile {
  /** Relative to the listed folder. Empty if a single file was listed. */
  readonly path: string;
  /** Whether it is a regular file, and not a link, socket or device. */
  readonly isPlain: boolean;
  readonly size: number;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly changedMs: number;
}

/** Whether two paths lead to the same file or folder, as through a symbolic link. */
export function isSamePlace(disk: Pick<ProjectDisk, 'realPath'>, one: string, other: string): boolean {
  return one === other || (disk.realPath !== undefined && disk.realPath(one) === disk.realPath(other));
}

/** Makes the entry for an empty file or folder that is not on the disk. */
export function emptyEntry(path: string, kind: 'file' | 'folder'): LocalFile {
  return { path, kind, size: 0, mode: 0o755, uid: 0, gid: 0, changedMs: 0, read: () => new Uint8Array() };
}
