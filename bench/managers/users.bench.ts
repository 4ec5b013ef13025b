import { readFileSync, writeFileSync } from 'node:fs';
import { Agent, request } from 'node:https';
import type { IncomingMessage } from 'node:http';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';

import { certifyListener, certifyUser, createUserCa, createUserKey } from '../../src/ca/index.js';
import { CryptoRandom, WEB_CRYPTO } from '../../src/platform/index.js';
import { words } from '../../test/support/engines/docker-cli.js';
import { freePort } from '../../test/support/lab/free-port.js';
import { Lab } from '../../test/support/lab/lab.js';
import { Program } from '../../test/support/lab/program.js';
import { swarmctl } from '../../test/support/lab/swarmctl.js';
import { SWARMD } from '../../test/support/lab/swarmd.js';
import { IS_QUICK } from '../harness/quick.js';
import type { Row } from '../harness/row.js';
import { median } from './surroundings.js';

const SERVICES = 50;
const ROUNDS = IS_QUICK ? 100 : 1_000;

/** Returns the body, and the milliseconds that the call took. */
type Client = (method: string, path: string, body?: object) => Promise<{ readonly body: string; readonly ms: number }>;

const CALLS: readonly (readonly [name: string, role: string, call: (client: Client) => ReturnType<Client>])[] = [
  [`list ${SERVICES} services`, 'view', (client) => client('GET', '/services')],
  [`list ${2 * SERVICES} tasks`, 'view', (client) => client('GET', '/tasks')],
  ['inspect a service', 'view', (client) => client('GET', '/services/shop_0')],
  [`list ${SERVICES} services`, 'deploy', (client) => client('GET', '/services')],
  ['update a service', 'deploy', update],
  ['update a service', 'admin', update],
];

/** Compares a user's calls with the same calls through `--tlsverify`, in turns, at one manager. */
export async function run(): Promise<Row[]> {
  const lab = new Lab();
  try {
    const clientOf = await startManager(lab);
    const rows: Row[] = [];
    for (const keepAlive of [false, true]) {
      for (const [name, role, call] of CALLS) {
        const sides = [role, 'tlsverify'].map((who) => ({ client: clientOf(who, keepAlive), times: [] as number[] }));
        for (let round = 0; round < (keepAlive ? ROUNDS : ROUNDS / 5); round++) {
          for (const { client, times } of round % 2 === 0 ? sides : sides.toReversed())
            times.push((await call(client)).ms);
        }
        const [userMs = 0, plainMs = 0] = sides.map(({ times }) => median(times));
        const what = `${role}: ${name}, ${keepAlive ? 'open' : 'new'} connection`;
        rows.push(
          { name: `${what}: p50`, value: userMs, unit: 'ms' },
          { name: `${what}: against --tlsverify (goal 1.2)`, value: userMs / plainMs, unit: '×' },
        );
      }
    }
    return rows;
  } finally {
    await lab.dispose();
  }
}

async function startManager(lab: Lab): Promise<(who: string, keepAlive: boolean) => Client> {
  const home = lab.makeDirectory();
  const [plainPort, usersPort, swarmPort] = [await freePort(), await freePort(), await freePort()];
  await writeCertificates(home);
  const tls = `--tlsverify --tlscacert ${home}/ca.pem --tlscert ${home}/server.pem --tlskey ${home}/server.pem`;
  const args = words(
    `--state-dir ${home} --engine-api tcp://127.0.0.1:${plainPort} ${tls} --listen-users 127.0.0.1:${usersPort}`,
  );
  const swarmd = lab.keep(new Program({ name: 'swarmd', command: SWARMD, args }));
  swarmd.start();
  await swarmd.waitForOutput(/Engine API is served/);
  const plain = connect(plainPort, home, true);
  const address = `127.0.0.1:${swarmPort}`;
  await plain('POST', '/swarm/init', { ListenAddr: address, AdvertiseAddr: address, Availability: 'drain' });
  for (let at = 0; at < SERVICES; at++) await plain('POST', '/services/create', specOf(at));
  for (const role of ['view', 'deploy', 'admin']) {
    const command = `user add ${role} --role ${role} --out ${home}/${role} ${role === 'deploy' ? '--stack shop' : ''}`;
    await swarmctl({ controlSocket: `${home}/swarmd.sock` }, words(command));
  }
  return (who, keepAlive) =>
    who === 'tlsverify' ? connect(plainPort, home, keepAlive) : connect(usersPort, `${home}/${who}`, keepAlive);
}

/** The same kind of keys as users have. */
async function writeCertificates(home: string): Promise<void> {
  const deps = { crypto: WEB_CRYPTO, random: new CryptoRandom(), nowMs: Date.now() };
  const [ca, { key, csr }] = [await createUserCa(deps), await createUserKey(WEB_CRYPTO)];
  const server = await certifyListener(ca, ['127.0.0.1'], deps);
  const files = { ca: ca.cert, server: server.cert + server.key, key, cert: await certifyUser(ca, 'root', csr, deps) };
  for (const [name, pem] of Object.entries(files)) writeFileSync(`${home}/${name}.pem`, pem);
}

function connect(port: number, directory: string, keepAlive: boolean): Client {
  const [ca, cert, key] = ['ca', 'cert', 'key'].map((name) => readFileSync(`${directory}/${name}.pem`));
  const agent = new Agent({ ca, cert, key, keepAlive, maxCachedSessions: 0 });
  return async (method, path, sent) => {
    const startMs = performance.now();
    const call = request({
      host: '127.0.0.1',
      port,
      method,
      path,
      agent,
      headers: { 'Content-Type': 'application/json' },
    });
    const [response] = (await once(call.end(JSON.stringify(sent)), 'response')) as [IncomingMessage];
    const body = await text(response);
    if ((response.statusCode ?? 500) >= 300) throw new Error(`${method} ${path}: ${body}`);
    return { body, ms: performance.now() - startMs };
  };
}

function specOf(at: number): object {
  const Env = Array.from({ length: 10 }, (_, index) => `SETTING_${index}=value-${index}`);
  return {
    Name: `shop_${at}`,
    Labels: { 'com.docker.stack.namespace': 'shop' },
    TaskTemplate: {
      ContainerSpec: { Image: 'shop/web:1', Env, Mounts: [{ Type: 'volume', Source: 'shop_data', Target: '/data' }] },
    },
    Mode: { Replicated: { Replicas: 2 } },
  };
}

async function update(client: Client): ReturnType<Client> {
  const { ID, Version } = JSON.parse((await client('GET', '/services/shop_1')).body) as {
    ID: string;
    Version: { Index: number };
  };
  return client('POST', `/services/${ID}/update?version=${Version.Index}`, specOf(1));
}
