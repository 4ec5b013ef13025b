import { readdirSync, readFileSync } from 'node:fs';
import { createSecureContext } from 'node:tls';

import { create, toBinary } from '@bufbuild/protobuf';
import { beforeAll, expect, it } from 'vitest';

import { Control, CONTROL_PATH, EngineConnections } from '../../../src/api/index.js';
import { randomInt } from '../../../src/base/index.js';
import { methodPath } from '../../../src/rpc/service-table.js';
import { SeededRandom } from '../../../src/sim/random.js';
import { exchange, grpcCall, type Exchange } from '../../support/lab/cut-connection.js';
import { words } from '../../support/engines/docker-cli.js';
import { freePort } from '../../support/lab/free-port.js';
import { useLab } from '../../support/lab/lab.js';
import { onSignal } from '../../support/lab/preload.js';
import { certificateIn } from '../../support/lab/raw-call.js';
import { swarmctl } from '../../support/lab/swarmctl.js';
import type { Swarmd } from '../../support/lab/swarmd.js';

const CONNECTIONS = Number(process.env['CUT_CONNECTIONS'] ?? 10_000);
const AT_ONCE = 10;
/** Compiled code and caches grow a little. A socket that is kept would take several kilobytes. V8 keeps freed pages. */
const GROWTH_BYTES_MAX = { heap: 3e6, resident: 100e6 };
const HOSTNAME = 'the-manager';
const LIST_NODES = grpcCall(methodPath(Control.method.listNodes));
const UPGRADE = `POST ${CONTROL_PATH} HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n`;
const COLLECT = `gc(); gc(); console.log('memory', JSON.stringify(process.memoryUsage()));`;

const lab = useLab();
const ports = { remote: 0, users: 0, dashboard: 0, metrics: 0, debug: 0 };
let swarmd: Swarmd;
let directory: string;

const get = (path: string, host = 'localhost') => `GET ${path} HTTP/1.1\r\nHost: ${host}\r\n\r\n`;
const page = (to: number, path: string) => [{ to, parts: [get(path, `127.0.0.1:${to}`)], answer: '200 OK' }];
const tlsOf = (cert: string, key: string) => ({
  secureContext: createSecureContext({ cert, key }),
  rejectUnauthorized: false,
});

function engineApi(at: Pick<Exchange, 'to' | 'tls'>): Exchange[] {
  return [
    { ...at, parts: [get('/nodes')], answer: HOSTNAME },
    { ...at, parts: [get('/events')], answer: '200 OK' },
    { ...at, parts: [UPGRADE, LIST_NODES], answer: HOSTNAME },
  ];
}

const LISTENERS: Readonly<Record<string, () => readonly Exchange[]>> = {
  'the control socket': () => [{ to: swarmd.controlSocket, parts: [LIST_NODES], answer: HOSTNAME }],
  'the remote API': () => {
    const { certificatePem, privateKeyPem } = certificateIn(`${swarmd.stateDir}/swarm`);
    const tls = { ...tlsOf(certificatePem, privateKeyPem), ALPNProtocols: ['h2'] };
    return [{ to: ports.remote, tls, parts: [LIST_NODES], answer: HOSTNAME }];
  },
  'the Engine API': () => {
    const { connect } = EngineConnections.method;
    const request = toBinary(connect.input, create(connect.input, { data: Buffer.from(get('/nodes')) }));
    const [to, carried] = [swarmd.socketPath, grpcCall(methodPath(connect), request, true)];
    return [...engineApi({ to }), { to, parts: [UPGRADE, carried], answer: HOSTNAME }];
  },
  "the users' port": () => {
    const read = (name: string) => readFileSync(`${directory}/ann/${name}.pem`, 'utf8');
    return engineApi({ to: ports.users, tls: tlsOf(read('cert'), read('key')) });
  },
  'the dashboard': () => page(ports.dashboard, '/'),
  'the metrics port': () => page(ports.metrics, '/metrics'),
  'the debug port': () => page(ports.debug, '/debug/state'),
};

beforeAll(async () => {
  directory = lab.makeDirectory('client');
  for (const name of Object.keys(ports)) Object.assign(ports, { [name]: await freePort() });
  const { remote, ...others } = ports;
  const args = Object.entries(others).flatMap(([name, port]) => [`--listen-${name}`, `127.0.0.1:${port}`]);
  swarmd = lab.swarmd(HOSTNAME, { args, env: onSignal(directory, COLLECT) });
  await swarmd.start();
  const addr = `127.0.0.1:${remote}`;
  await swarmd.engine.json('POST', '/swarm/init', { body: { ListenAddr: addr, AdvertiseAddr: addr } });
  await swarmctl(swarmd, words(`user add ann --role admin --out ${directory}/ann`));
  // A manager opens its history at the first use, which must not count as a leak.
  await swarmctl(swarmd, words('cluster history'));
});

async function usage() {
  const { program } = swarmd;
  const from = program.output.length;
  process.kill(program.pid, 'SIGUSR2');
  const [, text = ''] = await program.waitForOutput(/^memory (.*)\n/m, { from });
  const { heapUsed, external, rss } = JSON.parse(text) as NodeJS.MemoryUsage;
  return { heap: heapUsed + external, resident: rss, descriptors: readdirSync(`/proc/${program.pid}/fd`).length };
}

/** Returns the number of bytes. */
async function complete(one: Exchange): Promise<number> {
  const { bytes, received } = await exchange(one);
  expect(received).toContain(one.answer);
  return bytes;
}

it.for(Object.entries(LISTENERS))(
  '%s survives connections that are cut at random bytes, and frees what they held',
  // Each connection and each wait has a limit of its own. Their sum depends on the machine's load.
  { timeout: 0 },
  async ([, exchangesOf], { annotate }) => {
    const [random, exchanges] = [new SeededRandom(1), exchangesOf()];
    const sized = await Promise.all(exchanges.map(async (one) => ({ one, bytes: await complete(one) })));
    const before = await usage();
    let count = 0;
    const keepCutting = async (): Promise<void> => {
      while (count < CONNECTIONS) {
        for (const { one, bytes } of sized) {
          // Most bytes belong to the answer, but a cut in the request meets more states of the server.
          const span = count++ % 5 < 3 && one.tls === undefined ? one.parts.join('').length : bytes;
          await exchange(one, 1 + randomInt(random, span));
        }
      }
    };
    await Promise.all(Array.from({ length: AT_ONCE }, keepCutting));

    await Promise.all(exchanges.map(complete));
    const growthOf = (what: keyof typeof before) =>
      expect.poll(async () => (await usage())[what] - before[what], {
        timeout: 90_000,
        interval: 3_000,
        message: what,
      });
    await growthOf('descriptors').toBeLessThanOrEqual(0);
    await growthOf('heap').toBeLessThan(GROWTH_BYTES_MAX.heap);
    await growthOf('resident').toBeLessThan(GROWTH_BYTES_MAX.resident);
    await annotate(JSON.stringify({ before, after: await usage() }));
  },
);
