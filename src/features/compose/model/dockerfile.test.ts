import { expect, it } from 'vitest';
import { dockerfileInputs } from './dockerfile.js';

/** The images, and then the sources. */
function inputsOf(dockerfile: string, build = {}): string | undefined {
  const inputs = dockerfileInputs(dockerfile, build);
  if ('unknown' in inputs) return undefined;
  const images = inputs.images.map(({ name, platform }) => (platform ? `${name}(${platform})` : name));
  return `${images.join(' ')} | ${inputs.sources.join(' ')}`;
}

it.each([
  ['FROM a\nFROM b\nCOPY --from=0 /x /', 'b'],
  ['FROM a AS one\nFROM b AS two\nFROM one\nCOPY --from=two /x /', 'a'],
  ['FROM a\nFROM scratch\nCOPY --from=0 /x /', undefined],
  ['FROM a AS on-amd64\nFROM b AS on-arm64\nFROM on-$TARGETARCH', undefined],
])('finds the image whose layers the result of %j has', (dockerfile, name) => {
  expect(dockerfileInputs(dockerfile, {})).toMatchObject({ finalBase: name && { name } });
});

it.each([
  ['FROM a\nCOPY --chown=1 x y* /to/\nadd z /', 'a | x y* z'],
  ['\uFEFF# syntax=docker/dockerfile:1\r\nFROM a\r\nCOPY x \\\r\n# a comment\r\n\r\n  y /to/', 'a | x y'],
  ['FROM scratch\nCOPY ["a b", "/to"]', ' | a b'],
  ['FROM a\nCOPY "a b" /to', 'a | .'],
  ['FROM a\nCOPY $APP /to', 'a | .'],
  ['FROM a\nRUN --mount=type=cache,target=$HOME --mount=src=lock,target=/l make', 'a | lock'],
  ['FROM a\nRUN --mount=type=bind,target=/src make', 'a | .'],
  ['FROM a\nRUN --mount=from=tools,target=/t make\nCOPY --from=b /x /', 'a tools b | '],
  ['FROM a AS Build\nCOPY x /\nFROM b AS test\nCOPY . /\nFROM c\nCOPY --from=build /x /', 'c a | x'],
  ['FROM a\nCOPY x /\nFROM b\nCOPY --from=0 /x /', 'b a | x'],
  ['FROM node AS node\nCOPY x /\nFROM node', 'node | x'],
  ['ARG V="24" OS\nARG BASE=node:${V}\nFROM --platform=$BUILDPLATFORM $BASE', 'node:24($BUILDPLATFORM) | '],
  ['FROM a\nRUN python3 <<"END"\nfrom os import path\nEND\nCOPY x /', 'a | x'],
  ['FROM a\nADD --checksum=sha256:1 https://example.org/x /', 'a | https://example.org/x'],
  ['FROM a\nRUN cat << EOF >/x\nhello\nEOF\nCOPY x /', 'a | x'],
  ['FROM a\nCOPY --chown="app:app" x /\nRUN --mount=type=cache,target="/a b" --mount=src=\'y\' make', 'a | x y'],
  ["ARG V='1'\nFROM a:$V", 'a:1 | '],
  ['FROM a AS on-amd64\nCOPY x /\nFROM b AS on-arm64\nFROM c AS test\nFROM on-${TARGETARCH}', 'a b | x'],
  ['FROM a\nADD app-$V.tgz /', 'a | .'],
])('finds what %j reads', (dockerfile, wanted) => {
  expect(inputsOf(dockerfile)).toBe(wanted);
});

it("follows the build's target and arguments", () => {
  const dockerfile = 'ARG V=1\nFROM a:$V AS one\nCOPY x /\nFROM b\nCOPY y /';
  expect(inputsOf(dockerfile, { target: 'one', args: { V: '2' } })).toBe('a:2 | x');
  expect(inputsOf(dockerfile, { target: 'missing' })).toBeUndefined();
  expect(inputsOf(dockerfile, { args: { BUILDKIT_SYNTAX: 'other' } })).toBeUndefined();
});

it.each([
  'FROM a\nADD https://example.org/x /',
  'FROM a\nADD git@example.org:x.git /',
  'FROM a\nADD $URL /',
  'FROM a\nRUN --mount=type=secret,id=key make',
  'FROM a\nRUN --mount=type=ssh make',
  'FROM a\nRUN --mount=type=bind,source=\\"x make',
  'FROM a\nADD http$REST /',
  'FROM a\nADD "x" $URL /',
  'FROM a AS b\nONBUILD COPY . /\nFROM b',
  'FROM a:$TARGETARCH',
  'FROM a\nCOPY --from=$STAGE /x /',
  'FROM a\nCOPY --from= x /',
  '# syntax=other/frontend\nFROM a',
  '# escape=`\nFROM a',
  'FROM a\nRUN echo "x <<END y"\nCOPY x /\nEND',
  'FROM a\nRUN echo $((1<<2))',
  'FROM a\nRUN echo \\\\\nCOPY x /',
  '',
])('does not know what %j reads', (dockerfile) => {
  expect(inputsOf(dockerfile)).toBeUndefined();
});
