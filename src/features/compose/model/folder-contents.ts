import { posix } from 'node:path';
import { DataLoss_Kind, type SentFolder } from '../../../api/index.js';
import { listOf } from '../../../base/index.js';
import { isText, SENT_BYTES_MAX, type UnreadFile } from '../../data/model/sent-files.js';
import { PLACEHOLDER, projectPath } from '../../folders/model/folder-names.js';
import { pathsDownTo } from '../../folders/model/merge.js';
import { hasContentOf } from './checkout.js';
import type { FolderFacts, Root } from './folder-roots.js';
import { sendingOf, settingText } from './folder-settings.js';
import { emptyEntry, type LocalFile } from './project-disk.js';
import type { Remarks } from './remarks.js';

/**
 * Matches what is never sent: `.git`, and the `.swarmkit-*` files in which a node keeps the state of a volume. The
 * latter get into a project if the user fetches a volume with `swarmctl task cp`.
 */
const NEVER_SENT = /(^|\/)\.(git|swarmkit-(sent|partial|kept-\w+))$/;

/**
 * The note about unsent files gives advice on at most this many paths. If more files have changed, they are unlikely to
 * be settings (files that every deployment should send), and the advice is about their folders.
 */
const ADVISED_MAX = 3;

/** Matches the text files that a program writes whenever the project runs on the user's machine. */
const RUNTIME_FILE = /\.(log|pid|lock)$/;

/** A {@link Root} with the name of its volume. */
export interface SentRoot extends Root {
  readonly volume: string;
  /** The absolute paths of the roots that lie below this root, and have their own volumes. */
  readonly inner: readonly string[];
}

/** Changed files of a folder that are not sent, because they count as data. All paths are relative to the project. */
export interface Unsent {
  readonly paths: readonly string[];
  /** A few paths that contain these files and no setting. The note advises `send: once` for them. */
  readonly covering: readonly string[];
  /** The unsent files that may really be settings, because they are few and hold text. */
  readonly texts: readonly string[];
  /** Those of `texts` that have filled the volume with another content, so that somebody has probably edited them. */
  readonly edited: readonly string[];
  /** The absolute path of the folder. */
  readonly source: string;
}

/**
 * Splits a root's files into settings, which every deployment sends, and data, which only fill a new volume. A wrong
 * guess loses nothing: if both a service and the project have changed a file, the node keeps the losing version aside.
 */
export class FolderContents {
  /**
   * The root's settings. Here and in `data`, paths are relative to the root, and the folders above the files are
   * included.
   */
  readonly settings: readonly LocalFile[];
  readonly data: readonly LocalFile[];
  /** The record of what was last sent into the root's volume. Undefined if the swarm has no such record. */
  readonly last: SentFolder | undefined;
  readonly #leftOut: string[] = [];
  /** The paths below the root that a service mounts directly. */
  readonly #named: ReadonlySet<string>;
  /** The data files that filled the volume, by path. */
  readonly #seeded: ReadonlyMap<string, SentFolder['data'][number]>;
  readonly #settingPaths: ReadonlySet<string>;

  constructor(
    readonly root: SentRoot,
    private readonly facts: FolderFacts,
  ) {
    this.last = facts.checkout.before.folders.find(({ volume }) => volume === root.volume);
    this.#named = new Set(root.binds.map(({ source }) => posix.relative(root.source, source)));
    this.#seeded = new Map(this.last?.data.map((file) => [file.path, file]));
    const tree = facts.checkout.treeAt(root.source, (path) => this.#isLeftOut(path));
    this.#settingPaths = new Set(tree.filter((file) => this.#isSetting(file)).flatMap(({ path }) => pathsDownTo(path)));
    this.settings = tree.filter(({ path, kind }) => this.#settingPaths.has(path) && (path !== '' || kind !== 'folder'));
    const data = tree.filter(({ path, kind }) => kind === 'folder' || !this.#settingPaths.has(path));
    // If a mounted file is missing or left out, an empty file is sent in its place. Otherwise the container would get a
    // directory at that path.
    this.data = root.kind === 'file' && tree.length === 0 ? [{ ...emptyEntry('', 'file'), mode: 0o644 }] : data;
  }

  /** The archive entry for a data file, which keeps its owner, permissions and time. */
  asData(file: LocalFile): UnreadFile {
    const { mode, uid, gid, changedMs } = file;
    return { ...this.#unread(file), mode: mode & 0o777, uid, gid, changedMs };
  }

  /**
   * The archive entry for a settings file. The entry has the file's owner only if a service mounts this very file, or
   * if others may not read it. Any other file gets the owner of its folder on the node.
   */
  asSetting(file: LocalFile): UnreadFile {
    const { path, kind, mode, uid, gid } = file;
    const { checkout } = this.facts;
    const isOwned = kind === 'file' && (this.#named.has(path) || (mode & 0o004) === 0);
    return {
      ...this.#unread(file),
      mode: mode & 0o755,
      ...(isOwned && { uid, gid, mode: mode & 0o777 }),
      ...(this.#sendingOf(path) === 'always' && { isForced: true }),
      isTracked: checkout.isTracked(this.root.source, path),
    };
  }

  /** The outermost files and folders of the root that neither are nor contain a setting. */
  unsentPaths(): readonly string[] {
    return this.#outermost([...this.#leftOut, ...this.data.map(({ path }) => path)]);
  }

  /**
   * Lists the data files that differ from those that filled the volume. Paths for which the Compose file sets `send`
   * are skipped, because the user has decided about them.
   */
  unsent(): Unsent {
    const unsent = this.data
      .filter(({ size, path }) => size > 0 && this.#sendingOf(path) === undefined)
      .filter((file) => !hasContentOf(file, this.#seeded.get(this.#pathInVolume(file))));
    const written = (path: string): string => projectPath(this.#sourceOf(path), this.facts);
    const paths = unsent.map(({ path }) => path);
    const areFew = paths.length <= ADVISED_MAX;
    const texts = areFew && unsent.every(isTextFile) ? unsent : [];
    const edited = texts.filter((file) => this.#seeded.has(this.#pathInVolume(file)) && !RUNTIME_FILE.test(file.path));
    return {
      paths: paths.map(written),
      covering: (areFew ? paths : this.#outermost(paths).slice(0, ADVISED_MAX)).map(written),
      texts: texts.map(({ path }) => written(path)),
      edited: edited.map(({ path }) => written(path)),
      source: this.root.source,
    };
  }

  #isLeftOut(path: string): boolean {
    const { kind, inner } = this.root;
    if (NEVER_SENT.test(path) || (kind !== 'copy' && PLACEHOLDER.test(path))) return true;
    const isLeftOut = inner.includes(this.#sourceOf(path)) || this.#sendingOf(path) === 'never';
    if (isLeftOut) this.#leftOut.push(path);
    return isLeftOut;
  }

  #isSetting(file: LocalFile): boolean {
    const { root, last } = this;
    const { checkout } = this.facts;
    const source = this.#sourceOf(file.path);
    const path = this.#pathInVolume(file);
    const sending = root.kind === 'copy' ? 'always' : this.#sendingOf(file.path);
    if (sending !== undefined) return sending === 'always';
    if (checkout.before.kept.has(source)) return true;
    const isTracked = checkout.isTracked(root.source, file.path);
    // A folder that git tracks counts as a setting if it was added after the volume was filled. Otherwise a new folder
    // with only a placeholder, such as .gitkeep, would never reach the volume.
    if (file.kind === 'folder') return isTracked && root.isKnown && path !== '' && !this.#seeded.has(path);
    if (checkout.wasSent(source)) return isTracked || isTextFile(file);
    if (file.kind !== 'file' || !this.#named.has(file.path)) return isTracked;
    const wasData = this.#seeded.has(path) || (file.size === 0 && last?.spared.includes(path) === true);
    return isTextFile(file) && (!wasData || (isTracked && file.size > 0));
  }

  #outermost(paths: readonly string[]): readonly string[] {
    return [...new Set(paths.flatMap((path) => pathsDownTo(path).find((one) => !this.#settingPaths.has(one)) ?? []))];
  }

  #unread(file: LocalFile): Omit<UnreadFile, 'mode'> {
    const kind = file.kind === 'unreadable' ? 'file' : file.kind;
    const read = (): Uint8Array => (kind === 'folder' ? new Uint8Array() : file.read());
    return { path: this.#pathInVolume(file), kind, size: file.size, read };
  }

  #pathInVolume({ path, kind }: LocalFile): string {
    return path === '' && kind === 'file' ? nameOf(this.root) : path;
  }

  #sourceOf(path: string): string {
    return posix.join(this.root.source, path);
  }

  #sendingOf(path: string): ReturnType<typeof sendingOf> {
    return sendingOf(this.#sourceOf(path), this.facts.settings);
  }
}

/**
 * Reports the changed files that are not sent. An edit would be lost, and other files get a note. The remedy says what
 * to write under `x-swarmkit-folders` to send them, or to say that they are data.
 */
export function reportUnsent(all: readonly Unsent[], remarks: Remarks): void {
  for (const { edited, source } of all) {
    for (const name of edited) {
      remarks.lose(DataLoss_Kind.SETTING, {
        name,
        text: `${name} has changed, but the services would keep the old version, because it counts as data`,
        remedy: `to send it, write ${settingText(name, 'send', 'always')}; if it is data, write "send: once" instead`,
        source,
      });
    }
  }
  const edited = all.flatMap((one) => one.edited);
  const texts = all.flatMap((one) => one.texts).filter((path) => !edited.includes(path));
  const silencing = settingText(
    all.flatMap(({ covering }) => covering),
    'send',
    'once',
  );
  const sending = `; if ${listOf(texts)} should be sent as settings, write "send: always" for them instead`;
  const remedy = `to silence this note, add ${silencing}${texts.length > 0 ? sending : ''}`;
  for (const path of all.flatMap(({ paths }) => paths).filter((one) => !edited.includes(one)))
    remarks.note('unsent-files', path, 'not sent, because they count as data, which only fill a new volume', {
      remedy,
    });
}

/** For a root that is a single file, the name of that file inside the root's volume. */
export function nameOf({ source }: Pick<Root, 'source'>): string {
  return posix.basename(source);
}

function isTextFile(file: LocalFile): boolean {
  return file.kind !== 'unreadable' && file.size <= SENT_BYTES_MAX && isText(file.read());
}
