import { expect, it } from 'vitest';

import { create, ServiceSpecSchema } from '../../../api/index.js';
import { passwordsOf } from './passwords.js';

const SECRET = { secretName: 'shop_pw', target: { case: 'file', value: { name: 'pw' } } } as const;

it.each<[string, object, Record<string, string>]>([
  ['a variable', { env: ['DB_PASSWORD=a=b', 'MODE=fast'] }, { DB_PASSWORD: 'a=b' }],
  ['a URL', { env: ['URL=postgres://u:a%40b@db/x', 'CACHE=redis://:50%@cache'] }, { URL: 'a@b', CACHE: '50%' }],
  ['a connection string', { env: ['DSN=host=db password=abc user=u'] }, { DSN: 'abc' }],
  ['a flag', { args: ['redis-server', '--requirepass', 'abc'] }, { command: 'abc' }],
  [
    'a secret',
    { env: ['DB_PASSWORD_FILE=/run/secrets/pw'], secrets: [SECRET] },
    { DB_PASSWORD_FILE: 'secret shop_pw' },
  ],
  ['no switch', { env: ['ALLOW_EMPTY_PASSWORD=yes', 'API_KEY=', 'URL=http://web:80/'] }, {}],
  ['no reference of a shell', { args: ['sh', '-c', 'redis-server --requirepass "$PASSWORD"'] }, {}],
])('finds a password in %s', (_, value, expected) => {
  const spec = create(ServiceSpecSchema, { task: { runtime: { case: 'container', value } } });
  expect(Object.fromEntries(passwordsOf(spec))).toEqual(expected);
});
