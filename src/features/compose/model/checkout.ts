import { posix } from 'node:path';
import type { ListedFile, SentFolder } from '../../../api/index.js';
import { compareTexts, isWithin } from '../../../base/index.js';
import { digestOfContent, isText, listedFile } from '../../data/model/sent-files.js';
import type { FileChange, PlannedSettings } from '../../folders/model/changes.js';
import { projectPath } from '../../folders/model/folder-names.js';
import { pathsDownTo } from '../../folders/model/merge.js';
import { settingText, type ProjectLocation } from './folder-settings.js';
import { emptyEntry, isSamePlace, type FoundFile, type LocalFile, type ProjectDisk } from './project-disk.js';
import type { Remarks } from './remarks.js';

/**
 * The project's files that earlier deployments have sent to the swarm. `kept` and `deleted` use absolute paths on this
 * machine.
 */
export interface SentBefore {
  /** What the volume of each folder was sent last. */
  readonly folders: readonly SentFolder[];
  readonly earlier: readonly EarlierFiles[];
  /** Sent files that this checkout lacks, and that are sent again unchanged. */
  readonly kept: ReadonlyMap<string, KeptFile>;
  /** Sent files that were deleted from the project. */
  readonly deleted: ReadonlySet<string>;
}

/**
 * The files that earlier deployments have sent as settings (the files that every deployment sends, unlike data), for
 * one mounted file or folder of the project (`source`).
 */
export interface EarlierFiles {
  readonly source: string;
  readonly isReadOnly: boolean;
  /** The record of the volume that got these files. Undefined if the files are stored in configs. */
  readonly folder?: SentFolder;
  /** The files by their path relative to `source`. That path is empty if `source` is itself the file. */
  readonly files: ReadonlyMap<string, EarlierFile>;
}

/** A file that an earlier deployment has sent, into a volume or as a config. */
export interface EarlierFile extends ListedFile {
  /** The file's content. It is set only if the file is stored in a config. */
  readonly content?: Uint8Array | undefined;
}

/** A file that another checkout has sent, and that this checkout lacks. Its content is read back from the swarm. */
export interface KeptFile extends LocalFile {
  readonly isTracked: boolean;
}

/**
 * A view of the project's files: those on this machine, plus the kept files, which only another checkout has sent. With
 * the kept files, all checkouts of a commit produce the same mounts, configs and archives. The class also records which
 * files this deployment sends, so that the plan can list the changes.
 */
export class Checkout {
  readonly #earlier = new Map<string, ListedFile & Pick<EarlierFiles, 'isReadOnly'>>();
  /** The kept files, and the folders above them. */
  readonly #keptPaths: ReadonlySet<string>;
  readonly #tracked = new Map<string, ReadonlySet<string> | undefined>();
  readonly #sent = new Map<string, LocalFile & { readonly isData: boolean }>();
  readonly #roots = new Set<string>();

  constructor(
    private readonly disk: ProjectDisk,
    readonly before: SentBefore,
    private readonly where: ProjectLocation,
  ) {
    for (const { source, files, isReadOnly } of before.earlier)
      for (const [path, file] of files) this.#earlier.set(posix.join(source, path), { ...file, isReadOnly });
    this.#keptPaths = new Set([...before.kept.keys()].flatMap(pathsDownTo));
  }

  /** Whether the path exists. If it ends in `/.`, it must be a folder. */
  exists(path: string): boolean {
    const source = posix.resolve(path);
    if (!this.#keptPaths.has(source)) return this.disk.exists(path);
    return !path.endsWith('/.') || (this.before.kept.get(source)?.kind ?? 'folder') === 'folder';
  }

  createdMs(path: string): number | undefined {
    return this.disk.createdMs?.(path);
  }

  isSamePlace(one: string, other: string): boolean {
    return isSamePlace(this.disk, one, other);
  }

  /** Like {@link ProjectDisk.treeAt}, but includes the kept files. */
  treeAt(root: string, isLeftOut: (path: string) => boolean): readonly LocalFile[] {
    const local = this.disk.treeAt(root, isLeftOut);
    const kept = this.#keptIn(root).filter(({ path }) => !pathsDownTo(path).some(isLeftOut));
    const above = kept.flatMap(({ path }) => pathsDownTo(path)).map((path) => emptyEntry(path, 'folder'));
    return kept.length === 0 ? local : merged([...above, ...local, ...kept]);
  }

  /** Like {@link ProjectDisk.filesAt}, but includes the kept files. */
  filesAt(root: string, countMax: number): readonly FoundFile[] | undefined {
    const local = this.disk.filesAt(root, countMax);
    const kept = this.#keptIn(root).flatMap((file) =>
      file.kind === 'folder' ? [] : { ...file, isPlain: file.kind === 'file' },
    );
    return kept.length === 0 || (local === undefined && this.disk.exists(root))
      ? local
      : merged([...(local ?? []), ...kept]);
  }

  temporaryFile(content: Uint8Array): string {
    return this.disk.temporaryFile(content);
  }

  /** A path at which the file can be read: `source` itself, or a temporary copy if this checkout lacks the file. */
  readable(source: string): string {
    const kept = this.before.kept.get(source);
    return kept === undefined ? source : this.temporaryFile(kept.read());
  }

  /**
   * The files below `root` that git tracks, and the folders above them. Undefined if `root` is in no checkout of git.
   */
  trackedIn(root: string): ReadonlySet<string> | undefined {
    if (!this.#tracked.has(root)) {
      const files = this.disk.trackedIn(root);
      this.#tracked.set(root, files && new Set([...files].flatMap(pathsDownTo)));
    }
    return this.#tracked.get(root);
  }

  /** Whether git tracks the file. For a kept file, or without git, it returns what the last deployment has recorded. */
  isTracked(root: string, path: string): boolean {
    const source = posix.join(root, path);
    const kept = this.before.kept.get(source);
    return kept?.isTracked ?? this.trackedIn(root)?.has(path) ?? this.#earlier.get(source)?.isTracked ?? false;
  }

  wasSent(source: string): boolean {
    return this.#earlier.has(source);
  }

  /**
   * Records that the deployment sends these files of `root`, so that `changes` can list them. It transfers nothing.
   * @param isData true for data, which only fill a new volume, and false for settings.
   */
  send(root: string, files: readonly LocalFile[], isData = false): void {
    this.#roots.add(posix.resolve(root));
    for (const file of files) this.#sent.set(posix.resolve(root, file.path), { ...file, isData });
  }

  /**
   * Lists how the files recorded by `send` differ from those that were sent last. A folder is listed only if it is new
   * and empty.
   * @param roots limits the result to the files within these paths.
   */
  changes(roots?: readonly string[]): readonly FileChange[] {
    const isMeant = ([source]: readonly [string, unknown]) => roots?.some((root) => isWithin(source, root)) ?? true;
    const parents = new Set([...this.#sent.keys()].map((source) => posix.dirname(source)));
    const written = [...this.#sent].filter(isMeant).flatMap(([source, file]): FileChange | [] => {
      const path = projectPath(source, this.where);
      const earlier = this.#earlier.get(source);
      if (file.kind === 'folder')
        return earlier !== undefined || file.isData || parents.has(source) ? [] : { path: `${path}/`, action: 'add' };
      if (earlier === undefined || file.isData) return { path, action: file.isData ? 'fill' : 'add' };
      return isSameFile(file, earlier) ? [] : { path, action: 'change' };
    });
    const removed = [...this.#earlier].filter(isMeant).flatMap(([source, { kind, isReadOnly }]): FileChange | [] => {
      const isGone = kind !== 'folder' && !this.#sent.has(source) && (isReadOnly || this.before.deleted.has(source));
      const isMounted = isGone && pathsDownTo(source).some((above) => this.#roots.has(above));
      return isMounted ? { path: projectPath(source, this.where), action: 'remove' } : [];
    });
    return [...written, ...removed];
  }

  /**
   * The tracked texts that this deployment changes in the volumes of writable folders, with their new digests.
   * @param isMeant whether the file at an absolute path counts.
   */
  editedSettings(isMeant: (source: string) => boolean): readonly PlannedSettings[] {
    return this.before.earlier.flatMap(({ source: root, isReadOnly, folder, files }) => {
      if (isReadOnly || folder === undefined) return [];
      const settings = [...this.#sent].flatMap(([source, file]) => {
        if (!isWithin(source, root) || file.isData || file.kind !== 'file' || !isMeant(source)) return [];
        const path = posix.relative(root, source);
        if (file.size === 0 || hasContentOf(file, files.get(path)) || !this.isTracked(root, path)) return [];
        const content = file.read();
        return isText(content)
          ? listedFile({ kind: 'file', mode: file.mode, path: path || posix.basename(root), content })
          : [];
      });
      return { volume: folder.volume, settings };
    });
  }

  noteKeptFiles(remarks: Remarks): void {
    const kept = [...this.before.kept].filter(([source, { size }]) => size > 0 && this.#sent.has(source));
    const paths = kept.map(([source]) => projectPath(source, this.where));
    const text = 'missing or empty in this checkout, so the services keep what was sent before';
    const remedy = `only to delete a read-only one from the services too, add ${settingText('PATH', 'send', 'never')}`;
    for (const path of paths) remarks.note('kept-files', path, text, { remedy });
  }

  #keptIn(given: string): readonly KeptFile[] {
    const root = posix.resolve(given);
    if (!this.#keptPaths.has(root)) return [];
    return [...this.before.kept].flatMap(([source, file]) =>
      isWithin(source, root) ? { ...file, path: posix.relative(root, source) } : [],
    );
  }
}

/**
 * Whether a local file equals a file that was sent before, in kind, content and permissions. Owners, times, and the
 * write bits for the Unix group and for others are ignored, because they differ between checkouts.
 */
export function isSameFile(file: Pick<LocalFile, 'kind' | 'mode' | 'size' | 'read'>, earlier: ListedFile): boolean {
  if (file.kind !== earlier.kind || file.kind === 'folder') return file.kind === earlier.kind;
  return ((file.mode ^ earlier.mode) & 0o755) === 0 && hasContentOf(file, earlier);
}

/** Whether a local file has the same content as a file that was sent before. */
export function hasContentOf(file: Pick<LocalFile, 'size' | 'read'>, earlier: ListedFile | undefined): boolean {
  return file.size === earlier?.size && digestOfContent(file.read()) === earlier.digest;
}

/** Keeps the last entry for each path, and sorts each folder before its content. */
function merged<T extends { readonly path: string }>(files: readonly T[]): readonly T[] {
  const byPath = new Map(files.map((file) => [file.path.replaceAll('/', '\0'), file]));
  return [...byPath].sort(([a], [b]) => compareTexts(a, b)).map(([, file]) => file);
}
