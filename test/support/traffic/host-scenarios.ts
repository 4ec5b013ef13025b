import { words } from '../engines/docker-cli.js';
import { runningTasks } from '../lab/swarm.js';
import type { Host } from './host.js';
import { along, outageSeconds, routesOf, type Request } from './requests.js';
import type { Scenario } from './scenario.js';
import { boot, cutPower, reachPlain, restartEngine, runPlain, startSwarmd } from './steps.js';
import type { Traffic } from './traffic.js';

/** Hosts lose their power or each other. */
export const HOST_SCENARIOS: readonly Scenario[] = [
  {
    name: 'partition',
    title: 'both sides of a partition answer, and its healing loses no request',
    losesNode: true,
    async run(traffic) {
      const [manager, other, parted] = traffic.hosts;
      const rest = [manager, other];
      const tasks = await runningTasks(traffic.cluster.docker, 'web');
      const partedAtMs = traffic.note(`part ${parted.name} from the others`);
      await Promise.all([parted.ignore(rest), ...rest.map((host) => host.ignore([parted]))]);
      await Promise.all([
        traffic.settle(rest),
        traffic.reach(
          [parted],
          tasks.filter(({ Node }) => Node === parted.name),
        ),
      ]);
      const outage = outageSeconds(await traffic.requestsSince(partedAtMs), partedAtMs);
      const fromMs = traffic.note('heal the partition');
      await Promise.all(traffic.hosts.map((host) => host.ignore([])));
      await traffic.settle();
      return { fromMs, seconds: { 'until both sides avoid each other': outage } };
    },
  },
  {
    name: 'power-cut',
    title: 'the others avoid a host without power, and its return loses no request',
    losesNode: true,
    async run(traffic) {
      const [manager, other, lost] = traffic.hosts;
      const cutAtMs = await cutPower(traffic, lost);
      await traffic.settle([manager, other]);
      const fromMs = Date.now();
      const outage = outageSeconds(await traffic.requestsSince(cutAtMs, routesOf([manager, other])), cutAtMs);
      await boot(traffic, lost);
      await traffic.spread();
      return {
        fromMs,
        except: beforePortOpens(traffic, lost, fromMs),
        seconds: { 'until the others avoid it': outage },
      };
    },
  },
  {
    name: 'reboot',
    title: 'a host that boots at once after a power cut runs tasks again, also after a restart of its engine',
    async run(traffic) {
      const [manager, host, other] = traffic.hosts;
      const others = routesOf([manager, other]);
      const cutAtMs = await cutPower(traffic, host);
      await boot(traffic, host);
      const wellAfter = (Date.now() - cutAtMs) / 1_000;
      const outage = outageSeconds(await traffic.requestsSince(cutAtMs, others), cutAtMs);
      const fromMs = Date.now();
      await traffic.spread();
      await restartEngine(traffic, host);
      // Without live-restore, the engine stops its containers and tells nobody before.
      await host.setLiveRestore(false);
      const stopAtMs = Date.now();
      await restartEngine(traffic, host);
      const backAtMs = Date.now();
      const seconds = {
        'until the others avoid it': outage,
        'until all is well': wellAfter,
        'failures when the engine stops its containers': outageSeconds(await traffic.requestsSince(stopAtMs, others)),
      };
      await host.setLiveRestore(true);
      await traffic.spread();
      return { fromMs, except: ({ atMs, endedAtMs }) => endedAtMs >= stopAtMs && atMs < backAtMs, seconds };
    },
  },
  {
    name: 'engine-alone',
    title: 'an engine starts after a power cut without our programs, and its plain container returns with them',
    async run(traffic) {
      const [, , host] = traffic.hosts;
      await runPlain(traffic, host);
      await cutPower(traffic, host);
      await host.powerOn();
      const startAtMs = traffic.note(`start the engine on ${host.name}`);
      await host.dockerd.start();
      await host.containers();
      const seconds = { 'until the engine answers': (Date.now() - startAtMs) / 1_000 };
      await startSwarmd(traffic, host);
      await traffic.settle();
      const fromMs = Date.now();
      await reachPlain(traffic, host);
      await host.docker.ok(words('rm --force plain'));
      return { fromMs, seconds };
    },
  },
];

/** The requests to the port of a booting host that began before its first answer. */
function beforePortOpens(traffic: Traffic, { name }: Host, fromMs: number): (request: Request) => boolean {
  const first = along([{ way: 'port', host: name }], traffic.log.since(fromMs)).find(({ task }) => task !== undefined);
  const openAtMs = first?.endedAtMs ?? fromMs;
  return ({ way, host, atMs }) => way === 'port' && host === name && atMs < openAtMs;
}
