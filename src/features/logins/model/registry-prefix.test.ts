import { expect, it } from 'vitest';

import { registryAuthOf } from './registry-auth.js';
import { prefixesOf, registryPrefix } from './registry-prefix.js';

it.each([
  [' HTTPS://Registry.Example.org:443/Shop// ', 'registry.example.org/shop'],
  ['http://registry.example.org:5000/v2/', 'registry.example.org:5000'],
  ['registry.example.org/v2', 'registry.example.org/v2'],
  ['https://index.docker.io/v1/', 'docker.io'],
  ['registry-1.docker.io/acme', 'docker.io/acme'],
  ['hub.docker.com', 'docker.io'],
  ['localhost', 'localhost'],
  ['registry:443', 'registry:443'],
  ['[FD00::1]:5000', '[fd00::1]:5000'],
])('reads the prefix "%s" as %s', (given, prefix) => {
  expect([registryPrefix(given), registryPrefix(prefix)]).toEqual([prefix, prefix]);
});

it.each([
  '',
  'acme',
  'acme/web',
  'a.org/web:1',
  'a.org/*',
  'https://ann:pw@a.org',
  'ftp://a.org',
  'a.org/../b',
  'a b.org',
])('refuses the prefix "%s"', (given) => expect(() => registryPrefix(given)).toThrow(/^prefix: must be/));

it.each([
  ['nginx:1', ['docker.io/library/nginx', 'docker.io/library', 'docker.io']],
  ['registry-1.docker.io/acme/web', ['docker.io/acme/web', 'docker.io/acme', 'docker.io']],
  [`A.org:443/web:1@sha256:${'a'.repeat(64)}`, ['a.org/web', 'a.org']],
  ['a.org:5000/web', ['a.org:5000/web', 'a.org:5000']],
  [`sha256:${'a'.repeat(64)}`, []],
  ['', []],
])('covers the image "%s" with %j', (image, prefixes) => expect(prefixesOf(image)).toEqual(prefixes));

it.each([
  ['ann', 'acme/web', { username: 'ann', password: '???>>>ü', serveraddress: 'https://index.docker.io/v1/' }],
  ['<token>', 'A.org:443/web', { identitytoken: '???>>>ü', serveraddress: 'A.org:443' }],
])('encodes the login of %s for %s as engines read it', (username, image, fields) => {
  const auth = registryAuthOf({ username, password: '???>>>ü' }, image);
  expect(auth).toMatch(/^([\w=-]{4})+$/);
  expect(JSON.parse(Buffer.from(auth, 'base64url').toString())).toEqual(fields);
});
