import { SWARMD } from '../lab/swarmd.js';
import { waitFor } from '../lab/wait.js';
import { installPresent } from './builds.js';
import { WAIT_LIMIT } from './cluster.js';
import { beforePortOpens } from './host-scenarios.js';
import { outageSeconds } from './requests.js';
import type { Scenario } from './scenario.js';
import { boot, cutPower, keepingContainers, reachPlain, restartSwarmd, rollingUpdate, runPlain } from './steps.js';

/** Every host gets another build of swarmd, in turn. */
export const UPGRADE_SCENARIOS: readonly Scenario[] = [
  {
    name: 'upgrade-later',
    title: 'an upgrade to a later build replaces the network process, and loses no request and no container',
    startsCold: true,
    async run(traffic) {
      const later = await installPresent(traffic.cluster.lab);
      const fromMs = Date.now();
      await keepingContainers(traffic, async () => {
        for (const host of traffic.hosts) {
          const earlier = host.networkPids();
          host.install(later);
          await restartSwarmd(traffic, host, 'stop');
          const isReplaced = (pids = host.networkPids()): boolean =>
            pids.length > 0 && !pids.some((pid) => earlier.includes(pid));
          await waitFor(`another swarmd-network on ${host.name}`, isReplaced, WAIT_LIMIT);
        }
        await traffic.settle();
      });
      return { fromMs };
    },
  },
  {
    name: 'upgrade-0.5.0',
    title: 'containers of 0.5.0 stay reachable, an update then loses no request, and a plain one survives a reboot',
    startsEarlier: true,
    async run(traffic) {
      const [, , plainHost] = traffic.hosts;
      const seconds: Record<string, number> = {};
      await runPlain(traffic, plainHost);
      await keepingContainers(traffic, async () => {
        for (const host of traffic.hosts) {
          const stopAtMs = Date.now();
          host.install(SWARMD);
          await restartSwarmd(traffic, host, 'stop');
          seconds[`failures while ${host.name} is upgraded`] = outageSeconds(await traffic.requestsSince(stopAtMs));
        }
        await reachPlain(traffic, plainHost);
      });
      const fromMs = Date.now();
      await rollingUpdate(traffic);
      await reachPlain(traffic, plainHost);
      const updatedAtMs = Date.now();
      // Requests in flight must not meet the power cut.
      await traffic.requestsSince(fromMs);
      await cutPower(traffic, plainHost);
      await traffic.settle(traffic.hosts.slice(0, 2));
      const backAtMs = Date.now();
      await boot(traffic, plainHost);
      await reachPlain(traffic, plainHost);
      const isEarly = beforePortOpens(traffic, plainHost, backAtMs);
      return { fromMs, except: (one) => one.atMs >= updatedAtMs && (one.atMs < backAtMs || isEarly(one)), seconds };
    },
  },
];
