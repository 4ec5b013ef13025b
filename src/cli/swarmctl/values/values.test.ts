import * as fc from 'fast-check';
import { describe, expect, onTestFinished, test, vi } from 'vitest';

import { Mount_Type, nsFromDuration, PortConfig_Protocol, PortConfig_PublishMode } from '../../../api/index.js';
import { UsageError } from '../usage-error.js';
import { parseCount, parseCpus, parseInteger, parseRatio, parseSize } from './amounts.js';
import { parseAttachment } from './attachment.js';
import { splitList } from './csv.js';
import { parseDuration, parseSince } from './duration.js';
import { parseEnvironmentFile } from './env-file.js';
import { parseExternalCa } from './external-ca.js';
import { parseBind, parseNamedPipe, parseTmpfs, parseVolume, withMounts } from './mounts.js';
import { changeLabels, parseLabels, parseOptions } from './pairs.js';
import { parsePort } from './port.js';
import { parseUlimit } from './ulimit.js';

/** Expects an error that names the flag, for each text. */
function refuses(parse: (flag: string, text: string) => unknown, texts: readonly string[]): void {
  for (const text of texts) {
    expect(() => parse('--flag', text), text).toThrow(UsageError);
    expect(() => parse('--flag', text), text).toThrow(/^--flag/);
  }
}

const host = (flag: string, text: string): ReturnType<typeof parsePort> =>
  parsePort(flag, text, PortConfig_PublishMode.HOST);

describe('lists', () => {
  test.each([
    ['', []],
    ['a', ['a']],
    ['a,b', ['a', 'b']],
    ['a,,b', ['a', '', 'b']],
    ['a,', ['a', '']],
    ['"a,b",c', ['a,b', 'c']],
    ['"say ""hi"""', ['say "hi"']],
    ['A="x"', ['A="x"']],
  ])('%s', (text, expected) => {
    expect(splitList('--flag', text)).toEqual(expected);
  });

  test('an open quote, or text after a closed one, is refused', () => {
    refuses(splitList, ['"a', '"a"b', 'a,"b']);
  });

  test('any list can be written with quotes', () => {
    fc.assert(
      fc.property(fc.array(fc.string(), { minLength: 1 }), (values) => {
        const text = values.map((value) => `"${value.replaceAll('"', '""')}"`).join(',');
        expect(splitList('--flag', text)).toEqual(values);
      }),
    );
  });
});

describe('amounts', () => {
  test.each([
    ['512m', 512n << 20n],
    ['1.5g', 1536n << 20n],
    ['64KiB', 65_536n],
    ['10 MB', 10n << 20n],
    ['100b', 100n],
    ['0', 0n],
    ['7', 7n],
  ])('memory %s', (text, expected) => {
    expect(parseSize('--flag', text)).toBe(expected);
  });

  test('memory in no known unit, negative or endless is refused', () => {
    refuses(parseSize, ['', 'm', '12q', '-1', '1e9', '9999999999999p', '1,5g', '5 xb']);
  });

  test.each([
    ['0.5', 500_000_000n],
    ['2', 2_000_000_000n],
    ['.25', 250_000_000n],
    ['1.', 1_000_000_000n],
    ['0.000000001', 1n],
    ['1.5000000000', 1_500_000_000n],
  ])('cores %s', (text, expected) => {
    expect(parseCpus('--flag', text)).toBe(expected);
  });

  test('cores that are no number, or finer than a billionth, are refused', () => {
    refuses(parseCpus, ['', '.', '-1', 'one', '0.0000000001', '1e3']);
  });

  test('counts go from 0 to the largest signed number', () => {
    expect(parseCount('--flag', '0')).toBe(0n);
    expect(parseCount('--flag', '9223372036854775807')).toBe((1n << 63n) - 1n);
    refuses(parseCount, ['', '-1', '1.5', '9223372036854775808', 'many', '0x10']);
  });

  test('integers and ratios keep within their bounds', () => {
    expect(parseInteger('--flag', '-1000', -1000, 1000)).toBe(-1000);
    refuses((flag, text) => parseInteger(flag, text, -1000, 1000), ['-1001', '1001', '', 'x', '1.5']);
    expect(parseRatio('--flag', '0.25')).toBe(0.25);
    refuses(parseRatio, ['1.1', '-0.1', '', 'NaN', 'half']);
  });
});

describe('times', () => {
  test.each([
    ['0', 0n],
    ['10s', 10_000_000_000n],
    ['1m30s', 90_000_000_000n],
    ['1.5h', 5_400_000_000_000n],
    ['300ms', 300_000_000n],
    ['2us5ns', 2_005n],
    ['.5s', 500_000_000n],
    ['2160h', 7_776_000_000_000_000n],
    ['90d', 7_776_000_000_000_000n],
    ['1.5d1s', 129_601_000_000_000n],
  ])('duration %s', (text, expected) => {
    expect(nsFromDuration(parseDuration('--flag', text))).toBe(expected);
  });

  test('durations without unit, negative or longer than fits are refused', () => {
    refuses(parseDuration, ['', '10', '-1s', '1w', '1s2', 's', '1 0s', '9999999999h']);
  });

  const now = Date.UTC(2026, 0, 31, 12);
  test.each([
    ['10m', BigInt(now / 1000 - 600)],
    ['2026-01-31T11:00:00Z', BigInt(now / 1000 - 3600)],
    ['2026-01-31', BigInt(new Date(2026, 0, 31).getTime() / 1000)],
    ['2026-01-31T05', BigInt(new Date(2026, 0, 31, 5).getTime() / 1000)],
    ['2026-01-31T05:06', BigInt(new Date(2026, 0, 31, 5, 6).getTime() / 1000)],
    ['2026-01-31 05:06:07', BigInt(new Date(2026, 0, 31, 5, 6, 7).getTime() / 1000)],
    ['2026-01-31Z', BigInt(Date.UTC(2026, 0, 31) / 1000)],
    ['2026-01-31T11:00+02:00', BigInt(now / 1000 - 3 * 3600)],
    ['1769860000', 1_769_860_000n],
  ])('since %s', (text, seconds) => {
    expect(parseSince('--flag', text, now).seconds).toBe(seconds);
  });

  test('a date without a zone is in the zone of the user, with a time or without', () => {
    vi.stubEnv('TZ', 'America/Los_Angeles');
    onTestFinished(() => void vi.unstubAllEnvs());
    const day = BigInt(Date.UTC(2026, 0, 31, 8) / 1000);
    expect(parseSince('--flag', '2026-01-31', now).seconds).toBe(day);
    expect(parseSince('--flag', '2026-01-31T05:00', now).seconds).toBe(day + 5n * 3600n);
  });

  test('invalid times are refused', () => {
    refuses((flag, text) => parseSince(flag, text, now), ['', 'yesterday', '2026-13-45', '-5m']);
  });
});

describe('ports', () => {
  test('name, target and published port with their protocol', () => {
    expect(host('--flag', 'web:80/udp:8080/udp')).toMatchObject({
      name: 'web',
      protocol: PortConfig_Protocol.UDP,
      targetPort: 80,
      publishedPort: 8080,
      publishMode: PortConfig_PublishMode.HOST,
    });
    expect(host('--flag', 'web:80')).toMatchObject({ protocol: PortConfig_Protocol.TCP, publishedPort: 0 });
    expect(host('--flag', ':80/SCTP')).toMatchObject({ name: '', protocol: PortConfig_Protocol.SCTP });
    expect(host('--flag', '1st:80')).toMatchObject({ name: '1st', targetPort: 80, publishedPort: 0 });
  });

  test('in the form of docker, with the published port first', () => {
    expect(host('--flag', '8080:80')).toMatchObject({ name: '', targetPort: 80, publishedPort: 8080 });
    expect(host('--flag', ' 53:5353/udp ')).toMatchObject({
      protocol: PortConfig_Protocol.UDP,
      targetPort: 5353,
      publishedPort: 53,
    });
    expect(() => host('--ports', '127.0.0.1:8080:80')).toThrow(
      '--container-label com.swarmkit.publish=127.0.0.1:8080:80',
    );
    refuses(host, ['127.0.0.1:8080:80', '8000-8010:80', '8080:80:9090', '70000:80', '8080:0']);
  });

  test('other forms, unknown protocols, mixed ones and impossible ports are refused', () => {
    refuses(host, [
      'web:80/constructor',
      '',
      '80',
      'web',
      'web:80/xyz',
      'web:80/tcp:80/udp',
      'web:65536',
      'web:0',
      'web:80:',
      'a:1:2:3',
    ]);
  });
});

describe('mounts', () => {
  test('binds, named pipes and volumes', () => {
    expect(parseBind('--bind', '/srv:/data:x')).toMatchObject({
      type: Mount_Type.BIND,
      source: '/srv',
      target: '/data:x',
    });
    expect(parseNamedPipe('--npipe', 'a:b')).toMatchObject({ type: Mount_Type.NPIPE, source: 'a', target: 'b' });
    expect(parseVolume('--volume', '/data')).toMatchObject({ type: Mount_Type.VOLUME, source: '', target: '/data' });
    refuses(parseBind, ['', '/srv', ':/data', '/srv:']);
    expect(parseVolume('--volume', 'pg:/data')).toMatchObject({ source: 'pg', target: '/data' });
    refuses(parseVolume, ['', 'pg:', 'pg:data', '/srv:/data', '.:/data', 'pg:/data:ro']);
  });

  test('tmpfs with all options', () => {
    expect(parseTmpfs('--tmpfs', '/run:size=64m,mode=755,ro,noexec')).toMatchObject({
      type: Mount_Type.TMPFS,
      target: '/run',
      readonly: true,
      tmpfsOptions: { sizeBytes: 64n << 20n, mode: 0o755, options: 'noexec' },
    });
    expect(parseTmpfs('--tmpfs', '/run').tmpfsOptions).toBeUndefined();
    expect(parseTmpfs('--tmpfs', '/run:ro,rw,exec')).toMatchObject({
      readonly: false,
      tmpfsOptions: { options: 'exec' },
    });
  });

  test('relative paths and unknown options are refused', () => {
    refuses(parseTmpfs, ['', 'run', '/run:size=x', '/run:mode=9', '/run:fast', '/run:', '/run:ro:rw']);
  });

  test('a mount replaces the one with the same target', () => {
    const present = [parseVolume('', '/a'), parseVolume('', '/b')];
    const added = parseBind('', '/srv:/a');
    expect(withMounts(present, [added])).toEqual([present[1], added]);
  });
});

describe('other values', () => {
  test('ulimits', () => {
    expect(parseUlimit('--ulimit', 'nofile=1024:2048')).toMatchObject({ name: 'nofile', soft: 1024n, hard: 2048n });
    expect(parseUlimit('--ulimit', 'core=-1')).toMatchObject({ soft: -1n, hard: -1n });
    refuses(parseUlimit, ['nofile', 'files=1', 'nofile=2:1', 'nofile=-1:5', 'nofile=1:2:3', 'nofile=a']);
  });

  test('references to secrets and configs', () => {
    expect(parseAttachment('--secret', 'pw')).toEqual({ name: 'pw', target: 'pw' });
    expect(parseAttachment('--secret', 'pw: file')).toEqual({ name: 'pw', target: 'file' });
    refuses(parseAttachment, ['', ':file', 'pw:', 'a:b:c']);
  });

  test('labels and options', () => {
    expect(parseLabels('--label', ['a=b', ' c = d=e '])).toEqual({ a: 'b', c: 'd=e' });
    expect(parseOptions('--log-opt', ['a', 'b='])).toEqual({ a: '', b: '' });
    refuses((flag, text) => parseLabels(flag, [text]), ['a', '=b', '']);
    refuses((flag, text) => parseOptions(flag, [text]), ['=b']);
    expect(changeLabels({ a: '1', b: '2' }, { labelAdd: ['c=3'], labelRm: ['a'] })).toEqual({ b: '2', c: '3' });
    expect(changeLabels({ a: '1' }, { label: ['x=y'] })).toEqual({ x: 'y' });
  });

  test('external CAs', () => {
    expect(parseExternalCa('--external-ca', 'protocol=cfssl,url=https://ca:1/sign,x=y')).toMatchObject({
      url: 'https://ca:1/sign',
      options: { x: 'y' },
    });
    refuses(parseExternalCa, [
      '',
      'url=https://ca',
      'protocol=cfssl',
      'protocol=acme,url=https://ca',
      'protocol=cfssl,url',
    ]);
  });
});

describe('environment files', () => {
  const parse = (content: string | Uint8Array): readonly string[] =>
    parseEnvironmentFile('--env-file vars', typeof content === 'string' ? Buffer.from(content) : content, {
      HOME: '/home/me',
    });
  const VARIABLES = ['A=1', 'CITY=Köln', 'C=a b=c ', 'EMPTY=', 'QUOTED="x"'];
  const FILE = `# comment\n${VARIABLES.join('\n\n')}\n`;

  test.each<[string, string | Uint8Array]>([
    ['as they should be', FILE],
    ['of Notepad', `\uFEFF${FILE.replaceAll('\n', '\r\n')}`],
    ['of PowerShell', new Uint8Array(Buffer.from(`\uFEFF${FILE}`, 'utf16le'))],
    ['without a last line end', FILE.trimEnd()],
    ['with blanks before names and comments', FILE.replaceAll(/^(?=.)/gm, ' \t')],
  ])('%s yield the same variables', (_name, content) => {
    expect(parse(content)).toEqual(VARIABLES);
  });

  test('take the value of a name without = from the environment, as docker does', () => {
    expect(parse('HOME\nUNKNOWN\n HOME \nA=1')).toEqual(['HOME=/home/me', 'HOME=/home/me', 'A=1']);
  });

  test.each<[string, string | Uint8Array, RegExp]>([
    ['an export', 'A=1\nexport PASSWORD=hunter2', /^--env-file vars, line 2: write NAME=value, without "export"/],
    ['a blank before the =', 'PASSWORD =hunter2', /^--env-file vars, line 1: write NAME=value/],
    ['no name', '=hunter2', /^--env-file vars, line 1: write NAME=value/],
    ['Latin-1', new Uint8Array(Buffer.from('A=1\nB=hunter2é', 'latin1')), /^--env-file vars: .*save the file as UTF-8/],
  ])('with a mistake are refused with its place, but without its content: %s', (_name, content, message) => {
    expect(() => parse(content)).toThrow(UsageError);
    expect(() => parse(content)).toThrow(message);
    expect(() => parse(content)).not.toThrow(/hunter2/);
  });
});
