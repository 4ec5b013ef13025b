import { connect } from 'node:net';

import { afterEach, beforeAll, describe, expect, it } from 'vitest';

import { useLab } from '../../support/lab/lab.js';
import { startSwarm, type Swarm } from '../../support/lab/new-swarm.js';

describe('bad input to the Engine API', () => {
  const lab = useLab();
  let swarm: Swarm;
  let newest: string;

  beforeAll(async () => {
    swarm = await startSwarm(lab, 'manager');
    await swarm.manager.engine.json('POST', '/services/create', {
      body: { Name: 'web', TaskTemplate: { ContainerSpec: { Image: 'none', Command: ['sleep', '1000'] } } },
    });
    await swarm.manager.engine.json('POST', '/configs/create', { body: { Name: 'c1', Data: 'Yw==' } });
    newest = String((await swarm.manager.engine.request('GET', '/_ping')).headers['api-version']);
  });

  afterEach(async () => {
    expect((await swarm.manager.engine.request('GET', '/services')).status).toBe(200);
  });

  const ask = async (
    method: string,
    path: string,
    body?: unknown,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<readonly [number, string]> => {
    const { status, text } = await swarm.manager.engine.request(method, path, { body, headers });
    return [status, text.startsWith('{"message":') ? (JSON.parse(text) as { message: string }).message : text];
  };
  const filters = (text: string): string => `/services?filters=${encodeURIComponent(text)}`;

  it.each([
    ['GET', '/v1.99/services', 400, 'client version 1.99 is too new. Maximum supported API version is NEWEST'],
    [
      'GET',
      '/v1.11/services',
      400,
      /^client version 1\.11 is too old\. Minimum supported API version is 1\.\d+, please upgrade your client to a newer version$/,
    ],
    ['GET', '/no/such/path', 404, 'page not found'],
    ['PUT', '/services', 404, 'page not found'],
    ['DELETE', '/services', 404, 'page not found'],
    ['GET', '/services?status=perhaps', 400, /invalid/],
    ['GET', filters('{bad'), 400, 'invalid filter'],
    ['GET', filters('{"foo":{"x":true}}'), 400, "invalid filter 'foo'"],
    [
      'POST',
      '/services/web/update?version=x',
      400,
      'invalid service version \'x\': strconv.ParseUint: parsing "x": invalid syntax',
    ],
    ['POST', '/swarm/update', 400, 'invalid swarm version \'\': strconv.ParseUint: parsing "": invalid syntax'],
    [
      'POST',
      '/nodes/self/update?version=-1',
      400,
      'invalid node version \'-1\': strconv.ParseUint: parsing "-1": invalid syntax',
    ],
    ['POST', '/configs/c1/update?version=', 400, 'invalid config version'],
    ['GET', '/nodes/self', 404, 'node self not found'],
    ['GET', '/services/none', 404, 'service none not found'],
    ['GET', '/v1.51/services/web/logs', 500, 'Bad parameters: you must choose at least one stream'],
    ['GET', '/services/web/logs', 400, 'Bad parameters: you must choose at least one stream'],
    ['GET', '/services/web/logs?stdout=1&tail=-1', 500, 'negative tail values not supported'],
  ])('%s %s', async (method, path, status, message) => {
    const body = method === 'POST' ? {} : undefined;
    const [seen, text] = await ask(method, path, body);
    const expected: unknown =
      typeof message === 'string' ? message.replace('NEWEST', newest) : expect.stringMatching(message);
    expect([seen, text.trim()]).toEqual([status, expected]);
  });

  it('returns errors as a JSON object with one field', async () => {
    const { status, headers, text } = await swarm.manager.engine.request('GET', '/services/none');
    expect([status, headers['content-type'], text]).toEqual([
      404,
      'application/json',
      '{"message":"service none not found"}\n',
    ]);
  });

  it.each([
    ['garbage', '{"Name":', {}, /^invalid JSON: /],
    ['an array', '[1]', {}, /^invalid JSON: /],
    ['two documents', '{}{}', {}, /^unexpected content after JSON$/],
    ['a wrong type', '{"Name":1}', {}, /^invalid JSON: /],
    [
      'another content type',
      '{}',
      { 'content-type': 'text/plain' },
      /^unsupported Content-Type header \(text\/plain\): must be 'application\/json'$/,
    ],
    ['bad base64', '{"Name":"c2","Data":"***"}', {}, /illegal base64 data at input byte 0/],
  ])('refuses a body that is %s', async (_, body, headers, message) => {
    expect(await ask('POST', '/configs/create', body, headers)).toEqual([400, expect.stringMatching(message)]);
    expect((await ask('GET', '/configs/c2'))[0]).toBe(404);
  });

  it('accepts keys in any case, and ignores unknown ones', async () => {
    expect((await ask('POST', '/configs/create', '{"nAME":"odd","dATA":"Yw==","Unknown":{"a":1}}'))[0]).toBe(201);
    expect((await ask('DELETE', '/configs/odd'))[0]).toBe(204);
  });

  it('refuses a stale version with the error text that clients expect', async () => {
    const { Version, Spec } = await swarm.manager.engine.json<{ Version: { Index: number }; Spec: object }>(
      'GET',
      '/services/web',
    );
    expect(await ask('POST', `/services/web/update?version=${Version.Index - 1}`, Spec)).toEqual([
      500,
      'rpc error: code = Unknown desc = update out of sequence',
    ]);
  });

  it('survives broken HTTP', async () => {
    for (const text of [
      'garbage\r\n\r\n',
      'POST /services/create HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n{"',
      '\0\0\0\0',
    ]) {
      await new Promise<void>((resolve) => {
        const socket = connect(swarm.manager.socketPath, () => socket.end(text));
        socket.on('error', () => undefined);
        socket.on('close', () => resolve());
        socket.resume();
      });
    }
    const huge = swarm.manager.engine.request('GET', `/services?filters=${'x'.repeat(2_000_000)}`);
    const status = await huge.then(
      (answer) => answer.status,
      () => 'closed',
    );
    expect([431, 'closed']).toContain(status);
  });
});
