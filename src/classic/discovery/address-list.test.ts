import { describe, expect, it } from 'vitest';

import { decodeText } from '../../base/index.js';
import { addressesInFile, addressesInUrl } from './address-list.js';
import { readAddress } from './address.js';
import { expandRanges } from './ranges.js';

describe('an address', () => {
  it.each([
    ['1.1.1.1:1111'],
    ['hostname:1111'],
    ['host-name_42:65535'],
    ['[2001:db8:0:f101::3]:2375'],
    ['[fe80::1%eth0]:2375'],
  ])('%s is valid', (text) => {
    expect(readAddress(text)).toEqual({ address: text });
  });

  it.each([
    ['1.1.1.1', 'missing port in address'],
    ['[::1]', 'missing port in address'],
    ['[::1:2375', "missing ']' in address"],
    [':2375', 'missing host in address'],
    ['http://1.1.1.1:1', 'too many colons in address'],
    ['2001:db8:0:f101::3:2375', 'too many colons in address'],
    ['[2001:db8:0:f101::3]:3:2375', 'too many colons in address'],
    ['hostname:', 'the port is not a number from 1 to 65535'],
    ['1.1.1.1:-1', 'the port is not a number from 1 to 65535'],
    ['1.1.1.1:0', 'the port is not a number from 1 to 65535'],
    ['1.1.1.1:65536', 'the port is not a number from 1 to 65535'],
    ['1.1.1.1: 4000', 'the port is not a number from 1 to 65535'],
    ['a/b:1', 'unexpected character in the host name'],
  ])('%s is invalid: %s', (text, what) => {
    expect(readAddress(text)).toEqual({ problem: `address ${text}: ${what}` });
  });
});

describe('ranges', () => {
  it.each([
    ['10.0.0.1:2375', ['10.0.0.1:2375']],
    ['10.0.0.[9:11]:2375', ['10.0.0.9:2375', '10.0.0.10:2375', '10.0.0.11:2375']],
    ['192.168.1.2:[2:4]375', ['192.168.1.2:2375', '192.168.1.2:3375', '192.168.1.2:4375']],
    ['n[1:2]:[3:4]', ['n1:3', 'n1:4', 'n2:3', 'n2:4']],
    ['n[7:7]:1', ['n7:1']],
    ['[fd00::1]:2375', ['[fd00::1]:2375']],
    ['[fd00::[1:2]]:2375', ['[fd00::1]:2375', '[fd00::2]:2375']],
    ['n[a:b]:1', ['n[a:b]:1']],
  ])('%s', (pattern, texts) => {
    expect(expandRanges(pattern)).toEqual(texts);
  });

  it('are refused when they run backwards or are too long', () => {
    expect(() => expandRanges('n[3:1]:1')).toThrow('range [3:1] in n[3:1]:1 runs backwards: write [1:3]');
    for (const pattern of ['n[1:65537]:1', 'n[1:300].[1:300]:1', `n[1:${'9'.repeat(400)}]:1`]) {
      expect(() => expandRanges(pattern)).toThrow('stands for more than 65536 addresses');
    }
  });
});

describe('the addresses of nodes://', () => {
  it('may have blanks, trailing commas and the scheme of the engine', () => {
    expect(addressesInUrl(' a:1, b:[1:2],\ta:1,tcp://c:1 ,')).toEqual(['a:1', 'b:1', 'b:2', 'c:1']);
  });

  it('are all refused if one is invalid', () => {
    expect(() => addressesInUrl('a:1,5f3a')).toThrow(
      'address 5f3a: missing port in address, please check you are using the correct discovery (missing token:// ?)',
    );
    expect(() => addressesInUrl(' , ')).toThrow('nodes:// names no engine');
  });
});

describe('the addresses in a file', () => {
  const LINES = [
    '# engines',
    '',
    '  10.0.0.[1:2]:2375\t# both',
    'host.example:2375,',
    '\t[fd00::1]:2375 , n:1',
    '#n:2',
  ];
  const ADDRESSES = ['10.0.0.1:2375', '10.0.0.2:2375', 'host.example:2375', '[fd00::1]:2375', 'n:1'];

  it.each([
    ['UTF-8', Buffer.from(LINES.join('\n'))],
    ['UTF-8 with a mark and CRLF', Buffer.from(`\uFEFF${LINES.join('\r\n')}\r\n`)],
    ['UTF-16 with a mark', Buffer.from(`\uFEFF${LINES.join('\r\n')}`, 'utf16le')],
  ])('are read from %s', (_, bytes) => {
    expect(addressesInFile(decodeText(bytes, 'hosts'), 'hosts')).toEqual(ADDRESSES);
  });

  it('can be empty', () => {
    expect(addressesInFile('', 'hosts')).toEqual([]);
    expect(addressesInFile('# nobody yet\n', 'hosts')).toEqual([]);
  });

  it('are all refused if one is invalid, with its line', () => {
    expect(() => addressesInFile('a:1\n\nb\n', '/etc/hosts.txt')).toThrow(
      '/etc/hosts.txt, line 3: address b: missing port in address',
    );
  });
});
