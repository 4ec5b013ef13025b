/** Asks both proxies in turns over HTTPS, or measures the replicas of three hosts, and sends the rows to its parent. */
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';

import { MONITORING_FLAGS } from '../../src/features/proxy/model/traefik-monitoring.js';
import { words } from '../../test/support/engines/docker-cli.js';
import { Lab } from '../../test/support/lab/lab.js';
import { eventually } from '../../test/support/networks/probes.js';
import { processorMs, PROXY_LAB, ProxyLab, TRAEFIK_IMAGE } from '../../test/support/proxy/proxy-lab.js';
import { missing } from '../../test/support/runner/requirements.js';
import { containersOf, converged } from '../../test/support/lab/swarm.js';
import { setting } from '../harness/quick.js';
import type { Row } from '../harness/row.js';
import { measureDeployments } from './deployments.js';
import { measureReplicas } from './replicas.js';

const NAME = 'shop.test';
const CONNECTIONS = 32;
const ROUNDS = setting('BENCH_ROUNDS', { usual: 10, quick: 1 });
const ROUND_MS = 2_000;
const REQUEST = `POST / HTTP/1.1\r\nHost: ${NAME}\r\nContent-Length: 7\r\n\r\norder=1`;

const lacking = missing(PROXY_LAB);
if (lacking.length > 0) {
  process.stderr.write(`skipped: proxy: ${lacking.join('; ')}\n`);
  process.exit(0);
}
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(130));
const lab = new Lab();
try {
  const rows = process.argv.includes('replicas')
    ? await measureReplicas(lab)
    : await measure(await ProxyLab.start(lab, ['manager']));
  await new Promise((resolve) => process.send?.(rows, resolve));
} finally {
  await lab.dispose();
}
process.exit();

async function measure(swarm: ProxyLab): Promise<readonly Row[]> {
  await swarm.enable();
  await swarm.docker('network create --driver overlay own');
  await swarm.createSite('web', `--network own --label com.swarmkit.host=${NAME}:8080`);
  await startByHand(swarm);
  const { address } = swarm.manager.namespace;
  const sides = [
    { name: "the swarm's proxy", port: 443, pid: await pidOf(swarm, 'swarm-proxy'), requests: 0, usedMs: 0 },
    { name: 'Traefik by hand', port: 8443, pid: await pidOf(swarm, 'by-hand'), requests: 0, usedMs: 0 },
  ] as [Side, Side];
  for (const { port } of sides) await eventually(async () => void (await load(address, port)));
  for (let round = 0; round < ROUNDS; round++) {
    for (const side of round % 2 === 0 ? sides : sides.toReversed()) {
      const beforeMs = await processorMs(side.pid);
      side.requests += await load(address, side.port);
      side.usedMs += (await processorMs(side.pid)) - beforeMs;
    }
  }
  await eventually(async () => {
    const counted = /^https:\S+ +(\d+) /m.exec(await swarm.swarmctl('proxy status'))?.[1] ?? 0;
    if (Number(counted) < sides[0].requests) throw new Error(`the proxy has counted only ${counted} requests`);
  });
  return [
    ...sides.flatMap(({ name, requests, usedMs }) => [
      { name: `${name}: POSTs over HTTPS`, value: (requests * 1_000) / (ROUNDS * ROUND_MS), unit: '/s' },
      { name: `${name}: its processor time for each`, value: (usedMs * 1_000) / requests, unit: 'µs' },
    ]),
    { name: 'requests, as a share of those by hand', value: sides[0].requests / sides[1].requests, unit: '×' },
    ...(await measureDeployments(swarm, lab.makeDirectory())),
  ];
}

interface Side {
  readonly name: string;
  readonly port: number;
  readonly pid: number;
  requests: number;
  usedMs: number;
}

/** With the same counters, and otherwise Traefik's defaults, which keep 200 connections to the service. */
async function startByHand(swarm: ProxyLab): Promise<void> {
  const file = `${lab.makeDirectory()}/routes.yml`;
  const routers = { web: { rule: `Host(\`${NAME}\`)`, service: 'web', tls: {} } };
  const services = { web: { loadBalancer: { servers: [{ url: 'http://web:8080' }] } } };
  await writeFile(file, JSON.stringify({ http: { routers, services } }));
  await swarm.docker(`config create routes.yml ${file}`);
  const flags = '--network own --publish 8443:443 --config routes.yml --container-label com.swarmkit.client-ip=keep';
  const settings =
    '--global.checknewversion=false --entrypoints.https.address=:443 --providers.file.filename=/routes.yml';
  const counters = MONITORING_FLAGS.filter((flag) => flag.includes('metrics')).join(' ');
  const create = `service create --detach --no-resolve-image --name by-hand ${flags} ${TRAEFIK_IMAGE} traefik ${settings} ${counters}`;
  await swarm.manager.docker.ok(words(create));
  await converged(swarm.manager.docker, 'by-hand', 1);
}

async function pidOf({ manager: { docker } }: ProxyLab, service: string): Promise<number> {
  const [container] = await containersOf(docker, service);
  return Number(await docker.ok(['inspect', '--format', '{{.State.Pid}}', container?.ID ?? service]));
}

/** Counts the answers of one round. Both proxies serve Traefik's self-signed certificate. */
async function load(host: string, port: number): Promise<number> {
  let answers = 0;
  let failure: Error | undefined;
  const sockets = Array.from({ length: CONNECTIONS }, () => {
    const socket = connect({ host, port, servername: NAME, rejectUnauthorized: false }, () => socket.write(REQUEST));
    socket.on('error', (error: Error) => (failure = error));
    return socket.setEncoding('latin1').on('data', (text: string) => {
      if (/^HTTP\/1.1 (?!200)/.test(text)) failure = new Error(text);
      if (!text.endsWith('}')) return;
      answers++;
      socket.write(REQUEST);
    });
  });
  // The round begins when every connection has had its first answer.
  await Promise.all(sockets.map((socket) => once(socket, 'data')));
  answers = 0;
  await sleep(ROUND_MS);
  for (const socket of sockets) socket.destroy();
  if (failure !== undefined) throw failure;
  return answers;
}
