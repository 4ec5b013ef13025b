import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import { ServiceSchema, ServiceSpecSchema, UpdateStatus_UpdateState, type ServiceSpec } from './messages.js';
import { isLoginFor, loginOf, withKeptLogin } from './service-login.js';

const login = (serveraddress?: string) => btoa(JSON.stringify({ username: 'ci', password: 'sesame', serveraddress }));

function spec(image: string, registryAuth = ''): ServiceSpec {
  const value = { image, pullOptions: { registryAuth } };
  return create(ServiceSpecSchema, { task: { runtime: { case: 'container', value } } });
}

it.each([
  ['https://index.docker.io/v1/', 'nginx', true],
  ['registry-1.docker.io', 'index.docker.io/ann/web', true],
  ['docker.io', 'registry.hub.docker.com/ann/web', true],
  ['https://A.org:443/v2/', 'a.org/shop/web', true],
  ['a.org/shop', 'a.org/blog/web', true],
  ['http://[fd00::1]:5000', '[fd00::1]:5000/web', true],
  ['a.org', 'a.org:5000/web', false],
  ['a.org', 'a.org.example/web', false],
  ['a.org', 'nginx', false],
  ['ann', 'ann/web', false],
  ['https://index.docker.io/v1/', 'a.org/docker.io/web', false],
])('a login for %s is for %s: %s', (server, image, isFor) => {
  expect(isLoginFor(login(server), image)).toBe(isFor);
});

it('takes a login without an address for that of the older spec, which after a rollback is the current one', () => {
  const [first, second] = [spec('a.org/web', login()), spec('b.org/web', login())];
  const updateStatus = { state: UpdateStatus_UpdateState.ROLLBACK_COMPLETED };
  for (const fields of [
    { spec: second, previousSpec: first },
    { spec: first, previousSpec: second, updateStatus },
  ]) {
    const service = create(ServiceSchema, fields);
    expect(['a.org/web', 'b.org/web'].map((image) => isLoginFor(login(), image, service))).toEqual([true, false]);
  }
});

it('gives a spec without a login the one that the service has for its registry', () => {
  const [a, b] = [login('a.org'), login('b.org')];
  const service = create(ServiceSchema, { spec: spec('b.org/web', b), previousSpec: spec('a.org/web', a) });
  const kept = ['a.org/db', 'b.org/db', 'c.org/db'].map((image) => loginOf(withKeptLogin(spec(image), service).task));
  expect(kept).toEqual([a, b, '']);
});
