import { ID_LENGTH, invalid } from '../../../base/index.js';
import { TABLE_NAMES, type TableName } from '../../../store/tables.js';

const HEADER = 'swarmkit-write';

/** `WRITER,ATTEMPT,LEASE`, and for a removal perhaps `,TABLE,ID,VERSION`. */
const FORM = new RegExp(
  `^(\\w{${ID_LENGTH}}),([1-9]\\d{0,8}),(\\w*)(?:,(${TABLE_NAMES.join('|')}),([\\w-]+),(\\d{1,19}))?$`,
);

/** The highest number of an attempt. */
export const ATTEMPTS_MAX = 999_999_999;

/** A receipt stays for at least this time after its last change. */
export const RECEIPT_MS = 120_000;

/** The shortest and the longest time that a lease may last without a renewal. */
export const LEASE_TTL_MS = { min: 1_000, max: 3_600_000 };

/** What a write of the Control service asks for besides its request. */
export interface WriteTerms {
  readonly writer: string;
  readonly attempt: number;
  /** The write is refused once this lease has ended. */
  readonly leaseId?: string | undefined;
  /** The write is refused if this object has another version. */
  readonly unchanged?: { readonly table: TableName; readonly id: string; readonly version: bigint } | undefined;
}

type Headers = ReadonlyMap<string, string>;

export function headersOf({ writer, attempt, leaseId = '', unchanged }: WriteTerms): Headers {
  const rest = unchanged === undefined ? '' : `,${unchanged.table},${unchanged.id},${unchanged.version}`;
  return new Map([[HEADER, `${writer},${attempt},${leaseId}${rest}`]]);
}

export function termsIn(headers: Headers): WriteTerms | undefined {
  const text = headers.get(HEADER);
  if (text === undefined) return undefined;
  const [, writer, attempt, leaseId, table, id = '', version = ''] = FORM.exec(text) ?? [];
  if (writer === undefined) throw invalid(`metadata ${HEADER}: must be WRITER,ATTEMPT,LEASE[,TABLE,ID,VERSION]`);
  const unchanged = table === undefined ? undefined : { table: table as TableName, id, version: BigInt(version) };
  return { writer, attempt: Number(attempt), leaseId: leaseId || undefined, unchanged };
}

/** The metadata without anything but the terms. */
export function onlyTerms(headers: Headers): Headers {
  return new Map([...headers].filter(([name]) => name === HEADER));
}
