import { expect, it } from 'vitest';

import { create, ServiceSpecSchema } from '../../../../api/index.js';
import { lossWarnings } from './losses.js';

const HOST = { 'com.swarmkit.host': 'shop.example.org:80' };
const BACKUP = { 'com.swarmkit.backup.of': 'shop_pg', 'com.swarmkit.cron': '0 3 * * *' };

function spec(labels: Record<string, string>, env: string[] = [], name = 'web') {
  return create(ServiceSpecSchema, {
    annotations: { name, labels },
    task: { runtime: { case: 'container', value: { env } } },
  });
}

it.each([
  [
    'the password of shop.example.org, which is then open to everybody',
    spec({ ...HOST, 'com.swarmkit.host.auth': 'users' }),
    spec({ ...HOST, 'com.swarmkit.host.auth': '' }),
  ],
  ['the password in SECRET_KEY of web', spec({}, ['SECRET_KEY=a', 'MODE=b']), spec({}, ['SECRET_KEY='])],
  ['the domain shop.example.org', spec(HOST), spec({ 'com.swarmkit.host': '' })],
  ['the backup schedule of the volume shop_pg', spec(BACKUP, [], 'job'), spec({})],
])('warns of removing %s', (what, before, after) => {
  expect(lossWarnings([before], [after], 'deployment')).toEqual([`this deployment removes ${what}`]);
});

it('does not warn of what only moves', () => {
  const after = [spec({}, ['PASSWORD_FILE=/run/secrets/a']), spec(HOST, [], 'front')];
  expect(lossWarnings([spec(HOST, ['PASSWORD=a'])], after, 'deployment')).toEqual([]);
});
