import { expect, test } from 'vitest';

import { Code, SILENT_LOGGER, SwarmError, type Clock, type Timer } from '../../base/index.js';
import { ApiError } from './api-error.js';
import { jsonListResponse, jsonResponse, JsonObject, parseJson, printJson, readJsonBody } from './json.js';
import { isPassOn, type HttpRequest, type HttpResponse } from './message.js';
import { Filters, looseBoolean, strictBoolean, versionParameter } from './query.js';
import { Router, type IncomingRequest } from './router.js';

const router = new Router(
  { apiVersion: '1.41', minApiVersion: '1.24', productVersion: '20.10.24' },
  {
    log: SILENT_LOGGER,
    routes: [
      { method: 'GET', path: '/things/:id', handler: async ({ params }) => jsonResponse(200, params) },
      {
        method: 'POST',
        path: '/things',
        handler: async (request) => jsonResponse(201, (await readJsonBody(request)).string('name')),
      },
      {
        method: 'GET',
        path: '/fails/grpc',
        handler: () => Promise.reject(new SwarmError(Code.NOT_FOUND, 'node x not found')),
      },
      { method: 'GET', path: '/fails/api', handler: () => Promise.reject(new ApiError('conflict', 'taken')) },
      { method: 'GET', path: '/fails/plain', handler: () => Promise.reject(new Error('broken')) },
    ],
  },
);

function request(method: string, path: string, options: { body?: string; contentType?: string } = {}): IncomingRequest {
  const url = new URL(path, 'http://engine');
  return {
    method,
    path: url.pathname,
    query: url.searchParams,
    headers: new Map(options.contentType === undefined ? [] : [['content-type', options.contentType]]),
    body: async () => new TextEncoder().encode(options.body ?? ''),
    chunks: () => ReadableStream.from([]),
    signal: new AbortController().signal,
  };
}

async function handle(incoming: IncomingRequest): Promise<HttpResponse> {
  const answer = await router.handle(incoming);
  if (isPassOn(answer)) throw new Error('passed on');
  return answer;
}

async function messageOf(response: HttpResponse): Promise<unknown> {
  return (JSON.parse(response.body as string) as { message: unknown }).message;
}

test('every route works with and without a version, and sends the headers of an engine', async () => {
  for (const path of ['/things/a1', '/v1.41/things/a1', '/v1.30/things/a1']) {
    const response = await handle(request('GET', path));
    expect(response).toMatchObject({
      status: 200,
      body: '{"id":"a1"}\n',
      headers: {
        'Api-Version': '1.41',
        Ostype: 'linux',
        Server: 'Docker/20.10.24 (linux)',
        'Docker-Experimental': 'false',
      },
    });
  }
});

test('an unknown path and a wrong method are both 404, without the headers', async () => {
  for (const [method, path] of [
    ['GET', '/nothing'],
    ['POST', '/things/a1'],
    ['HEAD', '/things/a1'],
  ] as const) {
    const response = await handle(request(method, path));
    expect(response.status).toBe(404);
    expect(await messageOf(response)).toBe('page not found');
    expect(response.headers).not.toHaveProperty('Server');
  }
});

test.each([
  ['/v1.41//things/a1', '/v1.41/things/a1'],
  ['//v1.41/things/a1', '/v1.41/things/a1'],
  ['/things/%2F', '/things/'],
  ['/v1.41/./nothing/../things/a%20b//', '/v1.41/things/a%20b/'],
])('%s has moved to %s, with its query', async (path, location) => {
  const query = new URLSearchParams({ a: 'b/c' });
  const moved = { status: 301, headers: { Location: `${location}?a=b%2Fc` } };
  expect(await handle({ ...request('POST', '/'), path, query })).toEqual(moved);
  expect(await handle({ ...request('GET', '/'), path })).toEqual({
    status: 301,
    headers: { Location: location },
  });
});

test('a slash at the end makes another path, which is not there', async () => {
  expect((await handle(request('GET', '/things/a1/'))).status).toBe(404);
});

test('OPTIONS is answered on anything', async () => {
  expect(await handle(request('OPTIONS', '/nothing'))).toEqual({ status: 200 });
});

test('unsupported API versions are refused with a reason, those below 1.24 in plain text', async () => {
  const tooNew = await handle(request('GET', '/v1.99/things/a'));
  expect(tooNew.status).toBe(400);
  expect(await messageOf(tooNew)).toBe('client version 1.99 is too new. Maximum supported API version is 1.41');
  const tooOld = await handle(request('GET', '/v1.11/things/a'));
  expect(tooOld).toMatchObject({ status: 400, headers: { 'Content-Type': 'text/plain; charset=utf-8' } });
  expect(tooOld.body).toBe(
    'client version 1.11 is too old. Minimum supported API version is 1.24, please upgrade your client to a newer version\n',
  );
});

test.each([
  ['/fails/grpc', 404, 'rpc error: code = NotFound desc = node x not found'],
  ['/fails/api', 409, 'taken'],
  ['/fails/plain', 500, 'broken'],
])('%s answers %i', async (path, status, message) => {
  const response = await handle(request('GET', path));
  expect(response.status).toBe(status);
  expect(await messageOf(response)).toBe(message);
});

test.each([
  ['text/plain', '{}', "unsupported Content-Type header (text/plain): must be 'application/json'"],
  ['application/json', '  ', 'invalid JSON: got EOF while reading request body'],
  ['', '{}', 'malformed Content-Type header (): mime: no media type'],
  ['a/', '{}', 'malformed Content-Type header (a/): mime: expected token after slash'],
  [
    'text/plain; charset=utf-8',
    '',
    "unsupported Content-Type header (text/plain; charset=utf-8): must be 'application/json'",
  ],
  ['application/json; charset=utf-8', '{', 'invalid JSON: unexpected EOF'],
  ['application/json', '{} {}', 'unexpected content after JSON'],
  ['application/json', 'nonsense', "invalid JSON: invalid character 'o' in literal null (expecting 'u')"],
  ['application/json', '[]', 'invalid JSON: json: cannot unmarshal array into Go value of type object'],
  [
    'application/json',
    '{"NAME":3}',
    'invalid JSON: json: cannot unmarshal number into Go struct field name of type string',
  ],
])('a body of type %s with %s is refused', async (contentType, body, message) => {
  const response = await handle(request('POST', '/things', { body, contentType }));
  expect(response.status).toBe(400);
  expect(await messageOf(response)).toBe(message);
});

test('invalid JSON is refused, and an empty body without a type uses all defaults', async () => {
  const garbage = await handle(request('POST', '/things', { body: '{"a"', contentType: 'application/json' }));
  expect(await messageOf(garbage)).toBe('invalid JSON: unexpected EOF');
  expect((await handle(request('POST', '/things'))).body).toBe('""\n');
  expect((await handle(request('POST', '/things', { contentType: 'application/json' }))).body).toBe('""\n');
});

test('keys are case-insensitive, null means absent, and unknown keys are ignored', () => {
  const json = new JsonObject(parseJson('{"NaMe":"a","Gone":null,"Big":9007199254740993,"x":1}') as never, '');
  expect(json.string('Name')).toBe('a');
  expect(json.has('gone')).toBe(false);
  expect(json.integer('Big')).toBe(9_007_199_254_740_993n);
  expect(json.optionalInteger('Missing')).toBeUndefined();
});

test.each([
  ['{"V":-1}', 'unsigned', 'uint64'],
  ['{"V":1.5}', 'integer', 'int64'],
  ['{"V":9223372036854775808}', 'integer', 'int64'],
  ['{"V":4294967296}', 'unsigned32', 'uint32'],
  ['{"V":"true"}', 'boolean', 'bool'],
] as const)('%s is not read as %s', (text, method, type) => {
  const json = new JsonObject(parseJson(text) as never, 'Spec');
  expect(() => json[method]('V')).toThrow(new RegExp(`into Go struct field Spec.V of type ${type}`));
});

test('a map keeps keys such as __proto__ and constructor', () => {
  const json = new JsonObject(parseJson('{"Labels":{"__proto__":"p","constructor":"c"}}') as never, '');
  expect(Object.entries(json.stringMap('Labels'))).toEqual([
    ['__proto__', 'p'],
    ['constructor', 'c'],
  ]);
});

test('bytes are base64', () => {
  const json = new JsonObject({ good: 'aGVsbG8=', bad: '!!!!', short: 'abc' }, '');
  expect(new TextDecoder().decode(json.bytes('good'))).toBe('hello');
  expect(json.bytes('absent')).toHaveLength(0);
  expect(() => json.bytes('bad')).toThrow('illegal base64 data at input byte 0');
  expect(() => json.bytes('short')).toThrow('illegal base64 data at input byte 0');
});

test('64-bit integers are printed exactly', () => {
  expect(printJson({ Index: 18_446_744_073_709_551_615n, Html: '<&>', Gone: undefined })).toBe(
    '{"Index":18446744073709551615,"Html":"<&>"}',
  );
  const others = [7n, [7n], { ID: 'a', Version: { Index: 7n } }, { ID: 'a', Warnings: null }, null];
  expect(others.map(printJson)).toEqual([
    '7',
    '[7]',
    '{"ID":"a","Version":{"Index":7}}',
    '{"ID":"a","Warnings":null}',
    'null',
  ]);
});

/** Runs timers at once. */
function clockOf(onTimer: () => void = () => undefined): Clock {
  const setTimer = (_delayMs: number, callback: () => void): Timer => {
    onTimer();
    queueMicrotask(callback);
    return { cancel: () => undefined };
  };
  return { nowMs: () => 0, monotonicMs: () => 0, setTimer };
}

test('long lists are sent in chunks that form one array', async () => {
  const items = Array.from({ length: 1001 }, (_, index) => index);
  let yields = 0;
  const response = jsonListResponse(
    items,
    (n) => ({ n }),
    clockOf(() => yields++),
  );
  let text = '';
  for await (const chunk of response.body as AsyncIterable<string>) text += chunk;
  expect((JSON.parse(text) as { n: number }[]).map(({ n }) => n)).toEqual(items);
  expect(yields).toBeGreaterThan(3);
  expect(jsonListResponse([], String, clockOf()).body).toBe('[]\n');
});

test('a list of large entries is encoded in chunks while the client reads it', async () => {
  let encoded = 0;
  const response = jsonListResponse(
    Array.from({ length: 50 }, () => 'a'.repeat(100_000)),
    (text) => {
      encoded++;
      return text;
    },
    clockOf(),
  );
  const sizes: number[] = [];
  for await (const chunk of response.body as AsyncIterable<string>) {
    sizes.push(chunk.length);
    expect(encoded).toBeLessThanOrEqual(3 * sizes.length);
  }
  expect(encoded).toBe(50);
  expect(Math.max(...sizes)).toBeLessThan(400_000);
});

test('loose booleans accept nearly any text as true, strict ones refuse invalid text', () => {
  const query = new URLSearchParams('a=1&b=False&c=none&d=banana&e=');
  expect(['a', 'b', 'c', 'd', 'e', 'f'].map((name) => looseBoolean(query, name))).toEqual([
    true,
    false,
    false,
    true,
    false,
    false,
  ]);
  expect(strictBoolean(query, 'a')).toBe(true);
  expect(strictBoolean(query, 'b')).toBe(false);
  expect(() => strictBoolean(query, 'd')).toThrow('strconv.ParseBool: parsing "banana": invalid syntax');
});

test.each([
  ['', 'parsing "": invalid syntax'],
  ['-1', 'parsing "-1": invalid syntax'],
  ['18446744073709551616', 'parsing "18446744073709551616": value out of range'],
])('version %j is refused', (text, reason) => {
  const query = new URLSearchParams({ version: text });
  expect(() => versionParameter(query, (given) => `invalid swarm version '${given}'`)).toThrow(
    `invalid swarm version '${text}': strconv.ParseUint: ${reason}`,
  );
});

test('filters are read in both shapes', () => {
  const asMap = Filters.parse(new URLSearchParams({ filters: '{"id":{"a":true,"b":false}}' }), ['id', 'label']);
  expect(asMap.get('id')).toEqual(['a', 'b']);
  const asList = Filters.parse(new URLSearchParams({ filters: '{"label":["k=v=w","bare"]}' }), ['id', 'label']);
  expect(asList.labels('label')).toEqual({ k: 'v=w', bare: '' });
  const inherited = Filters.parse(new URLSearchParams({ filters: '{"label":["__proto__=x"]}' }), ['label']);
  expect(Object.entries(inherited.labels('label'))).toEqual([['__proto__', 'x']]);
  expect(Filters.parse(new URLSearchParams(), ['id']).has('id')).toBe(false);
});

test.each([
  ['banana', 'invalid filter'],
  ['[]', 'invalid filter'],
  ['{"id":3}', 'invalid filter'],
  ['{"foo":["x"]}', "invalid filter 'foo'"],
])('filters=%s is refused', (filters, message) => {
  expect(() => Filters.parse(new URLSearchParams({ filters }), ['id'])).toThrow(message);
});

test('only failures are warnings in the log, not refusals that clients expect with status 500', async () => {
  const lines: string[] = [];
  const add =
    (level: string) =>
    (_fields: object, message: string): void =>
      void lines.push(`${level}: ${message}`);
  const log = { ...SILENT_LOGGER, debug: add('debug'), warn: add('warn'), child: () => log };
  const options = { apiVersion: '1.41', minApiVersion: '1.24', productVersion: '1' };
  const refuse = new ApiError('system', 'the digest of image x is not looked up');
  const routes = [
    { method: 'GET', path: '/refused', handler: () => Promise.reject(refuse) },
    { method: 'GET', path: '/broken', handler: () => Promise.reject(new Error('broken')) },
  ] as const;
  const logging = new Router(options, { log, routes });
  for (const path of ['/refused', '/broken']) {
    expect(await logging.handle(request('GET', path))).toMatchObject({ status: 500 });
  }
  expect(lines).toEqual(['debug: request refused', 'warn: request failed']);
});

test('a request knows its version', async () => {
  const seen: HttpRequest[] = [];
  const versions = new Router(
    { apiVersion: '1.41', minApiVersion: '1.24', productVersion: '1' },
    {
      log: SILENT_LOGGER,
      routes: [{ method: 'GET', path: '/x', handler: async (r) => (seen.push(r), { status: 200 }) }],
    },
  );
  await versions.handle(request('GET', '/v1.30/x'));
  await versions.handle(request('GET', '/x'));
  expect(seen.map(({ version }) => [version.text, version.lessThan('1.31'), version.lessThan('1.9')])).toEqual([
    ['1.30', true, false],
    ['1.41', false, false],
  ]);
});
