import { mkdirSync, symlinkSync } from 'node:fs';

import { withDescendants } from '../../src/platform/system/descendants.js';
import { StateDisk } from '../../test/support/chaos/state-disk.js';
import { words, type DockerCli } from '../../test/support/engines/docker-cli.js';
import type { Dockerd } from '../../test/support/engines/dockerd.js';
import { Lab } from '../../test/support/lab/lab.js';
import type { TestNetwork } from '../../test/support/lab/network.js';
import { installedClis, missing } from '../../test/support/runner/requirements.js';
import { nodeIs } from '../../test/support/lab/swarm.js';
import { markVariable } from '../managers/agent-messages.js';
import { pause, type ManagerKind } from '../managers/manager.js';
import { checkPriority, shareOneGroup } from '../harness/priority.js';
import { STOCK_NEEDS, stockVersion } from '../harness/stock.js';

export const WAIT_LIMIT = { timeoutMs: 240_000 };
export const POLL_MS = 50;

/** A network namespace with an engine. */
export interface Host {
  readonly name: string;
  readonly address: string;
  readonly dockerd: Dockerd;
  /** A client of swarmd if the host has one, else of the engine. */
  readonly docker: DockerCli;
  /** The process ids of these daemons. */
  readonly pids: readonly number[];
  /** The file system with all files of these daemons, if the host has its own. */
  readonly disk: StateDisk | undefined;
}

/** A manager and workers, which all run containers. Bare engines are in no swarm. */
export interface Cluster {
  readonly kind: ManagerKind | 'bare';
  readonly hosts: readonly [Host, Host, ...Host[]];
  /** A client of the first host. */
  readonly docker: DockerCli;
  /** The id of busybox. With a name, each task would try to pull it. */
  readonly image: string;
}

interface TaskJson {
  readonly ID: string;
  readonly DesiredState: string;
  readonly Spec: { readonly ContainerSpec: { readonly Env?: readonly string[] } };
  readonly Status: { readonly State: string; readonly Err?: string };
  readonly NetworksAttachments: readonly { readonly Addresses: readonly string[] }[];
}

/** Runs a cluster of each kind at the same time. */
export async function withClusters<T>(
  kinds: readonly Cluster['kind'][],
  use: (clusters: readonly Cluster[], lab: Lab) => Promise<T>,
  size = 2,
  { hasDisks = false } = {},
): Promise<T> {
  if (stockVersion() === undefined) throw new Error(STOCK_NEEDS);
  const lacking = missing({ dockerd: true, netns: true, cli: true });
  if (lacking.length > 0) throw new Error(lacking.join('; '));
  const lab = new Lab();
  using _group = shareOneGroup();
  try {
    const network = await lab.network();
    const clusters: Cluster[] = [];
    for (const kind of kinds) clusters.push(await startCluster({ lab, network, kind, hasDisks }, size));
    // Now, while no container is among the descendants.
    const daemons = withDescendants(clusters.flatMap(({ hosts }) => hosts.flatMap(({ pids }) => pids)));
    checkPriority(daemons);
    const result = await use(clusters, lab);
    checkPriority(daemons);
    return result;
  } catch (error) {
    lab.showLogs();
    throw error;
  } finally {
    await lab.dispose();
  }
}

/** Creates a service whose tasks do nothing and stop at once. Its name is their mark. */
export async function createService({ docker, image }: Cluster, name: string, flags: string): Promise<void> {
  const create = `service create --detach --no-resolve-image --stop-signal SIGKILL --env ${markVariable(name)}`;
  await docker.ok(words(`${create} --name ${name} ${flags} ${image} sleep 1d`), WAIT_LIMIT);
}

/** Waits until the manager shows that many running tasks with this mark. A restart would spoil the figure. */
export async function untilRunning(
  { kind, docker }: Cluster,
  mark: string,
  count: number,
  pollMs = POLL_MS,
): Promise<TaskJson[]> {
  const deadlineMs = performance.now() + WAIT_LIMIT.timeoutMs;
  for (;;) {
    const all = await docker.engine.json<readonly TaskJson[]>('GET', '/tasks', WAIT_LIMIT);
    const tasks = all.filter(({ Spec }) => Spec.ContainerSpec.Env?.includes(markVariable(mark)));
    const failed = tasks.find(({ Status }) => ['failed', 'rejected'].includes(Status.State));
    if (failed !== undefined) throw new Error(`${kind}: a task has failed: ${failed.Status.Err}`);
    const running = tasks.filter(({ Status }) => Status.State === 'running');
    if (running.length === count) return running;
    if (performance.now() > deadlineMs) throw new Error(`${kind}: only ${running.length} of ${count} tasks run`);
    await pause(pollMs);
  }
}

interface ClusterPlan {
  readonly lab: Lab;
  readonly network: TestNetwork;
  readonly kind: Cluster['kind'];
  /** Whether each host gets a file system of its own. */
  readonly hasDisks: boolean;
}

async function startCluster(plan: ClusterPlan, size: number): Promise<Cluster> {
  const { kind } = plan;
  // The first starts alone, so that the other engines get a copy of the image, with the same id.
  const manager = await startHost(plan, `${kind}-1`);
  const starting = Array.from({ length: size - 1 }, (_, at) => startHost(plan, `${kind}-${at + 2}`));
  const workers = (await Promise.all(starting)) as [Host, ...Host[]];
  const { docker, dockerd, address } = manager;
  if (kind !== 'bare') {
    await docker.ok(words(`swarm init --advertise-addr ${address}`), WAIT_LIMIT);
    const token = await docker.ok(words('swarm join-token --quiet worker'));
    for (const worker of workers)
      await worker.docker.ok(words(`swarm join --token ${token} ${address}:2377`), WAIT_LIMIT);
    for (const { name } of [manager, ...workers]) await nodeIs(docker, name, 'Ready');
  }
  const { Id } = await dockerd.engine.json<{ readonly Id: string }>('GET', '/images/busybox/json');
  return { kind, hosts: [manager, ...workers], docker, image: Id };
}

async function startHost({ lab, network, kind, hasDisks }: ClusterPlan, name: string): Promise<Host> {
  const { name: netns, address } = await network.namespace();
  const directory = lab.makeDirectory('e');
  const disk = hasDisks ? await StateDisk.mount(lab.directory, name, directory) : undefined;
  // Tests let engines collect less garbage than users do.
  const dockerd = await lab.dockerd(name, { netns, directory, env: { GOGC: undefined } });
  const args = ['--engine-addr', `unix://${dockerd.socketPath}`];
  const swarmd = kind === 'ours' ? lab.swarmd(name, { executor: 'docker', netns, args }) : undefined;
  if (swarmd !== undefined && hasDisks) {
    mkdirSync(`${directory}/swarmd`, 0o700);
    symlinkSync(`${directory}/swarmd`, swarmd.stateDir);
  }
  await swarmd?.start();
  const docker = lab.cli(installedClis().at(-1)?.path ?? '', swarmd ?? dockerd);
  return {
    name,
    address,
    dockerd,
    docker,
    disk,
    pids: [dockerd, swarmd].flatMap((daemon) => daemon?.program.pid ?? []),
  };
}
