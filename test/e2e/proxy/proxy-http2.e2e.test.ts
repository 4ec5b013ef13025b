import { connect, type ClientHttp2Session, type IncomingHttpHeaders } from 'node:http2';
import { buffer } from 'node:stream/consumers';

import { afterAll, beforeAll, expect, it } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { eventually } from '../../support/networks/probes.js';
import { PROXY_LAB, ProxyLab } from '../../support/proxy/proxy-lab.js';
import { requires } from '../../support/runner/requirements.js';
import { HEAVY, TIMEOUT_MS } from '../../support/runner/time-limits.js';

const HOST = 'com.swarmkit.host';
const REPLICAS = 2;
const PAUSE_MS = 100;
/** One gRPC message: no compression, a length of five bytes, and field 1 with "tea". */
const MESSAGE = Buffer.from('\0\0\0\0\x05\x0a\x03tea');
const GRPC = 'application/grpc';
const CONTENT_TYPES = [GRPC, 'application/octet-stream'];

requires(PROXY_LAB)('an HTTP/2 service without a graceful stop, behind the proxy', () => {
  const lab = useLab();
  let swarm: ProxyLab;
  /** One for each node. */
  let sessions: readonly ClientHttp2Session[] = [];

  const postThroughAll = () => sessions.flatMap((session) => CONTENT_TYPES.map((type) => post(session, type)));

  async function containers(): Promise<readonly string[]> {
    const lists = await Promise.all(swarm.hosts.map(({ docker }) => docker.ok(words('ps --quiet --filter name=web'))));
    return lists.join('\n').match(/\w+/g) ?? [];
  }

  async function failuresDuring(command: string): Promise<readonly string[]> {
    const posts: Promise<string>[] = [];
    const timer = setInterval(() => posts.push(...postThroughAll()), PAUSE_MS);
    try {
      await swarm.swarmctl(command);
      // The last old task may outlast the command.
      await eventually(async () => expect(await containers()).toHaveLength(REPLICAS), HEAVY);
    } finally {
      clearInterval(timer);
    }
    const failures = (await Promise.all(posts)).filter((outcome) => outcome !== 'ok');
    process.stderr.write(`${command}: ${failures.length} of ${posts.length} requests failed\n`);
    return failures;
  }

  beforeAll(async () => {
    swarm = await ProxyLab.start(lab, ['manager', 'worker']);
    await swarm.enable();
  });

  beforeAll(async () => {
    const labels = `-l ${HOST}=shop.test:9000 -l ${HOST}.https=false -l ${HOST}.http2=true`;
    await swarm.createSite('web', `${labels} --env HTTP2_PORT=9000`, REPLICAS);
    sessions = swarm.hosts.map(({ namespace }) => connect(`http://${namespace.address}`).on('error', () => undefined));
    await eventually(async () => expect(new Set(await Promise.all(postThroughAll()))).toEqual(new Set(['ok'])), HEAVY);
  });

  afterAll(() => sessions.forEach((session) => session.destroy()));

  it.each(['start-first', 'stop-first'])('loses no request and no gRPC call in an update with %s', async (order) => {
    expect(await failuresDuring(`service update web --force --update-order ${order}`)).toEqual([]);
  });
});

/** Returns "ok" if the service has echoed the message, or else what went wrong. */
async function post(session: ClientHttp2Session, contentType: string): Promise<string> {
  const request = { ':method': 'POST', ':authority': 'shop.test', ':path': '/shop.Shop/Order', te: 'trailers' };
  const received: IncomingHttpHeaders = {};
  try {
    const stream = session.request(
      { ...request, 'content-type': contentType },
      { signal: AbortSignal.timeout(TIMEOUT_MS) },
    );
    stream.on('response', (headers) => Object.assign(received, headers));
    stream.on('trailers', (trailers: IncomingHttpHeaders) => Object.assign(received, trailers));
    const body = await buffer(stream.end(MESSAGE));
    const hasStatus = contentType !== GRPC || received['grpc-status'] === '0';
    return body.equals(MESSAGE) && hasStatus ? 'ok' : `${contentType}: HTTP ${String(received[':status'])}`;
  } catch (error) {
    return `${contentType}: ${String(error)}`;
  }
}
