import { Code, SwarmError } from '../../../base/index.js';

/** A header, and the unit to which contents are padded. Source: POSIX, pax. */
const BLOCK_BYTES = 512;

/** Where a header has its fields. */
const FIELDS = {
  name: [0, 100],
  size: [124, 136],
  type: [156, 157],
  link: [157, 257],
  prefix: [345, 500],
} as const;

const HARD_LINK = '1';

/** Its content holds those fields of the next header that do not fit there. Engines write no other kind of extension. */
const EXTENDED = 'x';

export interface TarEntry {
  /** Such as `/srv/db.sqlite3`. */
  readonly path: string;
  readonly size: number;
  /** For a hard link: the earlier entry that has the content. */
  readonly linkedPath: string | undefined;
}

/**
 * Passes on the chosen entries of an engine's tar archive, byte for byte. A library would decode the names, which need
 * not be UTF-8. Throws if the archive ends early.
 */
export async function* filterTar(
  archive: AsyncIterable<Buffer>,
  isKept: (entry: TarEntry) => Promise<boolean>,
): AsyncGenerator<Buffer, void, undefined> {
  await using reader = new ByteReader(archive[Symbol.asyncIterator]());
  for (;;) {
    const first = await reader.take(BLOCK_BYTES);
    if (first.every((byte) => byte === 0)) break;
    const isExtended = fieldOf(first, 'type') === EXTENDED;
    const records = isExtended ? await reader.take(padded(sizeOf(first))) : Buffer.alloc(0);
    const header = isExtended ? await reader.take(BLOCK_BYTES) : first;
    const entry = entryOf(header, fieldsIn(records));
    const keeps = await isKept(entry);
    if (keeps) yield isExtended ? Buffer.concat([first, records, header]) : header;
    for await (const piece of reader.pieces(padded(entry.size))) if (keeps) yield piece;
  }
  yield Buffer.alloc(2 * BLOCK_BYTES);
}

function entryOf(header: Buffer, extended: ReadonlyMap<string, string>): TarEntry {
  const name = extended.get('path') ?? `${fieldOf(header, 'prefix')}/${fieldOf(header, 'name')}`;
  const link = extended.get('linkpath') ?? fieldOf(header, 'link');
  return {
    path: absolute(name),
    size: Number(extended.get('size') ?? sizeOf(header)),
    linkedPath: fieldOf(header, 'type') === HARD_LINK ? absolute(link) : undefined,
  };
}

/** Each record is `LENGTH KEY=VALUE\n`, and its length counts all of its bytes. */
function fieldsIn(records: Buffer): ReadonlyMap<string, string> {
  const fields = new Map<string, string>();
  for (let at = 0; at < records.length && records[at] !== 0; ) {
    const space = records.indexOf(' ', at);
    const equals = records.indexOf('=', space);
    const end = at + Number(records.toString('latin1', at, space));
    const isRecord = at < space && space < equals && equals < end;
    if (!isRecord) throw damaged();
    fields.set(records.toString('utf8', space + 1, equals), records.toString('utf8', equals + 1, end - 1));
    at = end;
  }
  return fields;
}

function fieldOf(header: Buffer, name: keyof typeof FIELDS): string {
  const field = header.subarray(...FIELDS[name]);
  return field.toString('utf8', 0, field.includes(0) ? field.indexOf(0) : field.length);
}

function sizeOf(header: Buffer): number {
  const size = Number.parseInt(fieldOf(header, 'size'), 8);
  if (Number.isNaN(size)) throw damaged();
  return size;
}

function absolute(name: string): string {
  const steps = name.split('/').filter((step) => step !== '' && step !== '.');
  return `/${steps.join('/')}`;
}

function padded(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES;
}

function damaged(): SwarmError {
  return new SwarmError(Code.DATA_LOSS, "the engine's archive is damaged or incomplete");
}

/** Hands out a stream in the lengths that are asked for. */
class ByteReader implements AsyncDisposable {
  #rest: Buffer = Buffer.alloc(0);

  constructor(private readonly chunks: AsyncIterator<Buffer>) {}

  async take(bytes: number): Promise<Buffer> {
    const pieces: Buffer[] = [];
    for await (const piece of this.pieces(bytes)) pieces.push(piece);
    return Buffer.concat(pieces);
  }

  async *pieces(bytes: number): AsyncGenerator<Buffer, void, undefined> {
    for (let left = bytes; left > 0; ) {
      if (this.#rest.length === 0) {
        const next = await this.chunks.next();
        if (next.done === true) throw damaged();
        this.#rest = next.value;
      }
      const piece = this.#rest.subarray(0, left);
      this.#rest = this.#rest.subarray(piece.length);
      left -= piece.length;
      yield piece;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.chunks.return?.();
  }
}
