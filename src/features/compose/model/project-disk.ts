/** The files of this machine. Git's answers are paths from the file or folder that was asked for. */
export interface ProjectDisk {
  exists(path: string): boolean;
  lend(content: Uint8Array): string;
  /** The file itself, or those below a folder, of which it finds at most one too many. Undefined if it cannot look. */
  filesAt(path: string, countMax: number): readonly FoundFile[] | undefined;
  /** All but sockets and devices, each folder before its content. Empty if nothing is there. */
  treeAt(path: string, isLeftOut: (path: string) => boolean): readonly LocalFile[];
  /** Undefined unless it lies in a checkout of git. */
  trackedIn(root: string): ReadonlySet<string> | undefined;
  /** Those of the paths that git ignores, whether they exist or not. */
  ignoredIn(root: string, paths: readonly string[]): ReadonlySet<string>;
  /** The files that were deleted since the last commit, or by one that this clone has. */
  deletedIn(root: string): ReadonlySet<string>;
}

/** A file, folder or link of this machine. */
export interface LocalFile {
  /** From the folder that was asked for; empty for that itself. */
  readonly path: string;
  readonly kind: 'file' | 'folder' | 'link' | 'unreadable';
  readonly size: number;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly changedMs: number;
  read(): Uint8Array;
}

export interface FoundFile {
  /** From the folder that was asked for; empty if that is this file. */
  readonly path: string;
  /** False for links, sockets and devices. */
  readonly isPlain: boolean;
  readonly size: number;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly changedMs: number;
}

export function emptyEntry(path: string, kind: 'file' | 'folder'): LocalFile {
  return { path, kind, size: 0, mode: 0o755, uid: 0, gid: 0, changedMs: 0, read: () => new Uint8Array() };
}
