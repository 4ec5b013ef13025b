import { once } from 'node:events';
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { connect as connectHttp2, type IncomingHttpHeaders } from 'node:http2';
import { dirname } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';

import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { DAY_MS, MINUTE_MS } from '../../../src/base/index.js';

import {
  Balancer_ServerSchema,
  containerOfSpec,
  create,
  ProxySettingsSchema,
  SecretSchema,
  ServiceSchema,
  type Balancer,
  type RequestCounts,
} from '../../../src/api/index.js';
import { TrafficMeter } from '../../../src/features/proxy/agent/traffic-meter.js';
import { CertificateWorld, NODES } from '../../../src/features/proxy/manager/certificate-world.test-helper.js';
import { PROBE_PREFIX } from '../../../src/features/proxy/manager/host-probe.js';
import { proxyServiceSpec } from '../../../src/features/proxy/manager/proxy-service.js';
import { tableOf } from '../../../src/features/proxy/manager/table.js';
import {
  AUTH_LABEL,
  HOST_LABEL,
  HTTP2_LABEL,
  HTTPS_LABEL,
  REDIRECT_LABEL,
  STICKY_LABEL,
} from '../../../src/features/proxy/model/index.js';
import { sumOf } from '../../../src/features/proxy/model/request-counts.js';
import { fileText, withBalancers, type HttpSection } from '../../../src/features/proxy/model/traefik-balancers.js';
import { METRICS_URL } from '../../../src/features/proxy/model/traefik-monitoring.js';
import {
  PLUGIN_FILES,
  PLUGIN_FOLDER,
  PROXY_FOLDER,
  ROUTES_FILE,
  STATUS_ADDRESS,
} from '../../../src/features/proxy/model/traefik.js';
import { signCertificate } from '../../../src/sim/acme-ca.test-helper.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { curl } from '../../support/proxy/pebble.js';
import { eventually } from '../../support/networks/probes.js';
import { Program } from '../../support/lab/program.js';
import { ETCD, NGINX, requires, TRAEFIK } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const [BALANCER, TRUSTED, CLIENT] = ['127.0.0.5', '127.0.0.7', '127.0.0.9'];
const SETTINGS = { httpsPort: 443, proxyProtocol: [BALANCER], trustedProxies: [TRUSTED] };
const CHALLENGE = '/.well-known/acme-challenge/';

/** Of the password "myPassword". Source: Apache's manual, Password Formats. */
const HASHES = [
  '$2y$05$c4WoMPo3SXsafkva.HHa6uXQZWr7oboPiC2bT/r7q1BB8I2s0BRqC',
  '$apr1$r31.....$HqJZimcKQFAMYayBlzkrA/',
  '{SHA}VBPuJHI7uixaa6LQGWx4s+5GKNE=',
];

/** Returns the status, and then the target of a redirect, or else the body. */
async function get(url: string, ...flags: readonly string[]): Promise<string> {
  const common =
    '--silent --insecure --globoff --path-as-is --noproxy * --connect-to :80:127.0.0.1:8080 --connect-to :443:127.0.0.1:8443';
  const { stdout } = await runCommand('curl', [
    ...flags,
    ...words(common),
    '--write-out',
    '|%{http_code}|%{redirect_url}',
    url,
  ]);
  const [body = '', status, location] = stdout.split('|');
  return `${status} ${location || body.trim()}`;
}

requires({ https: true, etcd: true, nginx: true })("Traefik with the proxy's flags and routes", () => {
  const lab = useLab();
  const folder = lab.makeDirectory();
  let traefik: Program;
  let world: CertificateWorld;
  let received: IncomingHttpHeaders[];
  const backends = ['web', 'api'].map((name) =>
    createServer(({ url, headers }, response) => {
      received.push(headers);
      response.end(`${name} ${url}`);
    }),
  );

  function start(command: string, args: readonly string[]): Program {
    const program = lab.keepKilled(
      new Program({ name: command, command: 'env', args: ['-C', folder, command, ...args] }),
    );
    program.start();
    return program;
  }

  /** @param change what an agent would add to each balancer. */
  async function publish(change?: (balancer: Balancer) => Balancer): Promise<void> {
    await world.pass(MINUTE_MS);
    const table = world.store.view((tx) => tableOf(tx, world.clock.nowMs()));
    const { text = '', version = '', balancers = [] } = table ?? {};
    const writeId = `${version}_${world.clock.nowMs()}`;
    const file = JSON.parse(text) as { readonly http: HttpSection };
    const written = change ? fileText({ ...file, http: withBalancers(file.http, balancers.map(change)) }) : text;
    await writeFile(`${folder}/new`, written.replace(version, writeId));
    await rename(`${folder}/new`, `${folder}/${ROUTES_FILE}`);
    await eventually(async () => expect(await curl(`http://${STATUS_ADDRESS}/version`)).toContain(writeId), HEAVY);
  }

  async function route(name: string, hosts: string, labels: Record<string, string> = {}): Promise<void> {
    const runtime = { case: 'container' as const, value: { secrets: [{ secretId: 'users', secretName: 'users' }] } };
    const spec = {
      annotations: { name, labels: { [HOST_LABEL]: hosts, ...labels } },
      task: { runtime, networks: [{ target: 'network' }] },
    };
    const endpoint = { virtualIps: [{ networkId: 'network', addr: '127.0.0.1/8' }] };
    await world.put('service', create(ServiceSchema, { id: name, spec, endpoint }));
    await publish();
  }

  const putUsers = (data: Buffer) =>
    world.put('secret', create(SecretSchema, { id: 'users', spec: { annotations: { name: 'users' }, data } }));

  async function addCertificate(issuer: string, names: readonly string[], days: number): Promise<string> {
    const fromMs = world.clock.nowMs();
    const { pem, keyPem } = await signCertificate(issuer, { names, fromMs, untilMs: fromMs + days * DAY_MS });
    world.terminal.files.set('cert', pem + keyPem);
    return (await world.run('certificate add --cert cert')).err;
  }

  async function issuerAfter(days: number, servername: string): Promise<unknown> {
    await world.pass(days * DAY_MS);
    await publish();
    const socket = connect({ host: '127.0.0.1', port: 8443, servername, rejectUnauthorized: false });
    await once(socket, 'secureConnect');
    const { issuer } = socket.getPeerCertificate();
    socket.destroy();
    return issuer.CN;
  }

  beforeAll(async () => {
    await Promise.all(backends.map((server, at) => once(server.listen(9000 + at, '127.0.0.1'), 'listening')));
    await mkdir(`${folder}/${PLUGIN_FOLDER}`, { recursive: true });
    for (const [name, text] of Object.entries(PLUGIN_FILES))
      await writeFile(`${folder}/${PLUGIN_FOLDER}/${name}`, text);
    const args = containerOfSpec(proxyServiceSpec(create(ProxySettingsSchema, SETTINGS)).task)?.args ?? [];
    traefik = start(
      TRAEFIK,
      args.map((arg) => arg.replace(PROXY_FOLDER, folder).replace('address=:', 'address=127.0.0.1:')),
    );
  });

  afterAll(() => backends.forEach((server) => server.close()));

  beforeEach(async () => {
    [world, received] = [new CertificateWorld(), []];
    await world.enable(SETTINGS);
  });

  it('passes paths on as they are, and keeps a semicolon within its parameter', async () => {
    await route('web', 'shop.test:9000 other.test:9000/api');
    for (const path of ['/bucket/a//b', '/img/300x200/https://cdn.test/a.png', '//a%2Fb/../c;d']) {
      expect(await get(`https://shop.test${path}`)).toBe(`200 web ${path}`);
    }
    expect(await get('https://shop.test/q?ids=1;2;3')).toBe('200 web /q?ids=1%3B2%3B3');
  });

  it('splits requests by weight, counts those of each task, and keeps sticky sessions', async () => {
    await route('web', 'shop.test:9000', { [STICKY_LABEL]: 'true' });
    const tasks = [55, 34].map((weight, at) =>
      create(Balancer_ServerSchema, { address: '127.0.0.1', port: 9000 + at, weight }),
    );
    const session = (name: string) =>
      get('https://shop.test/', '--cookie', `${folder}/${name}`, '--cookie-jar', `${folder}/${name}`);
    const sessions = async () => [
      await session('ann'),
      await session('bob'),
      await session('bob'),
      await session('ann'),
    ];
    await publish((balancer) => ({ ...balancer, tasks }));
    const before = await sessions();
    expect(new Set(before).size).toBe(2);
    await publish((balancer) => ({ ...balancer, tasks, isSplit: true }));
    expect(await sessions()).toEqual(before);
    const meter = new TrafficMeter();
    const read = async () => meter.read((await curl(METRICS_URL)).split('\n'), 0).servers;
    await read();
    for (let count = 0; count < 13; count++) await get('https://shop.test/');
    expect(await read()).toMatchObject({
      'http://127.0.0.1:9000': { successes: 8 },
      'http://127.0.0.1:9001': { successes: 5 },
    });
    await publish((balancer) => ({ ...balancer, tasks }));
    expect(await sessions()).toEqual(before);
  });

  it('merges slashes where the path chooses the service, and lets no request leave its path', async () => {
    await route('web', '*.shop.test:9000');
    await route('api', 'eu.shop.test:9001/api/v1');
    expect(await get('https://eu.shop.test//api//v1/a%2Fb//c?to=//d')).toBe('200 api /api/v1/a%2Fb/c?to=//d');
    expect(await get('https://eu.shop.test/api/v1')).toBe('200 api /api/v1');
    expect(await get('https://eu.shop.test/api/v10/..a')).toBe('200 web /api/v10/..a');
    for (const path of ['/api/v1/../admin', '/api/v1/%2e%2E/admin', '/api/v1/..', '/a/../api/v1', '/./api/v1']) {
      expect(await get(`https://eu.shop.test${path}`), path).toMatch(/^404/);
    }
    expect(received).toHaveLength(3);
  });

  it('redirects a name in one step, with its path, query and method, and with a certificate', async () => {
    world.dns.set('www.shop.test', NODES);
    await route('web', 'shop.test:9000', { [REDIRECT_LABEL]: 'WWW.shop.test, old.test' });
    for (const origin of ['http://www.shop.test', 'https://www.shop.test', 'https://old.test']) {
      expect(await get(`${origin}//a%2Fb?c=$1`)).toBe('301 https://shop.test//a%2Fb?c=$1');
    }
    expect(await get('https://old.test', '--data', 'a')).toBe('308 https://shop.test/');
    expect([received, await issuerAfter(0, 'www.shop.test')]).toEqual([[], 'ca.test']);
  });

  it('asks for a password from a secret, only over HTTPS, and does not pass it on', async () => {
    const lines = ['ann:tëa:{{ x', '# hashes', '', ...HASHES.map((hash, at) => `u${at}:${hash}`)];
    await putUsers(Buffer.from(`\ufeff${lines.join('\r\n')}`, 'utf16le'));
    await route('web', 'shop.test:9000', { [AUTH_LABEL]: 'users' });
    expect(await get('http://shop.test')).toBe('301 https://shop.test/');
    expect(await get('https://shop.test')).toMatch(/^401/);
    for (const login of ['ann:', 'ann:myPassword', 'bob:myPassword', `u0:${HASHES[0]}`]) {
      expect(await get('https://shop.test', '--user', login)).toMatch(/^401/);
    }
    for (const login of ['ann:tëa:{{ x', 'u0:myPassword', 'u1:myPassword', 'u2:myPassword']) {
      expect(await get('https://shop.test', '--user', login), login).toBe('200 web /');
    }
    expect(received.map((headers) => 'authorization' in headers)).toEqual([false, false, false, false]);
    expect(await get(`https://shop.test${CHALLENGE}token`)).toMatch(/^200 token\./);
    expect(await readFile(`${folder}/${ROUTES_FILE}`, 'utf8')).not.toContain('tëa');
  });

  it('asks for the password and merges slashes behind a load balancer that terminates TLS', async () => {
    await putUsers(Buffer.from('ann:tea'));
    await route('web', 'shop.test:9000');
    await route('api', 'shop.test:9001/admin staging.test:9001', { [AUTH_LABEL]: 'users' });
    const from = (address: string, scheme: string) =>
      words(`--interface ${address} --header X-Forwarded-Proto:${scheme}`);
    for (const site of ['shop.test/admin', 'staging.test/admin']) {
      expect(await get(`http://${site}`, ...from(TRUSTED, 'https'))).toMatch(/^401/);
      expect(await get(`http://${site}`, ...from(TRUSTED, 'https'), '--user', 'ann:tea')).toBe('200 api /admin');
      expect(await get(`http://${site}`, ...from(TRUSTED, 'http'))).toBe(`301 https://${site}`);
      expect(await get(`http://${site}`, ...from(CLIENT, 'https'))).toBe(`301 https://${site}`);
    }
    expect(await get('http://shop.test//a//b', ...from(TRUSTED, 'https'))).toBe('200 web /a/b');
    expect(received.map((headers) => 'authorization' in headers)).toEqual([false, false, false]);
  });

  it('lets nobody in while the secret is missing or malformed, and serves other routes', async () => {
    await route('web', 'shop.test:9000', { [HTTPS_LABEL]: 'false' });
    await route('api', 'shop.test:9001/api', { [HTTPS_LABEL]: 'false', [AUTH_LABEL]: 'users' });
    for (const next of ['ann:tea\nbob', '# nobody', 'ann:tea\n\xff', 'ann:tea']) {
      for (const login of ['ann:tea', 'nobody:', 'nobody:!', 'nobody:{SHA}!']) {
        expect(await get('http://shop.test/api', '--user', login)).toMatch(/^401/);
      }
      expect(await get('http://shop.test')).toBe('200 web /');
      await putUsers(Buffer.from(next, 'latin1'));
      await publish();
    }
    expect(await get('http://shop.test/api', '--user', 'ann:tea')).toBe('200 api /api');
  });

  it("carries gRPC to etcd and HTTP/1.1 to the service's other port, and counts failed calls", async () => {
    start(ETCD, ['--data-dir', lab.makeDirectory()]);
    await eventually(async () => void (await curl('http://127.0.0.1:2379/health')), HEAVY);
    const call = async (method: string, message: string) => {
      const session = connectHttp2('https://127.0.0.1:8443', { servername: 'kv.test', rejectUnauthorized: false });
      const stream = session.request({
        ':method': 'POST',
        ':authority': 'kv.test',
        ':path': `/etcdserverpb.KV/${method}`,
        'content-type': 'application/grpc',
        te: 'trailers',
      });
      let status: unknown;
      stream.on('trailers', (trailers: IncomingHttpHeaders) => (status = trailers['grpc-status']));
      const body = await buffer(stream.end(Buffer.from([0, 0, 0, 0, message.length, ...Buffer.from(message)])));
      session.close();
      return { status, body: body.toString('latin1') };
    };
    const [key, value] = ['\x0a\x05drink', '\x12\x03tea'];
    await route('web', 'kv.test:2379 shop.test:9000');
    expect(await call('Put', key + value)).toMatchObject({ status: undefined });
    await route('web', 'kv.test:2379 shop.test:9000', { [HTTP2_LABEL]: '2379' });
    const meter = new TrafficMeter();
    const counted: RequestCounts[] = [];
    const expectCounts = (wanted: Partial<RequestCounts>) =>
      eventually(async () => {
        counted.push(...Object.values(meter.read((await curl(METRICS_URL)).split('\n'), 0).routers));
        expect(sumOf(counted)).toMatchObject(wanted);
      });
    await expectCounts({ successes: 0 });
    expect(await call('Put', key + value)).toMatchObject({ status: '0' });
    expect(await call('Range', key)).toEqual({ status: '0', body: expect.stringContaining('tea') });
    expect(await get('https://shop.test')).toBe('200 web /');
    await call('Range', '');
    await expectCounts({ successes: 3, unverified: 2, clientErrors: 1, serverErrors: 0 });
    await route('web', 'kv.test:2378 shop.test:9000', { [HTTP2_LABEL]: '2378' });
    await call('Range', key);
    const check = words('--header Content-Type:application/grpc --header X-Swarm-Check:127.0.0.1:9000');
    expect(await get('https://kv.test', ...check)).toBe('502 ');
    await expectCounts({ successes: 3, serverErrors: 2 });
  });

  it("takes the client's address from a TCP load balancer, and from nobody else", async () => {
    const server = (port: number, from: string) =>
      `server { listen 127.0.0.1:${port}; proxy_bind ${from}; proxy_protocol on; proxy_pass 127.0.0.1:8443; }`;
    const own = lab.makeDirectory();
    const settings = `load_module ${dirname(NGINX)}/../lib/nginx/modules/ngx_stream_module.so; daemon off; master_process off; user root; pid ${own}/pid;`;
    await writeFile(
      `${own}/nginx.conf`,
      `${settings} error_log stderr; events {} stream { ${server(7001, BALANCER)} ${server(7002, '127.0.0.6')} }`,
    );
    start(NGINX, words(`-e stderr -c ${own}/nginx.conf`));
    await route('web', 'shop.test:9000');
    for (const port of [7001, 7002]) {
      const flags = words(
        `--connect-to ::127.0.0.1:${port} --interface ${CLIENT} --header X-Forwarded-For:192.0.2.7 --header X-Real-Ip:192.0.2.7`,
      );
      await eventually(async () => expect(await get('https://shop.test', ...flags)).toBe('200 web /'));
    }
    expect(received).toMatchObject(
      [CLIENT, '127.0.0.6'].map((from) => ({ 'x-forwarded-for': from, 'x-real-ip': from })),
    );
  });

  it('answers challenges only for names that the swarm orders, and its own probes for all', async () => {
    await addCertificate('own', ['own.test'], 90);
    await route('web', 'shop.test:9000 own.test:9000');
    await route('api', 'mail.test:9001', { [HTTPS_LABEL]: 'false' });
    const answer = (name: string, token = 'token') => get(`http://${name}${CHALLENGE}${token}`, '--location');
    expect(await answer('shop.test')).toMatch(/^200 token\.[\w-]{43}$/);
    expect(await answer('mail.test')).toBe(`200 api ${CHALLENGE}token`);
    expect(await answer('own.test')).toBe(`200 web ${CHALLENGE}token`);
    expect(await answer('myshop.test')).toMatch(/^404/);
    expect(await answer('mail.test', `${PROBE_PREFIX}1`)).toContain(`200 ${PROBE_PREFIX}1.`);
    await world.enable({ ...SETTINGS, acmeDirectory: '' });
    await publish();
    expect(await answer('shop.test')).toBe(`200 web ${CHALLENGE}token`);
  });

  it("serves an ordered certificate before the user's own expires", async () => {
    world.dns.set('shop.test', NODES);
    await addCertificate('own', ['shop.test', 'www.shop.test'], 3);
    await route('web', 'shop.test:9000');
    expect([await issuerAfter(2.5, 'shop.test'), await issuerAfter(0.3, 'shop.test')]).toEqual(['own', 'ca.test']);
  });

  it('prefers an older certificate to a wildcard as the swarm predicts, but not once it has expired', async () => {
    await world.enable({ ...SETTINGS, acmeDirectory: '' });
    for (const name of ['blog.test', 'www.blog.test']) world.dns.set(name, NODES);
    await addCertificate('old', ['blog.test', 'www.blog.test'], 3);
    await route('web', 'blog.test:9000 www.blog.test:9000');
    expect(await addCertificate('new', ['*.blog.test'], 90)).toContain('for www.blog.test until it expires');
    expect(await issuerAfter(2.5, 'www.blog.test')).toBe('old');
    expect(world.findings()).toMatchObject([{ what: expect.stringContaining('for blog.test, www.blog.test expires') }]);
    expect(await issuerAfter(1, 'www.blog.test')).toBe('new');
    expect(world.findings()).toMatchObject([{ what: expect.stringContaining('for blog.test expired') }]);
  });

  it('prefers a valid certificate for one name to an expired wildcard', async () => {
    world.dns.set('a.shop.test', NODES);
    await addCertificate('own', ['*.shop.test', 'shop.test'], 1);
    await route('web', 'a.shop.test:9000 *.shop.test:9000');
    expect([await issuerAfter(2, 'a.shop.test'), await issuerAfter(0, 'b.shop.test')]).toEqual(['ca.test', 'own']);
  });

  it('is never given a certificate with a negative serial number', async () => {
    const make =
      'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=a -addext subjectAltName=DNS:a.test -set_serial -5 -keyout -';
    world.terminal.files.set('cert', (await runCommand('openssl', words(make))).stdout);
    world.clock.jump(Date.now() - world.clock.nowMs());
    expect(await world.run('certificate add --cert cert')).toMatchObject({
      code: 1,
      err: expect.stringContaining('negative serial number'),
    });
  });

  it('answers a client that has connected just before the stop signal', async () => {
    await addCertificate('own', ['shop.test'], 90);
    await route('web', 'shop.test:9000');
    const socket = connect({ host: '127.0.0.1', port: 8443, servername: 'shop.test', rejectUnauthorized: false });
    await once(socket, 'secureConnect');
    const [answer, stopped] = [buffer(socket), traefik.stop()];
    await sleep(200);
    socket.write('GET /late HTTP/1.0\r\nHost: shop.test\r\n\r\n');
    expect(String(await answer)).toContain('web /late');
    await stopped;
  });
});
