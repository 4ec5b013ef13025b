import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import type { SentFolder } from '../../../api/index.js';
import { humanSize } from '../../../base/index.js';
import {
  packed,
  partsOf,
  partTarget,
  SENT_BYTES_MAX,
  type Archive,
  type Sending,
  type UnreadFile,
} from '../../data/model/sent-files.js';
import { writtenPath } from '../../folders/model/folder-names.js';
import { pathsDownTo } from '../../folders/model/merge.js';
import { isSameFile } from './checkout.js';
import { FolderContents, type SentRoot, type Unsent } from './folder-contents.js';
import { containersOfStack, type FolderFacts } from './folder-roots.js';
import { sendingOf, settingText } from './folder-settings.js';
import { emptyEntry, type LocalFile } from './project-disk.js';
import type { Payload, PayloadUse } from './project.js';
import type { Remarks } from './remarks.js';

/** A missing path with such a name was meant to be a file. Any other writable one is a folder that the services fill. */
const FILE_NAME = /\.(conf|cfg|cnf|ini|json|ya?ml|toml|xml|env|properties|db|sqlite3?|pem|crt|key|txt|php|sql|sh)$/;

/** The size of one part of an archive. Each part becomes a secret, which must be under 500 KiB. */
const PART_BYTES = 480 * 2 ** 10;

/** The limit for all archives of a project. Managers keep secrets in memory, and accept stacks of up to 64 MiB. */
const PROJECT_BYTES_MAX = 32 * 2 ** 20;

/**
 * A tag in the names of the secrets with a folder's settings, which are the files that every deployment sends. It
 * records that git decided which files are settings.
 */
const BY_GIT = 'git';

/**
 * Packs the files of a project's folders into archives, and splits those into secrets. A folder has up to two archives:
 * its data, which are unpacked `once` into a new volume, and its settings, which are `always` kept up to date.
 */
export class FolderArchives {
  /** The secrets that the project must declare for the archives, by key. */
  readonly secrets: Record<string, Payload> = {};
  /** The changed data files that were not sent, for a note. */
  readonly unsent: Unsent[] = [];
  #bytes = 0;

  constructor(
    private readonly stack: string,
    private readonly facts: FolderFacts,
    private readonly remarks: Remarks,
  ) {}

  /** Returns the references to the secrets that the root's tasks already have, so that nothing new is sent. */
  kept(root: SentRoot, sendings: readonly Sending[] = ['once', 'always']): readonly PayloadUse[] {
    return sendings.flatMap((sending) =>
      this.#deployed(root, sending).map((name, at) => this.#declare(root, sending, at, { name, external: true })),
    );
  }

  /**
   * Packs the root's files, and returns the references to the secrets that its tasks must mount. If this checkout lacks
   * the root, the tasks keep the files that were sent before.
   * @param isOnNode whether the root's data are already in a directory of a node, so that only its settings are sent.
   */
  sent(root: SentRoot, isOnNode: boolean): readonly PayloadUse[] {
    const contents = new FolderContents(root, this.facts);
    const isMissing = !this.facts.checkout.exists(root.source) && root.inner.length === 0;
    const mustHaveFiles = root.kind === 'copy' || FILE_NAME.test(root.source);
    if (isMissing && mustHaveFiles && !root.isKnown && !isOnNode) {
      const text = 'neither this checkout nor the stack has it, so the services would get an empty folder';
      const remedy = 'correct the path, or deploy once from a checkout that has it; if it may be empty, create it';
      this.remarks.refuse(writtenPath(root.path), `${text}: ${remedy}`);
    }
    if (isMissing && !contents.last?.archiveId) return this.kept(root);
    return [...(root.kind === 'copy' ? [] : this.#seed(contents, isOnNode)), ...this.#settings(contents)];
  }

  /**
   * Returns the secrets with the data that fill a new volume. Once the volume is filled, the service keeps the deployed
   * secrets even if the local data have changed, because other secrets would replace its tasks.
   */
  #seed(contents: FolderContents, isOnNode: boolean): readonly PayloadUse[] {
    const { root, data } = contents;
    const record = this.facts.deployTarget.records.find(({ volume }) => volume === root.volume);
    const files = data.map((file) => contents.asData(file));
    const [deployed] = this.#deployed(root, 'once');
    const isSame = obstacleIn(data) === undefined && deployed?.includes(`.${digestOf(files)}-`) === true;
    const hasOthers = !isSame && files.some(({ size }) => size > 0);
    const isDue = record === undefined ? !this.#isMounted(root) : record.isNew && hasOthers;
    if (!isDue || isOnNode) {
      if (hasOthers) this.unsent.push(contents.unsent());
      return this.kept(root, ['once']);
    }
    const archive = data.length > 0 && this.#canSend(root, data) ? this.#pack(root, files) : undefined;
    this.facts.checkout.send(root.source, data, true);
    return archive === undefined ? [] : this.#split(root, 'once', digestOf(files), archive);
  }

  /** Returns the secrets with the root's settings. The deployed secrets are kept if no file has changed. */
  #settings(contents: FolderContents): readonly PayloadUse[] {
    const { root, settings, last } = contents;
    const { checkout } = this.facts;
    const tag = this.#isChosenByGit(contents) ? BY_GIT : 'all';
    if (!this.#canSend(root, settings)) return [];
    const files = [...settings, ...this.#mountPoints(root)].map((file) => contents.asSetting(file));
    checkout.send(root.source, settings);
    if (last !== undefined && isAsSent(files, last)) return this.kept(root, ['always']);
    const isRenewed = this.#deployed(root, 'always').length > 0 && (root.kind === 'copy' || tag === BY_GIT);
    if (files.length === 0 && last === undefined && !isRenewed) return [];
    const archive = this.#pack(root, files, this.#removalsSinceLast(contents, files));
    return archive === undefined ? [] : this.#split(root, 'always', tag, archive);
  }

  /**
   * Whether git decides which of the root's files are settings. If git decided that in the last deployment, a checkout
   * without git is refused, because its new settings would be taken for data, and not be sent.
   */
  #isChosenByGit({ root, settings, data }: FolderContents): boolean {
    const { checkout } = this.facts;
    if (root.kind !== 'folder' || sendingOf(root.source, this.facts.settings) !== undefined) return false;
    if (checkout.trackedIn(root.source) !== undefined) return true;
    if (this.#deployed(root, 'always')[0]?.includes(`.${BY_GIT}-`) !== true) return false;
    const isLocal = ({ kind, path }: LocalFile): boolean =>
      kind !== 'folder' && !checkout.before.kept.has(posix.join(root.source, path));
    if ([...settings, ...data].some(isLocal)) {
      const remedy = `deploy from a checkout with git installed, or if it holds no data, write ${settingText(writtenPath(root.path), 'send', 'always')}`;
      this.#refuse(root, `git determined which files are settings, and does not know this folder: ${remedy}`);
    }
    return true;
  }

  /**
   * For a read-only copy, returns an empty file or folder for each path at which another volume is mounted inside it.
   * The engine cannot create such a mount point in a read-only volume.
   */
  #mountPoints({ kind, inner, source }: SentRoot): readonly LocalFile[] {
    return (kind === 'copy' ? inner : []).map((path) => {
      const [found] = this.facts.checkout.treeAt(path, Boolean);
      return emptyEntry(posix.relative(source, path), found?.kind === 'file' ? 'file' : 'folder');
    });
  }

  /**
   * Lists the files of earlier archives that the new archive lacks. The node deletes those in `removed`, and must not
   * delete those in `spared`. Both lists include the entries of the last archive's lists, because a node may have
   * missed any earlier archive.
   */
  #removalsSinceLast(contents: FolderContents, files: readonly UnreadFile[]): Omit<Archive, 'files'> {
    const { root, last } = contents;
    const sent = new Set(files.flatMap(({ path }) => pathsDownTo(path)));
    const { spared = [], removed = [] } = Object.groupBy(last?.settings ?? [], ({ path }) =>
      root.kind === 'copy' || this.facts.checkout.before.deleted.has(posix.join(root.source, path))
        ? 'removed'
        : 'spared',
    );
    // After the removal of a stack, the swarm no longer knows what was sent, but the volume still has those files. So
    // all paths of the checkout that are not sent now are spared.
    const isUnknown = root.isKnown && root.kind !== 'copy' && (!last?.archiveId || last.isOutdated);
    const unsent = (...lists: readonly (readonly string[] | undefined)[]): readonly string[] => [
      ...new Set(lists.flatMap((list) => list ?? [])).difference(sent),
    ];
    return {
      revision: (last?.revision ?? 0) + 1,
      spared: unsent(
        last?.spared,
        spared.flatMap(({ kind, path }) => (kind === 'folder' ? [] : path)),
        isUnknown ? contents.unsentPaths() : [],
      ),
      removed: unsent(
        last?.removed,
        removed.flatMap(({ isTracked, path }) => (isTracked === true ? [] : path)),
      ),
    };
  }

  #canSend(root: SentRoot, files: readonly LocalFile[]): boolean {
    const obstacle = obstacleIn(files);
    if (obstacle !== undefined) this.#refuseFiles(root, obstacle);
    return obstacle === undefined;
  }

  #pack(root: SentRoot, files: readonly UnreadFile[], more?: Omit<Archive, 'files'>): Uint8Array | undefined {
    const archive = packed(files, PROJECT_BYTES_MAX - this.#bytes, more);
    if (archive === undefined)
      this.#refuseFiles(root, `with it, the project's files exceed ${sizeOf(PROJECT_BYTES_MAX)} after compression`);
    this.#bytes += archive?.length ?? 0;
    return archive;
  }

  #split(root: SentRoot, sending: Sending, tag: string, archive: Uint8Array): readonly PayloadUse[] {
    return Array.from({ length: Math.ceil(archive.length / PART_BYTES) }, (_, at) => {
      const file = this.facts.checkout.temporaryFile(archive.subarray(at * PART_BYTES, (at + 1) * PART_BYTES));
      return this.#declare(root, sending, at, { name: `${this.stack}_files.${idOf(root)}.${tag}-${at}`, file });
    });
  }

  #declare(root: SentRoot, sending: Sending, at: number, secret: Payload): PayloadUse {
    const source = `files.${idOf(root)}.${sending}-${at}`;
    this.secrets[source] = secret;
    return { source, target: partTarget(root.volume, sending, at), mode: 0o400 };
  }

  /** The names of the deployed secrets with this folder's data (`once`) or settings (`always`). */
  #deployed({ volume }: SentRoot, sending: Sending): readonly string[] {
    const last = this.facts.checkout.before.folders.find((folder) => folder.volume === volume);
    if (sending === 'always' && last !== undefined) return last.secretNames;
    const all = containersOfStack(this.stack, this.facts.deployTarget).map((container) =>
      partsOf(container, volume, sending),
    );
    return all.find((parts) => parts.length > 0)?.map(({ secretName }) => secretName) ?? [];
  }

  #isMounted({ volume }: SentRoot): boolean {
    const mounts = containersOfStack(this.stack, this.facts.deployTarget).flatMap((container) => container.mounts);
    return mounts.some(({ source }) => source === volume);
  }

  #refuseFiles(root: SentRoot, obstacle: string): void {
    const remedy = `leave it or a part of it out, as with ${settingText(writtenPath(root.path), 'send', 'never')}, and bring that with swarmctl task cp; or build it into the image`;
    this.#refuse(root, `${obstacle}: ${remedy}`);
  }

  #refuse({ binds, path }: SentRoot, text: string): void {
    this.remarks.refuse(binds[0]?.key ?? writtenPath(path), `${writtenPath(path)} cannot be sent; ${text}`);
  }
}

/** Whether the settings equal those that were sent last. */
function isAsSent(files: readonly UnreadFile[], { settings, isOutdated }: SentFolder): boolean {
  const byPath = new Map(settings.map((file) => [file.path, file]));
  const isSame = (file: UnreadFile): boolean => {
    const earlier = byPath.get(file.path);
    if (earlier === undefined || !isSameFile(file, earlier)) return false;
    return file.kind === 'folder' || earlier.isTracked === file.isTracked;
  };
  return !isOutdated && files.length === settings.length && files.every(isSame);
}

function obstacleIn(files: readonly LocalFile[]): string | undefined {
  const closed = files.find(({ kind }) => kind === 'unreadable');
  if (closed !== undefined) return `you may not read ${closed.path || 'it'}`;
  const bytes = files.reduce((sum, { size }) => sum + size, 0);
  return bytes > SENT_BYTES_MAX ? `it has ${sizeOf(bytes)}, and may have ${sizeOf(SENT_BYTES_MAX)}` : undefined;
}

function digestOf(files: readonly UnreadFile[]): string {
  const hash = createHash('sha256');
  for (const file of files) if (file.kind !== 'folder') hash.update(`${file.path}\0${file.size}\0`).update(file.read());
  return hash.digest('hex').slice(0, 8);
}

function idOf({ volume }: SentRoot): string {
  return createHash('sha256').update(volume).digest('hex').slice(0, 8);
}

function sizeOf(bytes: number): string {
  return humanSize(BigInt(bytes));
}
