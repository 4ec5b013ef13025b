import { Code, SwarmError } from '../../../base/index.js';
import { shownPath } from '../../../platform/changed-files/paths.js';
import { BrokenArchive, withEntries, type ArchiveEntry } from './archive-entries.js';
import { EntryList } from './entry-list.js';
import { walkFiles, type VolumeFile } from './volume-files.js';

/** The last time that all file systems can store, in 2038. Engines unpack times before 1970 and after 2262 as 1970. */
const SECONDS_MAX = 2 ** 31 - 1;

type Bytes = AsyncIterable<Uint8Array>;

export interface CheckedVolume {
  readonly name: string;
  /** Its directory; undefined if this process cannot read it. */
  readonly root: string | undefined;
  /** A free name for a temporary file. */
  readonly listPath: string;
}

/** The entries that an archive is expected to have, in their order. */
interface Model<Item> {
  readonly items: AsyncGenerator<Item, void>;
  readonly differenceOf: (item: Item, entry: ArchiveEntry) => string | undefined;
  /** The first words of the error message for a difference. */
  readonly verdict: string;
}

/**
 * Checks the archives of one open volume, because an engine skips what it cannot read and still reports success. An
 * archive of a source must equal its files. One of a copy must equal the archive that was unpacked there.
 */
export class CheckedArchives {
  #written: { readonly entries: EntryList; digest: string } | undefined;

  constructor(private readonly volume: CheckedVolume) {}

  /** Does what `OpenVolume.read` promises. */
  async *read(archive: Bytes, signal: AbortSignal): AsyncGenerator<Uint8Array, string, undefined> {
    const { name, root } = this.volume;
    if (this.#written !== undefined) {
      const verdict = `the copy of ${name} differs from its source`;
      yield* compared(archive, { items: this.#written.entries.read(), differenceOf: fromEntry, verdict }, false);
      return this.#written.digest;
    }
    if (root === undefined) return yield* withEntries(archive, { take: async () => undefined, needsDigest: true });
    const verdict = `what the engine reads of volume ${name} differs from its files`;
    return yield* compared(archive, { items: filesOf(root, signal), differenceOf: fromFile, verdict }, true);
  }

  async write(archive: Bytes, unpack: (archive: Bytes) => Promise<unknown>): Promise<void> {
    const written = (this.#written = { entries: new EntryList(this.volume.listPath), digest: '' });
    const parts = withEntries(archive, { take: (entry) => written.entries.add(entry), needsDigest: true });
    const end = Promise.withResolvers<string>();
    const next = async (): Promise<IteratorResult<Uint8Array>> => {
      const step = parts.next();
      step.then(({ done, value }) => done === true && end.resolve(value), end.reject);
      return step;
    };
    end.promise.catch(() => undefined);
    await unpack({ [Symbol.asyncIterator]: () => ({ next }) });
    // The engine may answer as soon as it sees the archive's end mark. Read on, so that a late error of the source
    // shows.
    while ((await next()).done !== true);
    written.digest = await end.promise;
  }

  /** Never throws. */
  async close(): Promise<void> {
    await this.#written?.entries.close();
  }
}

async function* compared<Item extends { readonly path: string }>(
  archive: Bytes,
  { items, differenceOf, verdict }: Model<Item>,
  needsDigest: boolean,
): AsyncGenerator<Uint8Array, string, undefined> {
  const differs = ({ path }: { readonly path: string }, how: string): SwarmError =>
    new SwarmError(Code.DATA_LOSS, `${verdict}: ${shownPath(path)} ${how}`);
  const nextItem = async (): Promise<Item | undefined> => (await items.next()).value ?? undefined;
  const take = async (entry: ArchiveEntry): Promise<void> => {
    const item = await nextItem();
    if (item === undefined || (item.path !== entry.path && comesFirst(entry.path, item.path))) {
      throw differs(entry, 'should not be there');
    }
    const difference = item.path === entry.path ? differenceOf(item, entry) : 'is missing';
    if (difference !== undefined) throw differs(item, difference);
  };
  try {
    const digest = yield* withEntries(archive, { take, needsDigest });
    const left = await nextItem();
    if (left !== undefined) throw differs(left, 'is missing');
    return digest;
  } catch (error) {
    // An engine that cannot read a file to its end stops there.
    const item = error instanceof BrokenArchive ? await nextItem() : undefined;
    throw item === undefined ? error : differs(item, 'cannot be read to its end');
  } finally {
    await items.return();
  }
}

/** In an archive, the content of a directory follows it at once. */
function comesFirst(one: string, other: string): boolean {
  const key = (path: string): Buffer => Buffer.from(path.replaceAll('/', '\0'));
  return key(one).compare(key(other)) < 0;
}

async function* filesOf(
  root: string,
  signal: AbortSignal,
): AsyncGenerator<Partial<VolumeFile> & { path: string }, void> {
  yield { path: '' };
  yield* walkFiles(root, { isInUse: false }, signal);
}

/** An archive lists each further hard link of a file as a link to the first name, without a size. */
function fromFile({ stats }: Partial<VolumeFile>, { type, size }: ArchiveEntry): string | undefined {
  if (stats === undefined || type === 'link') return undefined;
  if (stats.isFile() !== (type === 'file') || stats.isDirectory() !== (type === 'directory'))
    return 'has a different type';
  return stats.isFile() && stats.size !== size ? `has the size ${size} instead of ${stats.size}` : undefined;
}

function fromEntry(sent: ArchiveEntry, found: ArchiveEntry): string | undefined {
  const field = (['type', 'size', 'mode', 'owner'] as const).find((key) => sent[key] !== found[key]);
  if (field !== undefined) return `has the ${field} ${found[field]} instead of ${sent[field]}`;
  if (sent.checksum !== found.checksum) return 'has different content';
  if (sent.target !== found.target) return `points to ${shownPath(found.target)} instead of ${shownPath(sent.target)}`;
  if (sent.attributes !== found.attributes) return 'has different extended attributes';
  const isKept = sent.seconds >= 0 && sent.seconds <= SECONDS_MAX;
  if (!isKept || sent.seconds === found.seconds) return undefined;
  return `has the modification time @${found.seconds} instead of @${sent.seconds}`;
}
