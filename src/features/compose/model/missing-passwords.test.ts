import { expect, it } from 'vitest';

import { create, ServiceSchema, ServiceSpecSchema, type ServiceSpec } from '../../../api/index.js';
import { missingPasswords } from './missing-passwords.js';
import type { WrittenService } from './variable-readers.js';

interface Filled {
  readonly image?: string;
  readonly env?: string[];
  readonly args?: string[];
  readonly labels?: Record<string, string>;
}

const AUTH = 'com.swarmkit.host.auth';

function specOf({ image = 'app:1', labels, ...container }: Filled): ServiceSpec {
  return create(ServiceSpecSchema, {
    annotations: { name: 'shop_app', labels: { 'com.docker.stack.namespace': 'shop', ...labels } },
    task: { runtime: { case: 'container', value: { image, ...container } } },
  });
}

function missing(app: WrittenService, filled: Filled, deployed: readonly Filled[] = [], isUnset = true) {
  return missingPasswords([specOf(filled)], {
    written: { services: { app } },
    deployed: deployed.map((one) => create(ServiceSchema, { spec: specOf(one) })),
    isUnset: () => isUnset,
  }).map(({ name }) => name);
}

it.each<[string, WrittenService, Filled]>([
  ['a flag', { command: 'redis-server --requirepass ${P}' }, { args: ['redis-server', '--requirepass'] }],
  ['a flag before another', { command: ['--requirepass', '$P', '--save'] }, { args: ['--requirepass', '', '--save'] }],
  ['a script', { command: ['sh', '-c', 'r --requirepass "${P}"'] }, { args: ['sh', '-c', 'r --requirepass ""'] }],
  ['basic auth', { deploy: { labels: [`${AUTH}=\${P}`] } }, { labels: { [AUTH]: '' } }],
  ["an admin's login", { environment: { GF_ADMIN_PASSWORD: '${P}' } }, { env: ['GF_ADMIN_PASSWORD='] }],
  ['a server', { environment: ['REDIS_PASSWORD=${P}'] }, { image: 'redis:8', env: ['REDIS_PASSWORD='] }],
])('finds the unset password of %s, unless the service runs so already', (_, app, filled) => {
  expect(missing(app, filled)).toEqual(['P']);
  expect(missing(app, filled, [{}])).toEqual(['P']);
  expect(missing(app, filled, [filled])).toEqual([]);
  expect(missing(app, filled, [], false)).toEqual([]);
});

it.each<[string, WrittenService, Filled]>([
  ['the password of another system', { environment: { SMTP_PASSWORD: '${P}' } }, { env: ['SMTP_PASSWORD='] }],
  ['a variable that may be empty', { deploy: { labels: { [AUTH]: '${P:-}' } } }, { labels: { [AUTH]: '' } }],
  ["a variable of the container's shell", { command: 'r --requirepass $$P' }, { args: ['r', '--requirepass', '$P'] }],
  ['a value from an included project', { environment: { PASSWORD: '${P}' } }, { env: ['PASSWORD=a'] }],
])('accepts %s', (_, app, filled) => {
  expect(missing(app, filled)).toEqual([]);
});
