import { posix } from 'node:path';
import type { ListedFile, SentFolder } from '../../../api/index.js';
import { compareTexts } from '../../../base/index.js';
import { digestOfContent } from '../../data/model/sent-files.js';
import type { FileChange } from '../../folders/model/changes.js';
import { projectPath } from '../../folders/model/folder-names.js';
import { pathsDownTo } from '../../folders/model/merge.js';
import { settingText, type ProjectLocation } from './folder-settings.js';
import { isWithin } from './mounts.js';
import { emptyEntry, type FoundFile, type LocalFile, type ProjectDisk } from './project-disk.js';
import type { Remarks } from './remarks.js';

/** The project's files that the swarm already has. The maps and sets use paths on this machine. */
export interface SentBefore {
  /** Undefined while a manager is too old to list them. */
  readonly folders: readonly SentFolder[] | undefined;
  readonly earlier: readonly EarlierFiles[];
  /** Sent files that this checkout lacks, and that are sent again unchanged. */
  readonly kept: ReadonlyMap<string, KeptFile>;
  /** Sent files that were deleted from the project. */
  readonly deleted: ReadonlySet<string>;
}

/** The settings that earlier deployments have sent for one file or folder of the project. */
export interface EarlierFiles {
  readonly source: string;
  readonly isReadOnly: boolean;
  /** Undefined if they are configs. */
  readonly folder?: SentFolder;
  /** By path relative to `source`. The path is empty if `source` is the file. */
  readonly files: ReadonlyMap<string, EarlierFile>;
}

export interface EarlierFile extends ListedFile {
  /** Set if the file is stored in a config. */
  readonly content?: Uint8Array | undefined;
}

/** A file that another checkout has sent, and that this one lacks. */
export interface KeptFile extends LocalFile {
  readonly isTracked: boolean;
}

/**
 * The project's files on this machine, plus the sent files that only another checkout has. With these, all checkouts of
 * a commit produce the same mounts, configs and archives. It also records what is sent, for the plan.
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

  treeAt(root: string, isLeftOut: (path: string) => boolean): readonly LocalFile[] {
    const local = this.disk.treeAt(root, isLeftOut);
    const kept = this.#keptIn(root).filter(({ path }) => !pathsDownTo(path).some(isLeftOut));
    const above = kept.flatMap(({ path }) => pathsDownTo(path)).map((path) => emptyEntry(path, 'folder'));
    return kept.length === 0 ? local : merged([...above, ...local, ...kept]);
  }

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

  /** A path at which the file can be read: its own, or that of a temporary copy of a kept file. */
  readable(source: string): string {
    const kept = this.before.kept.get(source);
    return kept === undefined ? source : this.temporaryFile(kept.read());
  }

  /** The files that git tracks, and the folders above them. Undefined unless git knows the root. */
  trackedIn(root: string): ReadonlySet<string> | undefined {
    if (!this.#tracked.has(root)) {
      const files = this.disk.trackedIn(root);
      this.#tracked.set(root, files && new Set([...files].flatMap(pathsDownTo)));
    }
    return this.#tracked.get(root);
  }

  /** Whether git tracks the file. Without git, the answer is that of the last deployment. */
  isTracked(root: string, path: string): boolean {
    const source = posix.join(root, path);
    const kept = this.before.kept.get(source);
    return kept?.isTracked ?? this.trackedIn(root)?.has(path) ?? this.#earlier.get(source)?.isTracked ?? false;
  }

  wasSent(source: string): boolean {
    return this.#earlier.has(source);
  }

  /** Records files for the plan: the settings of a file or folder, or the data that fill its new volume. */
  send(root: string, files: readonly LocalFile[], isData = false): void {
    this.#roots.add(posix.resolve(root));
    for (const file of files) this.#sent.set(posix.resolve(root, file.path), { ...file, isData });
  }

  /**
   * How the recorded files differ from those sent last. A folder is listed only if it is new and empty.
   * @param roots limits the result to these paths.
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
 * Compares kind, content and permissions. Owners, times and others' write bits differ between checkouts, and are
 * ignored.
 */
export function isSameFile(file: Pick<LocalFile, 'kind' | 'mode' | 'size' | 'read'>, earlier: ListedFile): boolean {
  if (file.kind !== earlier.kind || file.kind === 'folder') return file.kind === earlier.kind;
  return ((file.mode ^ earlier.mode) & 0o755) === 0 && hasContentOf(file, earlier);
}

export function hasContentOf(file: Pick<LocalFile, 'size' | 'read'>, earlier: ListedFile | undefined): boolean {
  return file.size === earlier?.size && digestOfContent(file.read()) === earlier.digest;
}

/** Keeps the last entry for each path, and sorts each folder before its content. */
function merged<T extends { readonly path: string }>(files: readonly T[]): readonly T[] {
  const byPath = new Map(files.map((file) => [file.path.replaceAll('/', '\0'), file]));
  return [...byPath].sort(([a], [b]) => compareTexts(a, b)).map(([, file]) => file);
}
