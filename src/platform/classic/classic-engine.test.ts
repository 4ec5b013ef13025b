import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';

import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { Code } from '../../base/index.js';
import { readSpecs } from '../../classic/engines/specs.js';
import type { EngineApi } from '../../classic/model/index.js';
import { SimDisk } from '../../sim/disk.js';
import { connectEngine, outOfServiceFile } from './classic-engine.js';

const NEVER = new AbortController().signal;

describe('the API of an engine', () => {
  let server: Server;
  let api: EngineApi;
  let range: { oldest: string; newest: string };
  let seen: string[];

  const answer = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    let body = '';
    for await (const chunk of request) body += String(chunk);
    seen.push(`${request.method} ${request.url} ${body}`.trim());
    response.setHeader('Api-Version', range.newest);
    const [, version] = /^\/v([\d.]+)\//.exec(request.url ?? '') ?? [];
    const minor = (text: string): number => Number(text.split('.')[1]);
    if (request.url === '/version') {
      response.end(JSON.stringify({ ApiVersion: range.newest, MinAPIVersion: range.oldest }));
    } else if (version === undefined || minor(version) > minor(range.newest) || minor(version) < minor(range.oldest)) {
      response.writeHead(400).end(JSON.stringify({ message: `client version ${version} does not fit` }));
    } else if (request.url?.endsWith('/html') === true) response.end('<html>');
    else response.end('{}');
  };

  beforeEach(async () => {
    seen = [];
    server = createServer((request, response) => void answer(request, response));
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    api = connectEngine(`127.0.0.1:${(server.address() as AddressInfo).port}`);
  });
  afterEach(() => {
    api.close();
    server.close();
    server.closeAllConnections();
  });

  it.each([
    ['1.12', '1.24', undefined, '1.24'],
    ['1.12', '1.41', '1.30', '1.30'],
    ['1.44', '1.52', undefined, '1.47'],
    ['1.44', '1.52', '1.24', '1.44'],
    ['1.50', '1.60', undefined, '1.50'],
  ])('from %s to %s with a request for %s is called with version %s', async (oldest, newest, version, spoken) => {
    range = { oldest, newest };
    await api.json({ method: 'POST', path: '/x', body: {}, ...(version === undefined ? {} : { version }) }, NEVER);
    expect(seen).toEqual(['GET /version', `POST /v${spoken}/x {}`]);
    expect(await api.newestVersion(NEVER)).toBe(newest);
  });

  it('is negotiated again after the engine was upgraded', async () => {
    range = { oldest: '1.12', newest: '1.41' };
    await api.json({ method: 'GET', path: '/x' }, NEVER);
    range = { oldest: '1.44', newest: '1.52' };
    expect(await api.json({ method: 'GET', path: '/x' }, NEVER)).toEqual({});
    expect(seen).toEqual(['GET /version', 'GET /v1.41/x', 'GET /v1.41/x', 'GET /version', 'GET /v1.47/x']);
  });

  it('is read before it is refused for its age', async () => {
    // Docker 1.9 reports neither its oldest version nor, in headers, its newest.
    const version = { Version: '1.9.1', ApiVersion: '1.21' };
    const answers = new Map<string | undefined, object>([
      ['/version', version],
      ['/v1.21/version', version],
      ['/v1.21/info', { ID: 'A:B', Name: 'n1', NCPU: 2, MemTotal: 1024 }],
    ]);
    server.removeAllListeners('request').on('request', ({ url }: IncomingMessage, response: ServerResponse) => {
      response.writeHead(answers.has(url) ? 200 : 404).end(JSON.stringify(answers.get(url)));
    });
    const ask = (path: string): Promise<unknown> => api.json({ method: 'GET', path }, NEVER);
    const [info, told] = [await ask('/info'), await ask('/version')];
    expect(() => readSpecs('h:1', info, told)).toThrow('unsupported version of Docker Engine (1.9.1)');
  });

  it('accepts streams, and reports why one broke off', async () => {
    range = { oldest: '1.12', newest: '1.41' };
    async function* archive(isBroken: boolean): AsyncGenerator<Uint8Array, void, undefined> {
      yield Buffer.from('one ');
      await Promise.resolve();
      if (isBroken) throw new Error('the client went away');
      yield Buffer.from('two');
    }
    await api.json({ method: 'POST', path: '/build', body: archive(false) }, NEVER);
    expect(seen.at(-1)).toBe('POST /v1.41/build one two');
    const broken = api.json({ method: 'POST', path: '/build', body: archive(true) }, NEVER);
    await expect(broken).rejects.toThrow('the client went away');
  });

  it('requires answers in JSON', async () => {
    range = { oldest: '1.12', newest: '1.41' };
    await expect(api.json({ method: 'GET', path: '/html' }, NEVER)).rejects.toMatchObject({
      code: Code.INTERNAL,
      message: `the server at ${api.text} is not a Docker Engine: it sends no JSON`,
    });
  });
});

describe('the file of engines out of service', () => {
  it('is stored, and may be edited by hand', async () => {
    const disk = new SimDisk();
    const store = outOfServiceFile(disk, '/state/swarm/out-of-service');
    expect(await store.load(NEVER)).toEqual([]);
    await store.save(['n1:2375', 'n2:2375']);
    expect(await outOfServiceFile(disk.crash(), '/state/swarm/out-of-service').load(NEVER)).toEqual([
      'n1:2375',
      'n2:2375',
    ]);
    const edited = new SimDisk();
    await edited.makeDirectory('/a', 0o700);
    await edited.writeFileAtomic('/a/b', Buffer.from('\uFEFF# mine\r\n n1:2375 \r\n\r\n'), 0o600);
    expect(await outOfServiceFile(edited, '/a/b').load(NEVER)).toEqual(['n1:2375']);
  });
});
