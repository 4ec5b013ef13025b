import { expect, it } from 'vitest';
import { NEVER } from '../../../base/index.js';
import { SimClock } from '../../../sim/index.js';
import { machineLogins } from './machine-logins.js';

const ANN = { auth: btoa('ann:a:b') };
const OUTPUTS: Readonly<Record<string, string>> = {
  full: '{"Username":"bob","Secret":"s"}',
  empty: 'credentials not found in native keychain\n',
};

async function loginOf(settings: object | undefined, image: string): Promise<unknown> {
  const loginFor = await machineLogins({
    environment: { HOME: '/h' },
    clock: new SimClock(),
    signal: NEVER,
    read: (path) =>
      settings && path === '/h/.docker/config.json'
        ? Promise.resolve(Buffer.from(JSON.stringify(settings)))
        : undefined,
    credentialHelpers: { get: async (name) => ({ exitCode: name === 'full' ? 0 : 1, output: OUTPUTS[name] ?? '' }) },
  });
  return JSON.parse(Buffer.from(await loginFor(image), 'base64').toString());
}

it.each<[object | undefined, string, object]>([
  [undefined, 'a.example/web', {}],
  [{ auths: { 'b.example': ANN } }, 'a.example/web', {}],
  [
    { auths: { 'https://a.example/v1/': ANN } },
    'a.example/web',
    { username: 'ann', password: 'a:b', serveraddress: 'a.example' },
  ],
  [
    { auths: { 'https://index.docker.io/v1/': { identitytoken: 't' } } },
    'web',
    { identitytoken: 't', serveraddress: 'https://index.docker.io/v1/' },
  ],
  [
    { credsStore: 'empty', credHelpers: { 'a.example': 'full' } },
    'a.example/web',
    { username: 'bob', password: 's', serveraddress: 'a.example' },
  ],
  [{ credsStore: 'empty', auths: { 'a.example': ANN } }, 'a.example/web', {}],
])('finds in %j the login for %s', async (settings, image, wanted) => {
  expect(await loginOf(settings, image)).toEqual(wanted);
});

it('names a credential helper that fails', async () => {
  await expect(loginOf({ credsStore: 'broken' }, 'web')).rejects.toThrow('docker-credential-broken: exit code 1');
});
