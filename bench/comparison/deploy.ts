import { words } from '../../test/support/engines/docker-cli.js';
import { waitFor } from '../../test/support/lab/wait.js';
import { markVariable } from '../managers/agent-messages.js';
import { IS_QUICK } from '../harness/quick.js';
import type { RoundsOf } from './cases.js';
import { WAIT_LIMIT, POLL_MS, untilRunning, withClusters, type Cluster, type Host } from './clusters.js';
import { measureRounds, secondsFor } from './rounds.js';

/** The networks of each service. Each has one task. */
const SERVICES = {
  proxy: ['front'],
  web: ['front'],
  api: ['front', 'back'],
  login: ['front', 'back'],
  queue: ['back'],
  mail: ['back'],
  jobs: ['back', 'data'],
  search: ['back', 'data'],
  cache: ['data'],
  database: ['data'],
};
const NETWORKS = [...new Set(Object.values(SERVICES).flat())];
const COMMAND = ['sleep', '1d'];

export async function deploy(): Promise<RoundsOf<'deploy'>> {
  const {
    ours = [],
    stock = [],
    bare = [],
  } = await withClusters(['stock', 'bare', 'ours'], (clusters) =>
    measureRounds(clusters, { rounds: 5, warmUp: true }, (cluster, name) =>
      cluster.kind === 'bare' ? measureBare(cluster) : measureStack(cluster, name),
    ),
  );
  return {
    ours: ours.map((running, round) => ({ running, floor: bare[round] ?? Number.NaN })),
    stock: stock.map((running) => ({ running, floor: running })),
  };
}

export function largeDeploy(): Promise<RoundsOf<'large-deploy'>> {
  return withClusters(['stock', 'ours'], async (clusters) => {
    for (const cluster of clusters) await measureStack(cluster, 'warm-up');
    return measureRounds(clusters, { rounds: 3 }, async (cluster, name) => ({
      running: await measureStack(cluster, name, IS_QUICK ? 2 : 10),
    }));
  });
}

/** Deploys so many copies of the ten services and their networks as one stack, and waits until all tasks run. */
export async function deployStack(cluster: Cluster, name: string, copies: number, firstPort?: number): Promise<void> {
  const stdin = stackFile(cluster.image, name, copies, firstPort);
  const command = words(`stack deploy --resolve-image never --compose-file - ${name}`);
  await cluster.docker.ok(command, { ...WAIT_LIMIT, stdin });
  await untilRunning(cluster, name, copies * Object.keys(SERVICES).length, copies * POLL_MS);
}

async function measureStack(cluster: Cluster, name: string, copies = 1): Promise<number> {
  const { docker, hosts } = cluster;
  const seconds = await secondsFor(() => deployStack(cluster, name, copies));
  await docker.ok(['stack', 'rm', name], WAIT_LIMIT);
  for (const host of hosts) await waitFor(`the stack to leave ${host.name}`, () => isEmpty(host), WAIT_LIMIT);
  return seconds;
}

/** With `firstPort`, each service publishes a port. */
function stackFile(image: string, mark: string, copies: number, firstPort: number | undefined): string {
  const common = { image, command: COMMAND, environment: [markVariable(mark)], stop_signal: 'SIGKILL' };
  const all = Array.from({ length: copies }, (_, copy) =>
    Object.entries(SERVICES).map(([name, own]) => ({ name: name + copy, networks: own.map((one) => one + copy) })),
  ).flat();
  const services = all.map(({ name, networks }, at) => {
    const ports = firstPort === undefined ? [] : [`${firstPort + at}:80`];
    return [name, { ...common, networks, ports }] as const;
  });
  const networks = byName(all.flatMap((service) => service.networks));
  return JSON.stringify({ version: '3.8', services: Object.fromEntries(services), networks });
}

async function isEmpty({ dockerd: { engine } }: Host): Promise<boolean> {
  const filters = encodeURIComponent(JSON.stringify({ label: ['com.docker.stack.namespace'] }));
  const paths = ['/containers/json?all=true', `/networks?filters=${filters}`];
  return (await Promise.all(paths.map((path) => engine.json<readonly unknown[]>('GET', path)))).flat().length === 0;
}

/** Each engine creates the networks as bridges, and starts its half of the containers at once. */
async function measureBare({ hosts, image }: Cluster): Promise<number> {
  const containers = Object.entries(SERVICES).map(([name, networks], at) => ({
    name,
    networks,
    host: hosts[at % 2 === 0 ? 0 : 1],
  }));
  const bridges = hosts.flatMap((host) => NETWORKS.map((name) => ({ name, host })));
  const seconds = await secondsFor(async () => {
    await Promise.all(bridges.map(({ name, host }) => call(host, 'POST', '/networks/create', { Name: name })));
    await Promise.all(containers.map(({ name, networks, host }) => startContainer(host, name, image, networks)));
  });
  await Promise.all(containers.map(({ name, host }) => call(host, 'DELETE', `/containers/${name}?force=true`)));
  await Promise.all(bridges.map(({ name, host }) => call(host, 'DELETE', `/networks/${name}`)));
  return seconds;
}

async function startContainer(host: Host, name: string, image: string, networks: readonly string[]): Promise<void> {
  await call(host, 'POST', `/containers/create?name=${name}`, {
    Image: image,
    Cmd: COMMAND,
    HostConfig: { NetworkMode: networks[0] },
    NetworkingConfig: { EndpointsConfig: byName(networks) },
  });
  await call(host, 'POST', `/containers/${name}/start`);
}

function call({ dockerd }: Host, method: string, path: string, body?: object): Promise<unknown> {
  return dockerd.engine.json(method, path, { ...WAIT_LIMIT, body });
}

function byName(networks: readonly string[]): object {
  return Object.fromEntries(networks.map((name) => [name, {}]));
}
