import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';

import { Code } from './code.js';
import { decodeText, looseText } from './decode-text.js';

const TEXT = 'NAME=Zoë\n# comment\nCITY=Köln 東京\n';

function utf16(text: string, order: 'le' | 'be'): Uint8Array {
  const bytes = Buffer.from(text, 'utf16le');
  return new Uint8Array(order === 'le' ? bytes : bytes.swap16());
}

describe('text of a file', () => {
  it.each<[string, Uint8Array]>([
    ['UTF-8', Buffer.from(TEXT)],
    ['UTF-8 with a mark', Buffer.from(`\uFEFF${TEXT}`)],
    ['UTF-16 with a mark', utf16(`\uFEFF${TEXT}`, 'le')],
    ['UTF-16 with a mark, high bytes first', utf16(`\uFEFF${TEXT}`, 'be')],
    ['UTF-16 with a mark and CRLF', utf16(`\uFEFF${TEXT.replaceAll('\n', '\r\n')}`, 'le')],
    ['line ends of Windows', Buffer.from(TEXT.replaceAll('\n', '\r\n'))],
    ['line ends of old Macs', Buffer.from(TEXT.replaceAll('\n', '\r'))],
  ])('is the same in %s', (_name, bytes) => {
    expect(decodeText(bytes, 'vars.env')).toBe(TEXT);
  });

  it('keeps a CR within a line', () => {
    expect(decodeText(Buffer.from('A=1\r2\nB=3'), 'vars.env')).toBe('A=1\r2\nB=3');
  });

  it('brings any text through, whatever its encoding', () => {
    const character = fc.integer({ min: 1, max: 0x10ffff }).map((code) => String.fromCodePoint(code));
    const texts = fc
      .array(character.filter((text) => !/[\r\uFEFF\p{Surrogate}]/u.test(text)))
      .map((all) => all.join(''));
    fc.assert(
      fc.property(texts, (text) => {
        expect(decodeText(Buffer.from(text), 'x')).toBe(text);
        expect(decodeText(utf16(`\uFEFF${text}`, 'le'), 'x')).toBe(text);
        expect(decodeText(utf16(`\uFEFF${text}`, 'be'), 'x')).toBe(text);
      }),
    );
  });

  it.each<[string, Uint8Array]>([
    ['Latin-1', Buffer.from('A=1\nPASSWORD=grün\n', 'latin1')],
    ['half a character of UTF-16', utf16('\uFEFFA=1', 'le').subarray(0, 7)],
    ['UTF-16 without a mark', utf16('PASSWORD=a', 'le')],
    ['UTF-32', Uint8Array.of(0xff, 0xfe, 0, 0, 0x41, 0, 0, 0)],
    ['a zero byte', Buffer.from('A=1\nPASSWORD=a\0b\nC=3')],
  ])('is refused by its name, and without its contents: %s', (_name, bytes) => {
    const refusal = { code: Code.INVALID_ARGUMENT, message: 'f: is not UTF-8 text: save the file as UTF-8' };
    expect(() => decodeText(bytes, 'f')).toThrow(expect.objectContaining(refusal));
  });

  it('can be searched in spite of invalid bytes', () => {
    expect(looseText(Buffer.from('# grün\nA=1', 'latin1'))).toBe('# gr\uFFFDn\nA=1');
    expect(looseText(utf16(`\uFEFF${TEXT}`, 'be'))).toBe(TEXT);
  });
});
