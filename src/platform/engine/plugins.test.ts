import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { create } from '@bufbuild/protobuf';
import { afterEach, beforeEach, expect, it } from 'vitest';

import { DriverSchema, SecretSpecSchema, TaskSchema } from '../../api/index.js';
import { PluginSecretDrivers } from './plugins.js';

const NEVER = new AbortController().signal;

let dir: string;
const servers: Server[] = [];
const asked: { path: string; type: string; body: unknown }[] = [];
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'swarmkit-plugin-'));
  mkdirSync(join(dir, 'specs'));
  asked.length = 0;
});
afterEach(async () => {
  for (const server of servers.splice(0)) await new Promise((resolve) => server.close(resolve));
  rmSync(dir, { recursive: true, force: true });
});

/** A plugin with a fixed answer for each method. */
async function plugin(path: string | number, answers: Readonly<Record<string, unknown>>): Promise<Server> {
  const server = createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const text = Buffer.concat(chunks).toString();
      asked.push({
        path: request.url ?? '',
        type: request.headers.accept ?? '',
        body: text === '' ? '' : (JSON.parse(text) as unknown),
      });
      const answer = answers[request.url ?? ''];
      response.statusCode = answer === undefined ? 404 : 200;
      response.end(typeof answer === 'string' ? answer : JSON.stringify(answer ?? {}));
    });
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(path, resolve));
  return server;
}

const drivers = (): PluginSecretDrivers => new PluginSecretDrivers({ sockets: dir, specs: [join(dir, 'specs')] });
const ACTIVE = { '/Plugin.Activate': { Implements: ['secretprovider'] } };
const secret = create(SecretSpecSchema, {
  annotations: { name: 'sec', labels: { vault: 'a' } },
  driver: { name: 'vault' },
});
const task = create(TaskSchema, {
  id: 't1',
  serviceId: 's1',
  nodeId: 'n1',
  slot: 2n,
  serviceAnnotations: { name: 'web', labels: { tier: 'front' } },
  spec: { runtime: { case: 'container', value: { image: 'nginx', hostname: 'host' } } },
  endpoint: { spec: { ports: [{ targetPort: 80, publishedPort: 8080 }] } },
});

it('a secret comes from the plugin that its driver names, which learns about the task', async () => {
  await plugin(join(dir, 'vault.sock'), { ...ACTIVE, '/SecretProvider.GetSecret': { Value: 'cHNzdA==' } });
  expect(await drivers().exists(create(DriverSchema, { name: 'vault' }), NEVER)).toBe(true);
  const { value, doNotReuse } = await drivers().get(secret, task, NEVER);
  expect([Buffer.from(value).toString(), doNotReuse]).toEqual(['psst', false]);
  expect(asked.at(-1)).toEqual({
    path: '/SecretProvider.GetSecret',
    type: 'application/vnd.docker.plugins.v1.2+json',
    body: {
      SecretName: 'sec',
      SecretLabels: { vault: 'a' },
      ServiceHostname: 'host',
      ServiceID: 's1',
      ServiceName: 'web',
      ServiceLabels: { tier: 'front' },
      TaskID: 't1',
      TaskName: 'web.2.t1',
      TaskImage: 'nginx',
      NodeID: 'n1',
      ServiceEndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 8080 }] },
    },
  });
});

it('a plugin can forbid reuse of a value, and its errors are passed on', async () => {
  await plugin(join(dir, 'vault.sock'), {
    ...ACTIVE,
    '/SecretProvider.GetSecret': { Value: 'cHNzdA==', DoNotReuse: true },
  });
  expect(await drivers().get(secret, task, NEVER)).toMatchObject({ doNotReuse: true });
  await plugin(join(dir, 'bad.sock'), { ...ACTIVE, '/SecretProvider.GetSecret': { Err: 'sealed' } });
  const other = { ...secret, driver: create(DriverSchema, { name: 'bad' }) };
  await expect(drivers().get(other, task, NEVER)).rejects.toThrow('secret driver bad: sealed');
});

it('plugins are found by their socket, or by a file that names it', async () => {
  const find = (name: string) => drivers().exists(create(DriverSchema, { name }), NEVER);
  mkdirSync(join(dir, 'deep'));
  await plugin(join(dir, 'deep', 'deep.sock'), ACTIVE);
  await plugin(join(dir, 'elsewhere'), ACTIVE);
  writeFileSync(join(dir, 'specs', 'named.spec'), `unix://${join(dir, 'elsewhere')}\n`);
  writeFileSync(join(dir, 'specs', 'told.json'), JSON.stringify({ Addr: `unix://${join(dir, 'elsewhere')}` }));
  expect(await Promise.all(['deep', 'named', 'told'].map(find))).toEqual([true, true, true]);
  const { port } = (await plugin(0, ACTIVE)).address() as AddressInfo;
  writeFileSync(join(dir, 'specs', 'remote.spec'), `tcp://127.0.0.1:${port}`);
  expect(await find('remote')).toBe(true);
  writeFileSync(join(dir, 'specs', 'secure.spec'), 'https://127.0.0.1:1');
  writeFileSync(join(dir, 'specs', 'broken.json'), '{');
  await plugin(join(dir, 'volumes.sock'), { '/Plugin.Activate': { Implements: ['VolumeDriver'] } });
  await plugin(join(dir, 'mute.sock'), {});
  const unusable = ['absent', '../deep', '', 'secure', 'broken', 'volumes', 'mute'];
  expect(await Promise.all(unusable.map(find))).toEqual(unusable.map(() => false));
});

it('a plugin that an engine manages is preferred, and not asked what it implements', async () => {
  const socket = join(dir, 'inside');
  await plugin(socket, { '/SecretProvider.GetSecret': { Value: 'cHNzdA==' } });
  const managed = {
    socketOf: async (name: string, kind: string) =>
      name === 'vault' && kind === 'secretprovider' ? socket : undefined,
  };
  const { value } = await new PluginSecretDrivers({ sockets: dir, specs: [] }, { managed }).get(secret, task, NEVER);
  expect(Buffer.from(value).toString()).toBe('psst');
  expect(asked.map(({ path }) => path)).toEqual(['/SecretProvider.GetSecret']);
});
