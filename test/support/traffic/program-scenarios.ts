import { setTimeout as delay } from 'node:timers/promises';

import { nodeIs, runningTasks } from '../lab/swarm.js';
import { waitFor } from '../lab/wait.js';
import { WAIT_LIMIT } from './cluster.js';
import { outageSeconds } from './requests.js';
import type { Scenario } from './scenario.js';
import { endSwarmd, keepingContainers, restartEngine, restartSwarmd, startSwarmd } from './steps.js';

/** Programs end on hosts that keep running. */
export const PROGRAM_SCENARIOS: readonly Scenario[] = [
  ...(['stop', 'kill'] as const).map(
    (how): Scenario => ({
      name: `swarmd-${how}`,
      title: `a ${how} and a start of swarmd, on the manager and on a worker, lose no request`,
      async run(traffic) {
        const fromMs = Date.now();
        for (const host of traffic.hosts.slice(0, 2)) await restartSwarmd(traffic, host, how);
        return { fromMs };
      },
    }),
  ),
  {
    name: 'no-leader',
    title: 'workers whose swarmd starts again while the only manager is away lose no request',
    async run(traffic) {
      const [manager, stopped, killed] = traffic.hosts;
      const tasks = await runningTasks(traffic.cluster.docker, 'web');
      const fromMs = Date.now();
      await endSwarmd(traffic, manager, 'stop');
      await endSwarmd(traffic, stopped, 'stop');
      await endSwarmd(traffic, killed, 'kill');
      traffic.note('start swarmd on the workers');
      // In the benchmark this is 45 s, which outlasts the timeouts of a starting worker.
      await Promise.all([stopped.swarmd.start(), killed.swarmd.start(), delay(1.5 * traffic.conditions.absenceMs)]);
      await traffic.reach(traffic.hosts, tasks);
      await startSwarmd(traffic, manager);
      await traffic.settle();
      return { fromMs };
    },
  },
  {
    name: 'live-restore',
    title: 'a restart of an engine with live-restore loses no request and no container',
    async run(traffic) {
      const fromMs = Date.now();
      await keepingContainers(traffic, () => restartEngine(traffic, traffic.hosts[1]));
      return { fromMs };
    },
  },
  {
    name: 'network-kill',
    title: 'swarmd replaces a killed network process, and the new one follows changes',
    async run(traffic) {
      const [, host] = traffic.hosts;
      const killed = host.networkPids();
      if (killed.length === 0) throw new Error(`no swarmd-network runs on ${host.name}`);
      const killedAtMs = traffic.note(`kill swarmd-network on ${host.name}`);
      for (const pid of killed) process.kill(pid, 'SIGKILL');
      await waitFor(
        'another swarmd-network',
        () => host.networkPids().some((pid) => !killed.includes(pid)),
        WAIT_LIMIT,
      );
      await traffic.settle();
      const fromMs = Date.now();
      const outage = outageSeconds(await traffic.requestsSince(killedAtMs), killedAtMs);
      await traffic.scale(2);
      await traffic.scale(3);
      return { fromMs, seconds: { 'until the last failure': outage } };
    },
  },
  {
    name: 'container-end',
    title: 'a container that ends while swarmd is away gets no more requests',
    async run(traffic) {
      // On the manager, so that no other swarmd can replace the task.
      const [host] = traffic.hosts;
      const tasks = await runningTasks(traffic.cluster.docker, 'web');
      const ending = tasks.find(({ Node }) => Node === host.name);
      const container = (await host.containers()).get(ending?.ID ?? '');
      await endSwarmd(traffic, host, 'kill');
      const killedAtMs = traffic.note(`kill the container of web on ${host.name}`);
      await host.dockerd.engine.json('POST', `/containers/${container}/kill`);
      await traffic.reach(
        traffic.hosts,
        tasks.filter((task) => task !== ending),
      );
      const fromMs = Date.now();
      const outage = outageSeconds(await traffic.requestsSince(killedAtMs), killedAtMs);
      await startSwarmd(traffic, host);
      await traffic.settle();
      return { fromMs, seconds: { 'until the last failure': outage } };
    },
  },
  {
    name: 'swarmd-away',
    title: 'a worker whose swarmd stays away until its tasks are replaced loses no request',
    losesNode: true,
    async run(traffic) {
      const [, host] = traffic.hosts;
      const fromMs = Date.now();
      await endSwarmd(traffic, host, 'kill');
      await delay(traffic.conditions.absenceMs);
      await nodeIs(traffic.cluster.docker, host.name, 'Down', WAIT_LIMIT);
      await startSwarmd(traffic, host);
      await traffic.settle();
      return { fromMs };
    },
  },
];
