import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';

import { ConsulStandIn } from '../../../src/classic/discovery/stores/consul-stand-in.test-helper.js';
import { SystemClock } from '../../../src/platform/index.js';
import type { CertificateFiles } from '../lab/certificate.js';
import { freePort } from '../lab/free-port.js';
import { Program } from '../lab/program.js';
import { ETCD, ZOOKEEPER_JAR } from '../runner/requirements.js';

/** A key-value store. It can be stopped and restarted with its data. */
export interface KeyStoreServer {
  /** `host:port`. */
  readonly address: string;
  start(): Promise<void>;
  stop(): Promise<void>;
}

/**
 * A real etcd.
 * @param api the API version to support.
 * @param options.tls if set, clients must present this certificate.
 * @param options.host the address to listen on. Default: the loopback interface.
 */
export async function etcdServer(
  directory: string,
  api: 'v2' | 'v3',
  { tls, host = '127.0.0.1' }: { readonly tls?: CertificateFiles; readonly host?: string } = {},
): Promise<KeyStoreServer> {
  const [address, peer] = [`${host}:${await freePort(host)}`, `http://127.0.0.1:${await freePort()}`];
  const url = `${tls === undefined ? 'http' : 'https'}://${address}`;
  const secured =
    tls === undefined
      ? {}
      : { 'cert-file': tls.cert, 'key-file': tls.key, 'trusted-ca-file': tls.cert, 'client-cert-auth': true };
  const program = new Program({
    name: `etcd ${api}`,
    command: ETCD,
    args: Object.entries({
      name: 'one',
      'data-dir': join(directory, `etcd-${api}`),
      'initial-cluster': `one=${peer}`,
      'listen-client-urls': url,
      'advertise-client-urls': url,
      ...secured,
      'listen-peer-urls': peer,
      'initial-advertise-peer-urls': peer,
      'enable-v2': api === 'v2',
    }).map(([flag, value]) => `--${flag}=${value}`),
    // On some architectures, etcd only starts with this variable.
    env: { ETCD_UNSUPPORTED_ARCH: 'arm64' },
  });
  return serverOf(program, address, /ready to serve client requests|serving (insecure )?client requests/);
}

/** A real ZooKeeper. Its sessions last ten seconds at most. */
export async function zookeeperServer(directory: string): Promise<KeyStoreServer> {
  const port = await freePort();
  const data = join(directory, 'zookeeper');
  mkdirSync(data, { recursive: true });
  const settings = { tickTime: 500, dataDir: data, clientPort: port, clientPortAddress: '127.0.0.1' };
  const lines = Object.entries({ ...settings, 'admin.enableServer': false }).map(
    ([name, value]) => `${name}=${value}\n`,
  );
  writeFileSync(join(data, 'zoo.cfg'), lines.join(''));
  const main = 'org.apache.zookeeper.server.quorum.QuorumPeerMain';
  const program = new Program({
    name: 'zookeeper',
    command: '/usr/bin/java',
    args: ['-Xmx128m', '-XX:TieredStopAtLevel=1', '-cp', ZOOKEEPER_JAR, main, join(data, 'zoo.cfg')],
  });
  return serverOf(program, `127.0.0.1:${port}`, undefined);
}

/**
 * A stand-in for Consul, which Debian does not have. It serves the documented HTTP API from the memory of the test
 * process.
 * @param tls clients must present this certificate.
 */
export async function consulStandIn(tls: CertificateFiles): Promise<KeyStoreServer> {
  const consul = new ConsulStandIn(new SystemClock());
  const port = await freePort();
  const answer = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const gone = new AbortController();
    response.once('close', () => gone.abort(new Error('the client went away')));
    const { method = 'GET', url: path = '/' } = request;
    try {
      const call = { method: method as 'GET', path, body: await text(request) };
      const { status, headers, text: body } = await consul.call(call, gone.signal);
      response.writeHead(status, headers).end(body);
    } catch {
      response.destroy();
    }
  };
  const [cert, key] = [readFileSync(tls.cert), readFileSync(tls.key)];
  const access = { cert, key, ca: cert, requestCert: true, rejectUnauthorized: true };
  const server = createServer(access, (request, response) => void answer(request, response));
  return {
    address: `127.0.0.1:${port}`,
    start: async () => {
      server.listen(port, '127.0.0.1');
      await once(server, 'listening');
    },
    stop: async () => {
      const closed = once(server, 'close');
      server.close();
      server.closeAllConnections();
      await closed;
    },
  };
}

function serverOf(program: Program, address: string, ready: RegExp | undefined): KeyStoreServer {
  return {
    address,
    start: async () => {
      const from = program.output.length;
      program.start();
      if (ready !== undefined) await program.waitForOutput(ready, { from, timeoutMs: 60_000 });
    },
    stop: () => program.kill(),
  };
}
