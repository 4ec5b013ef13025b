import { words, type DockerCli } from '../engines/docker-cli.js';
import type { Dockerd } from '../engines/dockerd.js';
import type { Lab } from '../lab/lab.js';
import { converged, nodeIs } from '../lab/swarm.js';
import { Application } from './application.js';
import { Host } from './host.js';

export const PUBLISHED_PORT = 8080;
/** Timeout for convergence. It only ends the wait for something that never happens. */
export const WAIT_LIMIT = { timeoutMs: 90_000 };
export const CREATE_NETWORK = words('network create --driver overlay --attachable --subnet 10.77.0.0/24 blue');
export const CREATE_SERVICE = words('service create --detach --no-resolve-image --network blue');

/** A swarm with the service `web`: a task for each host, in the network `blue` and with a published port. */
export interface Cluster {
  readonly lab: Lab;
  /** The first is the only manager. */
  readonly hosts: readonly Host[];
  /** A client of the manager. */
  readonly docker: DockerCli;
  readonly application: Application;
}

/** The cluster before it has a service. @param swarmds the path of swarmd for each host. */
export async function startEmptyCluster(lab: Lab, swarmds: readonly string[]): Promise<Cluster> {
  const network = await lab.network();
  const application = await Application.install(lab);
  const hosts = await Promise.all(
    swarmds.map(async (swarmd, at) => Host.start(lab, `host-${at + 1}`, await network.namespace(), swarmd)),
  );
  const [{ docker, namespace }, ...workers] = hosts as [Host, ...Host[]];
  await docker.ok(['swarm', 'init', '--advertise-addr', namespace.address]);
  const token = await docker.ok(words('swarm join-token --quiet worker'));
  for (const worker of workers)
    await worker.docker.ok(['swarm', 'join', '--token', token, `${namespace.address}:2377`]);
  for (const { name } of hosts) await nodeIs(docker, name, 'Ready');
  await docker.ok(CREATE_NETWORK);
  return { lab, hosts, docker, application };
}

export async function startCluster(lab: Lab, swarmds: readonly string[]): Promise<Cluster> {
  const { hosts, docker, application } = await startEmptyCluster(lab, swarmds);
  const [{ dockerd }] = hosts as [Host];
  await docker.ok([
    ...CREATE_SERVICE,
    ...words(`--name web --replicas ${hosts.length} --publish ${PUBLISHED_PORT}:80 --env ANSWER={{.Task.ID}}`),
    ...words('--restart-delay 1s --update-monitor 200ms --rollback-monitor 200ms --rollback-order start-first'),
    ...(await healthCheck(docker, dockerd)),
    ...application.container('server'),
  ]);
  await converged(docker, 'web', hosts.length, WAIT_LIMIT);
  return { lab, hosts, docker, application };
}

/**
 * Without a health check, a task gets requests before its server listens, on Docker too. Each check starts several
 * processes, so it only runs at the start where Docker allows that: from version 25 on.
 */
async function healthCheck(docker: DockerCli, { engine }: Dockerd): Promise<readonly string[]> {
  const { Version } = await engine.json<{ readonly Version: string }>('GET', '/version');
  const versions = [Version, await docker.ok(words('version --format {{.Client.Version}}'))];
  const atStart = '--health-interval 1h --health-start-period 1m --health-start-interval 100ms';
  const times = versions.every((version) => Number.parseInt(version, 10) >= 25) ? atStart : '--health-interval 2s';
  return ['--health-cmd', 'until echo | nc 127.0.0.1 80; do sleep 0.1; done', ...words(times)];
}
