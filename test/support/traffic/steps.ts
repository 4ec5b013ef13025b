import { isDeepStrictEqual } from 'node:util';

import { words } from '../engines/docker-cli.js';
import { runInside, runningTasks } from '../lab/swarm.js';
import { waitFor } from '../lab/wait.js';
import { WAIT_LIMIT } from './cluster.js';
import { containerPids, type Host } from './host.js';
import type { Traffic } from './traffic.js';

/** Runs a command that replaces every task of `web`, and waits until all is well. */
export async function replaceTasks(traffic: Traffic, command: string): Promise<void> {
  const running = async (): Promise<readonly string[]> =>
    (await runningTasks(traffic.cluster.docker, 'web')).map(({ ID }) => ID);
  const before = await running();
  await traffic.docker(command);
  await waitFor(
    'all tasks to be replaced',
    async () => !(await running()).some((id) => before.includes(id)),
    WAIT_LIMIT,
  );
  await traffic.settle();
}

export function rollingUpdate(traffic: Traffic): Promise<void> {
  return replaceTasks(traffic, 'service update --detach --no-resolve-image --force web');
}

export async function endSwarmd(traffic: Traffic, host: Host, how: 'stop' | 'kill'): Promise<void> {
  traffic.note(`${how} swarmd on ${host.name}`);
  await host.swarmd[how]();
}

export async function startSwarmd(traffic: Traffic, host: Host): Promise<void> {
  traffic.note(`start swarmd on ${host.name}`);
  await host.swarmd.startActive();
  traffic.note(`swarmd on ${host.name} is active`);
}

/** Waits until all is well again. */
export async function restartSwarmd(traffic: Traffic, host: Host, how: 'stop' | 'kill'): Promise<void> {
  await endSwarmd(traffic, host, how);
  await startSwarmd(traffic, host);
  await traffic.settle();
}

/** Waits until all is well again. */
export async function restartEngine(traffic: Traffic, host: Host): Promise<void> {
  traffic.note(`stop the engine on ${host.name}`);
  await host.dockerd.stop();
  traffic.note(`start the engine on ${host.name}`);
  await host.dockerd.start();
  await traffic.settle();
}

/** Returns the time of the cut. */
export function cutPower(traffic: Traffic, host: Host): Promise<number> {
  traffic.note(`cut the power of ${host.name}`);
  return host.cutPower();
}

/** Waits until all is well again. */
export async function boot(traffic: Traffic, host: Host): Promise<void> {
  traffic.note(`boot ${host.name}`);
  await host.boot();
  traffic.note(`the engine and swarmd of ${host.name} answer`);
  await traffic.settle();
}

/** Throws if a container ends or starts during the action. */
export async function keepingContainers({ hosts, cluster }: Traffic, action: () => Promise<void>): Promise<void> {
  const pids = (): Promise<unknown> => Promise.all(hosts.map(({ dockerd }) => containerPids(dockerd)));
  const before = await pids();
  await action();
  const after = await pids();
  if (isDeepStrictEqual(after, before)) return;
  const tasks = await cluster.docker.ok(words('service ps --no-trunc web'));
  throw new Error(`the containers' processes ${JSON.stringify(before)} are now ${JSON.stringify(after)}\n${tasks}`);
}

/** Starts the container `plain` in the service's network. It belongs to no service, so its engine restarts it. */
export async function runPlain(traffic: Traffic, host: Host): Promise<void> {
  const run = words('run --detach --name plain --restart always --network blue --env ANSWER=plain');
  await host.docker.ok([...run, ...traffic.cluster.application.container('server')]);
  await reachPlain(traffic, host);
}

/** Waits until `plain` on this host reaches the service, and tasks on all hosts reach `plain`, by name. */
export async function reachPlain(traffic: Traffic, host: Host): Promise<void> {
  await reachFrom(host, 'plain', 'web');
  for (const other of traffic.hosts) await reachFrom(other, { service: 'client' }, 'plain');
  traffic.note('the plain container is reached');
}

async function reachFrom(host: Host, container: Parameters<typeof runInside>[1], name: string): Promise<void> {
  const probe = async (): Promise<true> => {
    const result = await runInside(host.docker, container, ['/bin/sh', '-c', `echo | /bin/nc -w 2 ${name} 80`]);
    if (result?.stdout.endsWith('\n') !== true) throw new Error(result?.stderr ?? 'no such container runs');
    return true;
  };
  await waitFor(`an answer of ${name} to ${JSON.stringify(container)} on ${host.name}`, probe, WAIT_LIMIT);
}
