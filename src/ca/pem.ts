import { invalid, looseText, type SwarmError } from '../base/index.js';

/** One block of a PEM file. Only keys have headers. */
export interface PemBlock {
  readonly type: string;
  readonly headers: ReadonlyMap<string, string>;
  readonly der: Uint8Array;
}

/** Base64 characters per line. Source: RFC 7468. */
const LINE_LENGTH = 64;

/** Size limit of a PEM text. Root bundles are far smaller. */
const PEM_BYTES_MAX = 1024 * 1024;

/** Limit for BEGIN lines without an END line. Each costs a search through the rest of the text. */
const UNENDED_MAX = 16;

const BEGIN = /-----BEGIN ([A-Z0-9 ]{1,64})-----[ \t]{0,64}(?:\r\n?|\n)/g;
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;

/**
 * Parses all blocks of a PEM text, in order. Text between blocks is ignored and may have any encoding. Throws
 * InvalidArgument if a block is damaged.
 */
export function parsePem(text: string | Uint8Array, what: string): readonly PemBlock[] {
  if (text.length > PEM_BYTES_MAX) throw damaged(what, `is larger than ${PEM_BYTES_MAX} bytes`);
  const source = typeof text === 'string' ? text : looseText(text);
  const blocks: PemBlock[] = [];
  let unended = 0;
  let from = 0;
  for (const match of source.matchAll(BEGIN)) {
    if (match.index < from) continue;
    const [line, type = ''] = match;
    const start = match.index + line.length;
    const end = source.indexOf(`-----END ${type}-----`, start);
    if (end >= 0) {
      blocks.push(parseBlock(type, source.slice(start, end), what));
      from = end;
    } else if (++unended > UNENDED_MAX) throw damaged(what, 'holds blocks without an end');
  }
  return blocks;
}

/** Parses a PEM text with exactly one block. Otherwise it throws InvalidArgument. */
export function parseOnePem(text: string | Uint8Array, what: string): PemBlock {
  const blocks = parsePem(text, what);
  const [block] = blocks;
  if (block === undefined) throw damaged(what, 'contains no PEM block');
  if (blocks.length > 1) throw damaged(what, `holds ${blocks.length} PEM blocks, expected one`);
  return block;
}

/** Encodes a block exactly as Go's encoding/pem does: headers sorted, `Proc-Type` first. */
export function encodePem(block: PemBlock): string {
  const names = [...block.headers.keys()].sort((a, b) => headerRank(a) - headerRank(b) || (a < b ? -1 : 1));
  const headers = names.map((name) => `${name}: ${checkedValue(name, block.headers.get(name) ?? '')}\n`);
  const body = Buffer.from(block.der)
    .toString('base64')
    .replaceAll(new RegExp(`.{1,${LINE_LENGTH}}`, 'g'), '$&\n');
  const separator = headers.length > 0 ? '\n' : '';
  return `-----BEGIN ${block.type}-----\n${headers.join('')}${separator}${body}-----END ${block.type}-----\n`;
}

/** Encodes a block without headers. */
export function pemText(type: string, der: Uint8Array): string {
  return encodePem({ type, headers: new Map(), der });
}

/** Removes headers and normalises white space, as SwarmKit does before it stores certificates. */
export function normalizePem(text: string | Uint8Array, what: string): string {
  return parsePem(text, what)
    .map(({ type, der }) => pemText(type, der))
    .join('');
}

function parseBlock(type: string, content: string, what: string): PemBlock {
  const lines = content.split(/\r\n?|\n/);
  const headers = new Map<string, string>();
  let at = 0;
  for (; lines[at]?.includes(':') === true; at++) {
    const line = lines[at] ?? '';
    const colon = line.indexOf(':');
    headers.set(line.slice(0, colon).trim(), line.slice(colon + 1).trim());
  }
  const base64 = lines.slice(at).join('').replaceAll(/\s/g, '');
  if (!BASE64.test(base64) || base64.length % 4 !== 0) throw damaged(what, `holds a damaged ${type} block`);
  return { type, headers, der: new Uint8Array(Buffer.from(base64, 'base64')) };
}

function headerRank(name: string): number {
  return name === 'Proc-Type' ? 0 : 1;
}

function checkedValue(name: string, value: string): string {
  if (name === '' || /[:\r\n]/.test(name) || name.trim() !== name || /[\r\n]/.test(value) || value.trim() !== value) {
    throw invalid(`PEM header ${JSON.stringify(name)} cannot be written`);
  }
  return value;
}

function damaged(what: string, why: string): SwarmError {
  return invalid(`${what} ${why}`);
}
