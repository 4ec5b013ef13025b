import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';

import { Code } from './code.js';
import { decodeText, encodingOf, soleMatch } from './text.js';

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
    ['UTF-16', utf16(TEXT, 'le')],
    ['UTF-16, high bytes first', utf16(TEXT, 'be')],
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

  it.each<[string, Uint8Array, string]>([
    ['Latin-1', Buffer.from('A=1\nPASSWORD=grün\n', 'latin1'), 'f, line 2: is not UTF-8 text: save the file as UTF-8'],
    ['Latin-1 with CR', Buffer.from('A=1\rB=2\rC=é', 'latin1'), 'f, line 3: is not UTF-8 text'],
    ['half a character of UTF-16', utf16('\uFEFFA=1', 'le').subarray(0, 7), 'f: is not UTF-8 text'],
    ['a zero byte', Buffer.from('A=1\nPASSWORD=a\0b\nC=3'), 'f, line 2: contains a NUL byte'],
  ])('is refused with its line, but without its contents: %s', (_name, bytes, message) => {
    expect(() => decodeText(bytes, 'f')).toThrow(message);
    expect(() => decodeText(bytes, 'f')).not.toThrow(/PASSWORD|gr|a\0b/);
    expect(() => decodeText(bytes, 'f')).toThrow(expect.objectContaining({ code: Code.INVALID_ARGUMENT }));
  });

  it('without zero bytes, or with few, counts as UTF-8', () => {
    expect(encodingOf(new Uint8Array())).toBe('utf-8');
    expect(encodingOf(Buffer.from('a\0b and much more text than that'))).toBe('utf-8');
  });
});

describe('the sole match', () => {
  it('is found when it occurs once or is repeated, and not when there are different ones', () => {
    expect(soleMatch('use A-1 here', /[A-Z]-\d/)).toBe('A-1');
    expect(soleMatch('A-1 and again A-1', /[A-Z]-\d/)).toBe('A-1');
    expect(soleMatch('A-1 or B-2', /[A-Z]-\d/)).toBeUndefined();
    expect(soleMatch('nothing', /[A-Z]-\d/)).toBeUndefined();
  });
});
